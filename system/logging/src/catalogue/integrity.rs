// SPDX-License-Identifier: Apache-2.0
//! Log messages about damaged, lost and restored data.

subject! {
    "Damaged and lost data";

    STATE_RESTORED = HIND4201, Warn, ends: Event,
        meaning: "`node.state` is missing, damaged or outdated, and its copy in the journal manifest is used. No message \
            is affected.",
        action: "Check the disk, unless the file was deleted on purpose.";
    STATE_LOST = HIND4202, Warn, ends: Event,
        meaning: "`node.state` is unusable and has no copy. The broker keeps its journal, and rejoins its pair as a new \
            broker.",
        action: "Make sure that the other broker of the pair is running.";
    AWAITING_REPAIR = HIND4203, Error, ends: Line[AMQ221007, AMQ221024],
        meaning: "The journal of a broker of a pair is damaged. The broker does not serve until it has been repaired from \
            its peer.",
        action: "Start the peer. If it is gone for good, stop this broker and run `artemis data recover --force`.";
    ACTIVATION_REFUSED = HIND4204, Error, ends: Event,
        meaning: "`activation force` was refused, because the journal is damaged.",
        action: "Start the peer, or stop this broker and run `artemis data recover --force`.";
    JOURNAL_DAMAGED = HIND4205, Error, ends: Event,
        meaning: "A running broker found damage in its journal. An active broker rewrites the journal from memory; a \
            passive one copies that of its peer.",
        action: "Do not stop the broker until the repair is logged. Check the disk.";
    FILE_AWAITING_PEER = HIND4206, Error, ends: Line[HIND4207, HIND4208, HIND4221],
        meaning: "A page or large message file is damaged. Its messages wait for the copy of a broker that has not answered.",
        action: "Start or upgrade every other broker of the pair or set. If its data is gone for good, `artemis data give-up` \
            gives up the unreadable messages.";
    FILE_REPAIRED = HIND4207, Warn, ends: Event,
        meaning: "A damaged page or large message file was repaired from the peer.",
        action: "Check the disk.";
    FILE_BEYOND_REPAIR = HIND4208, Error, ends: Event,
        meaning: "A page or large message file is damaged, and the peer has no intact copy. The messages in that part \
            cannot be delivered.",
        action: "Restore the file from a backup, and check the disk.";
    REPAIRS_ABANDONED = HIND4209, Warn, ends: Event,
        meaning: "After `activation force`, the broker no longer waits for its peer to repair files, and gives up the \
            unreadable messages.",
        action: "Check the disk, and have those messages sent again.";
    JOINING_EXISTING_NODE = HIND4210, Warn, ends: Event,
        meaning: "A primary without data met its backup, which has data. It takes the backup's node id and copies the \
            data before it serves.",
        action: "If you did not empty the data directory, check that its volume is mounted.";
    PEER_LOST_DATA = HIND4211, Warn, ends: Event,
        meaning: "The peer served last, but its data is now missing, damaged or older than this broker's. This broker \
            serves, and merges what the peer can still read.",
        action: "Check the peer's disk. Messages that only the peer had may be lost.";
    PEER_LOST_RECORDS = HIND4212, Warn, ends: Event,
        meaning: "The active broker lacks journal records that it had stored. This broker still has them, and assumes that \
            they were confirmed to clients.",
        action: "Check the active broker's disk, unless its data was restored from a backup.";
    PRIMARY_REPLACED = HIND4213, Warn, ends: Event,
        meaning: "The primary lost its data and serves under a new node id. This broker merges its messages into that \
            node and becomes its backup.",
        action: "If you did not empty the primary's data directory, check that its volume is mounted.";
    STREAM_REJECTED = HIND4214, Warn, ends: Event,
        meaning: "The backup cannot append the journal records that it received. It closes the link and synchronizes \
            again.",
        action: "If this repeats, check the network and the active broker's disk, and run the same version on both.";
    MERGE_ITEM_REJECTED = HIND4215, Warn, ends: Event,
        meaning: "The active broker cannot decode a part of what its peer merges after a split brain. It closes the \
            link, and the merge starts again.",
        action: "If this repeats, check the network, and run the same version on both brokers.";
    MERGE_PAGE_UNREADABLE = HIND4216, Warn, ends: Event,
        meaning: "A page file that a merge needs is truncated, or was given up. Its messages are left out, and the data is kept in an \
            `oldreplica` directory.",
        action: "Check the disk, and have the unreadable messages sent again.";
    DATA_MISSING = HIND4217, Warn, ends: Event,
        meaning: "This instance has stored data before, but its journal directory now holds none. The broker starts without \
            its messages.",
        action: "If the volume is not mounted, stop the broker and mount it. `run --require-data` refuses such a start.";
    #[doc(hidden)]
    FILES_UNAVAILABLE = HIND4218, Error, ends: With[FilesUnavailable],
        meaning: "Page or large message files are missing or cannot be read. Their messages are kept, and are delivered when \
            the files are back. This is logged once a minute.",
        action: "Mount the volume, or check its device and permissions. If the files are lost, run `artemis data give-up`.";
    #[doc(hidden)]
    FILES_AVAILABLE = HIND4219, Info,
        meaning: "No page or large message file is unavailable any more.";
    #[doc(hidden)]
    FILE_PASSED_OVER = HIND4220, Warn, ends: With[FilesUnavailable],
        meaning: "A file has been unavailable for 30 s, although its volume can be read. Queues deliver later messages \
            first, and keep those of the file. This is logged at most once a minute.",
        action: "Restore the file. If it is lost, run `artemis data give-up`.";
    #[doc(hidden)]
    FILES_GIVEN_UP = HIND4221, Warn, ends: Event,
        meaning: "After `data give-up`, the files that were unavailable count as damaged. Their messages are logged and removed \
            when they would be delivered, unless another broker has a copy.",
        action: "Have those messages sent again.";
    #[doc(hidden)]
    AWAITING_EXISTING_NODE = HIND4222, Warn, ends: Line[AMQ221007],
        meaning: "A primary without data [does not serve](../guides/ha-arbiters.md#an-empty-primary), because its arbiter knows the \
            pair or does not answer. Its backup may be active.",
        action: "Start the backup, or check the connections to it and to the arbiter. If the pair's data is gone for good, run \
            `artemis activation force`.";
    #[doc(hidden)]
    WITNESS_TOO_OLD = HIND4223, Warn, ends: Event,
        meaning: "A primary without data serves under a new node id, although its witness of 0.5.0 or earlier cannot say whether \
            the pair exists.",
        action: "Upgrade the witness. If the backup is active too, restore the connection between the brokers.";
}
