// SPDX-License-Identifier: Apache-2.0
//! What one half of a dual mirror remembers of a message with a duplicate id that it has accepted from a producer.
//!
//! The cache of the address cannot tell such a message from a mirrored or moved one, and does not know its queues. So the message
//! also gets a *claim*. FORMAT.md, "Claims".

use std::sync::Arc;

use bytes::BytesMut;
use crc32c::crc32c;
use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::site::mirror::{MirrorEvent, Part};

use super::{Source, highest_received, identity_of, origin_hash};
use crate::journal::layout::{Reader, Sink};
use crate::journal::record::{CopyKey, CopyRow, DuplicateClaim, DuplicateIdRecord, Table};
use crate::store::Store;
use crate::store::duplicate_id::duplicate_id;
use crate::turn::Turn;

/// The most queues in a claim. Further queues keep the copies of both sites.
const QUEUES_MAX: usize = 256;
/// Likewise the most copies that diverts make of one message.
const COPIES_MAX: u64 = 30;

/// The part of a claim that the message's events carry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ClaimPart<'a> {
    /// When the site accepted the message, ms since 1970.
    pub time: u64,
    /// The highest id that it had received from the other site by then.
    pub seen: u64,
    /// Where the producer sent it. A divert's copy has the claim of its original.
    pub address: &'a str,
}

impl<'a> ClaimPart<'a> {
    #[inline]
    pub fn of(event: &MirrorEvent<'a>) -> Option<Self> {
        let mut from = Reader(event.addendum.get(Part::Claim)?);
        Some(Self {
            time: from.u64()?,
            seen: from.u64()?,
            address: from.text()?,
        })
    }
}

impl Store {
    /// Stores the claim of a producer's message that goes to these queues, if the mirror is half of a dual one.
    pub(in crate::store) fn add_claim(
        &mut self,
        index: usize,
        accepted: &DuplicateIdRecord,
        message: u64,
        queues: &[QueueId],
        turn: &mut Turn<'_>,
    ) {
        let source = &self.mirrors.sources[index];
        if source.has_addenda
            && source.settings.acknowledgements
            && let Some(node) = source.target.as_deref().filter(|it| self.is_dual_with(it))
        {
            let claim = DuplicateClaim {
                time: turn.wall().stamp(),
                seen: highest_received(&self.state, node).unwrap_or(0),
                address: Arc::clone(&accepted.address),
                checksum: crc32c(&accepted.id),
                queues: queues
                    .iter()
                    .take(QUEUES_MAX)
                    .map(|it| (*it, false))
                    .collect(),
            };
            self.write_copy_row(CopyRow::Claim(message, origin_hash(node), claim), turn);
        }
    }

    /// This broker's claim to a duplicate id of an address, and the queues that got the message or a copy, each with that one's id.
    pub(crate) fn claim(
        &self,
        address: &str,
        id: &[u8],
        node: &str,
    ) -> Option<(&DuplicateClaim, Vec<(QueueId, u64)>)> {
        let original = self.state.duplicates().sequence(address, id)?;
        let (mut found, mut routes) = (None, Vec::new());
        // The copies have the next ids.
        for message in original..=original + COPIES_MAX {
            if let Some(claim) = self
                .claim_of(message, node)
                .filter(|it| *it.address == *address && it.checksum == crc32c(id))
            {
                found = Some(claim);
                routes.extend(claim.queues.iter().map(|it| (it.0, message)));
            }
        }
        Some((found?, routes))
    }

    fn claim_of(&self, message: u64, node: &str) -> Option<&DuplicateClaim> {
        if self.cluster_entries().of(Table::DuplicateClaims).len() == 0 {
            return None;
        }
        match self.copy_row(CopyKey::Claim(message, origin_hash(node)))? {
            CopyRow::Claim(.., claim) => Some(claim),
            _ => None,
        }
    }

    /// The claims of a message, each with the other site's node id.
    fn claims_of(&self, message: u64) -> impl Iterator<Item = (&str, &DuplicateClaim)> {
        let targets = self
            .mirrors
            .sources
            .iter()
            .filter_map(|it| it.target.as_deref());
        targets.filter_map(move |node| Some((node, self.claim_of(message, node)?)))
    }

    /// Appends the claim of a message to the addendum of its event, if it has one.
    pub(crate) fn write_claim(&self, source: &Source, message: &Message, addendum: &mut BytesMut) {
        let identity = identity_of(message);
        if source.has_addenda
            && (identity.origin.is_empty() || *identity.origin == *self.node_id)
            && duplicate_id(message).is_some()
            && let Some(claim) = source
                .target
                .as_ref()
                .and_then(|it| self.claim_of(identity.id, it))
        {
            let mut content = Vec::with_capacity(20 + claim.address.len());
            content.u64s([claim.time, claim.seen]);
            content.text(&claim.address);
            Part::Claim.write(&content, addendum);
        }
    }

    /// Notes that a message of this broker leaves a queue without having been consumed, if it has a claim.
    pub(crate) fn concede(&mut self, message: u64, queue: QueueId, turn: &mut Turn<'_>) {
        for (node, mut claim) in Vec::from_iter(
            self.claims_of(message)
                .map(|it| (origin_hash(it.0), it.1.clone())),
        ) {
            claim.queues.iter_mut().for_each(|it| it.1 |= it.0 == queue);
            self.write_copy_row(CopyRow::Claim(message, node, claim), turn);
        }
    }

    pub(crate) fn has_conceded(&self, message: u64, queue: QueueId) -> bool {
        self.claims_of(message)
            .any(|it| it.1.queues.contains(&(queue, true)))
    }
}
