// SPDX-License-Identifier: Apache-2.0
//! Log messages about the start, stop and supervision of the broker.

subject! {
    "Start, stop and supervision";

    STARTING = AMQ221000, Info,
        meaning: "The broker is starting, with the role and data directories shown.";
    VERSION = AMQ221001, Info,
        meaning: "The version, name and node id of the broker, logged when it becomes active.";
    STOPPED = AMQ221002, Info,
        meaning: "The broker has stopped.";
    ACTIVE = AMQ221007, Info,
        meaning: "The broker is active: its acceptors are open and it serves clients.";
    PROTOCOL_FOUND = AMQ221043, Info,
        meaning: "The broker supports this protocol.";
    RELOADING = AMQ221056, Info,
        meaning: "A changed configuration is being applied.";
    RELOADED = AMQ221087, Info,
        meaning: "A changed configuration has been applied.";
    HALTED = AMQ224079, Error, ends: Event,
        meaning: "The critical analyzer found a component stuck for longer than `critical-analyzer-timeout`. The process \
            exits with status 70, because the policy is `HALT` or an orderly stop did not complete.",
        action: "For the components `journal` and `disk`, check the disk; for `node`, report a bug. Start the broker again.";
    STOPPING_UNRESPONSIVE = AMQ224080, Error, ends: Event,
        meaning: "The critical analyzer found a stuck component, and stops the broker under the policy `SHUTDOWN`. The \
            process exits with status 1, and a backup takes over.",
        action: "As for `AMQ224079`.";
    UNRESPONSIVE = AMQ224081, Error, ends: With[TurnStuck, JournalStuck, DiskStalled],
        meaning: "The critical analyzer found a stuck component. Under the policy `LOG` the broker keeps running.",
        action: "For the components `journal` and `disk`, check the disk; for `node`, report a bug.";
    STOP_TIMED_OUT = HIND1001, Error, ends: Event,
        meaning: "An orderly stop did not complete in time, and the broker exits with a failure. Acknowledged durable \
            messages are in the journal.",
        action: "Check whether the disk responds.";
    NODE_PANICKED = HIND1002, Error, ends: Event,
        meaning: "A bug stopped the message processing, and the broker exits. Acknowledged durable messages are in the \
            journal.",
        action: "Start the broker again. Report the panic message from its standard error.";
    SLOW_TURN = HIND1003, Warn, ends: Event,
        meaning: "One batch of commands has been running for more than a second. All clients wait for it.",
        action: "Check the host for CPU starvation and swapping, and the container's CPU limit.";
    DESCRIPTOR_LIMIT_UNCHANGED = HIND1004, Warn, ends: Event,
        meaning: "The broker could not raise its soft limit of open files to the hard limit, so fewer clients may be able \
            to connect.",
        action: "Raise the limit with `ulimit -n` or `LimitNOFILE`.";
    VOTE_SERVER_FAILED = HIND1005, Error, ends: Restart,
        meaning: "The broker cannot open `votes.state`, so it does not vote on the other pairs of its cluster. It serves \
            clients normally.",
        action: "Check that file and the disk, then restart the broker.";
    NOTIFY_FAILED = HIND1006, Warn, ends: Event,
        meaning: "A notification to systemd failed, so systemd may stop the process as unresponsive. Only the first failure \
            is logged.",
        action: "Check that `NOTIFY_SOCKET` is the path of a socket, and that the unit allows Unix sockets.";
    CLOCK_STEPPED = HIND1007, Warn, ends: Event,
        meaning: "The host's clock was set forward or back by a second or more. Message expiry, scheduled delivery and new \
            timestamps follow it.",
        action: "Unless this was a correction, check the host's time synchronisation.";
    #[doc(hidden)]
    CALL_HANGS = HIND1008, Warn, ends: Recovery,
        meaning: "A file, a lock, a name lookup or a server has not answered for 10 seconds. The line names it, and says who \
            waits for it. An INFO line follows when the wait ends. At most one line a minute is logged about each.",
        action: "Check the mount or the server. The broker goes on by itself when it answers.";
    #[doc(hidden)]
    LIST_CUT = HIND1009, Warn, ends: Silence,
        meaning: "A list from outside the broker is longer than its [limit](limits.md#size-and-count-limits). The rest is ignored.",
        action: "Shorten the list that the line names.";
}
