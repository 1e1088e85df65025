// SPDX-License-Identifier: Apache-2.0
//! How far a mirror's target is behind its source, for the operator.

use std::sync::Arc;

use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::{Action, MirrorEvent, Traits};

use super::Source;
use crate::journal::layout::{Reader, Sink};
use crate::journal::record::sites::{pack_flags, read_flags};
use crate::state::State;
use crate::wall_time::WallTime;

/// The figures of one mirror.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct MirrorFigures {
    pub is_connected: bool,
    /// `sync` is configured, and the target has all that was confirmed without it.
    pub has_sync: bool,
    pub is_sync: bool,
    /// `left_behind` is a count and not an estimate.
    pub is_exact: bool,
    /// A comparison has ended, and none is under way.
    pub is_compared: bool,
    pub events: u64,
    pub lag_ms: u64,
    /// The confirmed and unconsumed messages that the target lacks, once for each of their queues.
    pub left_behind: u64,
    /// What the last comparison has not repaired, and its first queues.
    pub differences: u64,
    pub queues: Vec<Arc<str>>,
}

impl MirrorFigures {
    /// Examines at most `sample` events, and estimates the rest from those.
    pub fn of(state: &State, source: &Source, sample: usize, wall: WallTime) -> Self {
        let (events, lag_ms) = source.lag(state, wall);
        let (mut missing, mut examined) = (OrderedSet::new(), 0);
        for (id, entry) in state
            .queues()
            .get(source.queue)
            .into_iter()
            .flat_map(|it| it.entries())
            .take(sample)
        {
            examined += 1;
            let Some(event) = MirrorEvent::of(&entry.message) else {
                continue;
            };
            let is_confirmed = !source.is_sync
                || id <= source.sync_from
                || !event.via.is_empty()
                || event.has(Traits::REPEATED)
                || event.has(Traits::REPAIRED);
            let queues = event
                .queues
                .iter()
                .copied()
                .chain(event.queues.is_empty().then_some(""));
            for key in queues.map(|queue| (event.id, event.origin, queue)) {
                if event.action.is_removal() {
                    missing.remove(&key);
                } else if event.action == Action::Send && is_confirmed && !event.has(Traits::MOVED)
                {
                    missing.insert(key);
                }
            }
        }
        let (all, last) = (&source.comparisons, &source.comparisons.last);
        Self {
            is_connected: source.connection.is_some(),
            has_sync: source.settings.sync,
            is_sync: source.is_sync && !source.has_unconfirmed(state, source.sync_from),
            is_exact: examined == events && source.backlog.is_none(),
            is_compared: all.ended > 0
                && all.ended == all.begun
                && !all.is_wanted
                && !last.is_declined,
            events,
            lag_ms,
            left_behind: events
                .saturating_mul(missing.len() as u64)
                .checked_div(examined)
                .unwrap_or(events),
            differences: last.unrepaired(),
            queues: last
                .queues
                .iter()
                .filter(|_| last.unrepaired() > 0)
                .cloned()
                .collect(),
        }
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.u8(pack_flags([
            self.is_connected,
            self.has_sync,
            self.is_sync,
            self.is_exact,
            self.is_compared,
        ]));
        out.u64s([self.events, self.lag_ms, self.left_behind, self.differences]);
        out.count(self.queues.len());
        self.queues.iter().for_each(|it| out.text(it));
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let [is_connected, has_sync, is_sync, is_exact, is_compared] = read_flags(from)?;
        Some(Self {
            is_connected,
            has_sync,
            is_sync,
            is_exact,
            is_compared,
            events: from.u64()?,
            lag_ms: from.u64()?,
            left_behind: from.u64()?,
            differences: from.u64()?,
            queues: from.list(4, Reader::shared_text)?,
        })
    }
}
