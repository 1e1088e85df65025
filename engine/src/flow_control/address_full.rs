// SPDX-License-Identifier: Apache-2.0
//! Applies the [policy](crate::address::full_policy) of a full address, and resumes its producers.

use std::time::Duration;

use hind_model::address::settings::{AddressFullPolicy, DiskFullPolicy};
use hind_model::event::{Block, Refusal};
use hind_model::id::{AddressId, ConnectionId};
use hind_model::message::Message;

use super::FlowControl;
use crate::address::full_policy::{Admission, Verdict};
use crate::address::registry::Address;
use crate::context::Context;
use crate::incident::Incident;
use crate::notice::{Fill, Notice};
use crate::paging::PageStore;
use crate::paging::admission::admission_of;
use crate::turn::Turn;

/// The minimum interval between log lines about one blocked address.
const ADDRESS_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// The minimum interval between log lines about the global limits.
const GLOBAL_LOG_INTERVAL: Duration = Duration::from_secs(60);

impl FlowControl {
    /// Applies the address's policy and its `max-size-bytes-reject-threshold` to a message.
    ///
    /// # Errors
    /// The address refuses the message.
    pub(crate) fn admit_message(
        &mut self,
        cx: &mut Context,
        pages: &mut PageStore,
        from: ConnectionId,
        message: &Message,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<Verdict, Refusal> {
        if message.original.is_some()
            && let Some(address) = cx.state.addresses.get(id)
            && address.exceeds_reject_threshold()
            && !is_cluster_link(cx, from)
        {
            return Err(full(address));
        }
        self.admit(cx, pages, from, id, turn)
    }

    /// Applies the address's policy to one more message, and blocks its producer if the policy says so.
    ///
    /// # Errors
    /// The address refuses the message.
    pub(crate) fn admit(
        &mut self,
        cx: &mut Context,
        pages: &mut PageStore,
        from: ConnectionId,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<Verdict, Refusal> {
        let Some(address) = cx.state.addresses.get(id) else {
            return Ok(Verdict::Accept);
        };
        let admission = match address.shut {
            true => Admission::Block,
            false => admission_of(cx, pages, address),
        };
        match admission {
            Admission::Accept if !address.pages_by_policy() => {}
            Admission::Accept => pages.wait_for_pages(cx, from, id, turn),
            _ if is_cluster_link(cx, from) => pages.wait_for_pages(cx, from, id, turn),
            Admission::Refuse => return Err(full(address)),
            Admission::Drop => {
                let fill = cx.fill(id);
                note_dropped(cx, id, Some(fill), turn);
                return Ok(Verdict::Drop);
            }
            Admission::Block => self.block(cx, from, id, turn),
        }
        Ok(Verdict::Accept)
    }

    /// The refusal that a send to the address would get now, if any. It can be checked before the message has arrived.
    pub(crate) fn refuses_at_once(
        &self,
        cx: &Context,
        pages: &PageStore,
        id: AddressId,
    ) -> Option<Refusal> {
        let address = cx.state.addresses.get(id)?;
        let fails = admission_of(cx, pages, address) == Admission::Refuse;
        let disk_fails = self.disk_full.is_some()
            && self.policy_for_send_in_flight(&cx.state, id) == DiskFullPolicy::Fail;
        (fails || disk_fails).then(|| full(address))
    }

    /// Logs that the broker has reached a global memory limit, or is well below it again.
    pub(crate) fn note_global_limit(&mut self, cx: &Context, turn: &mut Turn<'_>) {
        if cx.is_globally_full() {
            let now = turn.now.monotonic;
            if self.global_limit.begins(now, GLOBAL_LOG_INTERVAL) {
                turn.notices.push(Notice::GlobalFull(cx.global_fill()));
            }
        } else if cx.is_well_below_global_limit() && self.global_limit.ends() {
            turn.notices.push(Notice::GlobalNotFull(cx.global_fill()));
        }
    }

    /// Blocks the connection's producers until the address has capacity.
    fn block(&mut self, cx: &mut Context, from: ConnectionId, id: AddressId, turn: &mut Turn<'_>) {
        let Some(address) = cx.state.addresses.get(id) else {
            return;
        };
        let block = Block::AddressFull(address.record.name.clone());
        self.note_waiting(cx, id, &block, turn);
        turn.events.extend(cx.blocks.begin(from, block));
    }

    /// Records and logs that a producer waits for the address.
    pub(super) fn note_waiting(
        &mut self,
        cx: &mut Context,
        id: AddressId,
        block: &Block,
        turn: &mut Turn<'_>,
    ) {
        let Block::AddressFull(address) = block else {
            return self.note_blocked_by_disk(&cx.state, id, turn);
        };
        self.blocking.insert(id, address.clone());
        let known = cx.state.addresses.get_mut(id);
        // Under `FAIL`, producers learn of the full address from their refusals.
        let known = known.filter(|known| {
            known.shut || known.settings.address_full_policy != AddressFullPolicy::Fail
        });
        let now = turn.now.monotonic;
        if known.is_some_and(|known| known.blocked.begins(now, ADDRESS_LOG_INTERVAL)) {
            let (address, fill) = (address.clone(), cx.fill(id));
            turn.notices.push(Notice::AddressBlocked { address, fill });
        }
    }

    /// Resumes the producers of all addresses that have capacity again.
    pub(crate) fn unblock(&mut self, cx: &mut Context, pages: &PageStore, turn: &mut Turn<'_>) {
        let addresses = &cx.state.addresses;
        let waits = |one: &Address| one.shut || cx.is_full(one);
        let full = |id: &AddressId| addresses.get(*id).is_some_and(waits);
        let free: Vec<AddressId> = self
            .blocking
            .keys()
            .copied()
            .filter(|id| !full(id))
            .collect();
        for id in free {
            self.unblock_address(cx, pages, id, turn);
        }
    }

    /// Resumes the producers of an address that has capacity or was deleted.
    fn unblock_address(
        &mut self,
        cx: &mut Context,
        pages: &PageStore,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        let Some(address) = self.blocking.remove(&id) else {
            return;
        };
        let block = Block::AddressFull(address.clone());
        turn.events.extend(cx.blocks.end(&block));
        let known = cx.state.addresses.get_mut(id);
        if known.is_some_and(|known| known.blocked.ends()) {
            let fill = cx.fill(id);
            turn.notices
                .push(Notice::AddressUnblocked { address, fill });
        }
        self.grant_waiting_credit(cx, pages, &block, turn);
    }
}

/// Whether the connection brings messages that another node has already accepted. No policy of an address applies to those:
/// one that dropped them would lose them, and one that held them up would hold up all other addresses too.
pub(crate) fn is_cluster_link(cx: &Context, from: ConnectionId) -> bool {
    cx.clients.get(from).is_some_and(|it| it.is_cluster_link)
}

/// Counts a dropped message, and logs the first of an address.
pub(crate) fn note_dropped(
    cx: &mut Context,
    id: AddressId,
    fill: Option<Fill>,
    turn: &mut Turn<'_>,
) {
    let addresses = &mut cx.state.addresses;
    addresses.count_incident(id, Incident::Dropped, turn.now.wall);
    let Some(address) = addresses.get_mut(id) else {
        return;
    };
    cx.dropped.full += 1;
    address.dropped += 1;
    if address.dropped == 1 {
        turn.notices.push(Notice::AddressDropping {
            address: address.record.name.clone(),
            fill,
        });
    }
}

fn full(address: &Address) -> Refusal {
    Refusal::AddressFull(address.record.name.clone())
}
