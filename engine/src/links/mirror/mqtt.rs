// SPDX-License-Identifier: Apache-2.0
//! Mirrors MQTT's persistent sessions and retained messages between Hinds. Each event has the whole state of one.
//!
//! The queues of a session are mirrored like any others. Its will and its packet ids are not: after a failover, a message that was
//! in flight is delivered again.

use std::sync::Arc;

use crc32c::{crc32c, crc32c_append};
use hind_model::client_session::SessionExpiry;
use hind_model::event::Refusal;
use hind_model::id::{ClientSessionId, MessageId, SubscriptionId};
use hind_model::message::{Kind, Message};
use hind_model::ordered::OrderedSet;
use hind_model::security::rights::OwnershipPolicy;
use hind_model::site::mirror::{
    Action, MirrorEvent, SESSION_OWNERS, Traits, filter_selects, queue_name,
};

use crate::delivery::mqtt_subscription::check_session_memory;
use crate::journal::layout::{Reader, Sink};
use crate::journal::record::{Neighbours, Record, SubscriptionRecord, kind};
use crate::mqtt::attach::set_session_timers;
use crate::mqtt::unsubscribe::drop_subscription;
use crate::mqtt_state::ClientSession;
use crate::queue::Queue;
use crate::routing::Router;
use crate::routing::retain::retain;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::commit::mirror_command::send_command;
use crate::store::commit::mirror_send::{To, repetition, send_event};
use crate::store::mirrors::mqtt::{MqttChange, MqttItem};
use crate::store::own_address::is_announced;
use crate::turn::{Turn, Unit};

/// A target keeps a session this many seconds longer than its source, which tells it of the end, or of a return just before.
const GRACE: u32 = 24 * 3_600;

/// The body of an [`Action::Session`]. FORMAT.md, "Mirrors".
#[derive(Debug)]
struct SessionState {
    client_id: Arc<str>,
    connected_at: u64,
    /// When its client left, or 0, and how long it lasts from then; `None`: it has ended.
    lifetime: Option<(u64, SessionExpiry)>,
    /// Without ids.
    subscriptions: Vec<SubscriptionRecord>,
}

impl SessionState {
    /// With the subscriptions whose queues pass a mirror's `address-filter`.
    fn of(store: &Store, client_id: &Arc<str>, filter: &str) -> Self {
        let session = store.client_sessions().of_client(client_id);
        let kept = session.filter(|it| it.kept);
        let all = kept
            .into_iter()
            .flat_map(|it| store.client_sessions().subscriptions_by_filter(it.id));
        let is_selected = |it: &&SubscriptionRecord| {
            filter.is_empty()
                || store
                    .queues()
                    .named(&it.queue)
                    .is_some_and(|it| filter_selects(filter, it.address_name()))
        };
        let without_ids = |it: &SubscriptionRecord| SubscriptionRecord {
            id: SubscriptionId(0),
            session: ClientSessionId(0),
            owed: None,
            ..it.clone()
        };
        let subscriptions = Vec::from_iter(all.filter(is_selected).map(without_ids));
        Self {
            client_id: Arc::clone(client_id),
            connected_at: session.map_or(0, |it| it.connected_at),
            lifetime: kept
                .filter(|_| filter.is_empty() || !subscriptions.is_empty())
                .map(|it| (it.left, it.expiry)),
            subscriptions,
        }
    }

    fn encode_subscriptions(&self, out: &mut Vec<u8>) {
        out.count(self.subscriptions.len());
        for subscription in &self.subscriptions {
            let mut payload = Vec::new();
            Record::Subscription(subscription.clone()).encode_envelope(&mut payload);
            out.block(&payload);
        }
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        out.text(&self.client_id);
        out.u64(self.connected_at);
        out.u8(self.lifetime.is_some().into());
        if let Some((left, expiry)) = self.lifetime {
            out.u64(left);
            out.u32(expiry.0);
        }
        self.encode_subscriptions(&mut out);
        out
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let subscription = |from: &mut Reader<'_>| match Record::decode(
            kind::SUBSCRIPTION,
            from.block()?,
            &mut Neighbours::default(),
        )? {
            Record::Subscription(record) => Some(record),
            _ => None,
        };
        let mut from = Reader(bytes);
        let state = Self {
            client_id: from.shared_text()?,
            connected_at: from.u64()?,
            lifetime: match from.bits(1)? {
                0 => None,
                _ => Some((from.u64()?, SessionExpiry(from.u32()?))),
            },
            subscriptions: from.list(4, subscription)?,
        };
        from.end().map(|()| state)
    }
}

/// A checksum of what two sites have in common of an item; `None` if a mirror with this filter has no such item.
pub(super) fn checksum(store: &Store, item: &MqttItem, filter: &str) -> Option<u32> {
    match item {
        MqttItem::Session(client_id) => {
            let (state, mut bytes) = (SessionState::of(store, client_id, filter), Vec::new());
            state.encode_subscriptions(&mut bytes);
            state.lifetime.map(|_| crc32c(&bytes))
        }
        MqttItem::Retained(address) => store
            .retained()
            .of(address)
            .filter(|_| is_mirrored(store, address, filter))
            .map(|it| content(it)),
    }
}

fn is_mirrored(store: &Store, address: &str, filter: &str) -> bool {
    is_announced(store.settings(), address) && filter_selects(filter, address)
}

fn content(message: &Message) -> u32 {
    crc32c_append(
        crc32c(&message.body.len().to_be_bytes()),
        message.body.inline().map_or(&[], |it| it),
    )
}

/// Gives a mirror the present state of an item.
pub(super) fn announce(
    store: &mut Store,
    index: usize,
    item: &MqttItem,
    change: &MqttChange,
    turn: &mut Turn<'_>,
) {
    let source = &store.mirrors().sources[index];
    let via = change.via.as_deref();
    if !source.is_extended
        || via.is_some() && (source.lacks_lock || via == source.target.as_deref())
    {
        return;
    }

    let event = match item {
        MqttItem::Session(client_id) => session_event(store, index, client_id, change, turn),
        MqttItem::Retained(address) => retained_event(store, index, address, via, turn),
    };

    if let Some(event) = event {
        send_command(store, index, event, turn);
    }
}

fn session_event(
    store: &mut Store,
    index: usize,
    client_id: &Arc<str>,
    change: &MqttChange,
    turn: &mut Turn<'_>,
) -> Option<Message> {
    let (id, source) = (store.new_id(turn), &store.mirrors().sources[index]);
    let mut state = SessionState::of(store, client_id, &source.settings.address_filter);
    state.connected_at = state.connected_at.max(change.connected_at);
    let is_wanted = source.settings.queue_creation
        && (state.lifetime.is_some() || source.settings.queue_removal);
    let event = MirrorEvent {
        id,
        via: change.via.as_deref().unwrap_or_default(),
        extension: source.extension(Traits::default()),
        ..MirrorEvent::new(Action::Session, turn.now.wall)
    };
    let owner = store
        .client_sessions()
        .of_client(client_id)
        .and_then(|it| store.owner(it.id.0));
    let owners = [owner.map(|it| &**it), change.former_owner.as_deref()];
    let command = is_wanted.then(|| {
        event.command_with_owners(&queue_name(&source.name), state.encode().into(), owners)
    });
    store.spend_each(4 + state.subscriptions.len());
    command
}

fn retained_event(
    store: &mut Store,
    index: usize,
    address: &Arc<str>,
    via: Option<&str>,
    turn: &mut Turn<'_>,
) -> Option<Message> {
    if !is_mirrored(
        store,
        address,
        &store.mirrors().sources[index].settings.address_filter,
    ) {
        return None;
    }
    let deletion = || Message {
        timestamp: turn.now.wall,
        ..Message::new(Arc::clone(address), Kind::Bytes, bytes::Bytes::new())
    };
    let message = store
        .retained()
        .of(address)
        .map_or_else(deletion, |it| Message::clone(it));
    let message = Message {
        id: MessageId(store.new_id(turn)),
        ..message
    };
    let extension = repetition(store, index, &message, Traits::RETAINED, turn);
    store.spend(4);
    Some(send_event(
        store,
        &store.mirrors().sources[index],
        &message,
        To::Address,
        extension,
        via,
        turn.now.wall,
    ))
}

/// Stores or deletes a retained message together with `unit`, unless this broker has a later one. No subscriber gets it.
///
/// # Errors
/// The retained messages have reached their limit.
pub(super) fn apply_retained(
    router: &mut Router<'_>,
    cause: Cause<'_>,
    mut message: Message,
    mut unit: Unit,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let store = &mut *router.store;
    let current = store
        .retained()
        .of(hind_model::address::name::split_fqqn(&message.address).0);
    if current
        .is_none_or(|it| it.timestamp <= message.timestamp && content(it) != content(&message))
    {
        store
            .retained()
            .admit(&message, store.settings().limits.retained_bytes)?;
        message.id = MessageId(store.new_id(turn));
        message.properties = message
            .properties
            .without_forwarding_headers()
            .without(&[])
            .finish();
        retain(store, router.cluster, Arc::new(message), &mut unit);
    }
    store.write(cause, &unit, true, turn);
    Ok(())
}

/// The queues that a session's event subscribes to or takes from their owner, the latter with `true`.
pub(super) fn queues_of(store: &Store, event: &Message) -> Vec<(Arc<str>, bool)> {
    let Some(state) = event.body.inline().and_then(|it| SessionState::decode(it)) else {
        return Vec::new();
    };
    let mut queues = Vec::from_iter(
        state
            .subscriptions
            .iter()
            .map(|it| (it.queue.clone(), false)),
    );
    let own = store.client_sessions().of_client(&state.client_id);
    if let Some(own) = own.filter(|it| !is_newer(it, &state) && !is_of_other_user(store, it, event))
    {
        let owners = store.owner(own.id.0).zip(owners_in(event)[0]);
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

/// Whether the session's client has been here since it was at the source.
fn is_newer(own: &ClientSession, offered: &SessionState) -> bool {
    own.connection.is_some() || !own.kept || own.connected_at > offered.connected_at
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

/// Makes a session what it is at the source, unless its client has been here since or it is another user's.
///
/// # Errors
/// The body is malformed, or the sessions have reached their memory limit.
pub(super) fn apply_session(
    router: &mut Router<'_>,
    cause: Cause<'_>,
    event: &Message,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let state = event
        .body
        .inline()
        .and_then(|it| SessionState::decode(it))
        .ok_or(Refusal::Unknown("MQTT session of a mirror"))?;
    let own = router.store.client_sessions().of_client(&state.client_id);
    if own.is_some_and(|it| {
        is_newer(it, &state)
            || is_copy_of(router.store, cause, it, &state)
            || is_of_other_user(router.store, it, event)
    }) {
        return Ok(());
    }
    let (before, own) = (own.map(|it| it.id), own.map(ClientSession::record));
    let wanted =
        OrderedSet::from_iter(state.subscriptions.iter().map(|it| &it.subscription.filter));
    let all = before
        .into_iter()
        .flat_map(|id| router.store.client_sessions().subscriptions_by_filter(id));
    for ended in Vec::from_iter(
        all.filter(|it| !wanted.contains(&it.subscription.filter))
            .cloned(),
    ) {
        match router
            .store
            .queues()
            .named(&ended.queue)
            .is_some_and(|it| may_have_own(router.store, it))
        {
            true => router
                .store
                .write(cause, &[Record::SubscriptionRemoved(ended.id)], true, turn),
            false => drop_subscription(router, cause, &ended, turn),
        }
    }
    let store = &mut *router.store;
    let Some((left, expiry)) = state.lifetime else {
        store.write(
            cause,
            before.map(Record::ClientSessionRemoved).as_slice(),
            true,
            turn,
        );
        return Ok(());
    };
    let mut record = match own {
        Some(record) => record,
        None => {
            check_session_memory(store)?;
            ClientSession::new(ClientSessionId(store.new_id(turn)), state.client_id, true).record()
        }
    };
    (record.left, record.expiry) = match left {
        0 => (turn.now.wall.max(1), SessionExpiry::NEVER),
        left => (left, SessionExpiry(expiry.0.saturating_add(GRACE))),
    };
    let (session, mut unit) = (record.id, Unit::from_iter([Record::ClientSession(record)]));
    for subscription in state.subscriptions {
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
    store.set_owner(session.0, owners_in(event)[0].map(Arc::from), turn);
    store.write(cause, &unit, true, turn);
    store
        .client_sessions_mut()
        .get_mut(session)
        .into_iter()
        .for_each(|it| it.connected_at = 0);
    set_session_timers(store, session);
    Ok(())
}

/// Whether a queue may hold a message that a client of this broker has sent.
fn may_have_own(store: &Store, queue: &Queue) -> bool {
    store.message_count(queue.id()) > queue.len() as u64 || queue.has_unmirrored()
}

/// Whether the queue is a subscription of a client that has used this broker since the source last told of its session.
pub(super) fn is_of_local_session(store: &Store, queue: &Queue) -> bool {
    let mut subscribers = store.client_sessions().subscribers_of(queue.name());
    subscribers.any(|it| it.connected_at > 0)
}
