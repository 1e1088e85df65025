// SPDX-License-Identifier: Apache-2.0
//! The message path of the real host: from a listening socket to the node's turn, and back.
//!
//! ```text
//!   acceptor ──▶ connection ──▶ runtime::turn ──▶ hind_disk
//!   (listens)    (socket ↔      (runs the         (one thread,
//!                 machine)       node)             group commit)
//! ```
//!
//! The modules form a strict order, which acceptors/README.md lists: each imports only from those below it.
#![forbid(unsafe_code)]

pub mod acceptor;
mod compat;
pub mod connection;
pub mod connector;
pub mod deferred;
pub mod login;
#[doc(hidden)]
pub mod login_recheck;
#[doc(hidden)]
pub mod login_throttle;
#[doc(hidden)]
pub mod login_verdict;
#[doc(hidden)]
pub mod member_proof;
#[doc(hidden)]
pub mod outgoing;
pub mod peer;
#[doc(hidden)]
pub mod rate_limits;
pub mod runtime;
pub mod session_permits;
pub mod socket;
#[doc(hidden)]
pub mod token;
#[doc(hidden)]
pub mod vote_server;
