// SPDX-License-Identifier: Apache-2.0
//! Gives all Hind nodes the same retained messages. The last write wins.
//!
//! The version of a retained message is its timestamp, which a node raises above that of the value that it replaces. A deletion
//! is remembered with its time, or a node that was down would bring the message back. Both have ids from one sequence, so a
//! single position says what a member still lacks, and a value that is replaced before its turn is never sent.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::split_fqqn;
use hind_model::id::{MessageId, SettingId};
use hind_model::message::{Kind, Message, Qos, Value};

use super::Cluster;
use super::binding::without_routes;
use super::member::{Member, MemberId};
use super::mqtt::{ADDRESS, Peer};
use super::outbound::is_announced;
use crate::journal::record::{ClusterEntry, MessageRecord, Record, Row, RowKey, Table};
use crate::state::State;
use crate::state::cluster_entries::weight_of;
use crate::store::Store;
use crate::store::commit::placement::Placement;
use crate::turn::{Turn, Unit};

/// Marks a retained message for a member, and holds its address. An empty body is a deletion.
pub(super) const RETAINED_AT: &str = "_HIND_RetainedAt";
/// Holds its expiration.
const EXPIRES: &str = "_HIND_Expires";
/// The most retained messages on one store-and-forward queue.
const WINDOW: usize = 1_024;
/// The memory of the remembered deletions, in bytes. Beyond it, the oldest are forgotten.
const DELETION_BYTES_MAX: usize = 32 << 20;
/// The [work](crate::work) of copying a message with its new properties.
const COPY: u64 = 8;

/// What decides between two values of an address. At the same time, a deletion wins, and then the publisher and the content.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Version<'a> {
    time: u64,
    is_deletion: bool,
    content: Option<(&'a str, u64, Option<&'a Bytes>)>,
}

impl<'a> Version<'a> {
    fn of(message: &'a Message) -> Self {
        let publisher = message.published.as_ref().map_or("", |it| &it.client_id);
        let is_deletion = message.body.is_empty();
        Self {
            time: message.timestamp,
            is_deletion,
            content: (!is_deletion).then(|| (publisher, message.body.len(), message.body.inline())),
        }
    }

    /// That of the retained message of an address, or of its deletion.
    fn current(state: &'a State, address: &str) -> Option<Self> {
        let deletion = state
            .cluster_entries()
            .entry(RowKey::Deletion(address))
            .map(|it| Self {
                time: it.time,
                is_deletion: true,
                content: None,
            });
        deletion.max(state.retained().of(address).map(|it| Self::of(it)))
    }
}

/// Gives a message that a client retains or deletes here a version above the current one, and adds what the cluster must
/// remember of that to `unit`.
pub(crate) fn supersede(state: &State, message: &mut Arc<Message>, unit: &mut Unit) {
    let current = Version::current(state, split_fqqn(&message.address).0);
    if let Some(current) = current.filter(|it| it.time >= message.timestamp) {
        Arc::make_mut(message).timestamp = current.time.saturating_add(1);
    }
    match message.body.is_empty() {
        true => remember_deletion(state, message, true, unit),
        false => forget_deletion(state, message, unit),
    }
}

/// Dates a retained will by its connection, so that it loses against whatever has been retained elsewhere since then. Returns
/// false if that has already arrived: the same client has published to the address on another node.
///
/// A single broker publishes the will before the client's next connection can retain "online". A cluster can be much later.
pub(crate) fn date_will(state: &State, will: &mut Arc<Message>, made_at: u64) -> bool {
    let current = state.retained().of(split_fqqn(&will.address).0);
    let newer = current.filter(|it| it.timestamp > made_at);
    let publishers = newer.and_then(|it| it.published.as_ref().zip(will.published.as_ref()));
    if publishers.is_some_and(|(theirs, own)| theirs.stored && theirs.client_id == own.client_id) {
        return false;
    }
    Arc::make_mut(will).timestamp = made_at;
    true
}

/// Adds the deletion of a retained message that has expired to `unit`. A node that was down may still have its predecessor.
pub(crate) fn remember_expiry(
    store: &mut Store,
    id: MessageId,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    if let Some(mut message) = store.retained().get(id).map(|it| Message::clone(it)) {
        message.id = MessageId(store.new_id(turn));
        remember_deletion(store.state(), &message, false, unit);
    }
}

/// Adds the deletion of the retained message at the address of `message` to `unit`, with that message's id and timestamp.
/// `is_own`: a client of this node has made it, so the other nodes do not know of it.
fn remember_deletion(state: &State, message: &Message, is_own: bool, unit: &mut Unit) {
    let address = split_fqqn(&message.address).0.into();
    let row = Row::Deletion { address, is_own };
    let entry = ClusterEntry::new(SettingId(message.id.0), message.timestamp, row);
    let deletions = state.cluster_entries().of(Table::Deletions);
    let mut bytes = deletions.bytes() + weight_of(&entry);
    for oldest in deletions.after(0) {
        if bytes <= DELETION_BYTES_MAX {
            break;
        }
        bytes -= weight_of(oldest);
        unit.push(Record::SettingRemoved(oldest.id));
    }
    unit.push(Record::ClusterEntry(entry));
}

fn forget_deletion(state: &State, message: &Message, unit: &mut Unit) {
    let key = RowKey::Deletion(split_fqqn(&message.address).0);
    unit.extend(state.cluster_entries().removal(key));
}

/// The records that apply a member's retained message or deletion; none if this node has a later one. No subscriber gets it: a
/// current one has got it by routing.
pub(crate) fn apply_retained(
    store: &mut Store,
    address: &str,
    sent: &Message,
    turn: &mut Turn<'_>,
) -> Unit {
    let mut unit = Unit::new();
    let is_later = Version::current(store.state(), address) < Some(Version::of(sent));
    if !is_later || store.settings().wildcard.is_wildcard(address) {
        return unit;
    }
    let expiration = sent.properties.get(EXPIRES).and_then(|it| it.as_integer());
    let mut message = Message {
        id: MessageId(store.new_id(turn)),
        address: address.into(),
        properties: sent
            .properties
            .without_forwarding_headers()
            .without(&[RETAINED_AT, EXPIRES])
            .finish(),
        expiration: expiration.unwrap_or(0).cast_unsigned(),
        ..sent.clone()
    };
    if let Some(published) = &mut message.published {
        // A retained message is stored without this mark only on the node of its publisher.
        published.stored = true;
        (message.durable, message.priority) = (published.qos > Qos::AtMostOnce, 0);
    }
    let state = store.state();
    let before = state
        .retained()
        .of(address)
        .map(|it| Record::RetainedRemoved(it.id));
    if message.body.is_empty() {
        unit.extend(before);
        remember_deletion(state, &message, false, &mut unit);
    } else if store
        .retained()
        .admit(&message, store.settings().limits.retained_bytes)
        .is_ok()
    {
        forget_deletion(state, &message, &mut unit);
        let (message, routes) = (message.into(), Default::default());
        unit.push(Record::Retained(MessageRecord { message, routes }));
    } else {
        // No value is better than an outdated one.
        unit.extend(before);
    }
    unit
}

impl Cluster {
    /// Sends everything again after a member has left for good, because its last changes may have reached only this node.
    pub(crate) fn resend_retained(&mut self, store: &Store) {
        for peer in self.mqtt.peers.values_mut() {
            (peer.retained_after, peer.linked_at) = (0, store.last_id().0);
        }
    }

    /// Whether [`Cluster::send_retained`] has work.
    pub(super) fn has_retained_to_send(&self, state: &State) -> bool {
        self.mqtt.peers.iter().any(|(id, peer)| {
            let member = self.members.get(id);
            member.is_some_and(|it| has_capacity(state, it, peer))
                && next_change(state, peer).is_some()
        })
    }

    /// Puts the changes that each Hind member lacks on its store-and-forward queue, until that is full or the work budget ends.
    pub(super) fn send_retained(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let mut peers = Vec::from_iter(self.mqtt.peers.keys().copied());
        while !peers.is_empty() && !store.is_exhausted() {
            peers.retain(|member| self.send_next_retained(store, *member, turn).is_some());
        }
    }

    /// `None` if nothing more can be sent to the member now.
    fn send_next_retained(
        &mut self,
        store: &mut Store,
        id: MemberId,
        turn: &mut Turn<'_>,
    ) -> Option<()> {
        store.spend(1);
        let (member, peer) = (self.members.get(&id)?, self.mqtt.peers.get_mut(&id)?);
        let change = next_change(store.state(), peer)
            .filter(|_| has_capacity(store.state(), member, peer))?;
        peer.retained_after = change.id();
        let connection = store
            .settings()
            .cluster
            .connections
            .get(member.connection)?;
        // With one hop, every node hears of a change from the node that made it.
        let is_news = change.is_own() || change.id() <= peer.linked_at || connection.max_hops > 1;
        let address = change.address();
        if !is_news
            || !is_announced(store.settings(), address)
            || !is_within(&connection.address, address)
        {
            return Some(());
        }
        let mut message = change.to_message();
        message.id = MessageId(store.new_id(turn));
        store.spend(COPY);
        if peer.unconfirmed.len() >= WINDOW {
            peer.unconfirmed.pop_front();
        }
        peer.unconfirmed.push_back(message.id);
        store.commit_placement(Placement::volatile(message, member.queue), false, turn);
        Some(())
    }
}

fn has_capacity(state: &State, member: &Member, peer: &Peer) -> bool {
    let is_full = peer.unconfirmed.len() >= WINDOW;
    let oldest = peer.unconfirmed.front().filter(|_| is_full);
    let queue = state.queues().get(member.queue);
    queue.is_some_and(|queue| oldest.is_none_or(|id| queue.entry(*id).is_none()))
}

/// A retained message or a deletion.
enum Change<'a> {
    Retained(&'a Message),
    Deleted {
        entry: &'a ClusterEntry,
        address: &'a str,
        is_own: bool,
    },
}

impl Change<'_> {
    fn id(&self) -> u64 {
        match self {
            Self::Retained(message) => message.id.0,
            Self::Deleted { entry, .. } => entry.id.0,
        }
    }

    fn address(&self) -> &str {
        match self {
            Self::Retained(message) => split_fqqn(&message.address).0,
            Self::Deleted { address, .. } => address,
        }
    }

    /// Whether it was made on this node.
    fn is_own(&self) -> bool {
        match self {
            Self::Retained(message) => !message.published.as_ref().is_some_and(|it| it.stored),
            Self::Deleted { is_own, .. } => *is_own,
        }
    }

    /// The message that tells a member of it. It is not durable, because each link begins with all changes.
    fn to_message(&self) -> Message {
        let mut message = match self {
            Self::Retained(message) => Message::clone(message),
            Self::Deleted { entry, .. } => Message {
                timestamp: entry.time,
                ..Message::new(ADDRESS.into(), Kind::Bytes, Bytes::new())
            },
        };
        let mut properties = without_routes(&message.properties, self.address().len() + 64);
        properties.push(RETAINED_AT, Value::Text(self.address()));
        // If it expired on the way, it would go to an expiry address.
        let expiration = std::mem::take(&mut message.expiration);
        properties.push(EXPIRES, Value::Long(expiration.cast_signed()));
        Message {
            address: ADDRESS.into(),
            durable: false,
            priority: 9,
            properties: properties.finish(),
            ..message
        }
    }
}

fn next_change<'a>(state: &'a State, peer: &Peer) -> Option<Change<'a>> {
    let retained = state.retained().next_after(MessageId(peer.retained_after));
    let deleted = state
        .cluster_entries()
        .of(Table::Deletions)
        .after(peer.retained_after)
        .next();
    let changes = retained.map(|it| Change::Retained(it)).into_iter();
    changes
        .chain(deleted.and_then(|entry| match *entry.row {
            Row::Deletion {
                ref address,
                is_own,
            } => Some(Change::Deleted {
                entry,
                address,
                is_own,
            }),
            _ => None,
        }))
        .min_by_key(Change::id)
}

/// Whether an address passes the `address` of a cluster connection: a list of prefixes, of which those after `!` exclude.
pub(super) fn is_within(filter: &str, address: &str) -> bool {
    let prefixes = filter.split(',');
    let mut excluded = prefixes.clone().filter_map(|it| it.strip_prefix('!'));
    let mut included = prefixes.filter(|it| !it.starts_with('!')).peekable();
    !excluded.any(|it| address.starts_with(it))
        && (included.peek().is_none() || included.any(|it| address.starts_with(it)))
}
