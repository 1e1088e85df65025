// SPDX-License-Identifier: Apache-2.0
//! Log messages about connection routers.

subject! {
    "Connection routers";

    ROUTED = AMQ221085, Info,
        meaning: "A connection router has accepted a client or redirected it. At most 100 such lines a minute are logged for each router.";
    NOT_ROUTED = AMQ221086, Info,
        meaning: "A connection router has refused a client: its key belongs to another broker, or the pool has too few ready targets.";
    NOT_FOUND = AMQ224109, Warn, ends: Silence,
        meaning: "The `router` parameter of an acceptor names no connection router. The acceptor refuses its clients.",
        action: "Correct the name, or add the `<connection-router>`.";
    TARGET_NOT_READY = HIND2301, Warn, ends: Silence,
        meaning: "A broker in the pool of a connection router has failed its check, and gets no clients until it passes one. A \
            change of the reason is logged at most once a minute.",
        action: "Check that broker, its connector, and the pool's `username` and `password`; see \
            [Connection routers](../guides/connection-routers.md#pools).";
    NOT_STARTED = HIND2302, Warn, ends: Event,
        meaning: "A program has started the broker with `Broker::start`, which runs no connection routers. The acceptor serves all \
            its clients itself.",
        action: "Embed the broker with the crate `hind`.";
}
