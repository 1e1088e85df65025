// SPDX-License-Identifier: Apache-2.0
//! Back-pressure at a stalled gate: bounds what producers add to it while no replica is in sync (`min-in-sync` 2).

use hind_model::command::Send;
use hind_model::event::{Block, Refusal};
use hind_model::id::ConnectionId;

use super::FlowControl;
use crate::clients::Clients;
use crate::store::Store;
use crate::turn::Turn;

/// From this many held effects on, a producer whose sends wait is blocked. Below it, a producer that waits for each
/// confirmation is still read, and so keeps its heartbeats.
const BLOCK_FROM: usize = 10_000;
/// From this many on, sends that would wait are refused: each new connection adds some before it is blocked.
const REFUSE_FROM: usize = 1_000_000;

/// Whether a connection's own records wait at the gate, and with them all its later sends.
fn waits(store: &Store, client: ConnectionId) -> bool {
    !store.gate().is_open(store.last_position(client))
}

/// Whether a connection is to send no more until a replica is in sync.
pub(super) fn must_block(store: &Store, client: ConnectionId) -> bool {
    store.gate().is_stalled() && store.gate().waiting() >= BLOCK_FROM && waits(store, client)
}

/// The refusal of a send for which the stalled gate has no capacity.
pub(crate) fn refusal_without_replica(
    store: &Store,
    from: ConnectionId,
    send: &Send,
) -> Option<Refusal> {
    let is_full = store.gate().is_stalled() && store.gate().waiting() >= REFUSE_FROM;
    let is_refused = is_full && (send.message.durable || waits(store, from));
    is_refused.then_some(Refusal::LimitReached("messages that wait for a backup"))
}

impl FlowControl {
    /// After a send: blocks its connection if too much waits for a replica.
    pub(crate) fn block_without_replica(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        from: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        if must_block(store, from) {
            self.awaits_replica = true;
            turn.events.extend(clients.block(from, Block::NoReplica));
        }
    }

    /// Whether producers are blocked for a replica that is in sync by now.
    pub(crate) fn has_awaited_replica(&self, store: &Store) -> bool {
        self.awaits_replica && !store.gate().is_stalled()
    }

    /// Resumes those producers.
    pub(crate) fn unblock_with_replica(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        self.awaits_replica = false;
        turn.events.extend(clients.unblock(&Block::NoReplica));
        self.grant_waiting_credit(store, clients, &Block::NoReplica, turn);
    }
}
