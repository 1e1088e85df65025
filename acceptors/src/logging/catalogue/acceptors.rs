// SPDX-License-Identifier: Apache-2.0
//! Log messages about acceptors, their connections, and connectors.

subject! {
    "Acceptors and connectors";

    STARTED = AMQ221020, Info,
        meaning: "An acceptor listens at this address for these protocols.";
    START_FAILED = AMQ224104, Error,
        meaning: "An acceptor cannot listen at its address. If that happens while the broker starts, the broker stops.",
        action: "Stop the process that uses the port, or correct the acceptor's host and port.";
}
