// SPDX-License-Identifier: Apache-2.0
//! The connections whose producers are blocked, and the reasons.

use hind_model::event::{Block, Event};
use hind_model::id::ConnectionId;
use hind_model::ordered::{OrderedMap, OrderedSet};

/// The reasons that block producers, each with the connections that it blocks.
///
/// A connection is notified only when its first reason begins and when its last one ends. Reasons overlap (a full disk
/// and two full addresses), and this spares the protocols from tracking them.
///
/// *Invariant*: `reasons` has the number of reasons that block each connection, never 0.
#[derive(Debug, Default)]
pub(crate) struct Blocks {
    held: OrderedMap<Block, OrderedSet<ConnectionId>>,
    reasons: OrderedMap<ConnectionId, usize>,
}

impl Blocks {
    /// Blocks a connection. Returns the event for it, unless it was blocked already.
    pub fn begin(&mut self, client: ConnectionId, block: Block) -> Option<(ConnectionId, Event)> {
        if !self.held.entry(block.clone()).or_default().insert(client) {
            return None;
        }
        let reasons = self.reasons.entry(client).or_default();
        *reasons += 1;
        (*reasons == 1).then_some((client, Event::Blocked(block)))
    }

    /// Ends a reason. Returns the events for the connections that no other reason blocks.
    pub fn end(&mut self, block: &Block) -> Vec<(ConnectionId, Event)> {
        let clients = self.held.remove(block).unwrap_or_default();
        let free = clients
            .into_iter()
            .filter(|client| self.remove_reason(*client));
        free.map(|client| (client, Event::Unblocked)).collect()
    }

    fn remove_reason(&mut self, client: ConnectionId) -> bool {
        let Some(reasons) = self.reasons.get_mut(&client) else {
            return false;
        };
        *reasons -= 1;
        let free = *reasons == 0;
        if free {
            self.reasons.remove(&client);
        }
        free
    }

    /// Forgets a closed connection. A reason stays until it ends, even without connections, because its start was
    /// logged.
    pub fn forget(&mut self, client: ConnectionId) {
        if self.reasons.remove(&client).is_none() {
            return;
        }
        for clients in self.held.values_mut() {
            clients.remove(&client);
        }
    }

    #[cfg(test)]
    /// Whether the reason has begun and not ended.
    pub fn has_begun(&self, block: &Block) -> bool {
        self.held.contains_key(block)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(number: u64) -> ConnectionId {
        ConnectionId(number)
    }

    fn full(address: &str) -> Block {
        Block::AddressFull(address.into())
    }

    fn events_of(events: impl IntoIterator<Item = (ConnectionId, Event)>) -> Vec<String> {
        let text = |(client, event): (ConnectionId, Event)| match event {
            Event::Blocked(Block::DiskFull) => format!("{} waits for the disk", client.0),
            Event::Blocked(Block::AddressFull(address)) => {
                format!("{} waits for {address}", client.0)
            }
            Event::Unblocked => format!("{} goes on", client.0),
            _ => unreachable!("not an event of Blocks"),
        };
        events.into_iter().map(text).collect()
    }

    #[test]
    fn only_the_first_reason_and_the_end_of_the_last_are_notified() {
        let mut blocks = Blocks::default();
        assert_eq!(
            events_of(blocks.begin(client(1), full("a"))),
            ["1 waits for a"]
        );
        assert_eq!(events_of(blocks.begin(client(1), Block::DiskFull)), [""; 0]);
        assert_eq!(events_of(blocks.begin(client(1), full("b"))), [""; 0]);
        assert_eq!(events_of(blocks.begin(client(1), full("b"))), [""; 0]);
        assert_eq!(
            events_of(blocks.begin(client(2), Block::DiskFull)),
            ["2 waits for the disk"]
        );
        assert_eq!(events_of(blocks.end(&full("a"))), [""; 0]);
        assert_eq!(events_of(blocks.end(&Block::DiskFull)), ["2 goes on"]);
        assert_eq!(events_of(blocks.end(&full("b"))), ["1 goes on"]);
        assert!(blocks.held.is_empty() && blocks.reasons.is_empty());
    }

    #[test]
    fn unblocking_one_address_leaves_the_producers_of_another_blocked() {
        let mut blocks = Blocks::default();
        for (number, address) in [(1, "a"), (2, "b"), (3, "a")] {
            let event = blocks.begin(client(number), full(address));
            assert!(event.is_some(), "{number}");
        }
        assert_eq!(
            events_of(blocks.end(&full("a"))),
            ["1 goes on", "3 goes on"]
        );
        assert_eq!(events_of(blocks.end(&full("a"))), [""; 0]);
    }

    #[test]
    fn a_closed_connection_is_not_notified_and_its_reason_stays() {
        let mut blocks = Blocks::default();
        blocks.begin(client(1), full("a"));
        blocks.forget(client(1));
        assert!(blocks.has_begun(&full("a")));
        assert_eq!(events_of(blocks.end(&full("a"))), [""; 0]);
        assert!(!blocks.has_begun(&full("a")) && blocks.reasons.is_empty());
    }
}
