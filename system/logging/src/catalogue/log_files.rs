// SPDX-License-Identifier: Apache-2.0
//! Log messages about the log itself.

subject! {
    "Log files";

    ROLLOVER_FAILED = HIND1201, Warn, ends: Silence,
        meaning: "A log file could not be archived or reopened. Logging continues in the open file, and the broker \
            retries after a minute.",
        action: "Check the permissions and free space of the log directory, and the appender's `filePattern`.";
    COMPRESSION_FAILED = HIND1202, Warn, ends: Event,
        meaning: "A log archive could not be compressed, and stays uncompressed.",
        action: "Check the permissions and free space of the log directory.";
    LINES_DROPPED = HIND1203, Warn, ends: Event,
        meaning: "Log lines were dropped, because events occurred faster than they could be logged, or because the \
            destination in the line was blocked or not writable. Messages are not affected.",
        action: "Use a faster log destination, or turn off the audit log of messages.";
    #[doc(hidden)]
    UNWRITABLE = HIND1204, Warn, ends: Line[HIND1203],
        meaning: "A log file or a standard stream is [blocked](configuration.md#a-log-that-blocks), or a write to it has \
            failed. The broker and the other destinations are not affected.",
        action: "Check the disk of the file, or the program that reads the stream.";
}
