// SPDX-License-Identifier: Apache-2.0
//! Producers that ask for room on an address before they send there, and wait for it if need be: what protocols with
//! producer credit do instead of being held back as a whole.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::settings::{AddressFullPolicy, DiskFullPolicy};
use hind_model::event::{Answer, Block, Event, Refusal};
use hind_model::id::{ConnectionId, SessionId, Ticket};

use crate::engine::{Engine, Turn};

/// Who waits for room.
///
/// *Invariant*: no list is empty.
#[derive(Debug, Default)]
pub(crate) struct CreditRequests {
    waiting: BTreeMap<Block, BTreeMap<(ConnectionId, Ticket), Asked>>,
}

/// What was asked.
#[derive(Debug)]
pub(super) struct Asked {
    pub session: SessionId,
    pub address: Arc<str>,
    /// An address that refuses messages while it is full is waited for, too.
    pub patient: bool,
}

impl CreditRequests {
    fn take(&mut self, block: &Block) -> BTreeMap<(ConnectionId, Ticket), Asked> {
        self.waiting.remove(block).unwrap_or_default()
    }

    /// How many a client has waiting.
    fn count(&self, client: ConnectionId) -> usize {
        let of_client = (client, Ticket(0))..=(client, Ticket(u64::MAX));
        let lists = self.waiting.values();
        lists
            .map(|list| list.range(of_client.clone()).count())
            .sum()
    }

    /// The client is gone, or (`Some`) one of its sessions. What it had asked.
    pub fn forget(&mut self, client: ConnectionId, session: Option<SessionId>) -> Vec<Ticket> {
        let of_client = (client, Ticket(0))..=(client, Ticket(u64::MAX));
        let mut forgotten = Vec::new();
        self.waiting.retain(|_, list| {
            let asked = list.range(of_client.clone());
            let asked = asked.filter(|(_, asked)| session.is_none_or(|id| asked.session == id));
            let keys: Vec<_> = asked.map(|(key, _)| *key).collect();
            for key in keys {
                list.remove(&key);
                forgotten.push(key.1);
            }
            !list.is_empty()
        });
        forgotten
    }
}

impl Engine {
    /// A producer asks for room on an address.
    pub(super) fn ask_for_room(
        &mut self,
        from: ConnectionId,
        asked: Asked,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        let refusal = match self.what_fills(&asked) {
            Ok(Some(_)) if self.rooms.count(from) >= self.settings.limits.rooms => {
                Refusal::LimitReached("producers that wait for room")
            }
            Ok(Some(block)) => {
                if let Some(id) = self.state.addresses.id(split_fqqn(&asked.address).0) {
                    self.note_waiting(id, &block, turn);
                }
                let list = self.rooms.waiting.entry(block).or_default();
                list.insert((from, ticket), asked);
                return;
            }
            Ok(None) => {
                let event = if self.is_ample(&asked.address) {
                    Event::Answer(ticket, Box::new(Answer::AmpleRoom))
                } else {
                    Event::Done(ticket)
                };
                // It says nothing of what the client has sent, so it does not wait until that is stored: a producer goes on
                // sending while the disk works.
                turn.events.push((from, event));
                return;
            }
            Err(refusal) => refusal,
        };
        self.answer(from, Some(ticket), Err(refusal), turn);
    }

    /// Whether senders to an address are neither held back nor refused for what it holds.
    fn is_ample(&self, name: &str) -> bool {
        let settings = self.settings_for(split_fqqn(name).0);
        match settings.address_full_policy {
            AddressFullPolicy::Page => settings.page_full_policy.is_none(),
            AddressFullPolicy::Drop => true,
            AddressFullPolicy::Block | AddressFullPolicy::Fail => false,
        }
    }

    /// A reason has ended: whoever waited for that asks again.
    pub(crate) fn give_room(&mut self, block: &Block, turn: &mut Turn<'_>) {
        for ((client, ticket), asked) in self.rooms.take(block) {
            self.ask_for_room(client, asked, ticket, turn);
        }
    }

    /// A session has ended: what it waits for does not come.
    pub(super) fn refuse_room(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        turn: &mut Turn<'_>,
    ) {
        for ticket in self.rooms.forget(from, Some(session)) {
            let gone = Err(Refusal::Unknown("session"));
            self.answer(from, Some(ticket), gone, turn);
        }
    }

    /// What senders to an address have to wait for now, if anything.
    fn what_fills(&self, asked: &Asked) -> Result<Option<Block>, Refusal> {
        let (name, _) = split_fqqn(&asked.address);
        let settings = self.settings_for(name);
        // An operator must be able to inspect and purge the queues that fill the disk.
        if self.disk_full.is_some() && name != &*self.settings.management.address {
            match settings.disk_full_policy {
                None | Some(DiskFullPolicy::Block) => return Ok(Some(Block::DiskFull)),
                Some(DiskFullPolicy::Fail) => return Err(Refusal::AddressFull(name.into())),
                Some(DiskFullPolicy::Drop) => {}
            }
        }
        let Some(address) = self.state.addresses.named(name) else {
            return Ok(None);
        };
        let waits = match settings.address_full_policy {
            AddressFullPolicy::Block => true,
            AddressFullPolicy::Fail => asked.patient,
            AddressFullPolicy::Page | AddressFullPolicy::Drop => false,
        };
        if address.shut || waits && self.is_full(address) {
            return Ok(Some(Block::AddressFull(address.record.name.clone())));
        }
        match self.refuses_at_once(address.record.id) {
            Some(refusal) => Err(refusal),
            None => Ok(None),
        }
    }
}
