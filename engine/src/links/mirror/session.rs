// SPDX-License-Identifier: Apache-2.0
//! Applies the state of an MQTT session that a mirror has brought.

use std::sync::Arc;

use hind_model::client_session::SessionExpiry;
use hind_model::event::{Event, Refusal};
use hind_model::id::{ClientSessionId, QueueId, SubscriptionId};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::security::rights::OwnershipPolicy;
use hind_model::site::mirror::{MirrorEvent, Part, SESSION_OWNERS, Traits};
use hind_model::time::Now;

use super::Applied;
use super::deletion::Deletion;
use super::mqtt::SessionState;
use super::seen::Observed;
use crate::delivery::mqtt_subscription::check_session_memory;
use crate::journal::record::sites::{Deleted, PeerSite};
use crate::journal::record::{Record, RowKey, SubscriptionRecord};
use crate::mqtt::attach::set_session_timers;
use crate::mqtt::unsubscribe::drop_subscription;
use crate::mqtt_state::sessions::ClientSession;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::mirrors::mqtt::{MqttChange, MqttItem};
use crate::turn::{Turn, Unit};
use crate::wall_time::WallTime;

/// A target keeps a session this many seconds longer than its source, which tells it of the end, or of a return just before.
const GRACE: u32 = 24 * 3_600;

/// [`GRACE`], plus the whole hours by which the source's clock may be behind. That clock has dated the client's departure.
fn grace(event: &MirrorEvent<'_>, now: Now) -> u32 {
    let hours = WallTime::of(now).age_of(event.time) / 3_600_000;
    GRACE.saturating_add(u32::try_from(hours * 3_600).unwrap_or(u32::MAX))
}

/// The queues that a session's event subscribes to or takes from their owner, the latter with `true`.
pub(super) fn queues_of(
    store: &Store,
    event: &MirrorEvent<'_>,
    message: &Message,
) -> Vec<(Arc<str>, bool)> {
    let Some(state) = message
        .body
        .inline()
        .and_then(|it| SessionState::decode(it))
    else {
        return Vec::new();
    };
    let mut queues = Vec::from_iter(
        state
            .subscriptions
            .iter()
            .map(|it| (it.queue.clone(), false)),
    );
    let own = store.client_sessions().of_client(&state.client_id);
    if let Some(own) = own
        .filter(|it| !is_newer(store, it, &state, event) && !is_of_other_user(store, it, message))
    {
        let owners = store.owner(own.id.0).zip(owners_in(message)[0]);
        let stays = state.lifetime.is_some() && owners.is_none_or(|(old, new)| **old == *new);
        let kept = OrderedSet::from_iter(
            state
                .subscriptions
                .iter()
                .map(|it| (&it.subscription.filter, &it.queue)),
        );
        queues.extend(
            store
                .client_sessions()
                .subscriptions_by_filter(own.id)
                .map(|it| {
                    let is_kept =
                        it.shared || stays && kept.contains(&(&it.subscription.filter, &it.queue));
                    (it.queue.clone(), !is_kept)
                }),
        );
    }
    queues
}

/// The values of [`SESSION_OWNERS`].
fn owners_in(event: &Message) -> [Option<&str>; 2] {
    SESSION_OWNERS.map(|it| event.properties.text(it))
}

/// Whether an event is about a session of the same client id that the owner of `own` has not had. The source has then never
/// checked that its user may take `own`.
fn is_of_other_user(store: &Store, own: &ClientSession, event: &Message) -> bool {
    let (theirs, ours) = (owners_in(event), store.owner(own.id.0));
    store.ownership() != OwnershipPolicy::None
        && theirs != [None; 2]
        && ours.is_some_and(|it| !theirs.contains(&Some(it)))
}

/// Whether the session's client has been here since it was at the source. The clocks decide only if the source had not seen this
/// broker's last change.
fn is_newer(
    store: &Store,
    own: &ClientSession,
    offered: &SessionState,
    event: &MirrorEvent<'_>,
) -> bool {
    own.connection.is_some()
        || !own.kept
        || own.connected_at > offered.connected_at && !has_seen_change(store, own, event)
}

/// Whether an event follows this broker's last change of a session. An offer may come from a site that has missed the change.
fn has_seen_change(store: &Store, own: &ClientSession, event: &MirrorEvent<'_>) -> bool {
    event.addendum.get(Part::Seen).is_some()
        && !event.has(Traits::REPEATED)
        && own.connection.is_none()
        && Observed::of(store, event).own.received > own.changed_at
}

/// In a dual mirror, the other half may offer its copy of this one's session. A copy is no newer, and lasts longer.
fn is_copy_of(
    store: &Store,
    cause: Cause<'_>,
    own: &ClientSession,
    offered: &SessionState,
) -> bool {
    let is_dual = cause.via.is_some_and(|it| store.is_dual_with(it));
    let lifetime = offered
        .lifetime
        .filter(|it| is_dual && offered.connected_at == 0 && it.0 != 0);
    lifetime.is_some_and(|(left, expiry)| {
        left < own.left || left == own.left && expiry.0 > own.expiry.0
    })
}

impl Applied<'_> {
    /// Makes a session what it is at the source, unless its client has been here since or it is another user's. If either site has lost
    /// data, the session gets the subscriptions of both. Returns false if the event must be repeated to continue `deletion`.
    ///
    /// # Errors
    /// The body is malformed, or the sessions have reached their memory limit.
    pub(super) fn apply_session(
        &mut self,
        event: &MirrorEvent<'_>,
        message: &Message,
        deletion: &mut Deletion,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let mut state = message
            .body
            .inline()
            .and_then(|it| SessionState::decode(it))
            .ok_or(Refusal::Unknown("MQTT session of a mirror"))?;
        let store = &*self.router.store;
        let (own, peer) = (
            store.client_sessions().of_client(&state.client_id),
            store.peer_site(event.via),
        );
        if own.is_some_and(|it| is_of_other_user(store, it, message))
            || own.is_none() && self.is_offer_of_moved_session(&state, event)
        {
            return Ok(true);
        }
        // A one-way source never gets back what it has lost.
        let is_doubtful = !store.trusts(event)
            || event.has(Traits::REPEATED)
                && peer.is_some_and(|it| !it.is_dual && it.their_trusted_from > 0);
        let is_behind = peer.is_some_and(PeerSite::is_behind);
        if is_doubtful || peer.is_some() && event.has(Traits::REPEATED) {
            state.subscriptions.retain(|it| {
                store.queues().named(&it.queue).is_some()
                    || store
                        .tombstone(Deleted::Queue, &it.queue, event.via, turn.now)
                        .is_none()
            });
        }
        let is_outdated = own.is_some_and(|it| {
            is_newer(store, it, &state, event)
                || !is_behind && is_copy_of(store, self.cause, it, &state)
        });
        if let Some(own) = own.map(|it| it.id) {
            if is_outdated || is_doubtful {
                // Without a connection, the source has the session only from its old data.
                if is_behind
                    || is_doubtful && (state.connected_at > 0 || peer.is_some_and(|it| !it.is_dual))
                {
                    self.merge_subscriptions(own, &state.subscriptions, turn);
                } else if is_doubtful {
                    state.subscriptions.retain(|it| has_come_back(store, it));
                    self.merge_subscriptions(own, &state.subscriptions, turn);
                }
                return Ok(true);
            }
            let has_moved = event.has(Traits::MOVED);
            // A comparison repeats the end without its cause.
            let is_postponed = (store.client_sessions().get(own))
                .is_some_and(|it| event.has(Traits::REPAIRED) && is_end_postponed(store, it));
            if (has_moved || is_postponed)
                && state.lifetime.is_none()
                && self.postpone_end(own, &state, turn)
            {
                return Ok(true);
            }
            if !self.reduce_session(own, &state, event, has_moved, deletion, turn) {
                return Ok(false);
            }
        } else if is_doubtful
            && state.connected_at == 0
            && !state
                .subscriptions
                .iter()
                .any(|it| has_come_back(store, it))
            && store
                .tombstone(Deleted::Session, &state.client_id, event.via, turn.now)
                .is_some()
        {
            return Ok(true);
        }
        self.put_session(state, event, owners_in(message)[0], turn)
            .map(|()| true)
    }

    /// Whether the other half of a dual mirror offers a session that has moved from here to another node. It has only
    /// [postponed](Self::postpone_end) the end of its copy.
    fn is_offer_of_moved_session(&self, state: &SessionState, event: &MirrorEvent<'_>) -> bool {
        let (store, retired) = (&*self.router.store, &self.router.cluster.mqtt.retired);
        let mut queues =
            (state.subscriptions.iter()).filter_map(|it| store.queues().named(&it.queue));
        event.has(Traits::REPEATED)
            && state.connected_at == 0
            && queues.any(|it| retired.get(&it.id()) == Some(&state.client_id))
    }

    /// Keeps a session that has moved at the source, if it has a queue of its own. The mirror of its new node may not have carried it yet,
    /// and the source deletes that queue once it has. The tombstone marks the session until then.
    fn postpone_end(
        &mut self,
        session: ClientSessionId,
        state: &SessionState,
        turn: &mut Turn<'_>,
    ) -> bool {
        let (store, name) = (&mut *self.router.store, &state.client_id);
        let has_queue = (store.client_sessions().subscriptions_by_filter(session))
            .any(|it| !it.shared && store.queues().named(&it.queue).is_some());
        let mut unit = Unit::new();
        if has_queue {
            store.add_tombstone(
                Deleted::Session,
                name.clone(),
                name.clone(),
                &mut unit,
                turn,
            );
            store.write(self.cause, &unit, true, turn);
        }
        !unit.is_empty()
    }

    /// Precedes the deletion of a queue: ends its session if that [has moved](Self::postpone_end). Returns false if the event must be
    /// repeated to continue `deletion`.
    pub(super) fn end_moved_session(
        &mut self,
        queue: QueueId,
        event: &MirrorEvent<'_>,
        deletion: &mut Deletion,
        turn: &mut Turn<'_>,
    ) -> bool {
        let store = &*self.router.store;
        let own = (store.queue(queue))
            .filter(|it| !event.has(Traits::REPAIRED) && !it.is_shared_subscription())
            .and_then(|it| store.client_sessions().subscribers_of(it.name()).next())
            .filter(|it| is_end_postponed(store, it));
        let Some((own, state)) = own.map(|it| (it.id, SessionState::ended(&it.client_id, 0)))
        else {
            return true;
        };
        deletion.has_moved = true;
        self.reduce_session(own, &state, event, true, deletion, turn)
    }

    /// Ends what the source's state lacks of a session. Returns false if the event must be repeated to continue `deletion`.
    fn reduce_session(
        &mut self,
        own: ClientSessionId,
        state: &SessionState,
        event: &MirrorEvent<'_>,
        has_moved: bool,
        deletion: &mut Deletion,
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(keeps_any) = self.end_subscriptions(own, state, event, has_moved, deletion, turn)
        else {
            return false;
        };
        let store = &mut *self.router.store;
        if state.lifetime.is_none() && !keeps_any {
            store.write(self.cause, &[Record::ClientSessionRemoved(own)], true, turn);
        } else if state.lifetime.is_none() && store.mirrors().is_on() {
            // The source gets the session back with its remaining messages.
            store.remove_tombstone(Deleted::Session, &state.client_id, turn);
            store.mirrors_mut().mqtt.insert(
                MqttItem::Session(Arc::clone(&state.client_id)),
                MqttChange::default(),
            );
        }
        true
    }

    /// Ends the subscriptions that the source's state lacks. Returns whether one stays; `None`: a scan continues in a later turn.
    fn end_subscriptions(
        &mut self,
        session: ClientSessionId,
        state: &SessionState,
        event: &MirrorEvent<'_>,
        has_moved: bool,
        deletion: &mut Deletion,
        turn: &mut Turn<'_>,
    ) -> Option<bool> {
        let sessions = self.router.store.client_sessions();
        if sessions.get(session).is_some_and(|it| it.moves > 0) {
            return Some(true);
        }
        // No client has unsubscribed at the source. A merge adds subscriptions one by one, and half of a dual mirror offers its copies.
        let may_be_partial = state.connected_at == 0
            && state.lifetime.is_some()
            && (!event.has(Traits::REPEATED) || self.router.store.is_dual_with(event.via));
        let wanted =
            OrderedSet::from_iter(state.subscriptions.iter().map(|it| &it.subscription.filter));
        let observed = event
            .addendum
            .get(Part::Seen)
            .map(|_| Observed::of(self.router.store, event));
        let all = sessions.subscriptions_by_filter(session);
        let mut keeps_any = false;
        for ended in Vec::from_iter(
            all.filter(|it| !wanted.contains(&it.subscription.filter))
                .cloned(),
        ) {
            let store = &mut *self.router.store;
            let is_shared = ended.shared && store.client_sessions().sharing(&ended.queue) > 1;
            let stays = match (store.queues().named(&ended.queue), &observed) {
                (Some(queue), _) if is_hidden_from(store, event.via, queue) => true,
                (Some(_), Some(_)) if may_be_partial && !ended.shared => true,
                // The queue's own tombstone has come first, so a queue that is left is a later one.
                (Some(_), Some(observed)) if event.has(Traits::REPAIRED) => {
                    !ended.shared || ended.id.0 > observed.own.existing
                }
                (Some(queue), Some(observed)) if !ended.shared => {
                    let queue = queue.id();
                    self.keeps_queue(queue, observed, deletion, turn)?
                }
                (Some(queue), _)
                    if !is_shared
                        && (may_have_own(store, queue)
                            || observed.is_some() && store.message_count(queue.id()) > 0) =>
                {
                    store.write(
                        self.cause,
                        &[Record::SubscriptionRemoved(ended.id)],
                        true,
                        turn,
                    );
                    continue;
                }
                _ => false,
            };
            keeps_any |= stays;
            if !stays {
                // The source keeps the queues of a session that has moved until this site has the new ones.
                let leaves_queue = has_moved && !ended.shared;
                if leaves_queue {
                    let store = &mut *self.router.store;
                    store.note_retired(&state.client_id, &ended.queue);
                    if store.queues().named(&ended.queue).is_none() {
                        store.spare_messages_of(&ended.queue, turn);
                    }
                }
                self.end_subscription(&ended, leaves_queue, turn);
            }
        }
        Some(keeps_any)
    }

    fn end_subscription(
        &mut self,
        ended: &SubscriptionRecord,
        leaves_queue: bool,
        turn: &mut Turn<'_>,
    ) {
        let Some(queue) = self
            .router
            .store
            .queues()
            .named(&ended.queue)
            .map(Queue::id)
        else {
            return drop_subscription(&mut self.router, self.cause, ended, turn);
        };
        self.remember_subscription(queue, turn);
        if leaves_queue {
            let removal = [Record::SubscriptionRemoved(ended.id)];
            self.router.store.write(self.cause, &removal, true, turn);
        } else {
            drop_subscription(&mut self.router, self.cause, ended, turn);
            // The source has sent no deletion of this queue, and may still need it.
            self.router
                .store
                .remove_tombstone(Deleted::Queue, &ended.queue, turn);
        }
    }

    /// Adds the subscriptions that a session lacks. A connected client must connect again to consume from them.
    fn merge_subscriptions(
        &mut self,
        session: ClientSessionId,
        offered: &[SubscriptionRecord],
        turn: &mut Turn<'_>,
    ) {
        let store = &mut *self.router.store;
        let kept = store.client_sessions().get(session).filter(|it| it.kept);
        let Some(connection) = kept.map(|it| it.connection) else {
            return;
        };
        let gained = (offered.iter()).filter_map(|it| store.gained_subscription(session, it, turn));
        let unit = Unit::from_iter(gained.map(Record::Subscription));
        if unit.is_empty() {
            return;
        }
        store.write(self.cause, &unit, true, turn);
        if let Some(client) = connection {
            for event in [
                Event::Dismissed(
                    "its session has got subscriptions from the other site of a mirror",
                ),
                Event::Stopping,
            ] {
                self.router.clients.send_event(store, client, event, turn);
            }
        }
    }

    /// Stores a session as a copy of the source's, unless that has ended.
    fn put_session(
        &mut self,
        state: SessionState,
        event: &MirrorEvent<'_>,
        owner: Option<&str>,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let store = &mut *self.router.store;
        let Some((left, expiry)) = state.lifetime else {
            return Ok(());
        };
        let mut record = match store.client_sessions().of_client(&state.client_id) {
            Some(own) => {
                let record = own.record();
                if is_end_postponed(store, own) {
                    store.remove_tombstone(Deleted::Session, &state.client_id, turn);
                }
                record
            }
            None => {
                check_session_memory(store)?;
                ClientSession::new(ClientSessionId(store.new_id(turn)), state.client_id, true)
                    .record()
            }
        };
        (record.left, record.expiry) = match left {
            // By the source's clock, like the time with which `is_copy_of` compares it.
            0 => (event.time.max(1), SessionExpiry::NEVER),
            left => (
                left,
                SessionExpiry(expiry.0.saturating_add(grace(event, turn.now))),
            ),
        };
        let (session, mut unit) = (record.id, Unit::from_iter([Record::ClientSession(record)]));
        unit.extend(subscription_records(
            store,
            session,
            state.subscriptions,
            turn,
        ));
        store.set_owner(session.0, owner.map(Arc::from), turn);
        store.write(self.cause, &unit, true, turn);
        store
            .client_sessions_mut()
            .get_mut(session)
            .into_iter()
            .for_each(|it| it.connected_at = 0);
        set_session_timers(store, session, turn.now);
        Ok(())
    }
}

/// Whether this site has the queue of an offered subscription. Without the subscription, the queue would collect messages for no session.
fn has_come_back(store: &Store, offered: &SubscriptionRecord) -> bool {
    !offered.shared && store.queues().named(&offered.queue).is_some()
}

/// Whether a session [has moved](Applied::postpone_end) at a source, and has not been used here since.
pub(super) fn is_end_postponed(store: &Store, session: &ClientSession) -> bool {
    let key = RowKey::Tombstone(Deleted::Session, &session.client_id);
    let tombstone = store.cluster_entries().entry(key);
    tombstone.is_some_and(|it| it.id.0 > session.id.0.max(session.changed_at))
}

/// The records that give a session these subscriptions.
fn subscription_records(
    store: &mut Store,
    session: ClientSessionId,
    subscriptions: Vec<SubscriptionRecord>,
    turn: &mut Turn<'_>,
) -> Unit {
    let mut unit = Unit::new();
    for subscription in subscriptions {
        let before = store
            .client_sessions()
            .subscription(session, &subscription.subscription.filter)
            .cloned();
        let id = before
            .as_ref()
            .map_or_else(|| SubscriptionId(store.new_id(turn)), |it| it.id);
        let record = SubscriptionRecord {
            id,
            session,
            ..subscription
        };
        unit.extend((before.as_ref() != Some(&record)).then_some(Record::Subscription(record)));
        store.spend(1);
    }
    unit
}

/// Whether the `address-filter` of the mirror back to a source leaves out a queue of this site. That source's sessions lack its
/// subscription although no client has ended it.
fn is_hidden_from(store: &Store, source: &str, queue: &Queue) -> bool {
    let back = store.mirrors().back_to(source);
    !queue.is_from_mirror() && back.is_some_and(|it| !it.settings.selects(queue.address_name()))
}

/// Whether a queue may hold a message that a client of this broker has sent.
fn may_have_own(store: &Store, queue: &Queue) -> bool {
    store.message_count(queue.id()) > queue.len() as u64 || queue.has_unmirrored()
}

/// Whether the queue is a subscription of a client that has used this broker since the source last told of its session,
/// or of a session that is moving between nodes.
pub(super) fn is_of_local_session(store: &Store, queue: &Queue, event: &MirrorEvent<'_>) -> bool {
    let mut subscribers = store.client_sessions().subscribers_of(queue.name());
    subscribers.any(|it| it.moves > 0 || it.connected_at > 0 && !has_seen_change(store, it, event))
}
