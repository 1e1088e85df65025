// SPDX-License-Identifier: Apache-2.0
//! Everything that is under way for one client id on this node, and which part may go first.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::security::user::Identity;
use hind_model::time::Instant;

use super::Action;
use super::check::Check;
use super::control::{Access, Control, Envelope};
use super::exchange::Exchange;
use super::fence::Fence;
use super::lookup::{Lookup, Verdict};
use super::offer::{Offer, can_move};
use super::source::Source;
use super::stored::Stage;
use super::target::Target;
use crate::cluster::member::GRACE;
use crate::delivery::mqtt_subscription::check_session_memory;
use crate::history::sessions::remove_left_offset;
use crate::journal::record::Record;
use crate::mqtt::ending::mark_expired;
use crate::mqtt::takeover::{CLOSE_TIMEOUT, WaitingConnect};

/// The client has connected to another node. That is void if it connects here afterwards.
#[derive(Debug)]
struct RemoteConnect {
    /// The node that gets the session; `None` after a clean start.
    node: Option<Arc<str>>,
    /// The user who gets the session with it.
    user: Option<Arc<str>>,
    time: u64,
    since: Instant,
    has_notified: bool,
}

/// The state of one client id.
///
/// *Invariant*: a session is part of one move at a time. Earlier moves may still pass late messages on.
#[derive(Debug, Default)]
pub(super) struct Client {
    pub sources: Vec<Source>,
    pub target: Option<Target>,
    /// In the order of their arrival.
    pub checks: VecDeque<(WaitingConnect, Check)>,
    lookup: Option<Lookup>,
    claim: Option<RemoteConnect>,
    fences: Vec<Fence>,
    /// Its place among the timers.
    pub due: Option<Instant>,
}

impl Client {
    /// Whether the session on this node cannot be used yet, or is leaving.
    pub fn is_moving(&self, exchange: &Exchange<'_, '_>) -> bool {
        let arriving = self
            .target
            .iter()
            .filter(|it| it.holds_client())
            .map(|it| &it.stored);
        let leaving = self.sources.iter().map(|it| &it.stored);
        arriving
            .chain(leaving)
            .any(|it| exchange.has_session(it.session))
    }

    /// Whether another node waits for this one, or this one for another.
    pub fn is_busy(&self) -> bool {
        self.claim.is_some()
            || self.target.is_some()
            || self.sources.iter().any(Source::is_unconfirmed)
    }

    /// When its oldest flush without a reply came.
    pub fn oldest_flush(&self) -> Option<Instant> {
        self.fences.first().map(|it| it.since)
    }

    /// Replaces the waiting CONNECT, which is refused.
    pub fn await_session(
        &mut self,
        connect: Option<WaitingConnect>,
        exchange: &mut Exchange<'_, '_>,
    ) {
        let lookup = connect.map(|it| {
            Lookup::new(
                it,
                !self.is_moving(exchange) && exchange.has_doubtful_packets(),
                exchange.now(),
            )
        });
        if let Some(Lookup { connect, .. }) = std::mem::replace(&mut self.lookup, lookup) {
            let unavailable = Err(Refusal::Stopping);
            exchange.router.clients.answer(
                exchange.router.store,
                connect.from,
                Some(connect.attach.ticket),
                unavailable,
                exchange.turn,
            );
        }
    }

    /// Moves the session to a node, or ends it, as soon as it can. An end is not undone by a later claim.
    pub fn claim(
        &mut self,
        node: Option<Arc<str>>,
        user: Option<Arc<str>>,
        time: u64,
        now: Instant,
    ) {
        let claim = self.claim.get_or_insert_with(|| RemoteConnect {
            node: node.clone(),
            user: None,
            time,
            since: now,
            has_notified: false,
        });
        if claim.node.is_some() && (claim.time <= time || node.is_none()) {
            (claim.node, claim.user, claim.time) = (node, user, time);
        }
    }

    /// Gives up the moves that need an answer.
    pub fn abandon(&mut self, exchange: &mut Exchange<'_, '_>) {
        self.claim = None;
        for mut source in self.sources.extract_if(.., |it| it.has_session()) {
            source.cancel(exchange);
        }
        if let Some(target) = &mut self.target {
            target.handle(
                &Control::End {
                    is_discarded: false,
                },
                exchange,
            );
        }
    }

    /// Handles a member's message.
    pub fn handle(&mut self, envelope: Envelope, exchange: &mut Exchange<'_, '_>) {
        let Envelope {
            from,
            time,
            control,
            user,
            ..
        } = envelope;
        let now = exchange.now();
        if let Some(target) = self.target.as_mut().filter(|it| it.stored.is(&from, time)) {
            target.handle(&control, exchange);
        }
        let source = self.sources.iter_mut().find(|it| it.stored.time == time);
        match (control, source) {
            (Control::Lookup, _) => self.answer_lookup(&from, time, user, exchange),
            (Control::Unsubscribed(stream), _) => {
                remove_left_offset(exchange.router.store, &stream, exchange.turn)
            }
            (Control::Check, _) => {
                let access = exchange.access_of(user.as_ref());
                exchange.send_at_once(&from, time, Control::Checked(access), user);
            }
            (Control::Checked(access), _) => {
                if let Some(user) = user {
                    self.note_access(&from, &user, access, exchange);
                }
            }
            (Control::Unclaimed, _) => {
                let session = exchange.session().filter(|it| it.kept && !it.is_clean);
                if let Some(connection) = session.and_then(|it| it.connection) {
                    exchange.send_for(connection, &from, Control::Lookup);
                }
            }
            (Control::Found { is_present }, _) => {
                self.lookup
                    .iter_mut()
                    .for_each(|it| it.answered(from.clone(), time, is_present, now));
            }
            (Control::Discard { queue }, _)
                if exchange.session().is_some_and(|it| it.id.0 < queue)
                    && exchange.access_of(user.as_ref()) != Access::Denied =>
            {
                self.claim(None, None, time, now)
            }
            (Control::Offer(records), _) => {
                self.take_offer(from, time, &records, user.map(|it| it.user), exchange)
            }
            (Control::Flush(queues), _) => match self
                .fences
                .iter_mut()
                .find(|it| it.time == time && it.source == from)
            {
                Some(fence) => fence.queues = queues,
                None => self.fences.push(Fence {
                    source: from,
                    time,
                    queues,
                    newest: None,
                    since: now,
                }),
            },
            (Control::End { .. }, _) => exchange.send(&from, time, Control::Done),
            (control, Some(source)) => source.handle(&from, &control, exchange),
            (Control::Accept, None) => exchange.send(
                &from,
                time,
                Control::End {
                    is_discarded: false,
                },
            ),
            (_, None) => {}
        }
    }

    fn note_access(
        &mut self,
        from: &Arc<str>,
        user: &Identity,
        access: Access,
        exchange: &mut Exchange<'_, '_>,
    ) {
        exchange.router.store.spend_each(self.checks.len());
        for (_, check) in &mut self.checks {
            check.answered(from, user, access);
        }
        if let Some(lookup) = &mut self.lookup {
            lookup.is_denied |= access == Access::Denied
                && exchange.user_of(lookup.connect.from).as_ref() == Some(user);
        }
    }

    fn answer_lookup(
        &mut self,
        from: &Arc<str>,
        time: u64,
        user: Option<Identity>,
        exchange: &mut Exchange<'_, '_>,
    ) {
        if exchange.access_of(user.as_ref()) == Access::Denied {
            exchange.send_at_once(from, time, Control::Checked(Access::Denied), user);
            return exchange.send_at_once(from, time, Control::Found { is_present: false }, None);
        }
        let (state, now) = (exchange.router.store.state(), exchange.turn.now);
        let is_here = exchange.is_enabled()
            && exchange
                .session()
                .is_some_and(|it| can_move(state, it, now.monotonic));
        if is_here {
            self.claim(
                Some(from.clone()),
                user.map(|it| it.user),
                time,
                now.monotonic,
            );
        }
        let has_left = |it: &Source| {
            it.is_recent(now.monotonic) && (it.stored.node != *from || it.is_unconfirmed())
        };
        let is_present = is_here || self.sources.iter().any(has_left);
        exchange.send_at_once(from, time, Control::Found { is_present }, None);
    }

    /// An offer that cannot be taken now gets no reply, and is repeated.
    fn take_offer(
        &mut self,
        from: Arc<str>,
        time: u64,
        records: &[Record],
        owner: Option<Arc<str>>,
        exchange: &mut Exchange<'_, '_>,
    ) {
        let is_free = self.target.as_ref().is_none_or(|it| {
            it.stored.is(&from, time)
                && it.stored.stage == Stage::Creating
                && exchange.has_session(it.stored.session)
        });
        let fits = exchange.is_enabled() && check_session_memory(exchange.router.store).is_ok();
        let Some(offer) =
            Offer::read(records, exchange.router.store.state()).filter(|_| is_free && fits)
        else {
            return;
        };
        // Of two nodes that offer their sessions to each other, one must yield.
        let yields = |it: &mut Source| {
            it.stored.stage == Stage::Offered && exchange.router.store.node_id() < &from
        };
        for mut source in Vec::from_iter(self.sources.extract_if(.., yields)) {
            source.cancel(exchange);
        }
        let (state, now) = (exchange.router.store.state(), exchange.turn.now.monotonic);
        let can_merge = exchange
            .session()
            .is_none_or(|it| can_move(state, it, now) && !(it.is_clean && it.claimed_at > time));
        // A permitted claim has given the offered session its new owner, so these are the sessions of two users.
        let is_foreign = owner
            .as_ref()
            .zip(exchange.owner())
            .is_some_and(|(theirs, ours)| theirs != ours);
        if !can_merge || is_foreign || self.sources.iter().any(Source::has_session) {
            return;
        }
        let target = self
            .target
            .get_or_insert_with(|| Target::begin(from, time, &offer, owner, exchange));
        target.subscribe(&offer, exchange);
        self.sources
            .iter_mut()
            .for_each(|it| it.release_used(exchange));
        target.accept(&offer, exchange);
    }

    /// Takes the next step of each part. Every part that goes on asks for another one.
    pub fn proceed(&mut self, exchange: &mut Exchange<'_, '_>) -> Option<Action> {
        self.sources.retain_mut(|it| it.proceed(exchange));
        let has_arrived = self.target.take_if(|it| !it.proceed(exchange)).is_some();
        // The client may have another session by now, on the node that it is connected to.
        if has_arrived
            && self.lookup.is_none()
            && exchange.session().is_some_and(|it| it.connection.is_none())
        {
            for node in Vec::from_iter(exchange.members().map(|it| it.node_id.clone())) {
                exchange.send_if_connected(&node, exchange.cluster_time(), Control::Unclaimed);
            }
        }
        self.fences.retain_mut(|it| it.proceed(exchange));
        if let Some((connect, check)) = self.checks.pop_front_if(|(_, it)| it.is_over(exchange)) {
            exchange.wake_at(exchange.now());
            match check.access {
                _ if !exchange.router.clients.contains(connect.from) => {}
                Access::Denied => exchange.deny(&connect),
                Access::NoSession | Access::Granted => return Some(Action::Admit(connect)),
            }
        }
        let is_moving = self.is_moving(exchange);
        match self
            .lookup
            .as_mut()
            .map(|it| it.proceed(is_moving, exchange))
        {
            Some(Verdict::Attach) => {
                exchange.wake_at(exchange.now());
                return self.lookup.take().map(|it| Action::Attach(it.connect));
            }
            Some(Verdict::Refuse) => self.await_session(None, exchange),
            Some(Verdict::Deny) => {
                if let Some(lookup) = self.lookup.take() {
                    exchange.deny(&lookup.connect);
                }
            }
            Some(Verdict::Wait) | None => {}
        }
        self.follow_claim(exchange)
    }

    fn follow_claim(&mut self, exchange: &mut Exchange<'_, '_>) -> Option<Action> {
        let mut claim = self.claim.take()?;
        let session = exchange.session().filter(|it| it.kept)?;
        if session.claimed_at > claim.time {
            // The node may have missed the later claim, and have its client still. It then asks again, with a later time.
            if let Some(node) = claim.node.filter(|_| session.connection.is_none()) {
                exchange.send_if_connected(&node, session.claimed_at, Control::Unclaimed);
            }
            return None;
        }
        let (id, holder) = (session.id, session.connection);
        let time = exchange.cluster_time().max(session.claimed_at + 1);
        if let Some(node) = &claim.node {
            if !can_move(
                exchange.router.store.state(),
                session,
                exchange.turn.now.monotonic,
            ) || !exchange.is_enabled()
            {
                return None;
            }
            // An earlier move may yet be cancelled, and the link to a node that has returned may come up after its own.
            let is_leaving = self.sources.iter().any(Source::has_session);
            if is_leaving || exchange.is_lost(node) {
                if is_leaving || exchange.now().since(claim.since) < GRACE {
                    exchange.poll(claim.since);
                    self.claim = Some(claim);
                }
                return None;
            }
        }
        if holder.is_some() && !std::mem::replace(&mut claim.has_notified, true) {
            exchange.router.cluster.give_way(
                exchange.router.store,
                exchange.router.clients,
                &exchange.client_id,
                exchange.turn,
            );
        }
        if holder.is_some() || claim.node.is_some() && self.target.is_some() {
            let is_late = exchange.now().since(claim.since) >= CLOSE_TIMEOUT;
            exchange.poll(claim.since);
            self.claim = Some(claim);
            return holder.filter(|_| is_late).map(Action::Disconnect);
        }
        match claim.node {
            Some(node) => {
                exchange
                    .router
                    .store
                    .set_owner(id.0, claim.user, exchange.turn);
                self.sources.push(Source::begin(id, node, time, exchange));
            }
            None => {
                mark_expired(exchange.router.store, id, exchange.turn);
                return Some(Action::Expire(id));
            }
        }
        exchange.wake_at(exchange.now());
        None
    }
}
