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
use hind_model::site::mirror::{Action, Addendum, MirrorEvent, Traits, filter_selects, queue_name};

use crate::journal::layout::{Reader, Sink};
use crate::journal::record::sites::Deleted;
use crate::journal::record::{LastAddress, Record, SubscriptionRecord, kind};
use crate::routing::Router;
use crate::routing::retain::retain;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::commit::mirror_command::send_command;
use crate::store::commit::mirror_send::{To, repetition, send_event};
use crate::store::mirrors::mqtt::{MqttChange, MqttItem};
use crate::store::mirrors::tombstones::seen_addendum;
use crate::store::own_address::is_announced;
use crate::turn::{Turn, Unit};

/// The body of an [`Action::Session`]. FORMAT.md, "Mirrors".
#[derive(Debug)]
pub(super) struct SessionState {
    pub client_id: Arc<str>,
    pub connected_at: u64,
    /// When its client left, or 0, and how long it lasts from then; `None`: it has ended.
    pub lifetime: Option<(u64, SessionExpiry)>,
    /// Without ids.
    pub subscriptions: Vec<SubscriptionRecord>,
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

    /// A session that has ended at this time.
    pub fn ended(client_id: &str, time: u64) -> Self {
        Self {
            client_id: client_id.into(),
            connected_at: time,
            lifetime: None,
            subscriptions: Vec::new(),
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

    pub fn encode(&self) -> Vec<u8> {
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

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let subscription = |from: &mut Reader<'_>| match Record::decode(
            kind::SUBSCRIPTION,
            from.block()?,
            &mut LastAddress::default(),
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
        MqttItem::Retained(_) if change.is_offer && absent(store, item).is_some() => None,
        MqttItem::Retained(address) => {
            let deleted_at = turn.wall().stamp().max(change.deleted_timestamp);
            retained_event(store, index, address, via, deleted_at, turn)
        }
    };

    if let Some(event) = event {
        send_command(store, index, event, turn);
    }
}

/// Leaves a tombstone if a change has ended an item.
pub(super) fn remember_end(
    store: &mut Store,
    item: &MqttItem,
    change: &MqttChange,
    turn: &mut Turn<'_>,
) {
    if let Some((of, name)) =
        absent(store, item).filter(|it| it.0 != Deleted::Session || change.was_kept)
    {
        let mut unit = Unit::new();
        store.add_tombstone(of, Arc::clone(name), Arc::clone(name), &mut unit, turn);
        store.write(None, &unit, false, turn);
    }
}

/// The key of an item's tombstone, if this broker lacks the item.
pub(super) fn absent<'a>(store: &Store, item: &'a MqttItem) -> Option<(Deleted, &'a Arc<str>)> {
    match item {
        MqttItem::Session(name) => store
            .client_sessions()
            .of_client(name)
            .is_none_or(|it| !it.kept)
            .then_some((Deleted::Session, name)),
        MqttItem::Retained(name) => store
            .retained()
            .of(name)
            .is_none()
            .then_some((Deleted::Retained, name)),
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
    // The target would remember the end of a session that the filter only hides, and repeat it when the filter is widened.
    let is_kept = (store.client_sessions().of_client(client_id)).is_some_and(|it| it.kept);
    let has_ended = !change.is_offer && (!is_kept || change.has_unsubscribed);
    let is_wanted = source.settings.queue_creation
        && (state.lifetime.is_some() || source.settings.queue_removal && has_ended);
    let addendum = seen_addendum(source, &store.seen());
    let has_moved =
        source.has_addenda && (change.retired.iter()).any(|it| source.settings.selects(it));
    let event = MirrorEvent {
        id,
        addendum: Addendum(&addendum),
        via: change.via.as_deref().unwrap_or_default(),
        extension: source.extension(
            Traits::default()
                .with(Traits::REPEATED, change.is_offer)
                .with(Traits::MOVED, has_moved),
        ),
        ..MirrorEvent::new(Action::Session, turn.wall().stamp())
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

/// If the address has no retained message, the event deletes one from before `deleted_at`.
pub(super) fn retained_event(
    store: &mut Store,
    index: usize,
    address: &Arc<str>,
    via: Option<&str>,
    deleted_at: u64,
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
        timestamp: deleted_at,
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
        turn.wall(),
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
