// SPDX-License-Identifier: Apache-2.0
//! Log messages about replication links, cluster connections and discovery.

subject! {
    "Connections between brokers";

    DISCOVERY_FAILED = AMQ212035, Warn, ends: Silence,
        meaning: "The broker cannot receive from a discovery group, and finds no brokers through it. It retries every 5 s.",
        action: "Check `group-address`, `group-port` and `local-bind-address`, and that the host has a multicast route.";
    BROADCAST_FAILED = AMQ222116, Warn, ends: Silence,
        meaning: "The broker cannot send to a broadcast group, so other brokers do not discover it. It retries every 5 s.",
        action: "Check `group-address`, `group-port` and `local-bind-address`, and that the host has a multicast route.";
    CREDENTIALS_REFUSED = HIND5101, Warn, ends: Line[AMQ221024, AMQ221027],
        meaning: "Another broker refused this broker's cluster credentials, so the two form no pair or cluster. This \
            broker retries.",
        action: "Set the same `cluster-user` and `cluster-password` on both brokers.";
    PEER_CREDENTIALS_WRONG = HIND5102, Warn, ends: Line[AMQ221024, AMQ221027],
        meaning: "A replication connection was refused, because its cluster credentials are wrong.",
        action: "Set the same `cluster-user` and `cluster-password` on both brokers. If you do not know the address, \
            restrict who can reach the acceptor.";
    VERSION_MISMATCH = HIND5103, Warn, ends: Line[AMQ221024],
        meaning: "Another broker uses a different version of the replication protocol, so the two cannot form a pair.",
        action: "Run [compatible releases](../guides/upgrading.md) on both.";
    PEER_ADDRESS_UNREACHABLE = HIND5104, Warn, ends: Event,
        meaning: "The address that the peer announces cannot be reached from this broker. Without an arbiter, a crash of \
            the peer may not lead to a failover.",
        action: "Correct the connector that the peer's cluster connection names.";
    LINK_FAILED = HIND5105, Warn, ends: Event,
        meaning: "The replication connection ended with an error other than a close or reset. The brokers reconnect.",
        action: "Check the network, and any proxy between the brokers.";
    MEMBER_UNREACHABLE = HIND5106, Warn, ends: With[BridgeDisconnected, NodeUnknown],
        meaning: "A node of the cluster has been unreachable for 10 s. Messages for it wait in its store-and-forward queue. \
            The broker retries, and repeats this warning every 10 minutes.",
        action: "Start the node, or check the network and the connector that its cluster connection names.";
    DUPLICATE_NODE_ID = HIND5107, Error, ends: Silence,
        meaning: "Two active brokers have one node id, usually because a data directory or a machine image was copied. \
            Subscribers on one of them miss messages.",
        action: "Consume or `transfer` the messages of the copy, stop it, and start it with an empty data directory.";
    PASSWORD_SENT_TO_DISCOVERED = HIND5108, Warn, ends: Event,
        meaning: "The cluster password was sent to an address that only a UDP broadcast names. Artemis and Hind before 0.4.0 \
            need that, but any host on the network can broadcast.",
        action: "Once all brokers run Hind 0.4.0 or later, set \
            [`cluster-password-sent-to`](../guides/security.md#the-cluster-password) to `configured`.";
    PASSWORD_WITHHELD = HIND5109, Warn, ends: Line[AMQ221024, AMQ221027],
        meaning: "Another broker has not proved that it knows the cluster password, and `cluster-password-sent-to` does not \
            allow sending the password there. This broker does not connect to it, and retries.",
        action: "Set the same credentials on both. For Artemis or Hind before 0.4.0, add a `<connector>` with its address, \
            or [allow more](../guides/security.md#the-cluster-password).";
    PROOF_FOR_OTHER_ADDRESS = HIND5110, Warn, ends: Event,
        meaning: "Another broker of the cluster connected to a discovered address, and the connection was relayed to this \
            broker. This broker refused the connection, because it does not announce that address.",
        action: "Find the host that broadcasts that address.";
    LISTING_FAILED = HIND5111, Warn, ends: Silence,
        meaning: "A discovery group cannot list the pods of `KUBE_PING` or the folder of `FILE_PING`. It keeps the brokers \
            that it knows, and retries.",
        action: "Allow the pod's service account to `list` pods in that namespace, or check the folder's mount.";
    NOT_LISTED = HIND5112, Warn, ends: Silence,
        meaning: "The broker cannot write its address to the folder of `FILE_PING`, so other brokers do not find it \
            there. It retries every 10 s.",
        action: "Mount the folder, and make it writable for the broker's user.";
    KEPT_PUBLICATIONS_FULL = HIND5113, Warn, ends: Event,
        meaning: "A broker that may be in a split brain, or a cluster node that has just started, has reached the limit of the \
            publications that it keeps. A subscription that only its peer or an absent node has will miss further messages.",
        action: "Start that broker, or replace it. If a spare is gone for good, [remove it](../guides/ha.md#further-backups).";
    KEPT_PUBLICATIONS_WAIT = HIND5114, Warn, ends: Event,
        meaning: "A merge has ended, but a further broker of the set is absent. The \
            [kept publications](pairs.md#subscriptions-in-a-split-brain) reach their subscriptions only when that broker is back.",
        action: "Start that broker. If it is gone for good, [remove it](../guides/ha.md#further-backups).";
    COPY_REFUSED = HIND5120, Error, ends: Silence,
        meaning: "A second broker has the node id of one that is linked to this broker and answers. This broker keeps the first and \
            refuses the second. The line repeats every 10 minutes.",
        action: "Stop the [copy](../guides/backup.md#a-copy-beside-its-original). To replace the original with it, stop the original.";
    TAKEN_FOR_COPY = HIND5121, Error, ends: Silence,
        meaning: "Another broker has refused a link of this one, because it is linked to a running broker with the same node id. \
            Or such a broker holds the arbiter's lease. This broker retries.",
        action: "Stop the [copy](../guides/backup.md#a-copy-beside-its-original), which may be the other broker with this node id.";
}
