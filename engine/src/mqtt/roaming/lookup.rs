// SPDX-License-Identifier: Apache-2.0
//! A CONNECT that waits for its session: for the members to say whether one has it, and for it to arrive.

use std::sync::Arc;
use std::time::Duration;

use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;

use super::control::Control;
use super::exchange::Exchange;
use crate::cluster::member::GRACE;
use crate::mqtt::takeover::WaitingConnect;

/// A CONNECT whose session exists and does not arrive is refused after this time. The move continues.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between two rounds of questions. A round with a missing answer lasts four times as long.
const ROUND: Duration = Duration::from_millis(250);

/// What becomes of a [`WaitingConnect`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    Wait,
    /// It gets the session on this node, or a new one.
    Attach,
    Refuse,
    /// The only session of its client id belongs to another user.
    Deny,
}

/// The search for one session. A session can move between two answers, so only those of one round count together.
#[derive(Debug)]
pub(super) struct Lookup {
    pub connect: WaitingConnect,
    since: Instant,
    /// When the session was last known to exist.
    seen: Instant,
    round: Option<Round>,
    /// A member has a session that the user may not have.
    pub is_denied: bool,
}

#[derive(Debug)]
struct Round {
    time: u64,
    began: Instant,
    unanswered: OrderedSet<Arc<str>>,
    absent: OrderedSet<Arc<str>>,
}

impl Lookup {
    pub const fn new(connect: WaitingConnect, now: Instant) -> Self {
        Self {
            connect,
            since: now,
            seen: now,
            round: None,
            is_denied: false,
        }
    }

    /// Handles [`Control::Found`].
    pub fn answered(&mut self, node: Arc<str>, time: u64, is_present: bool, now: Instant) {
        if is_present {
            self.seen = now;
        }
        if let Some(round) = self.round.as_mut().filter(|it| it.time == time) {
            round.unanswered.remove(&node);
            round.absent.extend((!is_present).then_some(node));
        }
    }

    /// `is_moving`: the session on this node cannot be used yet, or is leaving.
    pub fn proceed(&mut self, is_moving: bool, exchange: &mut Exchange<'_, '_>) -> Verdict {
        let now = exchange.now();
        if !exchange.router.clients.contains(self.connect.from) {
            return Verdict::Refuse;
        }
        if is_moving {
            (self.seen, self.round) = (now, None);
        } else if exchange.session().is_some()
            || !exchange.is_enabled()
            || self.is_nowhere(exchange)
        {
            return match self.is_denied && exchange.session().is_none() {
                true => Verdict::Deny,
                false => Verdict::Attach,
            };
        } else {
            self.ask_if_due(exchange);
        }
        exchange.wake_at(now.after(ROUND));
        match now.since(self.since) < TIMEOUT {
            true => Verdict::Wait,
            false => Verdict::Refuse,
        }
    }

    /// Whether every member lacks the session, or has been waited for long enough.
    fn is_nowhere(&self, exchange: &Exchange<'_, '_>) -> bool {
        let is_absent = |node| {
            self.round
                .as_ref()
                .is_some_and(|it| it.absent.contains(node))
        };
        exchange
            .members()
            .all(|it| it.is_overdue || is_absent(&it.node_id))
            || exchange.now().since(self.seen) >= GRACE
    }

    fn ask_if_due(&mut self, exchange: &mut Exchange<'_, '_>) {
        let (began, time) = (exchange.now(), exchange.cluster_time());
        let length = |it: &Round| {
            if it.unanswered.is_empty() {
                ROUND
            } else {
                4 * ROUND
            }
        };
        if self
            .round
            .as_ref()
            .is_some_and(|it| began.since(it.began) < length(it))
        {
            return;
        }
        let asked = exchange.members().filter(|it| it.is_listening);
        let unanswered = OrderedSet::from_iter(asked.map(|it| it.node_id.clone()));
        for node in unanswered.iter() {
            exchange.send_at_once(
                node,
                time,
                Control::Lookup,
                exchange.user_of(self.connect.from),
            );
        }
        let absent = OrderedSet::new();
        self.round = Some(Round {
            time,
            began,
            unanswered,
            absent,
        });
    }
}
