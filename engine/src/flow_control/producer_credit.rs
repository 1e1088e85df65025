// SPDX-License-Identifier: Apache-2.0
//! Requests for producer credit, which wait until their address has capacity. Protocols without credit block the whole
//! connection instead.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::settings::{AddressFullPolicy, DiskFullPolicy};
use hind_model::event::{Answer, Block, Event, Refusal};
use hind_model::id::{ConnectionId, SessionId, Ticket};
use hind_model::ordered::OrderedMap;

use super::FlowControl;
use super::no_replica::must_block;
use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::store::Store;
use crate::turn::Turn;

/// The waiting credit requests, grouped by what blocks them.
///
/// *Invariant*: no list is empty.
#[derive(Debug, Default)]
pub(super) struct CreditRequests {
    waiting: OrderedMap<Block, OrderedMap<(ConnectionId, Ticket), CreditRequest>>,
}

/// A producer's request for credit on an address.
#[derive(Debug)]
pub(crate) struct CreditRequest {
    pub session: SessionId,
    pub ticket: Ticket,
    pub address: Arc<str>,
    /// Wait for a full address with the policy `FAIL` too, instead of being refused.
    pub waits_on_fail: bool,
}

impl CreditRequests {
    fn take(&mut self, block: &Block) -> OrderedMap<(ConnectionId, Ticket), CreditRequest> {
        self.waiting.remove(block).unwrap_or_default()
    }

    /// The number of waiting requests of a connection.
    fn count(&self, client: ConnectionId) -> usize {
        let of_client = (client, Ticket(0))..=(client, Ticket(u64::MAX));
        let lists = self.waiting.values();
        lists
            .map(|list| list.range(of_client.clone()).count())
            .sum()
    }

    /// Removes the requests of a connection, or of one of its sessions, and returns their tickets.
    fn forget(&mut self, client: ConnectionId, session: Option<SessionId>) -> Vec<Ticket> {
        let of_client = (client, Ticket(0))..=(client, Ticket(u64::MAX));
        let mut forgotten = Vec::new();
        self.waiting.retain(|_, list| {
            let all = list.range(of_client.clone());
            let ended = all.filter(|(_, it)| session.is_none_or(|id| it.session == id));
            let keys: Vec<_> = ended.map(|(key, _)| *key).collect();
            for key in keys {
                list.remove(&key);
                forgotten.push(key.1);
            }
            !list.is_empty()
        });
        forgotten
    }
}

impl FlowControl {
    /// Grants or refuses a request for credit, or queues it until the address has capacity.
    pub(crate) fn request_credit(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        request: CreditRequest,
        turn: &mut Turn<'_>,
    ) {
        let ticket = request.ticket;
        let refusal = match self.blocking_reason(store, clients, from, &request) {
            Ok(Some(_)) if self.credit_requests.count(from) >= store.settings().limits.rooms => {
                Refusal::LimitReached("producers that wait for credit")
            }
            Ok(Some(block)) => {
                if block == Block::NoReplica {
                    self.awaits_replica = true;
                } else if let Some(id) = store.addresses().id(split_fqqn(&request.address).0) {
                    self.note_waiting(store, id, &block, turn);
                }
                let list = self.credit_requests.waiting.entry(block).or_default();
                list.insert((from, ticket), request);
                return;
            }
            Ok(None) => {
                let event = if is_ample(store, &request.address) {
                    Event::Answer(ticket, Box::new(Answer::AmpleRoom))
                } else {
                    Event::Done(ticket)
                };
                // A grant confirms no send, so it bypasses the gate: the producer keeps sending while the disk syncs.
                turn.events.push((from, event));
                return;
            }
            Err(refusal) => refusal,
        };
        clients.answer(store, from, Some(ticket), Err(refusal), turn);
    }

    /// Evaluates again the requests that waited for a block that has ended.
    pub(super) fn grant_waiting_credit(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        block: &Block,
        turn: &mut Turn<'_>,
    ) {
        for ((client, _), request) in self.credit_requests.take(block) {
            self.request_credit(store, clients, client, request, turn);
        }
    }

    /// Refuses the waiting requests of a session that has closed.
    pub(crate) fn refuse_credit_requests(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        session: SessionId,
        turn: &mut Turn<'_>,
    ) {
        for ticket in self.credit_requests.forget(from, Some(session)) {
            let gone = Err(Refusal::Unknown("session"));
            clients.answer(store, from, Some(ticket), gone, turn);
        }
    }

    /// Drops the requests of a connection that has closed.
    pub(crate) fn forget_credit_requests(&mut self, client: ConnectionId) {
        self.credit_requests.forget(client, None);
    }

    /// What currently blocks the request, if anything.
    fn blocking_reason(
        &self,
        store: &Store,
        clients: &Clients,
        from: ConnectionId,
        request: &CreditRequest,
    ) -> Result<Option<Block>, Refusal> {
        let (name, _) = split_fqqn(&request.address);
        let settings = store.settings_for(name);
        let is_link = clients.role(from) == Role::Node;
        // An operator must be able to inspect and purge the queues that fill the disk.
        if self.disk_full.is_some() && name != &*store.settings().management.address {
            match settings.disk_full_policy.filter(|_| !is_link) {
                None | Some(DiskFullPolicy::Block) => return Ok(Some(Block::DiskFull)),
                // Another site keeps a refused message, and would only send it again.
                Some(DiskFullPolicy::Fail | DiskFullPolicy::Drop)
                    if request.waits_on_fail
                        && clients.role_of(from, request.session).is_link() =>
                {
                    return Ok(Some(Block::DiskFull));
                }
                Some(DiskFullPolicy::Fail) => return Err(Refusal::AddressFull(name.into())),
                Some(DiskFullPolicy::Drop) => {}
            }
        }
        if must_block(store, from) {
            return Ok(Some(Block::NoReplica));
        }
        let Some(address) = store.addresses().named(name).filter(|_| !is_link) else {
            return Ok(None);
        };
        let waits = match settings.address_full_policy {
            AddressFullPolicy::Block => true,
            AddressFullPolicy::Fail => request.waits_on_fail,
            AddressFullPolicy::Page | AddressFullPolicy::Drop => false,
        };
        if address.shut || waits && store.is_full(address) {
            return Ok(Some(Block::AddressFull(address.record.name.clone())));
        }
        match self.refuses_at_once(store, address.record.id) {
            Some(refusal) => Err(refusal),
            None => Ok(None),
        }
    }
}

/// Whether the address's policy never blocks or refuses a producer, however full the address is.
fn is_ample(store: &Store, name: &str) -> bool {
    let settings = store.settings_for(split_fqqn(name).0);
    match settings.address_full_policy {
        AddressFullPolicy::Page => settings.page_full_policy.is_none(),
        AddressFullPolicy::Drop => true,
        AddressFullPolicy::Block | AddressFullPolicy::Fail => false,
    }
}
