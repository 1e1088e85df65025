// SPDX-License-Identifier: Apache-2.0
//! Log messages about histories, stream consumers and replays.

subject! {
    "Histories";

    DAMAGED = HIND3201, Error, ends: Event,
        meaning: "Messages of a history cannot be read from their file. Stream consumers and replays skip them; queues are not affected.",
        action: "Check the disk. In a pair, start the other broker: it supplies an intact copy.";
    MISSING = HIND3202, Error, ends: With[FilesUnavailable],
        meaning: "Files of histories are missing from the paging directory. Stream consumers wait for them, and replays skip their messages.",
        action: "Put the files back, or run `artemis data give-up`. To free space, use the limits or `purgeHistory` instead.";
    MISSED = HIND3203, Warn, ends: Event,
        meaning: "A stream consumer wants messages that retention has deleted, and goes on at the oldest one. This is logged at most once a second.",
        action: "Raise the limits of the history, or make the consumer faster.";
    DISK_SHORT = HIND3204, Warn, ends: Event,
        meaning: "The disk is nearly full, so the oldest history is deleted before its limits are reached.",
        action: "Free space, or lower the limits of the histories.";
    SUSPENDED = HIND3205, Warn, ends: Silence,
        meaning: "History needs format level 3, and the other broker of the pair is of an older release. No history is kept.",
        action: "Upgrade the other broker.";
    TOO_MANY = HIND3206, Warn, ends: Silence,
        meaning: "The histories have reached their limit of memory. Further addresses get no history.",
        action: "Set `history-enabled` to false for short-lived addresses.";
    REPLAY_STARTED = HIND3211, Info,
        meaning: "A user has started a replay.";
    REPLAY_WAITS = HIND3212, Warn, ends: Line[HIND3213, HIND3214],
        meaning: "A replay waits, because its target or the disk is full. It loses no message, whatever the policy is. This is logged once for each replay.",
        action: "Consume from the target or free space, or end the replay with `cancelReplay`.";
    REPLAY_DONE = HIND3213, Info,
        meaning: "A replay has sent all selected messages, and they are durable.";
    REPLAY_INCOMPLETE = HIND3214, Warn, ends: Event,
        meaning: "A replay was cancelled or has failed, has skipped deleted or damaged messages, or has sent some that no queue took.",
        action: "Remove the cause that the line names. To go on without duplicates, start a replay at the offset that it names.";
    PURGED = HIND3215, Info,
        meaning: "An operator has deleted the messages of a history with `purgeHistory`.";
}
