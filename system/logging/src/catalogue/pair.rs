// SPDX-License-Identifier: Apache-2.0
//! Log messages about replicated and shared-store pairs.

subject! {
    "Pairs";

    FAILING_BACK = AMQ221008, Info,
        meaning: "The primary is waiting for the shared store, so the active backup gives it up.";
    BACKUP_ACTIVE = AMQ221010, Info,
        meaning: "The backup of a shared store is active.";
    SYNCHRONIZED = AMQ221024, Info,
        meaning: "The pair is in sync: the passive broker can take over.";
    BACKUP_ANNOUNCED = AMQ221031, Info,
        meaning: "The passive broker is ready for a failover.";
    AWAITING_BACKUP_LOCK = AMQ221032, Info,
        meaning: "The broker is becoming the backup of a shared store, or waits until another backup frees that place.";
    BACKUP_LOCK_OBTAINED = AMQ221033, Info,
        meaning: "The broker is the backup of a shared store.";
    AWAITING_PRIMARY_LOCK = AMQ221034, Info,
        meaning: "Another process holds the lock of the journal directory.";
    PRIMARY_LOCK_OBTAINED = AMQ221035, Info,
        meaning: "The primary holds the lock of the shared store.";
    TAKING_OVER = AMQ221037, Info,
        meaning: "The passive broker takes over.";
    OLD_REPLICA_REMOVED = AMQ221055, Info,
        meaning: "An `oldreplica.N` directory is deleted, because of `max-saved-replicated-journals-size`.";
    BACKUP_STARTED = AMQ221109, Info,
        meaning: "The broker is passive, and waits for the active one to fail.";
    BACKUP_STOPPED = AMQ222091, Warn, ends: With[ReplicaMissing],
        meaning: "The passive broker was stopped. New messages are on one disk only.",
        action: "Start it again.";
    BACKUP_FAILED = AMQ222092, Warn, ends: With[ReplicaMissing],
        meaning: "The replication connection failed. Confirmations to clients wait until the passive broker can no longer \
            take over.",
        action: "Check the passive broker and the network.";
    DATA_SET_ASIDE = AMQ222162, Warn, ends: Event,
        meaning: "Data of this broker is moved to `oldreplica.N` before it replicates the active broker. The level is \
            WARN only if that data may hold acknowledged messages that were not merged, and otherwise INFO.",
        action: "After a warning, see [Recovery](../guides/recovery.md#a-replicated-pair) for how to read the directory, and delete \
            it when you no longer need it.";
    SPLIT_BRAIN = AMQ222294, Warn, ends: Event,
        meaning: "Both brokers of the pair were active. This one stops serving, and [merges](../guides/ha.md#split-brain-and-merge) \
            its messages into the other.",
        action: "Expect some messages to be delivered twice. An [arbiter](../guides/ha-arbiters.md) prevents split brain.";
    WAITING_FOR_PEER = HIND5001, Warn, ends: With[PeerMissing],
        meaning: "The broker does not activate, because its peer may hold newer messages.",
        action: "Start the peer. If it is [gone for good](../guides/ha.md#when-the-peer-is-gone-for-good), run `artemis activation \
            force`.";
    NO_FAILOVER = HIND5002, Warn, ends: With[PeerMissing],
        meaning: "The active broker is unreachable, but may still be running. This broker stays passive to avoid split \
            brain.",
        action: "Restore the network or the host. If the active broker is down, run `artemis activation force`. An \
            [arbiter](../guides/ha-arbiters.md) makes this failover automatic.";
    ACTIVATION_FORCED = HIND5003, Warn, ends: Event,
        meaning: "`activation force` took effect. Messages that only the peer has stored are unavailable until it returns.",
        action: "Make sure that the peer is not active. Start it when you can.";
    FORCE_IGNORED = HIND5004, Warn, ends: Event,
        meaning: "`activation force` had no effect, because the broker is active, replicates an active broker, has withdrawn, or waits \
            behind another backup of a shared store.",
        action: "Check the state with `artemis activation list`.";
    DEACTIVATING = HIND5005, Warn, ends: With[PeerMissing],
        meaning: "The passive broker is unreachable and may have taken over, so this broker stops serving.",
        action: "Check the peer and the network.";
    ACTIVATING_WITHOUT_PEER = HIND5006, Warn, ends: Event,
        meaning: "The peer is unreachable, and `isolation-policy` `available` lets this broker activate. Both may be \
            active.",
        action: "Check the peer and the network.";
    PEER_REFUSED = HIND5007, Warn, ends: Event,
        meaning: "Another broker was refused as the peer, for the reason in the line: for example its group, role, policy \
            or node id does not fit.",
        action: "Compare `<ha-policy>` on both brokers, and check that each has its own data directory.";
    LEFT_TO_PRIMARY = HIND5008, Warn, ends: With[PeerMissing],
        meaning: "The active broker of a shared store was stopped without `failover-on-shutdown`, so the backup does not \
            take over.",
        action: "Start the primary, or run `artemis activation force`.";
    WAITING_BROKER_TOO_OLD = HIND5025, Warn, ends: Silence,
        meaning: "A broker that waits for the shared store cannot read its [format level](../guides/upgrading.md#format-levels). \
            It is not announced to clients, and an active backup does not fail back to it.",
        action: "Upgrade that broker.";
    MERGE_INCOMPLETE = HIND5009, Warn, ends: Event,
        meaning: "The merge after a split brain left out messages that cannot be read. They stay in `oldreplica.N`.",
        action: "Check the disk, and see [Recovery](../guides/recovery.md#a-replicated-pair).";
    QUORUM_UNAVAILABLE = HIND5010, Warn, ends: With[ArbiterUnreachable],
        meaning: "The arbiter does not answer: the witness, a majority of the voters, or the lock manager. If a broker of \
            the pair fails now, the pair may stop serving.",
        action: "Restore the arbiter, or the network to it.";
    LEASE_EXPIRED = HIND5011, Warn, ends: With[NoLease],
        meaning: "Neither the arbiter nor the passive broker renewed the active broker's lease. Client traffic is \
            suspended until one does.",
        action: "Check the connections to the arbiter and the peer.";
    AWAITING_REPLICA = HIND5012, Warn, ends: With[MinInSync],
        meaning: "`min-in-sync` is 2, and no backup has been in sync for 2 s. Durable sends and commits \
            [wait](../guides/ha.md#never-on-one-disk) until one is.",
        action: "Start a backup, or check the connection to it. To serve from one disk, set `min-in-sync` to 1 and restart.";
    #[doc(hidden)]
    PEER_DISK_STALLED = HIND5013, Warn, ends: With[ReplicaStuck, ReplicaMissing],
        meaning: "Another broker of the pair or set has waited for its disk for its `disk-stall-timeout`. It \
            [withdraws](pairs.md#a-disk-that-hangs) if the others can serve without it.",
        action: "Check that broker's disk. Its own log may be on the same disk.";
    #[doc(hidden)]
    WITHDRAWN = HIND5014, Warn, ends: With[DiskStalled],
        meaning: "This broker's disk has stalled, so it has closed its ports and [left the pair](pairs.md#a-disk-that-hangs). \
            It returns when its disk has worked for the time that the line states.",
        action: "Check the disk. A restart of the process ends the wait.";
    PORT_STAYS_OPEN = HIND5020, Warn, ends: Event,
        meaning: "The acceptor that the peer connects to has `whilePassive=closed`, but stays open. Under `safe-standby`, the \
            active broker would conclude from a closed port that this broker has stopped.",
        action: "Give the cluster connection's connector an acceptor of its own, with `whilePassive=redirect`.";
}
