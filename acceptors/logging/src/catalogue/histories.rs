// SPDX-License-Identifier: Apache-2.0
//! Log messages about histories, stream consumers and replays.

subject! {
    "Histories";

    DAMAGED = HIND3201, Error,
        meaning: "Messages of a history cannot be read from their file. Stream consumers and replays skip them; queues are not affected.",
        action: "Check the disk. In a pair, start the other broker: it supplies an intact copy.";
    MISSING = HIND3202, Error,
        meaning: "Files of histories are missing from the paging directory. Stream consumers and replays skip their messages.",
        action: "Put the files back if you have them. To free space, use the limits or `purgeHistory` instead.";
    MISSED = HIND3203, Warn,
        meaning: "A stream consumer wants messages that retention has deleted, and goes on at the oldest one. This is logged at most once a second.",
        action: "Raise the limits of the history, or make the consumer faster.";
    DISK_SHORT = HIND3204, Warn,
        meaning: "The disk is nearly full, so the oldest history is deleted before its limits are reached.",
        action: "Free space, or lower the limits of the histories.";
    SUSPENDED = HIND3205, Warn,
        meaning: "History needs format level 3, and the other broker of the pair is of an older release. No history is kept.",
        action: "Upgrade the other broker.";
    TOO_MANY = HIND3206, Warn,
        meaning: "The histories and stored offsets have reached their limit of memory. Further addresses get no history.",
        action: "Set `history-enabled` to false for short-lived addresses.";
}
