// SPDX-License-Identifier: Apache-2.0
//! What an address does with a message when it is full: page, block, refuse or drop (manual, chapter Paging).

use hind_model::address::settings::{AddressFullPolicy, PageFullPolicy};

use super::registry::Address;

/// The result of an address's policy for one more message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Admission {
    /// The message fits into memory or into a page.
    Accept,
    /// The message is stored, and its producer is blocked until the address has capacity.
    Block,
    /// The message is confirmed and discarded.
    Drop,
    /// Its producer gets [`Refusal::AddressFull`](hind_model::event::Refusal::AddressFull).
    Refuse,
}

impl Admission {
    /// What a policy does once the memory limit is reached.
    pub(crate) fn when_full(policy: AddressFullPolicy) -> Self {
        match policy {
            AddressFullPolicy::Page => Self::Accept,
            AddressFullPolicy::Block => Self::Block,
            AddressFullPolicy::Drop => Self::Drop,
            AddressFullPolicy::Fail => Self::Refuse,
        }
    }
}

impl Address {
    /// Applies `address-full-policy`. `page_limit` is the `page-full-policy` if the pages have reached their limit.
    pub(crate) fn admission(
        &self,
        page_limit: Option<PageFullPolicy>,
        is_globally_full: impl FnOnce() -> bool,
    ) -> Admission {
        match (self.settings.address_full_policy, page_limit) {
            (AddressFullPolicy::Page, None) => Admission::Accept,
            (AddressFullPolicy::Page, Some(PageFullPolicy::Drop)) => Admission::Drop,
            (AddressFullPolicy::Page, Some(PageFullPolicy::Fail)) => Admission::Refuse,
            (policy, _) if self.is_full() || is_globally_full() => Admission::when_full(policy),
            _ => Admission::Accept,
        }
    }

    /// Whether it or its history has reached a limit, or it has paged messages of other nodes beyond one.
    pub(crate) fn is_full(&self) -> bool {
        self.has_reached_limit()
            || (self.paging.active || self.is_history_full) && !self.pages_by_policy()
    }

    pub(crate) fn pages_by_policy(&self) -> bool {
        self.settings.address_full_policy == AddressFullPolicy::Page
    }

    /// Whether it has reached `max-size-bytes` or `max-size-messages`.
    pub(crate) fn has_reached_limit(&self) -> bool {
        reached(self.settings.max_size_bytes, self.size())
            || reached(self.settings.max_size_messages, self.memory.messages)
    }

    /// AMQP credit counts messages, not bytes, so a blocked producer may still send some. Above
    /// `max-size-bytes-reject-threshold` they are refused (manual, chapter Flow Control).
    pub(crate) fn exceeds_reject_threshold(&self) -> bool {
        let threshold = self.settings.max_size_bytes_reject_threshold;
        self.settings.address_full_policy == AddressFullPolicy::Block
            && threshold.is_some_and(|bytes| self.size() > bytes)
    }
}

pub(crate) fn reached(limit: Option<u64>, value: u64) -> bool {
    limit.is_some_and(|limit| value >= limit)
}
