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
}
