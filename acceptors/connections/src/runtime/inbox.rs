// SPDX-License-Identifier: Apache-2.0
//! The inputs that wait for the node's next turn.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_engine::engine::command_size;
use hind_engine::journal::checksum::BodyChecksum;
use hind_engine::management::facts::ConnectionFacts;
use hind_ha::input::Input;
use hind_model::command::Command;
use hind_model::id::ConnectionId;

use super::mailbox::{InputRequest, Mailbox};

pub(super) enum Entry {
    Input(Input),
    /// The checksums of the bodies in the next entry.
    Checksums(Vec<BodyChecksum>),
    /// A connection and where its events go.
    Join(ConnectionId, Arc<Mailbox>, Arc<ConnectionFacts>),
    /// A connection is gone.
    Leave(ConnectionId),
    /// Asks every connection for the input in its socket.
    RequestInput(InputRequest),
}

impl Entry {
    /// Computes the checksums of the large bodies that the turn of `input` is likely to store.
    pub fn checksums(input: &Input) -> Option<Self> {
        let Input::Client(_, commands) = input else {
            return None;
        };
        let checksum = |command: &Command| match command {
            Command::Send(_, send) if send.message.durable && send.transaction.is_none() => {
                BodyChecksum::of_large(send.message.body.inline()?)
            }
            _ => None,
        };
        let checksums = Vec::from_iter(commands.iter().filter_map(checksum));
        (!checksums.is_empty()).then(|| Self::Checksums(checksums))
    }

    /// How many commands it is.
    pub fn commands(&self) -> usize {
        match self {
            Self::Input(Input::Client(_, commands)) => commands.len().max(1),
            // It must not end the turn before the entry that it belongs to.
            Self::Checksums(_) => 0,
            _ => 1,
        }
    }

    /// About how many bytes it holds.
    fn size(&self) -> u64 {
        const COMMAND: u64 = size_of::<Command>() as u64;
        let Self::Input(Input::Client(_, commands)) = self else {
            return COMMAND;
        };
        commands.iter().map(command_size).sum()
    }
}

/// The entries that no turn has taken yet.
#[derive(Default)]
pub(super) struct Inbox {
    /// Each with its size.
    pub entries: VecDeque<(Entry, u64)>,
    /// The sum of the entries' sizes.
    pub size: u64,
}

impl Inbox {
    pub fn push_back(&mut self, entry: Entry) {
        let size = entry.size();
        self.size += size;
        self.entries.push_back((entry, size));
    }

    pub fn push_front(&mut self, entry: Entry) {
        let size = entry.size();
        self.size += size;
        self.entries.push_front((entry, size));
    }

    pub fn pop_front(&mut self) -> Option<Entry> {
        let (entry, size) = self.entries.pop_front()?;
        self.size -= size;
        Some(entry)
    }
}
