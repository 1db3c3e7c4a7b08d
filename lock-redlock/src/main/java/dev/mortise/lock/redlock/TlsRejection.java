package dev.mortise.lock.redlock;

import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.ssl.SslHandler;
import org.redisson.client.NettyHook;

/**
 * Detects a server that closes one connection after the TLS handshake, before its first response. That is how TLS 1.3
 * rejects a client certificate, and Redisson would wait for its login to time out.
 */
final class TlsRejection extends ChannelInboundHandlerAdapter implements NettyHook {
    private boolean responded;
    private final Runnable onRejected;

    TlsRejection(Runnable onRejected) {
        this.onRejected = onRejected;
    }

    @Override
    public void afterBoostrapInitialization(Bootstrap bootstrap) {}

    @Override
    public void afterChannelInitialization(Channel channel) {
        SslHandler ssl = channel.pipeline().get(SslHandler.class);
        channel.pipeline().addAfter(channel.pipeline().context(ssl).name(), null, this);
        channel.closeFuture().addListener(closed -> {
            if (ssl.handshakeFuture().isSuccess() && !responded) {
                onRejected.run();
            }
        });
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        responded = true;
        context.fireChannelRead(message);
    }
}
