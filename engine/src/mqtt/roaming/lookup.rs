// SPDX-License-Identifier: Apache-2.0
//! A CONNECT that waits for its session: for the members to say whether one has it, and for it to arrive.

use std::sync::Arc;
use std::time::Duration;

use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;

use super::control::Control;
use super::exchange::Exchange;
use crate::cluster::member::GRACE;
use crate::journal::record::Record;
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
    /// The session is here, but the client may have released its packet ids in a second one. Their merge frees those.
    seeks_second: bool,
}

#[derive(Debug)]
struct Round {
    time: u64,
    began: Instant,
    unanswered: OrderedSet<Arc<str>>,
    absent: OrderedSet<Arc<str>>,
}

impl Lookup {
    pub const fn new(connect: WaitingConnect, seeks_second: bool, now: Instant) -> Self {
        Self {
            connect,
            since: now,
            seen: now,
            round: None,
            is_denied: false,
            seeks_second,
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
            (self.seen, self.round, self.seeks_second) = (now, None, false);
        } else if exchange.session().is_some()
            && !(self.seeks_second && exchange.has_doubtful_packets())
            || !exchange.is_enabled()
            || self.is_nowhere(exchange)
        {
            self.free_doubtful_packets(exchange);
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

    /// A member that has not answered may have a second session. That doubt is decided for a duplicate and against a loss.
    fn free_doubtful_packets(&self, exchange: &mut Exchange<'_, '_>) {
        let is_in_doubt = self.seeks_second
            && exchange.is_enabled()
            && !exchange.members().all(|it| self.is_absent(&it.node_id));
        if let Some(own) = exchange.session().filter(|_| is_in_doubt) {
            let records = Vec::from_iter(own.packets.without_checksum().map(|packet| {
                Record::PacketReleased {
                    session: own.id,
                    packet,
                }
            }));
            exchange
                .router
                .store
                .write(None, &records, true, exchange.turn);
        }
    }

    fn is_absent(&self, node: &Arc<str>) -> bool {
        self.round
            .as_ref()
            .is_some_and(|it| it.absent.contains(node))
    }

    /// Whether every member lacks the session, or has been waited for long enough.
    fn is_nowhere(&self, exchange: &Exchange<'_, '_>) -> bool {
        exchange
            .members()
            .all(|it| it.is_overdue || self.is_absent(&it.node_id))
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
