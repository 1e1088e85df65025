// SPDX-License-Identifier: Apache-2.0
//! What becomes of a message for an address that is full: it goes to a page, its sender waits, it is refused, or it is
//! dropped (manual, chapter Paging).

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::{AddressFullPolicy, DiskFullPolicy, PageFullPolicy};
use hind_model::event::{Block, Refusal};
use hind_model::id::{AddressId, ConnectionId};
use hind_model::message::Message;

use super::ledger::Ledger;
use super::registry::Address;
use crate::engine::{Engine, Turn};
use crate::notice::{Fill, Notice};

/// A limit that is reached again and again is spoken of once in so long: of an address, and of all together.
const SAID_EVERY: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(60));

/// Sixteenths of the global limits that addresses which page share; the rest is left to those that cannot.
const SHARED: u64 = 12;
/// With so much of it in use, or less, one that pages may stop: not at the very limit, so that it does not begin again at once.
const SHARED_TO_STOP: u64 = 11;

/// What is to be done with a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// Take it.
    Accept,
    /// Say yes and forget it.
    Drop,
}

impl Engine {
    /// Whether an address has as much in memory as it may, or all addresses together have.
    pub(crate) fn is_full(&self, address: &Address) -> bool {
        self.has_reached_its_own(address) || self.is_globally_full()
    }

    fn has_reached_its_own(&self, address: &Address) -> bool {
        let settings = &address.settings;
        reached(settings.max_size_bytes, address.size())
            || reached(settings.max_size_messages, address.memory.messages)
    }

    /// Whether all addresses together have as much in memory as they may.
    pub(crate) fn is_globally_full(&self) -> bool {
        let fill = self.fill_of_all();
        reached(fill.global_bytes_max, fill.global_bytes)
            || reached(fill.global_messages_max, fill.global_messages)
    }

    /// Whether an address with policy PAGE begins to page: it has reached a limit of its own, or has as much in memory as
    /// all addresses together leave of three quarters of the global limits.
    ///
    /// So what nobody reads takes no more than half of what is left, those whose messages are read go on in memory beside
    /// it, and who sends to an address that cannot page never waits for messages that could be in pages.
    pub(super) fn begins_to_page(&self, address: &Address) -> bool {
        self.has_reached_its_own(address) || self.has_its_share(address.memory, SHARED)
    }

    /// Whether an address that pages has so much room that it need not, once its pages are read.
    pub(super) fn may_stop_paging(&self, address: &Address) -> bool {
        !self.has_reached_its_own(address) && !self.has_its_share(address.memory, SHARED_TO_STOP)
    }

    fn has_its_share(&self, own: Ledger, shared: u64) -> bool {
        let fill = self.fill_of_all();
        let most = |limit: Option<u64>| limit.map(|limit| sixteenths(limit, shared));
        let messages = fill.global_messages + own.messages;
        reached(most(fill.global_bytes_max), fill.global_bytes + own.bytes)
            || reached(most(fill.global_messages_max), messages)
    }

    /// Bytes that are left of what addresses which page share.
    pub(crate) fn left_for_pages(&self) -> u64 {
        let fill = self.fill_of_all();
        let most = |limit: u64| sixteenths(limit, SHARED);
        if reached(fill.global_messages_max.map(most), fill.global_messages) {
            return 0;
        }
        let left = |limit| most(limit).saturating_sub(fill.global_bytes);
        fill.global_bytes_max.map_or(u64::MAX, left)
    }

    /// Whether the address takes this message, by its policy.
    ///
    /// AMQP gives credit for messages, not for bytes, so that some may still come to an address that has become full and makes
    /// senders wait: `max-size-bytes-reject-threshold` ends that (manual, chapter Flow Control).
    pub(crate) fn admit_message(
        &mut self,
        from: ConnectionId,
        message: &Message,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<Verdict, Refusal> {
        if message.original.is_some()
            && let Some(address) = self.state.addresses.get(id)
            && let settings = &address.settings
            && settings.address_full_policy == AddressFullPolicy::Block
            && (settings.max_size_bytes_reject_threshold).is_some_and(|most| address.size() > most)
        {
            return Err(full(address));
        }
        self.admit(from, id, turn)
    }

    /// Whether the address takes one more message, by its policy.
    pub(crate) fn admit(
        &mut self,
        from: ConnectionId,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<Verdict, Refusal> {
        let Some(address) = self.state.addresses.get(id) else {
            return Ok(Verdict::Accept);
        };
        if address.shut {
            self.block(from, id, turn);
            return Ok(Verdict::Accept);
        }
        let policy = address.settings.address_full_policy;
        if policy == AddressFullPolicy::Page {
            return match self.page_limit_policy(id) {
                None => {
                    self.wait_for_pages(from, id, turn);
                    Ok(Verdict::Accept)
                }
                Some(PageFullPolicy::Drop) => self.drop_message(id, turn),
                Some(PageFullPolicy::Fail) => Err(full(address)),
            };
        }
        if !self.is_full(address) {
            return Ok(Verdict::Accept);
        }
        match policy {
            AddressFullPolicy::Page => Ok(Verdict::Accept),
            AddressFullPolicy::Fail => Err(full(address)),
            AddressFullPolicy::Drop => self.drop_message(id, turn),
            AddressFullPolicy::Block => {
                self.block(from, id, turn);
                Ok(Verdict::Accept)
            }
        }
    }

    /// Whether the address forgets what comes now.
    pub(crate) fn drops(&self, id: AddressId) -> bool {
        let address = self.state.addresses.get(id);
        address.is_some_and(|address| match address.settings.address_full_policy {
            AddressFullPolicy::Page => self.page_limit_policy(id) == Some(PageFullPolicy::Drop),
            AddressFullPolicy::Drop => self.is_full(address),
            AddressFullPolicy::Fail | AddressFullPolicy::Block => false,
        })
    }

    /// Why the address would take no message now and tell its sender so, if so: before the message is there.
    pub(crate) fn refuses_at_once(&self, id: AddressId) -> Option<Refusal> {
        let address = self.state.addresses.get(id)?;
        let fails = match address.settings.address_full_policy {
            AddressFullPolicy::Fail => self.is_full(address),
            AddressFullPolicy::Page => self.page_limit_policy(id) == Some(PageFullPolicy::Fail),
            AddressFullPolicy::Block | AddressFullPolicy::Drop => false,
        };
        let disk_fails =
            self.disk_full.is_some() && self.policy_for_send_in_flight(id) == DiskFullPolicy::Fail;
        (fails || disk_fails).then(|| full(address))
    }

    /// End of a turn: the log is told that all addresses together have reached a limit, or are well below it again.
    pub(crate) fn note_global_limit(&mut self, turn: &mut Turn<'_>) {
        if self.is_globally_full() {
            if self.global_limit.begins(turn.now.monotonic, SAID_EVERY.1) {
                turn.notices.push(Notice::GlobalFull(self.fill_of_all()));
            }
        } else if self.is_globally_roomy() && self.global_limit.ends() {
            turn.notices.push(Notice::GlobalNotFull(self.fill_of_all()));
        }
    }

    /// Whether all addresses together have so little in memory that the limit is not about to be reached again.
    fn is_globally_roomy(&self) -> bool {
        let fill = self.fill_of_all();
        let roomy = |limit: Option<u64>, value| limit.is_none_or(|limit| value < limit - limit / 4);
        roomy(fill.global_bytes_max, fill.global_bytes)
            && roomy(fill.global_messages_max, fill.global_messages)
    }

    fn drop_message(&mut self, id: AddressId, turn: &mut Turn<'_>) -> Result<Verdict, Refusal> {
        let fill = self.fill(id);
        self.note_dropped(id, Some(fill), turn);
        Ok(Verdict::Drop)
    }

    /// The client waits until the address has room.
    fn block(&mut self, from: ConnectionId, id: AddressId, turn: &mut Turn<'_>) {
        let Some(address) = self.state.addresses.get(id) else {
            return;
        };
        let block = Block::AddressFull(address.record.name.clone());
        self.note_waiting(id, &block, turn);
        turn.events.extend(self.blocks.begin(from, block));
    }

    /// Somebody waits for room on the address.
    pub(crate) fn note_waiting(&mut self, id: AddressId, block: &Block, turn: &mut Turn<'_>) {
        let Block::AddressFull(address) = block else {
            return self.note_held_by_disk(id, turn);
        };
        self.blocking.insert(id, address.clone());
        let known = self.state.addresses.get_mut(id);
        // Who is refused messages has heard of it.
        let known = known.filter(|known| {
            known.shut || known.settings.address_full_policy != AddressFullPolicy::Fail
        });
        if known.is_some_and(|known| known.blocked.begins(turn.now.monotonic, SAID_EVERY.0)) {
            let (address, fill) = (address.clone(), self.fill(id));
            turn.notices.push(Notice::AddressBlocked { address, fill });
        }
    }

    /// End of a turn: whoever waited for an address that has room again goes on.
    pub(crate) fn unblock(&mut self, turn: &mut Turn<'_>) {
        let addresses = &self.state.addresses;
        let waits = |one: &Address| one.shut || self.is_full(one);
        let full = |id: &AddressId| addresses.get(*id).is_some_and(waits);
        let free: Vec<AddressId> = self
            .blocking
            .keys()
            .copied()
            .filter(|id| !full(id))
            .collect();
        for id in free {
            self.let_senders_go(id, turn);
        }
    }

    /// The address has room, or is gone: whoever waited for it goes on.
    fn let_senders_go(&mut self, id: AddressId, turn: &mut Turn<'_>) {
        let Some(address) = self.blocking.remove(&id) else {
            return;
        };
        let block = Block::AddressFull(address.clone());
        turn.events.extend(self.blocks.end(&block));
        let known = self.state.addresses.get_mut(id);
        if known.is_some_and(|known| known.blocked.ends()) {
            let fill = self.fill(id);
            turn.notices
                .push(Notice::AddressUnblocked { address, fill });
        }
        self.give_room(&block, turn);
    }

    /// How full an address is, for the log.
    pub(crate) fn fill(&self, id: AddressId) -> Fill {
        let of_all = self.fill_of_all();
        let Some(address) = self.state.addresses.get(id) else {
            return of_all;
        };
        Fill {
            bytes: address.size(),
            messages: address.memory.messages,
            bytes_max: address.settings.max_size_bytes,
            messages_max: address.settings.max_size_messages,
            ..of_all
        }
    }

    /// How full all addresses together are.
    fn fill_of_all(&self) -> Fill {
        let memory = self.state.memory();
        Fill {
            global_bytes: memory.bytes + self.state.pages.unwritten_bytes() + self.collecting(),
            global_messages: memory.messages,
            global_bytes_max: self.settings.global_max_bytes,
            global_messages_max: self.settings.global_max_messages,
            ..Fill::default()
        }
    }
}

fn reached(limit: Option<u64>, value: u64) -> bool {
    limit.is_some_and(|limit| value >= limit)
}

fn sixteenths(limit: u64, many: u64) -> u64 {
    limit / 16 * many + limit % 16 * many / 16
}

fn full(address: &Address) -> Refusal {
    let name: Arc<str> = address.record.name.clone();
    Refusal::AddressFull(name)
}
