// SPDX-License-Identifier: Apache-2.0
//! Log messages about mirrors.

subject! {
    "Mirrors";

    POSTPONED = HIND5751, Warn, ends: Line[HIND5752],
        meaning: "A mirror needs format level 3, and the pair's backup is not known to read it. The mirror begins, with its backlog, once the backup is in sync.",
        action: "Start the backup, and upgrade it if it is of an older release.";
    BACKLOG_QUEUED = HIND5752, Info,
        meaning: "A new mirror has queued all messages that were there before it. The target has them once the mirror's lag is 0.";
    SYNC_TIMED_OUT = HIND5753, Warn, ends: Line[HIND5754],
        meaning: "A client has waited for a synchronous mirror for `sync-timeout`. Until the target has caught up, the broker \
            confirms sends without waiting for it.",
        action: "Check the target and the connection to it.";
    SYNC_RESUMED = HIND5754, Info,
        meaning: "The target of a synchronous mirror has caught up, and clients wait for it again.";
    REMOVED = HIND5755, Warn, ends: Event,
        meaning: "A mirror was removed from the configuration. Its queue stays, and its target misses all further changes.",
        action: "Delete the mirror's queue. Before you add the mirror again, empty the target's data directory, unless the \
            target runs Hind.";
    TOO_MANY_EARLY = HIND5756, Warn, ends: Event,
        meaning: "The target of a mirror has reached its limit of stored acknowledgements whose messages have not arrived, \
            and forgets the oldest.",
        action: "None if those messages are older than the mirror. Otherwise run `hind check mirror`.";
    UNKNOWN_QUEUE = HIND5757, Warn, ends: Event,
        meaning: "A mirror has acknowledged a message on a queue that the target lacks. This is logged once.",
        action: "Create the queue at the target, or set `queue-creation`.";
    EVENTS_LOST = HIND5758, Warn, ends: Event,
        meaning: "An operator has purged a mirror's queue or removed events from it, so the target has missed changes.",
        action: "None if the target is a Hind: the next comparison repairs it. Otherwise run `hind check mirror`.";
    REPAIRED = HIND5759, Info,
        meaning: "A mirror's comparison has sent the messages that the target lacked, and removed from the target those that \
            had left the source's queues.";
    DIFFERS = HIND5760, Warn, ends: With[MirrorDiffers],
        meaning: "A comparison has found a difference that it must not repair: the target has consumers, or messages that the source may have lost in a restore.",
        action: "Run `hind why` at the source.";
    SYNC_SUSPENDED = HIND5761, Warn, ends: Event,
        meaning: "`hind site switch --force` has made a synchronous mirror asynchronous until its target has caught up.",
        action: "Bring the other site back.";
    RETURNING = HIND5762, Info,
        meaning: "This site of a dual mirror has started. It does not bridge or expire its old messages until it knows what \
            the other site has done with them.";
    BEHIND = HIND5763, Warn, ends: Event,
        meaning: "This broker has started from an archive or another old copy of its data: the other site has seen newer \
            changes from it. A dual mirror sends back the missing data.",
        action: "None for a dual mirror. Otherwise run `hind why` to find the messages that only the target has.";
    CAUGHT_UP = HIND5764, Info,
        meaning: "This site of a dual mirror has caught up: it has received all changes that the other site made while it was \
            away.";
    ADOPTED = HIND5765, Info,
        meaning: "This broker has started without data, and replaces a former node of the mirror. It now bridges and expires \
            the messages that the former node had accepted.";
    SWITCHED = HIND5766, Info,
        meaning: "An operator has changed which site bridges and expires the mirrored messages.";
    NOT_MET = HIND5767, Warn, ends: Event,
        meaning: "A mirror's user is no administrator, and has `send` only through a wildcard. The mirror works, but without the protection against a restored source and without planned switches.",
        action: "Add a security setting for the mirror's address.";
    TRANSACTION_SPLIT = HIND5768, Warn, ends: Event,
        meaning: "The target of a mirror has reached its limit for the events of unfinished transactions. It applies a \
            transaction in parts, before the last event has arrived.",
        action: "Use smaller transactions.";
    TRANSACTION_ABANDONED = HIND5769, Warn, ends: Event,
        meaning: "The target of a mirror has discarded an unfinished transaction, because its source was replaced or has been away for seven days.",
        action: "None if the source has lost its data. If it returns, a comparison repairs the target.";
}
