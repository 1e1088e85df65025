// SPDX-License-Identifier: Apache-2.0
//! Commands that are deferred while the broker blocks producers.

use hind_model::command::{Command, ConsumerCommand};
use hind_model::id::ConsumerId;

/// The deferred commands of a client that both sends and consumes, in order.
///
/// Such a client is read a little further, because its acknowledgements may unblock producers. Its SENDs wait here, and so
/// does every command that must not overtake them: the end of a transaction with messages, a SUBSCRIBE (which must not
/// receive earlier messages), and the UNSUBSCRIBE of that subscription.
///
/// *Limits*: [`DeferredCommands::BYTES`] of frames. Commands that only end a transaction or a subscription may exceed that.
#[derive(Debug, Default)]
pub(crate) struct DeferredCommands {
    /// The broker blocks producers.
    is_blocked: bool,
    commands: Vec<Command>,
    bytes: usize,
}

impl DeferredCommands {
    /// The most bytes to defer, including `OVERHEAD` for each command. Then reading pauses.
    const BYTES: usize = 64 * 1024;
    const OVERHEAD: usize = 352;

    /// Starts to defer SENDs.
    pub fn begin(&mut self) {
        self.is_blocked = true;
    }

    /// Stops deferring, and returns the deferred commands in order.
    pub fn end(&mut self) -> Vec<Command> {
        std::mem::take(self).commands
    }

    /// Whether a frame of that size may be added.
    pub fn has_capacity(&self, bytes: usize) -> bool {
        self.bytes + bytes + Self::OVERHEAD <= Self::BYTES
    }

    pub fn is_empty(&self) -> bool {
        self.commands.is_empty()
    }

    /// Issues the command of a SEND frame of size `bytes`, or defers it if producers are blocked.
    pub fn send(&mut self, command: Command, bytes: usize, out: &mut Vec<Command>) {
        match self.is_blocked {
            true => self.keep(command, bytes),
            false => out.push(command),
        }
    }

    /// Issues a command, or defers it if it would overtake a deferred one.
    pub fn push_ordered(&mut self, command: Command, bytes: usize, out: &mut Vec<Command>) {
        match self.is_empty() {
            true => out.push(command),
            false => self.keep(command, bytes),
        }
    }

    fn keep(&mut self, command: Command, bytes: usize) {
        self.bytes += bytes + Self::OVERHEAD;
        self.commands.push(command);
    }

    /// Whether a deferred command opens `consumer`, or any consumer if that is `None`.
    pub fn opens(&self, consumer: Option<ConsumerId>) -> bool {
        let opens = |command: &Command| match command {
            Command::Consumer(of, ConsumerCommand::Open(_)) => {
                consumer.is_none_or(|one| *of == one)
            }
            _ => false,
        };
        self.commands.iter().any(opens)
    }
}
