package dev.mortise.lock.etcd.internal.transport;

import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.socket.nio.NioSocketChannel;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/**
 * Closes a new connection on which the server stays silent. gRPC would wait for its greeting without a limit, and before
 * 1.86 it tries no other address of the name meanwhile. Runs on the channel's event loop.
 */
final class GreetingLimit extends ChannelInboundHandlerAdapter {
    /** The reason for which a connection was closed. */
    static final class Exceeded extends IOException {
        private static final long serialVersionUID = 1;

        private Exceeded(long limitMillis) {
            super("a new connection stayed silent for " + limitMillis + " ms");
        }
    }

    private final long limitMillis;

    private GreetingLimit(long limitMillis) {
        this.limitMillis = limitMillis;
    }

    static Channel newChannel(long limitMillis) {
        Channel channel = new NioSocketChannel();
        channel.pipeline().addLast(new GreetingLimit(limitMillis));
        return channel;
    }

    @Override
    public void channelActive(ChannelHandlerContext context) {
        context.fireChannelActive(); // First, because a cold JVM takes long to begin TLS.
        var _ = context.executor().schedule(() -> closeIfSilent(context), limitMillis, TimeUnit.MILLISECONDS);
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        context.pipeline().remove(this);
        context.fireChannelRead(message);
    }

    private void closeIfSilent(ChannelHandlerContext context) {
        if (!context.isRemoved()) {
            context.fireExceptionCaught(new Exceeded(limitMillis)); // gRPC fails the waiting calls with it.
            var _ = context.close();
        }
    }
}
