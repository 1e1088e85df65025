// SPDX-License-Identifier: Apache-2.0
//! Connection routers, which decide for each client of an acceptor which broker serves it (manual, chapter Connection Routers).
//!
//! `key`, `policy`, `cache` and `router` are pure, and make the decision. `pool` finds and checks the other brokers,
//! `deployment` runs the configured routers, and `routed` joins a client's protocol machine to one of them.
//!
//! They run in the host, because they need the socket's facts and no turn. The engine only stores their caches.
#![forbid(unsafe_code)]

mod cache;
mod deployment;
mod key;
mod policy;
mod pool;
mod routed;
mod router;

#[doc(hidden)]
pub use deployment::ConnectionRouters;
