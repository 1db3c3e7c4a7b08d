package dev.mortise.lock.zookeeper;

import dev.mortise.lock.internal.StoreFailure;
import java.util.EnumSet;
import java.util.Set;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.KeeperException.Code;

/** Maps ZooKeeper result codes to {@link StoreFailure}. */
final class Failures {

    private static final Set<Code> TEMPORARY = EnumSet.of(
            Code.CONNECTIONLOSS,
            Code.OPERATIONTIMEOUT,
            Code.REQUESTTIMEOUT,
            Code.SESSIONEXPIRED,
            Code.SESSIONMOVED,
            Code.UNKNOWNSESSION,
            Code.NOTREADONLY,
            Code.THROTTLEDOP,
            Code.NONODE,
            Code.NODEEXISTS);

    private Failures() {}

    /** Nothing was heard in time. */
    static StoreFailure silence(String why) {
        return StoreFailure.unavailable(
                why, "check that a majority of the servers runs and can be reached", true, null);
    }

    /** The server answered with an error. */
    static StoreFailure answered(int code, String path) {
        Code what = Code.get(code);
        String said = what == null ? "error " + code : what.name();
        String advice = what == null
                ? "see the log of the server"
                : switch (what) {
                    case NOAUTH ->
                        "give its user the rights listed in docs/stores/zookeeper.md on this node, or the right user and"
                                + " password";
                    case AUTHFAILED ->
                        "check the options user and password (or password-file), or the JAAS configuration for SASL";
                    case INVALIDACL -> "check the option acl or the ACL provider, and that the client logs in";
                    case SESSIONCLOSEDREQUIRESASLAUTH ->
                        "give user and password (or password-file) in the URI or as options, or a JAAS configuration for SASL";
                    case NONODE -> "somebody has removed it: try again";
                    case QUOTAEXCEEDED -> "raise the quota, or lock fewer names at a time";
                    case NOTREADONLY -> "it has lost the other servers: try again when they are back";
                    case UNIMPLEMENTED -> "use servers of version 3.6 or later";
                    case THROTTLEDOP, REQUESTTIMEOUT -> "it is overloaded: try again";
                    default -> "see the log of the server";
                };
        boolean effect = what == Code.CONNECTIONLOSS || what == Code.OPERATIONTIMEOUT || what == Code.REQUESTTIMEOUT;
        return new StoreFailure(
                TEMPORARY.contains(what) ? StoreFailure.Kind.TEMPORARY : StoreFailure.Kind.OTHER,
                said + " at " + path,
                advice,
                effect,
                what == null ? null : KeeperException.create(what, path));
    }
}
