package dev.mortise.lock.bench;

/** How the servers of a scenario are arranged. Redlock has five servers in each. */
enum Deployment {
    /** One server. */
    LOOPBACK,

    /**
     * A {@link DelayProxy} in front of each server. etcd and ZooKeeper have three members, and clients use one
     * follower.
     */
    NETWORK,

    /** Servers that keep their data, and can restart one at a time. Clients know all of them. */
    CLUSTER
}
