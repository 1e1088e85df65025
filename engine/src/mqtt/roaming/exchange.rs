// SPDX-License-Identifier: Apache-2.0
//! The context of one step for one client id: its session, the members, sending, and the time of the next step.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::Factor;
use hind_model::backoff::Backoff;
use hind_model::id::{ClientSessionId, ConnectionId, QueueId};
use hind_model::message::Message;
use hind_model::security::user::Identity;
use hind_model::time::Instant;

use super::control::{Access, Control, Envelope};
use crate::cluster::member::Member;
use crate::journal::Level;
use crate::keys::QueuedMessage;
use crate::mqtt::takeover::WaitingConnect;
use crate::mqtt_state::sessions::ClientSession;
use crate::queue::Queue;
use crate::routing::Router;
use crate::store::commit::placement::Placement;
use crate::store::facts::Fact;
use crate::turn::Turn;

/// A connected member that has not answered for this long is treated as one that is down.
pub(super) const STALL: Duration = Duration::from_secs(60);

/// What the parts of a move work with.
pub(super) struct Exchange<'a, 't> {
    pub router: Router<'a>,
    pub turn: &'a mut Turn<'t>,
    pub client_id: Arc<str>,
    /// When the next step is due.
    pub due: Option<Instant>,
    /// When the oldest flush for another client id came that this node cannot answer yet.
    pub oldest_flush: Option<Instant>,
}

impl<'a, 't> Exchange<'a, 't> {
    pub fn new(router: &'a mut Router<'_>, client_id: &Arc<str>, turn: &'a mut Turn<'t>) -> Self {
        Self {
            router: router.reborrow(),
            turn,
            client_id: client_id.clone(),
            due: None,
            oldest_flush: None,
        }
    }

    pub fn now(&self) -> Instant {
        self.turn.now.monotonic
    }

    /// The wall time, but later than every time that a member has reported.
    pub fn cluster_time(&self) -> u64 {
        self.router.cluster.mqtt.time_after_claims(self.turn.wall())
    }

    pub fn wake_at(&mut self, at: Instant) {
        self.due = self.due.into_iter().chain([at]).min();
    }

    /// Asks for another step soon. The pauses grow with the wait.
    pub fn poll(&mut self, since: Instant) {
        let pause = self.now().since(since) / 4;
        self.wake_at(
            self.now()
                .after(pause.clamp(Duration::from_millis(1), Duration::from_millis(100))),
        );
    }

    /// Whether sessions move in this cluster, and the journal can store that.
    pub fn is_enabled(&self) -> bool {
        self.router
            .cluster
            .moves_sessions(self.router.store.settings())
            && self.turn.storage.allows(Level::THIRD)
    }

    pub fn session(&self) -> Option<&ClientSession> {
        self.router
            .store
            .client_sessions()
            .of_client(&self.client_id)
    }

    /// Whether the disconnected session has QoS 2 packet ids under which a new message would pass for a repetition.
    pub fn has_doubtful_packets(&self) -> bool {
        self.session().is_some_and(|it| {
            it.connection.is_none() && it.packets.without_checksum().next().is_some()
        })
    }

    pub fn has_session(&self, id: ClientSessionId) -> bool {
        self.session().is_some_and(|it| it.id == id)
    }

    pub fn queue(&self, id: QueueId) -> Option<&Queue> {
        self.router.store.queue(id)
    }

    pub fn queue_mut(&mut self, id: QueueId) -> Option<&mut Queue> {
        self.router.store.queue_mut(id)
    }

    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.router.cluster.members.values()
    }

    pub fn member(&self, node: &str) -> Option<&Member> {
        self.members().find(|it| *it.node_id == *node)
    }

    /// Whether a node has left, or has been down for longer than sessions wait.
    pub fn is_lost(&self, node: &str) -> bool {
        self.member(node)
            .is_none_or(|it| it.is_overdue || !it.moves_sessions)
    }

    pub fn owner(&self) -> Option<&Arc<str>> {
        self.router.store.owner(self.session()?.id.0)
    }

    /// The user of an MQTT connection on this node, without its session permit.
    pub fn user_of(&self, connection: ConnectionId) -> Option<Identity> {
        let user = self
            .router
            .clients
            .mqtt_user(self.router.store, connection)?;
        Some(Identity {
            seat: None,
            ..user.clone()
        })
    }

    /// Whether a user on another node may have the session on this one.
    pub fn access_of(&mut self, user: Option<&Identity>) -> Access {
        let now = self.turn.now.monotonic;
        if self
            .session()
            .is_none_or(|it| it.ends_at.is_some_and(|at| at <= now))
        {
            return Access::NoSession;
        }
        match self
            .router
            .clients
            .admits_remote(self.router.store, user, &self.client_id, now)
        {
            true => Access::Granted,
            false => Access::Denied,
        }
    }

    /// Refuses a CONNECT because a member has denied its user the session.
    pub fn deny(&mut self, connect: &WaitingConnect) {
        let (store, clients) = (&mut *self.router.store, &mut *self.router.clients);
        let refusal = clients.refuse_session(store, connect.caller(), &self.client_id);
        clients.answer(
            store,
            connect.from,
            Some(connect.attach.ticket),
            Err(refusal),
            self.turn,
        );
    }

    pub fn envelope(&self, to: &Arc<str>, time: u64, control: Control) -> Envelope {
        let owner = self
            .owner()
            .filter(|_| matches!(control, Control::Offer(_)));
        Envelope {
            from: self.router.store.node_id().clone(),
            to: to.clone(),
            client_id: self.client_id.clone(),
            time,
            control,
            user: owner.map(|it| Identity {
                user: Arc::clone(it),
                ..Identity::default()
            }),
        }
    }

    /// Routes a message to a member's store-and-forward queue.
    pub fn route(&mut self, to: &str, message: Message) -> Option<Placement> {
        let queue = self.member(to)?.queue;
        Placement::moved(self.router.store, message, queue, 0, self.turn)
    }

    /// Sends behind all earlier messages for the member, once everything that this node has written is durable.
    pub fn send(&mut self, to: &Arc<str>, time: u64, control: Control) {
        self.send_envelope(&self.envelope(to, time, control));
    }

    /// [`Exchange::send`] for a request of a connection's user.
    pub fn send_for(&mut self, connection: ConnectionId, to: &Arc<str>, control: Control) {
        self.send_envelope(&Envelope {
            user: self.user_of(connection),
            ..self.envelope(to, self.cluster_time(), control)
        });
    }

    fn send_envelope(&mut self, envelope: &Envelope) {
        if let Some(placement) = self.route(&envelope.to, envelope.to_message()) {
            self.router
                .store
                .commit_placement(placement, true, self.turn);
        }
    }

    /// [`Exchange::send`] for what is repeated anyway, so that nothing piles up while the link is down.
    pub fn send_if_connected(&mut self, to: &Arc<str>, time: u64, control: Control) {
        if self.member(to).is_some_and(|it| it.is_connected) {
            self.send(to, time, control);
        }
    }

    /// Sends ahead of the store-and-forward queue. It is lost if the link is down.
    pub fn send_at_once(
        &mut self,
        to: &Arc<str>,
        time: u64,
        control: Control,
        user: Option<Identity>,
    ) {
        let message = Envelope {
            user,
            ..self.envelope(to, time, control)
        }
        .to_message();
        self.router
            .cluster
            .outbox
            .push((to.clone(), message.into()));
    }

    /// Sets and announces the precedence of the local queue of this name, which need not exist.
    pub fn set_precedence(&mut self, name: &Arc<str>, precedence: i64) {
        match precedence {
            0 => self.router.cluster.mqtt.precedences.remove(name),
            _ => self
                .router
                .cluster
                .mqtt
                .precedences
                .insert(name.clone(), precedence),
        };
        if let Some(id) = self.router.store.queues().named(name).map(Queue::id) {
            self.router.store.note(Fact::QueueChanged(id));
        }
    }

    /// Moves the messages of a queue, oldest first, until `route` gives `None` or the work budget ends. Returns whether none
    /// is left; otherwise the step is repeated.
    pub fn drain(
        &mut self,
        id: QueueId,
        mut route: impl FnMut(&mut Self, &Message) -> Option<Placement>,
    ) -> bool {
        /// The wait for paged messages, or for the member to take more.
        const PAUSE: Duration = Duration::from_millis(5);
        while let Some(message) = self.queue(id).and_then(Queue::oldest)
            && let Some(copy) = route(self, &message)
        {
            self.router
                .store
                .commit_move(QueuedMessage::new(id, message.id), copy, self.turn);
            if self.router.store.is_exhausted() {
                self.wake_at(self.now());
                break;
            }
        }
        // A message for thousands of queues may not have reached this one yet.
        let is_empty = self.router.store.message_count(id) == 0 && !self.router.store.has_fan_out();
        if !is_empty {
            self.router.store.mark_to_depage(id);
            self.wake_at(self.now().after(PAUSE));
        }
        is_empty
    }
}

/// When a message that has no answer yet is sent again.
#[derive(Clone, Copy, Debug)]
pub(super) struct Retry {
    pub since: Instant,
    next: Instant,
    attempts: u32,
}

impl Retry {
    const BACKOFF: Backoff = Backoff {
        first: Duration::from_millis(250),
        multiplier: Factor::from_millionths(1_125_000),
        max: Duration::from_secs(10),
    };

    /// The first attempt is due at once.
    pub const fn new(now: Instant) -> Self {
        Self {
            since: now,
            next: now,
            attempts: 0,
        }
    }

    /// Whether an attempt is due. The pauses grow with the wait.
    pub fn is_due(&mut self, exchange: &mut Exchange<'_, '_>) -> bool {
        let (now, is_due) = (exchange.now(), self.next <= exchange.now());
        if is_due {
            self.next = now.after(Self::BACKOFF.fail(&mut self.attempts));
        }
        exchange.wake_at(self.next);
        is_due
    }
}
