// SPDX-License-Identifier: Apache-2.0
//! Log messages about the import of Artemis's data.

subject! {
    "Import of Artemis's data";

    STARTING = HIND4301, Info,
        meaning: "The broker has found data of Artemis, and imports it before it serves.";
    PROGRESS = HIND4302, Info,
        meaning: "How much of Artemis's data has been read, every 5 s.";
    QUEUE = HIND4303, Info,
        meaning: "An imported queue, with the number of its messages.";
    DONE = HIND4304, Info,
        meaning: "The import is complete and synced. It is not repeated.";
    NOT_IMPORTED = HIND4305, Warn, ends: Event,
        meaning: "Something in Artemis's data is not imported, or not in full.",
        action: "Check whether you need what the line names. Artemis's files still hold it.";
    SKIPPED = HIND4306, Warn, ends: Event,
        meaning: "`--import-skip-unreadable` has passed over a record that cannot be read.",
        action: "Keep Artemis's files if you need the record.";
    DISK_FULL_AFTERWARDS = HIND4307, Warn, ends: Event,
        meaning: "The import fits on the disk, but leaves so little space that producers are blocked.",
        action: "Add space, consume messages, or remove Artemis's files.";
    AWAITING_PEER = HIND4308, Warn, ends: Line[AMQ221007, AMQ221024],
        meaning: "A broker of a replicated pair waits for its peer, because one broker's Artemis files do not show which of \
            the two was active last. It serves no clients meanwhile.",
        action: "Start the peer with Hind, or name the importing broker with `--import-on`.";
    LEFT_ASIDE = HIND4309, Info,
        meaning: "The peer imports its copy of Artemis's data. This broker leaves its own copy unchanged, and replicates from \
            the peer.";
    AWAITING_LOCK = HIND4310, Info,
        meaning: "Artemis or another broker is using the data. The broker waits for 10 s, or for as long as the other \
            broker of a shared store imports.";
    INTERRUPTED = HIND4311, Info,
        meaning: "The broker was stopped during the import. The next start begins it again.";
}
