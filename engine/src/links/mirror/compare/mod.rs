// SPDX-License-Identifier: Apache-2.0
//! Finds and repairs the differences between a mirror's source and its target, in the background.
//!
//! ```text
//! source                                       target
//! Begin                                 ─▶     ◀─ Accepted
//! Summary of some queues                ─▶     ◀─ Verdicts: which ranges differ
//! Keys of those ranges, and Reconcile   ─▶     ◀─ Reconciled: it has removed its surplus, and lacks these
//! the missing messages                  ─▶
//! End                                   ─▶     ◀─ Reconciled: for the queues that were not named
//! ```
//!
//! A request is an event, so the target has applied all earlier ones. Neither side stops its clients, and a range may differ
//! only because its queue has changed between the two scans. That costs a list of keys and changes nothing, because:
//! - The source sends only a message that is on its queue at that moment.
//! - The target removes only a message that the keys lack and of which the source is [`Certain`].
//! - The target replies only when the source has its acknowledgements, so a message that it has consumed does not return.
//!
//! The [histories](history) are compared meanwhile, and `End` follows their refills too.
//!
//! A source cannot tell a restart from a restore, so it begins a new run of ids at each start. An id between two runs may be
//! that of a lost message, which the target must keep.

pub(super) mod history;
mod message;
mod reconciliation;
mod repair;
mod source;
mod summary;
mod target;

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::QueueId;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::mirror::filter_selects;
use hind_model::time::Instant;

use super::log;
use super::reader::Read;
use crate::cluster::Cluster;
use crate::notice::site::MirrorNotice;
use crate::paging::Depager;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::mirrors::{Findings, Source};
use crate::turn::Turn;
use history::Passes;
use message::Reply;
use source::Comparison;
use summary::Certain;

pub(super) use target::{Responder, ask_for_comparison};

/// The pause before a comparison that checks a repair. It doubles while repairs follow each other.
const RECHECK: Duration = Duration::from_millis(200);
/// A periodic comparison waits at least this many times as long as the shorter of the last two took.
const IDLE_FACTOR: u32 = 20;

/// The sources whose last comparison has left this broker equal to them. That lets the middle of a chain repair its own target.
pub(super) type Verified = OrderedMap<Arc<str>, Equality>;

/// How far this broker was equal to a source.
#[derive(Debug)]
pub(super) struct Equality {
    named: OrderedSet<QueueId>,
    /// Set if the source had no further queues: its address filter, and the last id here at that time.
    complete: Option<(Arc<str>, u64)>,
    /// The source's ids up to then.
    certain: Certain,
}

impl Equality {
    fn covers(&self, queue: &Queue) -> bool {
        self.named.contains(&queue.id())
            || self.complete.as_ref().is_some_and(|(filter, last)| {
                queue.id().0 <= *last && filter_selects(filter, queue.address_name())
            })
    }
}

/// What a comparison reads and changes.
pub(super) struct Parts<'a> {
    pub store: &'a mut Store,
    pub cluster: &'a Cluster,
    pub depager: &'a mut Depager,
}

/// When the comparisons of one mirror run.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    running: Option<(Comparison, Instant)>,
    due: Option<Instant>,
    last_duration: Duration,
    /// How many comparisons in a row have repaired something.
    repairs: u32,
    pub histories: Passes,
}

impl Schedule {
    pub fn complete(&mut self, read: Read<'_>) {
        self.running.iter_mut().for_each(|it| it.0.complete(read));
        self.histories.complete(read);
    }

    /// When [`Schedule::advance`] has work.
    pub fn deadline(&self, store: &Store, source: &Source, now: Instant) -> Option<Instant> {
        let own = match &self.running {
            _ if !can_compare(source) => return None,
            _ if source.comparisons.is_wanted => Some(now),
            Some((running, _)) => running.is_ready(store, source).then_some(now),
            None => self.due,
        };
        own.into_iter()
            .chain(self.histories.deadline(store, source, now))
            .min()
    }

    pub fn advance(
        &mut self,
        to: &mut Parts<'_>,
        index: usize,
        verified: &Verified,
        turn: &mut Turn<'_>,
    ) {
        let (source, now) = (
            &mut to.store.mirrors_mut().sources[index],
            turn.now.monotonic,
        );
        if !can_compare(source) {
            source.comparisons.is_wanted |= self.running.take().is_some();
            return;
        }
        let is_wanted = std::mem::take(&mut source.comparisons.is_wanted);
        if is_wanted || self.running.is_none() && self.due.is_some_and(|it| it <= now) {
            source.comparisons.begun += 1;
            self.histories.begin(source, !is_wanted);
            (self.running, self.due) = (
                Some((Comparison::begin(to.store, index, verified, turn), now)),
                None,
            );
        }
        if let Some((running, _)) = &mut self.running {
            running.move_to(index);
            running.advance(to, verified, turn);
        }
        self.histories.advance(to, index, turn);
        self.follow_histories();
    }

    fn follow_histories(&mut self) {
        if let Some((running, _)) = &mut self.running {
            running.awaits_histories = self.histories.is_awaited();
        }
    }

    /// Handles the target's reply. A malformed one ends the comparison, and the next one is due after the period.
    pub fn replied(&mut self, store: &mut Store, index: usize, reply: &[u8], turn: &mut Turn<'_>) {
        if self.histories.replied(store, index, reply, turn.wall()) {
            return self.follow_histories();
        }
        let (now, period) = (
            turn.now.monotonic,
            store.mirrors().sources[index].settings.compare_period(),
        );
        let findings = match (Reply::decode(reply), &mut self.running) {
            (Some((_, Reply::Differs)), _) => return self.expect_at(now.after(RECHECK)),
            (Some((serial, reply)), Some((running, _))) => {
                running.move_to(index);
                running.replied(store, serial, reply, turn)
            }
            (None, Some(_)) => Some(Findings {
                is_declined: true,
                ..Findings::default()
            }),
            (_, None) => None,
        };
        let Some((mut findings, (_, began))) =
            findings.and_then(|it| Some((it, self.running.take()?)))
        else {
            return;
        };
        self.histories.report(&mut findings);
        self.repairs = if findings.repaired() > 0 {
            self.repairs + 1
        } else {
            0
        };
        // A single long one has probably waited for a stalled link or disk.
        let before = std::mem::replace(&mut self.last_duration, now.since(began));
        let pause = period.max(before.min(self.last_duration) * IDLE_FACTOR);
        self.expect_at(now.after(match self.repairs.checked_sub(1) {
            Some(earlier) => pause.min(RECHECK * (1 << earlier.min(20))),
            None => pause,
        }));
        record(&mut store.mirrors_mut().sources[index], findings, turn);
    }

    fn expect_at(&mut self, at: Instant) {
        self.due = Some(self.due.map_or(at, |it| it.min(at)));
    }
}

fn can_compare(source: &Source) -> bool {
    source.is_extended
        && source.connection.is_some()
        && source.backlog.is_none()
        && !source.lacks_lock
}

/// Keeps the findings, and logs those that are new.
fn record(source: &mut Source, findings: Findings, turn: &mut Turn<'_>) {
    let (all, queue) = (&mut source.comparisons, findings.queues.first().cloned());
    let Findings {
        sent,
        removed,
        withheld,
        unknown,
        ..
    } = findings;
    if findings.repaired() > 0 {
        log(&source.name, MirrorNotice::Repaired { sent, removed }, turn);
    }
    if findings.unrepaired() > 0 && all.last.unrepaired() == 0 {
        log(
            &source.name,
            MirrorNotice::Differs {
                withheld,
                unknown,
                queue,
            },
            turn,
        );
    }
    (all.ended, all.repaired) = (all.begun, all.repaired + findings.repaired());
    all.last = findings;
}
