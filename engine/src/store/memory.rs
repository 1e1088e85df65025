// SPDX-License-Identifier: Apache-2.0
//! The memory use of addresses, measured against `max-size-bytes` and `global-max-size`.

use hind_model::address::settings::AddressFullPolicy;
use hind_model::id::AddressId;

use super::Store;
use crate::address::full_policy::{Admission, reached};
use crate::address::ledger::Ledger;
use crate::address::registry::Address;
use crate::notice::Fill;

/// Sixteenths of the global limits that addresses with policy `PAGE` share. The rest is left to addresses that cannot page.
const SHARED: u64 = 12;
/// Paging stops only below this many sixteenths. The gap to [`SHARED`] keeps it from starting again at once.
const SHARED_TO_STOP: u64 = 11;
/// Sixteenths beyond the global limits for `BLOCK` addresses that have consumers.
const RESERVE: u64 = 2;

impl Store {
    /// What the address's policy does with one more message, at its own limits, its page limit and the broker's.
    #[inline]
    pub(crate) fn admission(&self, address: &Address) -> Admission {
        address.admission(self.page_limit_policy(address.record.id), || {
            self.is_stopped_by_global_limit(address)
        })
    }

    /// Whether the address is full and drops messages.
    pub(crate) fn drops(&self, id: AddressId) -> bool {
        self.address(id)
            .is_some_and(|it| self.admission(it) == Admission::Drop)
    }

    /// Whether the address or the broker has reached its memory limit.
    pub(crate) fn is_full(&self, address: &Address) -> bool {
        address.is_full() || self.is_stopped_by_global_limit(address)
    }

    #[inline]
    fn is_stopped_by_global_limit(&self, address: &Address) -> bool {
        self.is_globally_full() && !self.may_use_reserve(address)
    }

    /// Whether a `BLOCK` address goes on although the backlogs of others have filled the broker. It needs a consumer, and must
    /// hold less than is free of the reserve, so that one whose consumer stalls leaves half to the others.
    #[cold]
    fn may_use_reserve(&self, address: &Address) -> bool {
        if address.settings.address_full_policy != AddressFullPolicy::Block {
            return false;
        }
        let fill = self.global_fill();
        let (mut bytes, mut messages, mut has_consumer) =
            (fill.global_bytes, fill.global_messages, false);
        for matching in self.addresses().matching(&address.record.name) {
            bytes += matching.memory.bytes;
            messages += matching.memory.messages;
            let mut queues = matching.queues.iter().filter_map(|id| self.queue(*id));
            has_consumer = has_consumer || queues.any(|it| !it.consumers().is_empty());
        }
        let most = |limit: Option<u64>| limit.map(|it| it.saturating_add(sixteenths(it, RESERVE)));
        has_consumer
            && !reached(most(fill.global_bytes_max), bytes)
            && !reached(most(fill.global_messages_max), messages)
    }

    /// The memory use in 256ths of the nearer global limit.
    pub(crate) fn global_level(&self) -> u64 {
        let fill = self.global_fill();
        let level = |limit: Option<u64>, used: u64| {
            limit.map_or(0, |it| used.saturating_mul(256) / it.max(1))
        };
        level(fill.global_bytes_max, fill.global_bytes)
            .max(level(fill.global_messages_max, fill.global_messages))
    }

    /// Whether the broker has reached `global-max-size` or `global-max-messages`.
    pub(crate) fn is_globally_full(&self) -> bool {
        let fill = self.global_fill();
        reached(fill.global_bytes_max, fill.global_bytes)
            || reached(fill.global_messages_max, fill.global_messages)
    }

    /// Whether an address with policy `PAGE` must start paging: it has reached its own limit, or it uses as much memory as
    /// is still free of three quarters of the global limits.
    ///
    /// So an address without consumers takes at most half of what is left, addresses with consumers stay in memory beside
    /// it, and a producer on an address that cannot page never waits for messages that could be paged.
    pub(crate) fn begins_to_page(&self, address: &Address) -> bool {
        address.has_reached_limit() || self.has_reached_share(address.memory, SHARED)
    }

    /// Whether a paging address has enough free memory to stop paging once its pages are read.
    pub(crate) fn may_stop_paging(&self, address: &Address) -> bool {
        let has_share = || self.has_reached_share(address.memory, SHARED_TO_STOP);
        !(address.has_reached_limit() || address.pages_by_policy() && has_share())
    }

    fn has_reached_share(&self, own: Ledger, shared: u64) -> bool {
        let fill = self.global_fill();
        let most = |limit: Option<u64>| limit.map(|limit| sixteenths(limit, shared));
        let messages = fill.global_messages + own.messages;
        reached(most(fill.global_bytes_max), fill.global_bytes + own.bytes)
            || reached(most(fill.global_messages_max), messages)
    }

    /// The free bytes in the share of the addresses that page.
    pub(crate) fn left_for_pages(&self) -> u64 {
        let fill = self.global_fill();
        let most = |limit: u64| sixteenths(limit, SHARED);
        if reached(fill.global_messages_max.map(most), fill.global_messages) {
            return 0;
        }
        let left = |limit| most(limit).saturating_sub(fill.global_bytes);
        fill.global_bytes_max.map_or(u64::MAX, left)
    }

    /// Whether memory use is below three quarters of the global limits, so that they will not be reached again at once.
    pub(crate) fn is_well_below_global_limit(&self) -> bool {
        let fill = self.global_fill();
        let is_below =
            |limit: Option<u64>, value| limit.is_none_or(|limit| value < limit - limit / 4);
        is_below(fill.global_bytes_max, fill.global_bytes)
            && is_below(fill.global_messages_max, fill.global_messages)
    }

    /// The memory use and limits of an address and of the broker, for log lines.
    pub(crate) fn fill(&self, id: AddressId) -> Fill {
        let of_all = self.global_fill();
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

    /// The memory use and limits of the broker.
    pub(crate) fn global_fill(&self) -> Fill {
        let memory = self.state.memory();
        Fill {
            global_bytes: memory.bytes + self.state.pages.unwritten_bytes() + self.upload_buffers,
            global_messages: memory.messages,
            global_bytes_max: self.state.settings().global_max_bytes,
            global_messages_max: self.state.settings().global_max_messages,
            ..Fill::default()
        }
    }

    /// `global-max-size` divided by `part`, but at most `most` bytes.
    pub(crate) fn share_of_memory(&self, part: u64, most: u64) -> u64 {
        let all = self.state.settings().global_max_bytes;
        all.map_or(most, |all| most.min(all / part))
    }
}

fn sixteenths(limit: u64, many: u64) -> u64 {
    limit / 16 * many + limit % 16 * many / 16
}
