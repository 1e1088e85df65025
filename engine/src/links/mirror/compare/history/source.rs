// SPDX-License-Identifier: Apache-2.0
//! When the passes of one mirror run: in each comparison, and soon after a stored offset has changed.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::id::ConnectionId;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use super::message::{OffsetState, ROUND, Reply, Request};
use super::offsets::{ChangedOffset, state_of};
use super::pass::Pass;
use super::{Parts, Read, is_compared, send};
use crate::journal::record::{CopyRow, HistoryId, Row, Table};
use crate::store::Store;
use crate::store::mirrors::offsets::OffsetChange;
use crate::store::mirrors::{Findings, Source};
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The most passes of a mirror at one time.
pub(super) const PASSES_MAX: usize = 16;
/// How long the changes of a history's offsets are collected for one pass.
const DELAY: Duration = Duration::from_millis(200);
/// How often a message is sent on one link without arriving before it is left out. Its large body is then unreadable.
const ATTEMPTS_MAX: u32 = 3;

#[derive(Debug, Default)]
pub(in crate::links::mirror) struct Passes {
    running: Vec<Pass>,
    /// The running comparison has yet to examine the revisions after this id, and the histories after that one.
    removals: Option<u64>,
    scan: Option<HistoryId>,
    /// The end of each history's last pass. A periodic comparison leaves out those that have not grown since.
    ends: OrderedMap<HistoryId, u64>,
    /// The histories that need a pass, with the names whose offsets have changed; and when each is due.
    changed: OrderedMap<HistoryId, OrderedSet<Arc<str>>>,
    due: VecDeque<(Instant, HistoryId)>,
    /// For a history whose pass has not ended: the link and the offset of the last attempt to refill it, and the attempts so far.
    attempts: OrderedMap<HistoryId, ((Option<ConnectionId>, u64), u32)>,
    /// What the passes have sent since the last comparison ended.
    findings: Findings,
}

/// The address of a history, if a mirror takes it.
fn address_for(
    store: &Store,
    index: usize,
    history: HistoryId,
    via: Option<&str>,
) -> Option<Arc<str>> {
    let (source, address) = (
        &store.mirrors().sources[index],
        &store.histories().get(history)?.bounds().address,
    );
    (source.has_addenda && source.takes(store.state(), address, via)).then(|| Arc::clone(address))
}

/// Tells a mirror that a name exists or is removed. Only a pass can translate its offset.
fn announce(
    store: &mut Store,
    index: usize,
    history: HistoryId,
    name: Arc<str>,
    turn: &mut Turn<'_>,
) {
    if store.mirrors().sources[index].settings.acknowledgements
        && let Some(address) = address_for(store, index, history, None)
        && let Some(state) = state_of(store, history, name, turn.wall())
    {
        send(
            store,
            index,
            0,
            &Request::Offsets(address, vec![OffsetState { offset: 0, ..state }]),
            turn,
        );
    }
}

impl Passes {
    /// A comparison begins. Unless it is a periodic one, the link is new or events may be lost.
    pub fn begin(&mut self, source: &Source, is_periodic: bool) {
        if !is_periodic {
            self.running.clear();
            self.ends.clear();
            self.removals = source.has_addenda.then_some(0);
        }
        self.scan = source.has_addenda.then_some(HistoryId(0));
    }

    /// Whether the comparison must not end yet.
    pub fn is_awaited(&self) -> bool {
        self.removals.is_some()
            || self.scan.is_some()
            || self.running.iter().any(|it| it.is_awaited)
    }

    /// Adds what the passes have sent to the findings of a comparison.
    pub fn report(&mut self, findings: &mut Findings) {
        let own = std::mem::take(&mut self.findings);
        findings.sent += own.sent;
        own.queues.iter().for_each(|it| findings.name(it));
    }

    pub fn complete(&mut self, read: Read<'_>) {
        self.running.iter_mut().for_each(|it| it.complete(read));
    }

    /// Schedules a pass. Returns the names whose offsets that will send.
    pub fn schedule(&mut self, history: HistoryId, now: Instant) -> &mut OrderedSet<Arc<str>> {
        self.changed.entry(history).or_insert_with(|| {
            self.due.push_back((now.after(DELAY), history));
            OrderedSet::new()
        })
    }

    pub(super) fn offset_changed(
        &mut self,
        store: &mut Store,
        index: usize,
        offset: &ChangedOffset,
        turn: &mut Turn<'_>,
    ) {
        let source = &store.mirrors().sources[index];
        if !source.settings.acknowledgements
            || address_for(store, index, offset.history, offset.via.as_deref()).is_none()
        {
            return;
        }
        // The first comparison on a link sends all offsets.
        if source.connection.is_some() {
            self.schedule(offset.history, turn.now.monotonic)
                .insert(Arc::clone(&offset.name));
        }
        // Otherwise a takeover could leave its consumer beyond messages that follow.
        if offset.change > OffsetChange::Advanced {
            announce(store, index, offset.history, Arc::clone(&offset.name), turn);
        }
    }

    fn is_running(&self, history: HistoryId) -> bool {
        self.running.iter().any(|it| it.history() == history)
    }

    fn can_scan(&self, store: &Store) -> bool {
        self.running.len() < PASSES_MAX
            && self.scan.is_some_and(|after| {
                let next = store.histories().after(after).next();
                next.is_none_or(|it| !self.is_running(it.bounds().id))
            })
    }

    /// When [`Passes::advance`] has work.
    pub fn deadline(&self, store: &Store, source: &Source, now: Instant) -> Option<Instant> {
        if self.removals.is_some()
            || self.can_scan(store)
            || self.running.iter().any(|it| it.is_ready(store, source))
        {
            return Some(now);
        }
        self.due
            .front()
            .filter(|_| self.running.len() < PASSES_MAX)
            .map(|it| it.0)
    }

    pub fn advance(&mut self, to: &mut Parts<'_>, index: usize, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        while !to.store.is_exhausted() {
            let source = &to.store.mirrors().sources[index];
            if let Some(at) = self
                .running
                .iter()
                .position(|it| it.is_ready(to.store, source))
            {
                let mut pass = self.running.remove(at);
                pass.advance(to, index, turn);
                if pass.is_done() {
                    self.ends.insert(pass.history(), pass.end);
                    self.attempts.remove(&pass.history());
                } else {
                    self.running.push(pass);
                }
            } else if let Some(after) = self.removals {
                self.removals = announce_removal(to.store, index, after, turn);
            } else if self.can_scan(to.store) {
                self.scan_next(to.store, index, turn);
            } else if self.running.len() < PASSES_MAX
                && let Some((_, history)) = self.due.pop_front_if(|it| it.0 <= now)
            {
                if self.is_running(history) {
                    self.due.push_back((now.after(DELAY), history));
                } else if let Some(names) = self.changed.remove(&history) {
                    self.open(to.store, index, history, names, turn);
                }
            } else {
                return;
            }
            to.store.spend(1);
        }
    }

    fn scan_next(&mut self, store: &mut Store, index: usize, turn: &mut Turn<'_>) {
        let next = self.scan.and_then(|it| store.histories().after(it).next());
        self.scan = next.map(|it| it.bounds().id);
        let Some((id, end)) = next.map(|it| (it.bounds().id, it.bounds().next)) else {
            if self.ends.len() > 2 * store.histories().len() {
                self.ends
                    .retain(|id, _| store.histories().get(*id).is_some());
            }
            return;
        };
        let names = self.changed.remove(&id);
        if (names.is_some() || self.ends.get(&id) != Some(&end))
            && let Some(pass) = self.open(store, index, id, names.unwrap_or_default(), turn)
        {
            pass.is_awaited = true;
        }
    }

    fn open(
        &mut self,
        store: &mut Store,
        index: usize,
        history: HistoryId,
        names: OrderedSet<Arc<str>>,
        turn: &mut Turn<'_>,
    ) -> Option<&mut Pass> {
        store
            .histories()
            .get(history)
            .filter(|it| is_compared(store, it))?;
        let address = address_for(store, index, history, None)?;
        let mut pass = Pass::open(store, index, history, address, turn);
        pass.names = self.ends.remove(&history).map(|_| names);
        self.running.push(pass);
        self.running.last_mut()
    }

    /// Handles the target's reply. Returns false if it is not about a history.
    pub fn replied(&mut self, store: &Store, index: usize, reply: &[u8], wall: WallTime) -> bool {
        let Some((serial, reply)) = Reply::decode(reply) else {
            return false;
        };
        if reply == Reply::Declined {
            self.running.retain(|it| it.serial != serial);
        } else if let Some(pass) = self.running.iter_mut().find(|it| it.serial == serial) {
            let mut skips = 0;
            if let Reply::Matched { next, until, added } = reply {
                if added > 0 {
                    self.findings.sent += added.min(4 * ROUND as u64);
                    self.findings.name(&pass.address);
                }
                if next < until {
                    let place = (store.mirrors().sources[index].connection, next);
                    let attempts = self.attempts.entry(pass.history()).or_default();
                    *attempts = (
                        place,
                        if attempts.0 == place {
                            attempts.1 + 1
                        } else {
                            1
                        },
                    );
                    skips = attempts.1.saturating_sub(1) / ATTEMPTS_MAX;
                }
            }
            pass.replied(store, reply, skips, wall.stamp());
        }
        true
    }
}

/// Examines the revision after an id, and repeats it if it is a removal. Returns its id.
fn announce_removal(
    store: &mut Store,
    index: usize,
    after: u64,
    turn: &mut Turn<'_>,
) -> Option<u64> {
    let entry = store
        .cluster_entries()
        .of(Table::OffsetRevisions)
        .after(after)
        .next()?
        .clone();
    if let Row::MirrorCopy(CopyRow::Revision(history, name, revision)) = *entry.row
        && revision.is_removed
    {
        announce(store, index, history, name, turn);
    }
    Some(entry.id.0)
}
