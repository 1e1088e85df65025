// SPDX-License-Identifier: Apache-2.0
//! The merge of a tail in the walks.

use bytes::Bytes;
use hind_engine::merge::{Progress, Tail};
use hind_ha::pair::Role;
use hind_ha::peer::{LinkId, Message};
use hind_model::id::MessageId;

use super::broker::{Entry, decode, encode};
use super::flaw::Flaw;
use super::walk::Walk;

impl Walk {
    /// The other one has something that this one lacks.
    pub(super) fn tail(&mut self, side: usize, link: LinkId, tail: Tail) {
        let broker = &mut self.brokers[side];
        if !broker.pair.serves() || broker.pair.partner() != Some(link) {
            return;
        }
        let holder_counts = self.flaw != Some(Flaw::DedupWithoutHolder);
        let same = |from: &Tail| {
            let epochs = from.branch.epoch == tail.branch.epoch;
            *from == tail || !holder_counts && epochs && from.after == tail.after
        };
        let of_tail = |entry: &Entry| entry.from.filter(|(from, _)| same(from));
        let known = broker.log.iter().filter_map(of_tail).map(|(_, at)| at);
        let known = known
            .max()
            .filter(|_| self.flaw != Some(Flaw::MergeNoDedup));
        let up_to = known.unwrap_or(tail.after);
        broker.tail = Some((tail, up_to));
        broker.rescued.clear();
        broker.items = 0;
        let known = Progress {
            message: MessageId(up_to.0),
            place: None,
        };
        self.send(side, link, Message::Known(known));
    }

    /// A record of it.
    pub(super) fn rescue(&mut self, side: usize, link: LinkId, record: Bytes) {
        let broker = &mut self.brokers[side];
        let partner = broker.pair.partner() == Some(link);
        let (Some(branch), Some((tail, at))) = (broker.branch, &mut broker.tail) else {
            return;
        };
        if !broker.pair.serves() || !partner {
            return;
        }
        *at = at.next();
        let from = Some((*tail, *at));
        let value = decode(record).first().map_or(0, |entry| entry.value);
        broker.log.push(Entry {
            branch,
            value,
            from,
        });
        broker.items += 1;
        broker.rescued.push((broker.log.len(), broker.items));
    }

    /// The other one has everything up to there, and is given the rest.
    pub(super) fn known(&mut self, side: usize, link: LinkId, known: Progress) {
        let broker = &mut self.brokers[side];
        let merging = matches!(broker.pair.role(), Role::Merging { .. });
        if !merging || broker.pair.partner() != Some(link) || broker.rescues.take().is_none() {
            return;
        }
        let entries = broker.log[known.message.0 as usize..].to_vec();
        broker.sent = entries.len() as u64;
        for entry in &entries {
            let record = encode(std::slice::from_ref(entry));
            self.send(side, link, Message::Rescue(record));
        }
        if entries.is_empty() || self.flaw == Some(Flaw::AsideEarlyDelete) {
            self.order(side, |pair, view| pair.merged(0, view));
        }
    }

    pub(super) fn merged(&mut self, side: usize, link: LinkId, items: u64) {
        let broker = &self.brokers[side];
        if broker.pair.partner() == Some(link) && broker.sent == items {
            self.order(side, |pair, view| pair.merged(0, view));
        }
    }
}
