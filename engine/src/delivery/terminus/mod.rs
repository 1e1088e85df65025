// SPDX-License-Identifier: Apache-2.0
//! Termini that outlive their links until they expire, with their unsettled deliveries [AMQP 2.6.13, 3.5.6].
//!
//! They are not journalled. A client that resumes a link after a restart or failover finds nothing unsettled. It then
//! resends its in-doubt messages and receives its unsettled ones again, so nothing is lost.

mod attach;
mod detach;
mod source;
mod target;
mod termini;

#[doc(hidden)]
pub use crate::compat::terminus::*;
pub(crate) use termini::Termini;
