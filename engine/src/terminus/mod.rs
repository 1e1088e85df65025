// SPDX-License-Identifier: Apache-2.0
//! Termini that outlive their links for a while, with the deliveries that are not settled there [AMQP 2.6.13, 3.5.6].
//!
//! They are in no log. A client that resumes after a restart or a fail-over is told that nothing is unsettled: then it sends
//! again what was in doubt, and is sent again what it had, so that nothing is lost.

mod attach;
mod detach;
mod source;
mod target;
mod termini;

#[doc(hidden)]
pub use crate::compat::terminus::*;
pub(crate) use termini::Termini;
