// SPDX-License-Identifier: Apache-2.0
//! What is known of the history of one address, and the checks of its content.
//!
//! After a split brain each broker has given offsets of its own, so only single deliveries are checked.

use std::collections::BTreeMap;
use std::ops::Range;

use super::retention::Extent;
use super::{ADDRESSES, address_of};
use crate::simulator::depth::check::{self, Violation};
use crate::simulator::depth::model::{Fate, Message, Model, Shade, Uid};

/// Offsets that a reader has passed over although retention had not deleted them.
#[derive(Debug)]
struct Gap {
    reader: usize,
    offsets: Range<u64>,
    selector: Option<Shade>,
}

/// The history of one address, as far as it is known.
#[derive(Debug, Default)]
pub struct Ledger {
    /// The index in [`ADDRESSES`].
    address: usize,
    /// Its bounds and times.
    pub extent: Extent,
    /// The message of each offset that a reader has got, and the reverse.
    messages: BTreeMap<u64, Uid>,
    offsets: BTreeMap<Uid, u64>,
    gaps: Vec<Gap>,
    /// The offsets that the broker has reported as unreadable.
    pub damaged: Vec<Range<u64>>,
}

impl Ledger {
    /// An empty one for each address.
    pub fn all() -> Vec<Self> {
        let ledger = |address| Self {
            address,
            ..Self::default()
        };
        (0..ADDRESSES.len()).map(ledger).collect()
    }

    /// The offset after the highest that a reader has got.
    pub fn seen_end(&self) -> u64 {
        self.messages.keys().next_back().map_or(0, |it| it + 1)
    }

    /// Checks and records a message that a reader has got.
    ///
    /// # Errors
    /// It does not belong in this history, or contradicts an earlier delivery.
    pub fn delivered(&mut self, model: &Model, offset: u64, uid: Uid) -> Result<(), Violation> {
        check::transactions::on_delivery(model, uid)?;
        let message = &model.messages[uid.0];
        if address_of(message) != self.address || !message.sending.persistent {
            return self.broken(&format!("has {uid}, which is {:?}", message.sending));
        }
        let other = self.messages.insert(offset, uid).filter(|it| *it != uid);
        if let Some(other) = other.filter(|_| !model.forked) {
            return self.broken(&format!("had {other} at {offset}, and now has {uid}"));
        }
        let before = self.offsets.insert(uid, offset).filter(|it| *it != offset);
        match before.filter(|_| !model.may_be_another(uid)) {
            Some(before) => self.broken(&format!("has {uid} at {before} and at {offset}")),
            None => Ok(()),
        }
    }

    /// Notes offsets that a reader has passed over. They are judged at the end, when more of them are known.
    pub fn passed(&mut self, reader: usize, offsets: Range<u64>, selector: Option<Shade>) {
        let offsets = offsets.start.max(self.extent.first)..offsets.end;
        self.gaps.extend((!offsets.is_empty()).then_some(Gap {
            reader,
            offsets,
            selector,
        }));
    }

    /// The first of these offsets that a reader with this selector must get, unless retention deletes it.
    pub fn first_owed(
        &self,
        model: &Model,
        mut offsets: Range<u64>,
        selector: Option<Shade>,
    ) -> Option<u64> {
        let mut all = model.messages.iter().enumerate();
        let has_lost_body = all.any(|(uid, it)| {
            let is_here = it.body_damaged && address_of(it) == self.address;
            is_here && (it.doubled || !self.offsets.contains_key(&Uid(uid)))
        });
        offsets.find(|offset| {
            let is_wanted = match self.messages.get(offset).map(|it| &model.messages[it.0]) {
                Some(message) => !message.body_damaged && is_selected(message, selector),
                None => selector.is_none() && !has_lost_body,
            };
            is_wanted && !self.damaged.iter().any(|it| it.contains(offset))
        })
    }

    /// Checks the whole history after it has been read to its end, and returns how many confirmed messages were found.
    /// `is_sent_here` is false for the messages of MQTT to other topics.
    ///
    /// # Errors
    /// A reader has missed a message, a confirmed one is absent, or those of a producer are out of order.
    pub fn at_rest(
        &self,
        model: &Model,
        is_sent_here: impl Fn(Uid) -> bool,
    ) -> Result<u64, Violation> {
        if model.forked {
            return Ok(0);
        }
        for gap in &self.gaps {
            if let Some(offset) = self.first_owed(model, gap.offsets.clone(), gap.selector) {
                self.broken(&format!(
                    "has {offset}, which reader{} has missed: {gap:?}",
                    gap.reader
                ))?;
            }
        }
        self.check_order(model)?;
        let is_promised = |uid: &Uid| {
            let message = &model.messages[uid.0];
            let place = message.sending.place;
            let is_confirmed = matches!(message.fate, Fate::Certain | Fate::Pending)
                && !model.limits.as_ref().is_some_and(|it| it.forgets(place));
            let is_stored = is_confirmed || place.is_some() && message.was_seen();
            is_stored && message.sending.persistent && address_of(message) == self.address
        };
        let all = (0..model.messages.len()).map(Uid);
        let promised = all.filter(|uid| is_promised(uid) && is_sent_here(*uid));
        let (found, absent): (Vec<_>, Vec<_>) =
            promised.partition(|uid| self.offsets.contains_key(uid));
        // Each of the absent ones needs an offset that was deleted or damaged before a reader came to it.
        let unread = self
            .extent
            .next()
            .saturating_sub(self.messages.len() as u64);
        if absent.len() as u64 > unread {
            self.broken(&format!("lacks {absent:?}; {unread} offsets were not read"))?;
        }
        Ok(found.len() as u64)
    }

    fn check_order(&self, model: &Model) -> Result<(), Violation> {
        let mut latest = BTreeMap::new();
        for (offset, uid) in &self.messages {
            let message = &model.messages[uid.0];
            if message.retried {
                continue;
            }
            let producer = (message.connection, message.session);
            let before = latest.insert(producer, (message.order, *uid));
            if let Some((_, later)) = before.filter(|(order, _)| *order > message.order) {
                return self.broken(&format!("has {uid} at {offset}, behind the later {later}"));
            }
        }
        Ok(())
    }

    fn broken(&self, what: &str) -> Result<(), Violation> {
        let what = format!("that of {} {what}", ADDRESSES[self.address]);
        Err(Violation::new("history", what))
    }
}

/// Whether a message passes a reader's selector. Those of MQTT have no shade.
pub(super) fn is_selected(message: &Message, selector: Option<Shade>) -> bool {
    selector.is_none_or(|shade| !message.of_mqtt && message.sending.shade == shade)
}
