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

use hind_model::terminus::TerminusCommand as Command;

use crate::engine::{Engine, Turn};
use crate::queue::consumer::ConsumerKey;

pub(crate) use termini::Termini;

#[doc(hidden)]
pub use crate::compat::terminus::*;

impl Engine {
    /// A command about the terminus of a link.
    pub(crate) fn terminus(&mut self, link: ConsumerKey, command: Command, turn: &mut Turn<'_>) {
        match command {
            Command::Attach(attach) => self.attach_terminus(link, &attach, turn),
            Command::Send(session, tag, send) => {
                self.send_to_target(link, session, tag, *send, turn)
            }
            Command::Settle(tag) => self.termini.settle(link, &tag),
            Command::Detach { closed: true } => self.close_terminus(link, turn),
            Command::Detach { closed: false } => self.suspend(link, false, turn),
        }
    }
}
