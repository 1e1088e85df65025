// SPDX-License-Identifier: Apache-2.0
//! Connects, disconnects and expires MQTT sessions.
//!
//! ```text
//!            Attach                 connection lost, Leave, or taken over
//! (nothing) ────────▶ connected ────────────────────────────────────────▶ left ──▶ will sent ──▶ ended
//!                         ▲                                                 │    delay      expiry
//!                         └─────────────────────────────────────────────────┘
//!                                        Attach (unless clean)
//! ```
//!
//! The will is published before the session ends. Reconnecting within the will delay cancels it (MQTT 5.0, 3.1.3.2.2).
//!
//! A session that ends with its connection is in the journal only if it has a will, as a record with expiry 0. After a
//! crash or a failover that record is an expired session like any other: its will is published and it is removed.

use std::sync::Arc;
use std::time::Duration;

use crc32c::{crc32c, crc32c_append};
use hind_model::client_session::SessionExpiry;
use hind_model::command::{Attach, ClientSessionCommand};
use hind_model::event::{Attached, Event, Refusal};
use hind_model::id::{ClientSessionId, ConnectionId, SessionId};
use hind_model::message::Qos;
use hind_model::security::user::Identity;
use hind_model::site::mirror::MirrorId;
use hind_model::time::{Instant, Now};

use super::MqttSessions;
use super::acknowledge::{acknowledge_packet, complete_packet, receive_packet, release_packet};
use super::ending::{drop_portion, has_surplus};
use super::takeover::WaitingConnect;
use super::unsubscribe::{drop_subscription, unsubscribe};
use super::will::send_will_of;
use crate::age::Age;
use crate::clients::Clients;
use crate::delivery::consumer::close_consumer;
use crate::delivery::mqtt_subscription::check_session_memory;
use crate::fate::Fate;
use crate::history::sessions::{is_of_stream, is_read_again};
use crate::journal::record::{Flight, Record, SignedWill, SubscriptionRecord};
use crate::keys::{QueuedMessage, SessionKey};
use crate::mqtt_state::sessions::ClientSession;
use crate::paging::intake::check_expiry_at;
use crate::queue_operation::Purges;
use crate::queue_operation::packet_id::is_reserved;
use crate::routing::Router;
use crate::routing::address_stamps::prepare_will;
use crate::store::Store;
use crate::store::commit::removal::{Removal, purge_returned};
use crate::store::mirrors::relation::OwnMessages;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// Wills and expired sessions handled in one turn. After a failover, the wills of all clients are due at once.
const DUE_PER_TURN: usize = 256;

impl MqttSessions {
    /// Handles a command for the connection's MQTT session.
    pub(crate) fn client_session(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        caller: SessionKey,
        command: ClientSessionCommand,
        turn: &mut Turn<'_>,
    ) {
        let session = caller.session;
        if let ClientSessionCommand::Attach(attach) = command {
            return self.attach(router, caller.connection, session, *attach, turn);
        }
        let client = router.clients.get(caller.connection);
        let Some(id) = client.and_then(|client| client.client_session) else {
            // Another connection has taken the session over. This one has been notified and will close.
            return;
        };
        match command {
            ClientSessionCommand::Attach(_) => {}
            ClientSessionCommand::Acknowledge(packet, ticket) => {
                let end = acknowledge_packet(
                    router.store,
                    router.clients,
                    caller.connection,
                    id,
                    packet,
                    ticket.is_some(),
                    turn,
                );
                router
                    .clients
                    .answer(router.store, caller.connection, ticket, end, turn);
            }
            ClientSessionCommand::Received(packet, ticket) => {
                let end = receive_packet(
                    router.store,
                    router.clients,
                    caller.connection,
                    id,
                    packet,
                    turn,
                );
                router
                    .clients
                    .answer(router.store, caller.connection, Some(ticket), end, turn);
            }
            ClientSessionCommand::Complete(packet) => {
                let end = complete_packet(router.store, caller.connection, id, packet, turn);
                router
                    .clients
                    .answer(router.store, caller.connection, None, end, turn);
            }
            ClientSessionCommand::Release(packet, ticket) => {
                let end = release_packet(router.store, caller.connection, id, packet, turn);
                router
                    .clients
                    .answer(router.store, caller.connection, Some(ticket), end, turn);
            }
            ClientSessionCommand::Unsubscribe(consumer, ticket) => {
                let end = unsubscribe(router, purges, caller.connection, id, consumer, turn);
                router
                    .clients
                    .answer(router.store, caller.connection, Some(ticket), end, turn);
            }
            ClientSessionCommand::Leave { will, expiry } => {
                if let Some(session) = router.store.client_sessions_mut().get_mut(id) {
                    session.expiry = expiry.unwrap_or(session.expiry);
                    if !will {
                        session.will = None;
                    }
                }
                self.disconnect_session(router, purges, caller.connection, "normal", turn);
            }
        }
    }

    pub(crate) fn attach(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        session: SessionId,
        attach: Attach,
        turn: &mut Turn<'_>,
    ) {
        // The session may have got another owner while this CONNECT waited.
        if !admit_connect(router, SessionKey::new(from, session), &attach, turn) {
            return;
        }
        let before = router.store.client_sessions().of_client(&attach.client_id);
        let holder = before.and_then(|before| before.connection);
        if let Some(holder) = holder.filter(|holder| *holder != from) {
            return self.wait_for_session(
                router.store,
                router.clients,
                holder,
                SessionKey::new(from, session),
                attach,
                turn,
            );
        }
        let is_due = |at: Instant| at <= turn.now.monotonic;
        let ends = |it: &&ClientSession| attach.clean || it.ends_at.is_some_and(is_due);
        let ending = before
            .filter(|_| holder.is_none())
            .filter(ends)
            .map(|it| it.id);
        if let Some(id) = ending.filter(|id| has_surplus(router.store.state(), *id)) {
            let connect = WaitingConnect {
                from,
                session,
                attach,
            };
            return self.wait_for_end(router.store, router.clients, id, connect, turn);
        }
        let (ticket, is_clean) = (attach.ticket, attach.clean);
        match try_attach(router, from, session, attach, turn) {
            Ok(attached) => {
                router
                    .cluster
                    .claim_client_id(router.store, router.clients, from, is_clean, turn);
                let event = Event::Attached(ticket, Box::new(attached));
                router.clients.send_event(router.store, from, event, turn);
            }
            Err(refusal) => {
                router
                    .clients
                    .answer(router.store, from, Some(ticket), Err(refusal), turn)
            }
        }
    }

    /// Detaches a connection from its session after a DISCONNECT, a lost connection or a takeover. `reason` is that of the event under
    /// `$SYS`, unless the host knows better.
    pub(crate) fn disconnect_session(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        from: ConnectionId,
        reason: &'static str,
        turn: &mut Turn<'_>,
    ) {
        let client = router.clients.get_mut(from);
        let Some(id) = client.and_then(|client| client.client_session.take()) else {
            return;
        };
        let client = router.clients.get(from);
        let reason = client
            .and_then(|it| it.traffic.as_ref()?.end())
            .unwrap_or(reason);
        (router.own.system_topics).note_client(
            router.store,
            router.clients,
            (from, id),
            Some(reason),
            turn,
        );
        let client = router.clients.get(from);
        let consumers: Vec<_> = client
            .map(|client| client.consumers.keys().copied().collect())
            .unwrap_or_default();
        for consumer in consumers {
            close_consumer(router, purges, (from, consumer), false, turn);
        }
        let Some(session) = router.store.client_sessions_mut().get_mut(id) else {
            return;
        };
        session.connection = None;
        session.stalled.clear();
        session.left = turn.wall().stamp().max(1);
        session.packets.suspend();
        let left = session.kept.then(|| session.left_record());
        let (will_at, ends_at) = times(session, turn.now);
        release_in_flight(router.store, id, turn);
        router
            .store
            .client_sessions_mut()
            .set_times(id, will_at, ends_at);
        if let Some(left) = left {
            router.store.write(Some(from), &[left], false, turn);
        }
        run_session_timers(router, id, turn);
        self.retry_waiting_connects(router, from, turn);
    }
}

/// Returns whether a CONNECT may have its client id on this node. Otherwise it has been refused.
pub(crate) fn admit_connect(
    router: &mut Router<'_>,
    caller: SessionKey,
    attach: &Attach,
    turn: &mut Turn<'_>,
) -> bool {
    let (store, clients) = (&mut *router.store, &mut *router.clients);
    let Err(refusal) =
        clients.authorize_connect(store, caller, &attach.client_id, turn.now.monotonic)
    else {
        return true;
    };
    clients.answer(
        store,
        caller.connection,
        Some(attach.ticket),
        Err(refusal),
        turn,
    );
    false
}

fn try_attach(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    attach: Attach,
    turn: &mut Turn<'_>,
) -> Result<Attached, Refusal> {
    let client = router.clients.get(from);
    let client = client.ok_or(Refusal::Unknown("client"))?;
    if client.client_session.is_some() {
        return Err(Refusal::Unknown("connection without a client session"));
    }
    let of_connection = client.sessions.get(&session);
    let of_connection = of_connection.ok_or(Refusal::Unknown("session"))?;
    let identity = Identity {
        // A will may outlive this session, so it must not hold its permit.
        seat: None,
        ..of_connection.identity.clone()
    };
    if let Some(before) = router.store.client_sessions().of_client(&attach.client_id) {
        // Its will or expiry may be due and not handled yet. Resuming it would cancel them.
        run_session_timers(router, before.id, turn);
    }
    admit_client_session(router.store, &attach)?;
    if let Some(client) = router.clients.get_mut(from) {
        client.durable_leave = attach.durable_leave;
    }
    let before = router.store.client_sessions().of_client(&attach.client_id);
    let before = before.map(|before| before.id);
    if let Some(id) = before {
        if attach.clean {
            end_client_session(router, id, turn);
        }
        // The records that ended the old session, or that it resumes from, may not be durable yet.
        router.store.wait_for_everything(from, turn);
    }
    let ended = router.store.client_sessions().ended;
    router.store.wait_for(from, ended);
    let id = before.filter(|_| !attach.clean);
    let present = id.is_some();
    let id = id.unwrap_or_else(|| new_client_session(router.store, &attach, turn));
    if router
        .store
        .client_sessions()
        .get(id)
        .is_some_and(|it| it.kept)
    {
        router
            .store
            .set_owner(id.0, Some(Arc::clone(&identity.user)), turn);
    }
    let will = attach.will.map(|will| {
        let mut will = *will;
        prepare_will(router.store, router.clients, from, &mut will.message);
        Arc::new(SignedWill { will, identity })
    });
    let session = router.store.client_sessions().get(id);
    let is_first_here = session.is_some_and(|it| it.kept && it.connected_at == 0);
    connect_session(
        router.store,
        router.clients,
        from,
        id,
        attach.expiry,
        will,
        turn,
    );
    (router.own.system_topics).note_client(router.store, router.clients, (from, id), None, turn);
    let may_have_second = present || router.cluster.members.values().any(|it| !it.is_listed());
    if is_first_here && may_have_second && router.cluster.moves_sessions(router.store.settings()) {
        scatter_packet_ids(router.store, id, turn.wall());
    }
    let packets = router
        .store
        .client_sessions_mut()
        .get_mut(id)
        .map(|session| {
            session.packets.resume(attach.window);
            session.packets.all_received()
        });
    let subscriptions = router.store.client_sessions().subscriptions_of(id);
    Ok(Attached {
        present,
        subscriptions: subscriptions
            .iter()
            .map(|record| record.subscription.clone())
            .collect(),
        received: packets.unwrap_or_default(),
    })
}

/// Continues a session's packet ids at an arbitrary one. After a failure the client can have a second session on another node,
/// and discards a QoS 2 message of one under an id that the other has not released.
fn scatter_packet_ids(store: &mut Store, id: ClientSessionId, wall: WallTime) {
    let hash = crc32c_append(
        crc32c(store.node_id().as_bytes()),
        &wall.stamp().to_be_bytes(),
    );
    if let Some(session) = store.client_sessions_mut().get_mut(id) {
        session.packets.continue_after((hash >> 16) as u16);
    }
}

fn new_client_session(store: &mut Store, attach: &Attach, turn: &mut Turn<'_>) -> ClientSessionId {
    let id = ClientSessionId(store.new_id(turn));
    let kept = attach.expiry != SessionExpiry::AT_ONCE;
    let session = ClientSession::new(id, attach.client_id.clone(), kept);
    store.client_sessions_mut().insert(session);
    id
}

/// Binds a session to a connection, with its new expiry and will.
fn connect_session(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    id: ClientSessionId,
    expiry: SessionExpiry,
    will: Option<Arc<SignedWill>>,
    turn: &mut Turn<'_>,
) {
    store.client_sessions_mut().set_times(id, None, None);
    drop_lost_packets(store, id);
    let Some(session) = store.client_sessions_mut().get_mut(id) else {
        return;
    };
    session.connection = Some(from);
    session.connected_at = turn.wall().stamp();
    (session.left, session.absence) = (0, None);
    session.expiry = expiry;
    session.will = will;
    if session.logged || session.will.is_some() {
        // CONNACK waits for this record [MQTT-3.1.2-8].
        let record = Record::ClientSession(session.record());
        store.write(Some(from), &[record], true, turn);
    }
    if let Some(client) = clients.get_mut(from) {
        client.client_session = Some(id);
    }
}

/// Forgets the packets whose messages left their queues while the client was disconnected. A QoS 2 client may have the
/// message and would mistake another one with that id for it, so it gets a PUBREL first [MQTT-4.3.3-8].
fn drop_lost_packets(store: &mut Store, id: ClientSessionId) {
    let Some(session) = store.client_sessions().get(id) else {
        return;
    };
    let away = &store.client_sessions().away;
    let is_read_again = is_read_again(store.state(), id);
    let is_lost = move |(_, flight): &(_, Flight)| match is_of_stream(flight) {
        true => !is_read_again(flight),
        false => !away.contains_key(&(flight.queue, flight.message)),
    };
    let lost = Vec::from_iter(session.packets.all_sent().into_iter().filter(is_lost));
    for (_, flight) in &lost {
        store.clear_away((flight.queue, flight.message));
    }
    if let Some(session) = store.client_sessions_mut().get_mut(id) {
        for (packet, flight) in lost {
            match flight.qos {
                Qos::ExactlyOnce => session.packets.received(packet),
                _ => session.packets.completed(packet),
            }
        }
    }
}

/// Returns the in-flight messages to their queues, to be sent again under the same packet ids.
fn release_in_flight(store: &mut Store, id: ClientSessionId, turn: &mut Turn<'_>) {
    let Some(session) = store.client_sessions().get(id) else {
        return;
    };
    for (packet, flight) in session.packets.all_sent() {
        let key = (flight.queue, flight.message);
        if store.client_sessions().away.contains_key(&key) {
            // It was not sent on this connection, and is still waiting for redelivery.
            continue;
        }
        if store
            .queue(flight.queue)
            .is_none_or(|it| it.entry(flight.message).is_none())
        {
            continue;
        }
        store.set_away(key, (id, packet));
        let Some(queue) = store.queue_mut(flight.queue) else {
            continue;
        };
        if is_reserved(queue, flight) {
            queue.reserve(flight.message);
            store.mark_to_depage(flight.queue);
        } else {
            queue.hold(flight.message);
            store.make_ready(flight.queue, flight.message, turn.now);
            purge_returned(store, flight.queue, &[flight.message], turn);
        }
    }
}

/// Publishes a session's will and ends the session, each if it is due.
pub(crate) fn run_session_timers(
    router: &mut Router<'_>,
    id: ClientSessionId,
    turn: &mut Turn<'_>,
) {
    let Some(session) = router.store.client_sessions_mut().get_mut(id) else {
        return;
    };
    let (will_at, mut ends_at) = (session.will_at, session.ends_at);
    let now = turn.now;
    let has_come = |at: Option<Instant>| at.is_some_and(|at| at <= now.monotonic);
    if has_come(ends_at) {
        // The clock by which the timer was set may have been corrected.
        ends_at = ends_at.max(times(session, now).1);
        router
            .store
            .client_sessions_mut()
            .set_times(id, will_at, ends_at);
    }
    if has_come(will_at) {
        send_will_of(router, id, turn);
        router
            .store
            .client_sessions_mut()
            .set_times(id, None, ends_at);
    }
    if has_come(ends_at) {
        end_client_session(router, id, turn);
    }
}

/// Publishes the wills and ends the sessions that are due.
pub(crate) fn expire_client_sessions(router: &mut Router<'_>, turn: &mut Turn<'_>) {
    let sessions = router.store.client_sessions();
    for id in sessions.due(turn.now.monotonic, DUE_PER_TURN) {
        run_session_timers(router, id, turn);
        if router.store.is_exhausted() {
            return;
        }
    }
}

/// Ends a session: publishes a pending will, then deletes the session's queues. If those are too many for one turn, the
/// session's timer [continues](super::ending).
fn end_client_session(router: &mut Router<'_>, id: ClientSessionId, turn: &mut Turn<'_>) {
    send_will_of(router, id, turn);
    if has_surplus(router.store.state(), id) {
        return drop_portion(router, id, turn);
    }
    let Some(session) = router.store.client_sessions().get(id) else {
        return;
    };
    let (kept, logged) = (session.kept, session.logged);
    let sent = session.packets.all_sent();
    let subscriptions = router.store.client_sessions().subscriptions_of(id);
    let subscriptions: Vec<_> = subscriptions.into_iter().cloned().collect();
    for (_, flight) in &sent {
        settle_in_flight(router.store, *flight, turn);
    }
    for record in subscriptions {
        drop_subscription(router, None, &record, turn);
    }
    if logged {
        let removed = Record::ClientSessionRemoved(id);
        router.store.write(None, &[removed], true, turn);
    } else {
        router.store.client_sessions_mut().remove(id);
    }
    if kept {
        // A client that got Session Present 0 must not find this session after a crash.
        router.store.note_session_ended(turn.storage.appended());
    }
}

/// Settles an in-flight message of a session that ends. A QoS 2 message does not go to another subscriber, because the
/// client may have it [MQTT-4.8.2-5].
fn settle_in_flight(store: &mut Store, flight: Flight, turn: &mut Turn<'_>) {
    let key = (flight.queue, flight.message);
    let is_away = store.clear_away(key).is_some();
    let Some(queue) = store.queue_mut(flight.queue) else {
        return;
    };
    if is_reserved(queue, flight) {
        let (queued, fate) = (
            QueuedMessage::new(flight.queue, flight.message),
            Fate::Acknowledged,
        );
        let removal = match flight.place {
            // The message has not been depaged since the broker started.
            Some(place) if queue.entry(flight.message).is_none() => {
                let own = MirrorId {
                    origin: "",
                    id: flight.message.0,
                };
                Removal::Paged {
                    queued,
                    place,
                    identity: Some(own),
                    fate,
                }
            }
            _ => Removal::Message(queued, fate),
        };
        store.commit_removal(None, removal, false, turn);
    } else if !is_away {
        queue.hold(flight.message);
        store.make_ready(flight.queue, flight.message, turn.now);
    } else if let Some(place) = flight.place {
        // From now on it may expire in its page.
        check_expiry_at(store, flight.queue, place, turn.wall().stamp());
    }
}

/// After replay: treats every session that was connected as disconnected now.
pub(crate) fn restart_client_sessions(store: &mut Store, turn: &mut Turn<'_>) {
    let sessions = store.client_sessions().iter();
    let sessions: Vec<ClientSessionId> = sessions.map(|session| session.id).collect();
    for id in sessions {
        let Some(session) = store.client_sessions_mut().get_mut(id) else {
            continue;
        };
        let was_connected = session.left == 0;
        if was_connected {
            session.left = turn.wall().stamp().max(1);
        }
        let left = was_connected.then(|| session.left_record());
        set_session_timers(store, id, turn.now);
        if let Some(left) = left {
            store.write(None, &[left], false, turn);
        }
        restore_in_flight(store, id);
    }
    exclude_publishers(store);
}

/// Sets the will and expiry timers of a disconnected session.
pub(crate) fn set_session_timers(store: &mut Store, id: ClientSessionId, now: Now) {
    /// Ten years. The timer is set again when the site has caught up.
    const POSTPONED: Duration = Duration::from_secs(3_650 * 86_400);
    if let Some(session) = store.client_sessions_mut().get_mut(id) {
        let (will_at, mut ends_at) = times(session, now);
        // The client may have gone on at the other site of a mirror.
        if session.kept
            && session.connected_at == 0
            && store.mirrors().acting.own_messages() == OwnMessages::New
        {
            ends_at = ends_at.map(|it| it.after(POSTPONED));
        }
        store.client_sessions_mut().set_times(id, will_at, ends_at);
    }
}

/// Restores the messages that were in flight when the broker stopped, to be sent again under their packet ids.
fn restore_in_flight(store: &mut Store, id: ClientSessionId) {
    let Some(session) = store.client_sessions().get(id) else {
        return;
    };
    for (packet, flight) in session.packets.all_sent() {
        let Some(queue) = store.queue_mut(flight.queue) else {
            continue;
        };
        let is_here = queue.entry(flight.message).is_some();
        let address = queue.address_id();
        if is_here && is_reserved(queue, flight) {
            queue.reserve(flight.message);
        }
        if is_here || store.pages().of(address).is_some() {
            store.set_away((flight.queue, flight.message), (id, packet));
        }
    }
}

/// After replay: restores the no-local option of the subscriptions' queues.
pub(crate) fn exclude_publishers(store: &mut Store) {
    let sessions = store.client_sessions();
    let without = |record: &&SubscriptionRecord| {
        record.subscription.no_local && !record.shared && !record.queue.is_empty()
    };
    let excluded = Vec::from_iter(sessions.subscriptions().filter(without).map(|record| {
        let client_id = sessions.get(record.session).map(|of| of.client_id.clone());
        (
            store.queues().named(&record.queue).map(|queue| queue.id()),
            client_id,
        )
    }));
    for (id, client_id) in excluded {
        if let Some(queue) = id.and_then(|id| store.queue_mut(id)) {
            queue.exclude_publisher(client_id);
        }
    }
}

/// Checks the memory limit of MQTT sessions, if the session is new and persistent.
fn admit_client_session(store: &Store, attach: &Attach) -> Result<(), Refusal> {
    let sessions = store.client_sessions();
    let is_new = sessions.of_client(&attach.client_id).is_none();
    if is_new && attach.expiry != SessionExpiry::AT_ONCE {
        check_session_memory(store)?;
    }
    Ok(())
}

/// `None` for an interval that never ends.
fn interval(seconds: u32) -> Option<Duration> {
    (seconds != SessionExpiry::NEVER.0).then(|| Duration::from_secs(seconds.into()))
}

/// When a disconnected session's will is due, and when the session ends. The will is due no later than the end.
fn times(session: &mut ClientSession, now: Now) -> (Option<Instant>, Option<Instant>) {
    let absence = Age::resume(session.absence, session.left, now);
    session.absence = Some(absence);
    let ends_at = interval(session.expiry.0).map(|it| absence.expires(it, now));
    let will = session.will.as_ref();
    let will_at = will.and_then(|will| {
        let delay = interval(will.will.delay_s.min(session.expiry.0))?;
        Some(absence.reaches(delay, now))
    });
    (will_at, ends_at)
}
