// SPDX-License-Identifier: Apache-2.0
//! Log messages about loading, writing and locking the journal.

subject! {
    "Journal";

    KIND = AMQ221013, Info,
        meaning: "Whether the broker has a journal, or persistence is disabled.";
    LOADING = AMQ221014, Info,
        meaning: "The progress of loading a journal of ten or more files.";
    CRITICAL_IO_ERROR = AMQ222010, Error, ends: Event,
        meaning: "A disk operation failed, or the lock of a shared store is lost. The broker stops, and its backup may \
            take over.",
        action: "Check the disk or the file server, then start the broker again.";
    INITIALISATION_FAILED = AMQ224000, Error, ends: Event,
        meaning: "The journal is damaged or was not written by Hind. The broker does not start.",
        action: "Follow the advice in the line, and see [Recovery](../guides/recovery.md).";
    TORN_TAIL = HIND4001, Warn, ends: Event,
        meaning: "The journal ended in an incomplete write, which was removed.",
        action: "Nothing after a crash or power failure. Otherwise check the disk.";
    LATE_TAIL = HIND4002, Warn, ends: Event,
        meaning: "A broker wrote to the shared store after it had [lost the lock](pairs.md#when-the-lock-is-lost). Those \
            records are not applied.",
        action: "Delete the copy that the line names when you no longer need it.";
    SHARED_STORE_FAILED = HIND4003, Error, ends: Event,
        meaning: "The broker obtained the lock of the shared store, but cannot open its data. It stops.",
        action: "Check the mount and the permissions of the data directories, then start the broker again.";
    LOCK_DIRECTORY_FAILED = HIND4004, Warn, ends: Event,
        meaning: "`node-manager-lock-directory` cannot be locked. The broker runs, but nothing keeps Artemis from \
            starting on its data.",
        action: "Make the directory writable.";
    PREALLOCATION_FAILED = HIND4005, Warn, ends: Event,
        meaning: "The thread that preallocates journal files cannot be started. Writes may be slower.",
        action: "Check the process's limits of threads and memory.";
}
