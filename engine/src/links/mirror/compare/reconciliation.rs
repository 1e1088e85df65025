// SPDX-License-Identifier: Apache-2.0
//! Removes from a queue of the target what the source has finished with.

use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::site::mirror::{MirrorId, Traits};

use super::Parts;
use super::repair::send_again;
use super::summary::{Bounds, Certain, Key, Scope, is_within};
use crate::fate::{Counter, Fate};
use crate::links::mirror::removal::{Location, is_held, remove_at};
use crate::links::mirror::scan::{Portion, Scan};
use crate::store::causes::Cause;
use crate::store::commit::Change;
use crate::store::mirrors::Source;
use crate::turn::Turn;

/// The most keys in one reconciliation, which are 16 MiB.
pub(super) const KEYS_MAX: usize = 1 << 20;

/// Sorted keys, of which each can be ticked off once. A key occurs twice if two copies of a message have expired to one queue.
#[derive(Debug, Default)]
pub(super) struct Ticks {
    keys: Vec<Key>,
    /// A bit for each key that is not ticked off.
    open: Vec<u8>,
}

impl Ticks {
    pub fn of(keys: Vec<Key>) -> Self {
        Self {
            open: vec![u8::MAX; keys.len().div_ceil(8)],
            keys,
        }
    }

    /// `None` if the key is not among them, and false if it is ticked off already.
    pub fn tick(&mut self, key: Key) -> Option<bool> {
        let first = self.keys.partition_point(|it| *it < key);
        let mut equal = (first..self.keys.len())
            .take_while(|it| self.keys[*it] == key)
            .peekable();
        equal.peek()?;
        let open = equal.find(|it| self.open[it / 8] >> (it % 8) & 1 != 0);
        Some(
            open.map(|it| self.open[it / 8] &= !(1 << (it % 8)))
                .is_some(),
        )
    }

    /// Ticks off the keys at these indices that `is_wanted` accepts. Returns whether further keys follow.
    pub fn tick_if(
        &mut self,
        indices: std::ops::Range<usize>,
        is_wanted: impl Fn(Key) -> bool,
    ) -> bool {
        for index in indices.start..indices.end.min(self.keys.len()) {
            let (byte, bit) = (&mut self.open[index / 8], 1 << (index % 8));
            if *byte & bit != 0 && is_wanted(self.keys[index]) {
                *byte &= !bit;
            }
        }
        indices.end < self.keys.len()
    }

    /// The bits of the keys that are not ticked off.
    pub fn into_open(self) -> Vec<u8> {
        self.open
    }
}

/// Compares the messages in some ranges with the source's keys.
#[derive(Debug, Default)]
pub(super) struct Reconciliation {
    pub ranges: Vec<Bounds>,
    pub keys: Ticks,
    pub certain: Certain,
    pub removed: u64,
    /// The messages that stay because the source may have lost them.
    pub unknown: u64,
}

impl Reconciliation {
    /// Handles the next portion of a scan. Returns whether that has ended.
    pub fn advance(
        &mut self,
        to: &mut Parts<'_>,
        scan: &mut Scan,
        scope: &Scope,
        source: &str,
        turn: &mut Turn<'_>,
    ) -> bool {
        let found = match scan.next(to.store, to.depager, turn) {
            Portion::Messages(found) => found,
            Portion::Waiting => return false,
            Portion::End => return true,
        };
        let (queue, mut change) = (scan.queue, Change::new(Cause::mirror(source), false));
        for &(ref message, place) in &found {
            let Some((key, identity)) = scope
                .key(message)
                .filter(|it| is_within(&self.ranges, *it))
                .zip(MirrorId::of(message))
            else {
                continue;
            };
            let is_durable =
                message.durable && to.store.queue(queue).is_some_and(|it| it.is_durable());
            let is_surplus = match self.keys.tick(key) {
                Some(is_first) => Some(!is_first),
                None => self
                    .certain
                    .is_finished(key, is_durable)
                    .inspect(|is_finished| {
                        let is_settled = *is_finished
                            || self.certain.has_earlier(key)
                                && give_back(to, source, message, queue, turn);
                        self.unknown += u64::from(!is_settled);
                    }),
            };
            if is_surplus == Some(true) && !is_held(to.store, queue, message.id) {
                remove_at(
                    to.store,
                    Location {
                        queue,
                        message: message.id,
                        place,
                    },
                    identity,
                    Fate::Mirrored(Counter::Killed),
                    &mut change,
                );
                self.removed += 1;
            }
        }
        to.store.commit(&mut change, turn);
        false
    }
}

/// Sends a message that the source has lost back to it. Returns false if no mirror leads there.
fn give_back(
    to: &mut Parts<'_>,
    source: &str,
    message: &Message,
    queue: QueueId,
    turn: &mut Turn<'_>,
) -> bool {
    let (watch, address) = (
        to.store.mirrors(),
        to.store.queue(queue).map(|it| it.address_name()),
    );
    let leads_back = |it: &Source| {
        it.target.as_deref() == Some(source)
            && it.is_extended
            && it.settings.acknowledgements
            && address.is_some_and(|name| it.settings.selects(name))
    };
    let Some(index) = watch.sources.iter().position(leads_back) else {
        return false;
    };

    send_again(
        to,
        index,
        message,
        queue,
        Traits::REPAIRED.with(Traits::REPEATED, true),
        turn,
    );
    to.store.mirrors_mut().sources[index].comparisons.repaired += 1;
    true
}
