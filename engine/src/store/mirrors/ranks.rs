// SPDX-License-Identifier: Apache-2.0
//! Gives the messages of last-value and ring queues their [`Rank`], so that mirrored sites replace the same ones.

use std::sync::Arc;

use hind_model::message::Message;
use hind_model::site::mirror::{MirrorEvent, Part, Rank, Traits};
use hind_model::time::Now;

use crate::age::earliest_wall;
use crate::journal::Level;
use crate::journal::record::{Row, RowKey};
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::commit::placement::Placement;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The readings of the clock in a millisecond.
const TICKS: u64 = 1 << 16;
/// A difference between two clocks that rounding explains, in milliseconds. Sites that followed it would push each other ahead.
const ROUNDING: u64 = 2;

/// A logical clock that runs at the speed of the wall clock.
///
/// *Invariant*: a new reading is above every rank that this store has assigned or received, also before a restart.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RankClock {
    last: u64,
    /// How far it is ahead of the wall clock, in milliseconds. Without that, a rank from the future would stop the clock, and
    /// the site with more sends would win.
    lead: u64,
    /// When it last advanced in this run.
    advanced_at: Option<Now>,
}

impl RankClock {
    /// A step forward of the wall clock uses up the lead. Otherwise a clock that was briefly behind would leave the ranks in the future,
    /// where a restored site cannot know them.
    fn at(self, now: Now) -> Self {
        let wall = WallTime::of(now).stamp();
        let step = (self.advanced_at).map_or(0, |it| wall - earliest_wall(it, now));
        let step = if step > ROUNDING { step } else { 0 };
        Self {
            lead: self.lead.saturating_sub(step),
            ..self
        }
    }
}

impl Store {
    /// Ranks the new messages of a change that need it, and advances the clock beyond the ranks of the others.
    #[inline(never)]
    pub(in crate::store) fn rank(
        &mut self,
        placements: &mut [Placement],
        cause: &Cause<'_>,
        turn: &mut Turn<'_>,
    ) {
        for placement in placements {
            if let Some(rank) = Rank::of(&placement.message.properties) {
                self.advance_rank_clock(rank.time, turn);
            } else if cause.via.is_none()
                && let Some(rank) = self.next_rank(placement, turn)
            {
                self.advance_rank_clock(rank.time, turn);
                let message = Arc::make_mut(&mut placement.message);
                message.properties = rank.on(&message.properties);
            }
        }
    }

    /// Gives a mirrored message, which has its identity, the rank that its event names.
    pub(crate) fn adopt_rank(
        &self,
        event: &MirrorEvent<'_>,
        message: &mut Message,
        turn: &Turn<'_>,
    ) {
        // A site that assigns ranks has accepted its unranked messages before all ranked ones.
        let is_old = || {
            let mut queues = event.queues.iter().filter_map(|it| self.queues().named(it));
            [Traits::REPEATED, Traits::REPAIRED, Traits::MOVED]
                .into_iter()
                .any(|it| event.has(it))
                && self
                    .mirrors
                    .back_to(event.via)
                    .is_some_and(|it| it.has_addenda)
                && queues.any(|it| it.replaces_messages())
        };
        let named = event.addendum.get(Part::LastValue).and_then(Rank::read);
        if let Some(rank) = named.or_else(|| is_old().then(Rank::default))
            && turn.storage.allows(Level::FIFTH)
        {
            message.properties = rank.on(&message.properties);
        }
    }

    /// Whether another site may compare ranks. A site that starts empty accepts values before it has met any.
    fn assigns_ranks(&self, turn: &Turn<'_>) -> bool {
        let mut sources = self.mirrors.sources.iter();
        let is_target = self
            .mirrors_record()
            .is_some_and(|it| !it.sources.is_empty());
        is_target && turn.storage.level() >= Level::FIFTH
            || turn.storage.allows(Level::FIFTH)
                && sources.any(|it| it.has_addenda || it.target.is_none())
    }

    fn next_rank(&self, placement: &Placement, turn: &Turn<'_>) -> Option<Rank> {
        let queues = placement.queues.iter().filter_map(|id| self.queue(id));
        let mut queues = queues
            .filter(|it| it.replaces_messages() && self.is_mirrored(it))
            .peekable();
        if queues.peek().is_none() || !self.assigns_ranks(turn) {
            return None;
        }
        let (clock, wall) = (
            self.rank_clock().unwrap_or_default().at(turn.now),
            turn.wall(),
        );
        let is_scheduled = placement.scheduled > wall.stamp();
        // It replaces the present values even if a clock was wrong, or an operator has delivered a scheduled one early.
        let present =
            queues.filter_map(|it| Rank::of(&it.last_value_of(&placement.message)?.properties));
        let present = present.filter(|it| is_scheduled || it.is_scheduled);
        Some(Rank {
            time: wall
                .stamp()
                .saturating_add(clock.lead)
                .saturating_mul(TICKS)
                .max(clock.last.saturating_add(1)),
            node: crc32c::crc32c(self.node_id.as_bytes()),
            due: present.fold(wall.stamp().max(placement.scheduled), |due, it| {
                due.max(it.due)
            }),
            is_scheduled,
        })
    }

    fn rank_clock(&self) -> Option<RankClock> {
        self.mirrors.rank_clock.or_else(|| {
            match *self.cluster_entries().row(RowKey::RankClock)? {
                Row::RankClock { millis, lead } => Some(RankClock {
                    last: millis.saturating_mul(TICKS) | (TICKS - 1),
                    lead,
                    advanced_at: None,
                }),
                _ => None,
            }
        })
    }

    /// Its record precedes the message, so the store has format level 5 before its first rank.
    fn advance_rank_clock(&mut self, time: u64, turn: &mut Turn<'_>) {
        let before = self.rank_clock();
        let RankClock { last, lead, .. } = before.unwrap_or_default().at(turn.now);
        let last = last.max(time);
        let millis = last / TICKS;
        let lead = lead.max(millis.saturating_sub(turn.wall().stamp() + ROUNDING));
        self.mirrors.rank_clock = Some(RankClock {
            last,
            lead,
            advanced_at: Some(turn.now),
        });
        if before.is_none_or(|it| it.last / TICKS < millis) {
            let record = self.row_record(Row::RankClock { millis, lead }, 0, turn);
            self.write(None, &[record], false, turn);
        }
    }
}
