// SPDX-License-Identifier: Apache-2.0
//! What has happened to the brokers of a run. Only these events can excuse a lost, repeated or overtaken message.

use std::ops::RangeInclusive;

use super::{Failure, Place};
use crate::simulator::feature::Feature;

/// The end of something that still lasts.
pub const OPEN: u64 = u64::MAX;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Event {
    Failure(Failure),
    /// An operator's action on a queue.
    Operation(Feature, Place),
    /// A subscription has ended or has no member.
    Unsubscribed(Place),
    /// Two nodes had a session of this subscription's client when the brokers last settled.
    TwoSessions(Place),
    /// A bridge has lost its connection without an announcement.
    BrokenLink,
    /// A scale-down has ended without having moved all messages.
    FailedScaleDown,
    /// A scale-down begins again, because its process has ended in the middle.
    ResumedScaleDown,
    FullDisk,
    /// A broker has logged that a file of a history is lost.
    DamagedHistory,
    /// The wall clock of a machine is this many milliseconds ahead.
    WrongClock {
        machine: usize,
        offset: i64,
    },
    /// A mirror's target has lost data, or events for it were purged or filtered.
    Divergence,
    /// A lost site has started again, and has not caught up.
    SiteReturn,
}

#[derive(Clone, Copy, Debug)]
pub struct Incident {
    pub event: Event,
    pub node: usize,
    /// When the brokers had last settled before. For a restore, when the copy was made.
    pub settled: u64,
    pub from: u64,
    pub until: u64,
    /// The number of messages with which the broker has answered an operation.
    pub count: Option<u64>,
}

#[derive(Debug, Default)]
pub struct Incidents {
    pub all: Vec<Incident>,
    /// The times at which the brokers had settled: no client was at work, and all copies were equal.
    settled: Vec<u64>,
}

impl Incidents {
    /// Records an incident that lasts until it is ended or the brokers have settled.
    pub fn begin(&mut self, now: u64, node: usize, event: Event) -> &mut Incident {
        self.all.push(Incident {
            event,
            node,
            settled: self.settled_before(now),
            from: now,
            until: OPEN,
            count: None,
        });
        self.all.last_mut().expect("just pushed")
    }

    pub fn end(&mut self, now: u64, selects: impl Fn(&Incident) -> bool) {
        for it in self
            .all
            .iter_mut()
            .filter(|it| it.until == OPEN && selects(it))
        {
            it.until = now;
        }
    }

    pub fn settle(&mut self, now: u64) {
        self.end(now, |it| {
            !matches!(it.event, Event::WrongClock { .. } | Event::Unsubscribed(_))
        });
        self.settled.push(now);
    }

    pub fn settled_before(&self, time: u64) -> u64 {
        self.settled
            .iter()
            .copied()
            .rfind(|it| *it <= time)
            .unwrap_or(0)
    }

    /// Those that overlap a span of time.
    pub fn during(&self, from: u64, until: u64) -> impl Iterator<Item = &Incident> {
        self.all
            .iter()
            .filter(move |it| it.from <= until && from <= it.until)
    }

    /// Whether one of these failures has happened since a time.
    pub fn has_failed(&self, since: u64, failures: &[Failure]) -> bool {
        self.during(since, OPEN).any(|it| it.is(failures))
    }

    pub fn has(&self, since: u64, event: Event) -> bool {
        self.during(since, OPEN).any(|it| it.event == event)
    }

    /// How far the hosts' wall clocks were ahead in a span of time, in milliseconds.
    pub fn clock_offsets(&self, from: u64, until: u64) -> RangeInclusive<i64> {
        self.during(from, until)
            .fold(0..=0, |all, it| match it.event {
                Event::WrongClock { offset, .. } => {
                    offset.min(*all.start())..=offset.max(*all.end())
                }
                _ => all,
            })
    }
}

impl Incident {
    pub fn is(&self, failures: &[Failure]) -> bool {
        matches!(self.event, Event::Failure(it) if failures.contains(&it))
    }
}
