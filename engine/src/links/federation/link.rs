// SPDX-License-Identifier: Apache-2.0
//! The state of one link to another site.

use super::demand::ConsumerDemand;
use std::sync::Arc;
use std::time::Duration;

use hind_model::backoff::Backoff;
use hind_model::site::{Direction, Link, Scope, SiteOrder};
use hind_model::time::Instant;

/// The first and the longest pause between two looks at the queue of a link that pulls batches.
const POLL: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(256));

/// What a link waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stage {
    /// The other site's answer.
    Attaching,
    /// The end of its demand, or a failure.
    Attached,
    /// New demand, or its idle timeout.
    Idle,
    /// The completion of its messages in flight.
    Closing,
    /// Its next attempt.
    Failed,
    /// A new connection, or the other site's report of the resource: it has used up its attempts.
    GivenUp,
}

/// A link that is wanted, or still open.
///
/// *Invariant*: `due` is the end of the idle timeout or of the pause after a failure, or else the next look at the queue.
#[derive(Debug)]
pub(crate) struct LinkState {
    pub link: Arc<Link>,
    pub stage: Stage,
    /// Why it has failed, or why its target has refused the last message.
    pub error: Option<Box<str>>,
    /// The messages that its target has stored.
    pub messages: u64,
    /// The addresses and queues that want it.
    pub(super) demand: u32,
    pub(super) due: Option<Instant>,
    failures: u32,
    /// Set while the link waits for its next batch, or its queue is backlogged: the pause before the next look at its queue.
    poll: Option<Duration>,
    /// The link is paused until its consumers can take messages, and `poll` is set.
    is_backlogged: bool,
}

/// What follows a change of a [`LinkState`].
pub(super) enum Next {
    Nothing,
    Order(SiteOrder),
    Forget,
}

impl LinkState {
    /// A link that begins to attach when it is [demanded](Self::demanded).
    pub(super) fn new(link: Link) -> Self {
        Self {
            link: Arc::new(link),
            stage: Stage::Closing,
            error: None,
            messages: 0,
            demand: 0,
            due: None,
            failures: 0,
            poll: None,
            is_backlogged: false,
        }
    }

    pub(super) fn attach(&mut self) -> Next {
        (self.stage, self.due, self.poll, self.is_backlogged) =
            (Stage::Attaching, None, None, false);
        Next::Order(SiteOrder::Attach(Arc::clone(&self.link)))
    }

    pub(super) fn close(&mut self) -> Next {
        (self.stage, self.due) = (Stage::Closing, None);
        Next::Order(SiteOrder::Close(self.link.id))
    }

    /// One more address or queue wants it.
    pub(super) fn demanded(&mut self, now: Instant) -> Next {
        self.demand += 1;
        if self.stage != Stage::Idle {
            return Next::Nothing;
        }
        if std::mem::take(&mut self.is_backlogged) {
            self.poll = None;
        }
        (self.stage, self.due) = (Stage::Attached, self.poll.map(|_| now));
        Next::Order(SiteOrder::Pause(self.link.id, false))
    }

    /// One fewer wants it. `may_idle`: it may stay attached without demand.
    pub(super) fn released(&mut self, may_idle: bool, now: Instant) -> Next {
        self.demand -= 1;
        let policy = &self.link.policy;
        match self.stage {
            _ if self.demand > 0 => Next::Nothing,
            Stage::Attached if may_idle && policy.direction == Direction::From => {
                (self.stage, self.due) = (Stage::Idle, Some(now.after(policy.tuning.idle_timeout)));
                Next::Order(SiteOrder::Pause(self.link.id, true))
            }
            Stage::Attaching | Stage::Attached => self.close(),
            Stage::Idle | Stage::Closing => Next::Nothing,
            Stage::Failed | Stage::GivenUp => Next::Forget,
        }
    }

    pub(super) fn attached(&mut self) -> Next {
        if self.stage == Stage::Attaching {
            (self.stage, self.error) = (Stage::Attached, None);
        }
        Next::Nothing
    }

    /// Its target has stored a message. A link that follows the consumers of a queue soon looks whether they can take more.
    pub(super) fn moved(&mut self, now: Instant) -> Next {
        self.messages += 1;
        (self.failures, self.error) = (0, None);
        let policy = &self.link.policy;
        if self.stage == Stage::Attached
            && (policy.direction, policy.scope) == (Direction::From, Scope::Queue)
            && !policy.tuning.ignores_demand
        {
            self.due.get_or_insert(now.after(POLL.0));
        }
        Next::Nothing
    }

    pub(super) fn closed(&mut self) -> Next {
        match self.demand {
            0 => Next::Forget,
            _ => self.attach(),
        }
    }

    pub(super) fn failed(&mut self, reason: Box<str>, now: Instant) -> Next {
        if self.demand == 0 {
            return Next::Forget;
        }
        let tuning = &self.link.policy.tuning;
        // A link that is attached and closed again at once must not use up its attempts, nor retry without a pause.
        let was_attached = self.stage == Stage::Attached;
        let is_over = !was_attached
            && tuning
                .recovery_attempts
                .is_some_and(|it| self.failures >= it);
        let backoff = Backoff::doubling(tuning.recovery_delay_min, tuning.recovery_delay_max);
        let pause = backoff.fail(&mut self.failures);
        self.error = Some(reason);
        (self.stage, self.due) = match is_over {
            true => (Stage::GivenUp, None),
            false => (Stage::Failed, Some(now.after(pause))),
        };
        Next::Nothing
    }

    /// The other site has the link's resource now.
    pub(super) fn retry(&mut self) -> Next {
        match self.stage {
            Stage::Failed | Stage::GivenUp => self.attach(),
            _ => Next::Nothing,
        }
    }

    pub(super) fn starved(&mut self, now: Instant) -> Next {
        self.poll = Some(POLL.0);
        if self.stage == Stage::Attached {
            self.due = Some(now);
        }
        match std::mem::take(&mut self.is_backlogged) && self.stage == Stage::Attached {
            true => Next::Order(SiteOrder::Pause(self.link.id, false)),
            false => Next::Nothing,
        }
    }

    /// `due` has passed.
    pub(super) fn expire(&mut self, demand: ConsumerDemand, now: Instant) -> Next {
        self.due = None;
        match (self.stage, self.poll) {
            (Stage::Idle, _) => self.close(),
            (Stage::Failed, _) => self.attach(),
            (Stage::Attached, None) if demand == ConsumerDemand::Backlogged => {
                (self.is_backlogged, self.poll, self.due) =
                    (true, Some(POLL.0), Some(now.after(POLL.0)));
                Next::Order(SiteOrder::Pause(self.link.id, true))
            }
            (Stage::Attached, Some(_))
                if self.is_backlogged && demand != ConsumerDemand::Backlogged =>
            {
                (self.is_backlogged, self.poll) = (false, None);
                Next::Order(SiteOrder::Pause(self.link.id, false))
            }
            (Stage::Attached, Some(_))
                if matches!(demand, ConsumerDemand::Waiting | ConsumerDemand::Empty) =>
            {
                self.poll = None;
                Next::Order(SiteOrder::Pull(self.link.id))
            }
            (Stage::Attached, Some(pause)) => {
                (self.due, self.poll) = (Some(now.after(pause)), Some(POLL.1.min(pause * 2)));
                Next::Nothing
            }
            _ => Next::Nothing,
        }
    }
}
