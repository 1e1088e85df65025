// SPDX-License-Identifier: Apache-2.0
//! The mirrors of which this broker is the source, as far as routing and the removal of messages need them.
//!
//! An event is a copy of its message that shares the body and has no priority or expiry. That of an acknowledgement is
//! written unpaged, so that it is atomic with its cause where the pages are out of reach.

pub(crate) mod acting;
pub(crate) mod claims;
mod consumed;
pub(crate) mod copy;
pub(crate) mod figures;
pub(crate) mod history;
pub(crate) mod moves;
pub(crate) mod mqtt;
pub(crate) mod offsets;
pub(crate) mod peers;
pub(crate) mod ranks;
pub(crate) mod record;
pub(crate) mod relation;
pub(crate) mod sent_to;
pub(crate) mod spans;
pub(crate) mod status;
pub(crate) mod subscriptions;
pub(crate) mod tombstones;
pub(crate) mod transactions;
pub(crate) mod transit;

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::Mirror;
use hind_model::site::mirror::{Dialect, Extension, MirrorEvent, MirrorId, Traits};
use hind_model::time::Instant;

use super::Store;
use super::causes::Cause;
use super::facts::Subject;
use super::own_address::is_announced;
use crate::address::registry::Address;
use crate::journal::Position;
use crate::journal::record::{HistoryId, IdBits, IdBlock};
use crate::mqtt_state::STAGING;
use crate::queue::Queue;
use crate::queue::purge::Selection;
use crate::store::state::State;
use crate::wall_time::WallTime;
use acting::{Acting, Following, LinkedQueue};
use moves::Moves;
use mqtt::{MqttChange, MqttItem};
use peers::Contact;
use spans::Spans;
use transactions::OpenTransactions;
use transit::InTransit;

/// The mirrors, and the events that are on their way to the mirrors' queues.
#[derive(Debug, Default)]
pub(crate) struct MirrorWatch {
    pub sources: Vec<Source>,
    /// The connections with a lock coordinator.
    pub coordinated: Vec<Arc<str>>,
    /// The connections whose lock coordinator does not hold its lock.
    pub unlocked: Vec<Arc<str>>,

    /// New addresses and queues. They are announced later in the turn, when it is known whether they are temporary.
    pub created: VecDeque<Announcement>,
    pub mqtt: OrderedMap<MqttItem, MqttChange>,
    pub offsets: offsets::OffsetChanges,
    /// The histories that a source has refilled. The mirrors have got no events for that.
    pub refilled: OrderedSet<HistoryId>,
    /// The [consumed] messages of the change that is being committed.
    pub(super) consumed: OrderedMap<IdBlock, IdBits>,
    pub in_transit: InTransit,
    pub moves: Moves,
    pub acting: Acting,
    /// Set while `acting` is being applied.
    pub following: Option<Following>,
    /// The first id since the broker's start.
    pub first_id: MessageId,
    /// The Hinds whose mirrors send on these connections.
    pub incoming: OrderedMap<ConnectionId, Arc<str>>,
    pub contacts: OrderedMap<Arc<str>, Contact>,
    /// The mirrored queues from which links or redistribution take messages.
    pub linked: OrderedMap<QueueId, LinkedQueue>,
    /// Something has changed that the other sites must learn at once.
    pub has_news: bool,
    /// An operator's last switch was forced.
    pub has_forced: bool,
    /// A split brain has been merged, and the next status tells how far the other broker's ids went.
    pub has_merged: bool,

    /// A message could not be read. The targets may have the only copy.
    pub has_lost_message: bool,
    /// Events that were written with their cause, and are held on the mirror's queue until they are released or paged.
    pub(super) staged: VecDeque<(QueueId, MessageId)>,
    /// The mirrored queues whose pages are being purged.
    pub purges: OrderedMap<QueueId, Selection>,
    pub spans: Spans,
    pub transactions: OpenTransactions,
    /// `None` until this run needs it.
    rank_clock: Option<ranks::RankClock>,
}

/// An address or a queue that the mirrors are to be told of.
#[derive(Debug)]
pub(crate) struct Announcement {
    pub subject: Subject,
    pub via: Option<Arc<str>>,
    /// A target that has the queue is to change it.
    pub is_change: bool,
}

/// What the comparisons of a mirror have found.
#[derive(Debug, Default)]
pub(crate) struct Comparisons {
    /// The next one is to begin at once, in place of one that is under way.
    pub is_wanted: bool,
    /// How many have begun, and the number of the last one that has ended.
    pub begun: u64,
    pub ended: u64,
    pub last: Findings,
    /// The messages that all of them have sent to the target or removed there.
    pub repaired: u64,
}

impl Comparisons {
    /// Asks for a comparison, and returns the number that it will have.
    pub const fn request(&mut self) -> u64 {
        self.is_wanted = true;
        self.begun + 1
    }
}

/// The differences that one comparison has found.
#[derive(Clone, Debug, Default)]
pub(crate) struct Findings {
    /// Messages that the target lacked, and was sent.
    pub sent: u64,
    /// Messages that the target had in excess, and has removed.
    pub removed: u64,
    /// Messages that the target lacks, and was not sent because its own clients use the queue.
    pub withheld: u64,
    /// Messages that the target has and keeps, because this broker may have lost them.
    pub unknown: u64,
    /// The target has taken over, or its store may not have format level 4.
    pub is_declined: bool,
    /// The first queues and histories that differ.
    pub queues: Vec<Arc<str>>,
}

impl Findings {
    const QUEUES_MAX: usize = 20;

    pub fn repaired(&self) -> u64 {
        self.sent + self.removed
    }

    pub fn unrepaired(&self) -> u64 {
        self.withheld + self.unknown
    }

    /// Adds the target's counts, which may be anything.
    pub fn add_surplus(&mut self, removed: u64, unknown: u64) {
        let add = |sum: u64, count: u64| sum.saturating_add(count).min(1 << 48);
        (self.removed, self.unknown) = (add(self.removed, removed), add(self.unknown, unknown));
    }

    /// Notes a queue that differs.
    pub fn name(&mut self, queue: &Arc<str>) {
        if self.queues.len() < Self::QUEUES_MAX && !self.queues.contains(queue) {
            self.queues.push(Arc::clone(queue));
        }
    }
}

/// One mirror.
#[derive(Debug)]
pub(crate) struct Source {
    /// The name of its connection.
    pub name: Arc<str>,
    pub settings: Mirror,
    pub queue: QueueId,
    /// The target's node id, once a link has been attached.
    pub target: Option<Arc<str>>,
    /// The connection of that link. It never waits for a mirror, since it could then not attach the link again.
    pub connection: Option<ConnectionId>,
    /// While the backlog is being sent: the last message that has been, in the order of addresses and then of ids. Later
    /// messages cause no events, because the backlog will include them.
    pub backlog: Option<(AddressId, MessageId)>,
    /// The mirror is among [`MirrorWatch::unlocked`], and passes on only creations: the lock's holder mirrors to every site itself.
    pub lacks_lock: bool,
    /// Clients wait for the target: `sync` is set, and has not timed out.
    pub is_sync: bool,
    /// Clients have not waited for the events up to this one.
    pub sync_from: MessageId,
    /// A forced switch has suspended `sync`, when this was the last id.
    pub suspended_at: Option<MessageId>,
    /// Whether this site, with its cluster, knows the target's subscriptions.
    pub completeness: subscriptions::Completeness,
    /// The highest id that had come from the target when the site was last complete.
    pub complete_until: u64,
    /// The latest event that the target has confirmed.
    pub confirmed: MessageId,
    /// The number of the transaction that this event belongs to, unless it is the end.
    pub held_from: Option<u64>,
    /// No unconfirmed event is older than this, ms since 1970, as far as this run knows.
    pub confirmed_time: u64,
    /// The position of the latest command. No message may overtake it.
    pub barrier: Position,
    /// The backlog has sent these ahead of their address, with another queue's copy. Artemis drops a second event for a message.
    pub sent_ahead: OrderedSet<(QueueId, MessageId)>,
    /// Its events have an [`Extension`]: the store has format level 4, and the target is not known to be another broker.
    pub is_extended: bool,
    /// Its events may be in [`Dialect::Level5`]: the stores of both sites had that format level when they last met.
    pub has_addenda: bool,
    /// What the target has offered on the present link.
    pub dialect: Dialect,
    /// Its target understands extended events, and the store may not have format level 4 yet.
    pub awaits_level: bool,
    /// An event has left its queue without reaching the target.
    pub has_lost_events: bool,
    /// The loss has been logged since the target last confirmed an event.
    pub is_loss_logged: bool,
    /// The lost events, or those that an earlier filter has left out, may have included deletions. A comparison does not repeat them
    /// for a one-way target.
    pub owes_deletions: bool,
    /// When the target last confirmed an event or was attached.
    pub heard_at: Instant,
    pub comparisons: Comparisons,
}

impl Source {
    /// Whether it takes events about this address that have come from `via`.
    pub fn takes(&self, state: &State, address: &str, via: Option<&str>) -> bool {
        (via.is_none() || !self.lacks_lock) && self.takes_creation(state, address, via)
    }

    /// Likewise for a new address or queue. It needs no lock, because the messages that follow under the lock need their queue.
    pub fn takes_creation(&self, state: &State, address: &str, via: Option<&str>) -> bool {
        (via.is_none() || via != self.target.as_deref())
            && self.settings.selects(address)
            && state.queues.get(self.queue).is_some()
    }

    /// Whether its events wait for the first exchange of the sites' status on its link.
    pub fn awaits_handshake(&self, state: &State) -> bool {
        state
            .queues
            .get(self.queue)
            .is_some_and(|it| it.pauses().returning > 0)
    }

    /// Whether the backlog has passed this message of a queue.
    pub fn has_passed(&self, queue: &Queue, message: MessageId) -> bool {
        self.backlog.is_none_or(|sent| {
            (queue.address_id(), message) <= sent
                || self.sent_ahead.contains(&(queue.id(), message))
        })
    }

    /// The extension of an event with these traits.
    pub fn extension<'a>(&self, traits: Traits) -> Option<Extension<'a>> {
        let traits = traits.with(Traits::ACKNOWLEDGED, self.settings.acknowledgements);
        self.is_extended.then(|| Extension {
            traits,
            ..Extension::default()
        })
    }

    /// Whether a client that has caused this event, of this mirror or another, must wait for this mirror.
    pub fn delays(&self, state: &State, event: MessageId) -> bool {
        self.is_sync && self.has_unconfirmed(state, event)
    }

    /// Whether the target has yet to confirm an event up to this id.
    pub fn has_unconfirmed(&self, state: &State, event: MessageId) -> bool {
        let Some(queue) = state.queues.get(self.queue) else {
            return false;
        };
        let has_older = queue.entries().next().is_some_and(|(id, _)| id <= event);
        has_older
            || self.is_in_transaction(state, event)
            || self.confirmed < event && state.message_count(self.queue) > queue.len() as u64
    }

    /// The events that the target has not confirmed, and the age of the oldest in milliseconds.
    pub fn lag(&self, state: &State, wall: WallTime) -> (u64, u64) {
        let events = state.message_count(self.queue);
        let oldest = state
            .queues
            .get(self.queue)
            .and_then(|it| it.entries().next());
        let oldest = oldest.and_then(|(_, entry)| MirrorEvent::of(&entry.message));
        let since = oldest.map_or(self.confirmed_time, |it| it.time);
        (events, if events == 0 { 0 } else { wall.age_of(since) })
    }
}

impl MirrorWatch {
    /// Whether the broker has a mirror.
    #[inline]
    pub fn is_on(&self) -> bool {
        !self.sources.is_empty()
    }

    /// Whether this site may lack subscriptions that a target has.
    pub fn may_lack_subscriptions(&self) -> bool {
        self.sources
            .iter()
            .any(|it| it.completeness > subscriptions::Completeness::Complete)
    }

    /// Whether events wait for [`release_events`](super::commit::mirror_command::release_events).
    pub fn has_staged(&self) -> bool {
        !self.staged.is_empty()
    }

    /// Sets [`MirrorWatch::unlocked`].
    pub fn set_unlocked(&mut self, connections: Vec<Arc<str>>) {
        for source in &mut self.sources {
            source.lacks_lock = connections.contains(&source.name);
        }
        self.unlocked = connections;
    }

    /// Notes a new address or queue, or a changed queue.
    pub fn announce(&mut self, subject: Subject, is_change: bool, via: Option<&str>) {
        if self.is_on() {
            self.created.push_back(Announcement {
                subject,
                via: via.map(Arc::from),
                is_change,
            });
        }
    }

    /// The mirror that takes this broker's acknowledgements back to a node.
    pub fn back_to(&self, node: &str) -> Option<&Source> {
        self.sources
            .iter()
            .find(|it| it.target.as_deref() == Some(node) && it.settings.acknowledgements)
    }

    /// The place of that mirror among the sources.
    pub fn index_back_to(&self, node: &str) -> Option<usize> {
        let queue = self.back_to(node)?.queue;
        self.sources.iter().position(|it| it.queue == queue)
    }
}

impl Store {
    /// Whether mirrors concern this address: it is neither temporary nor one of the broker's own.
    pub(crate) fn is_mirrored_address(&self, id: AddressId) -> bool {
        let address = self.state.addresses.get(id);
        address.is_some_and(|it| self.mirrors_concern(it))
    }

    /// The same for an address that need not exist yet.
    pub(crate) fn mirrors_concern(&self, address: &Address) -> bool {
        !address.record.temporary
            && !address.internal
            && is_announced(self.state.settings(), &address.record.name)
    }

    /// Likewise for a queue.
    pub(crate) fn is_mirrored(&self, queue: &Queue) -> bool {
        let is_lasting = !queue.is_temporary() && queue.owner().is_none();
        // After a restart, only its name marks a staging queue at first.
        let is_own =
            queue.is_internal() || queue.is_unroutable() || queue.name().starts_with(STAGING);
        is_lasting && !is_own && self.is_mirrored_address(queue.address_id())
    }

    /// Begins to remove a queue's selected paged messages one by one, if mirrors must be told of each. Returns whether they must.
    pub(crate) fn purge_for_mirrors(&mut self, queue: QueueId, selection: &Selection) -> bool {
        if !self.mirrors.is_on() || !self.queue(queue).is_some_and(|it| self.is_mirrored(it)) {
            return false;
        }
        match self.mirrors.purges.get_mut(&queue) {
            Some(purge) if purge.last < selection.last => purge.clone_from(selection),
            Some(_) => {}
            None => {
                self.mirrors.purges.insert(queue, selection.clone());
                self.suspend_queues(&[queue]);
            }
        }
        true
    }

    /// Whether each site makes its own copy of an expired message of this origin, as Artemis does. Between Hinds the source
    /// mirrors its copy instead, because load balancing would send each site's to another node.
    pub(crate) fn expires_at_each_site(&self, origin: &str, cause: &Cause<'_>) -> bool {
        let is_of_hind = origin.is_empty()
            || *origin == *self.node_id
            || self.standing(origin).is_some()
            || self.is_former_node(origin);
        let mut sources = self.mirrors.sources.iter();
        !is_of_hind
            || cause.via.is_some()
            || sources.any(|it| !it.is_extended || !it.settings.acknowledgements)
    }

    /// Whether a mirror's target may have messages of this queue that are on their way to or from it.
    pub(crate) fn has_moving_messages(&self, queue: QueueId) -> bool {
        self.mirrors.moves.is_under_way(queue) || self.staging().contains_key(&queue)
    }

    /// Forgets the moves that will never end.
    pub(crate) fn prune_moves(&mut self) {
        self.mirrors.moves.prune(&self.state);
    }

    /// Marks a message that is about to get a new id, so that the other sites still recognise it.
    pub(crate) fn keep_identity(&self, original: &Message, copy: &mut Message) {
        let own = MirrorId {
            origin: &self.node_id,
            id: original.id.0,
        };
        let is_own = self.mirrors.is_on() && MirrorEvent::of(original).is_none();
        if let Some(identity) = MirrorId::of(original).or(is_own.then_some(own)) {
            copy.properties = identity.on(&copy.properties);
        }
    }
}

/// The start of the names of the caches in which a target remembers events. No user's name is written like this.
pub(crate) const CACHE_PREFIX: &str = "::mirror/";

/// The identity of a message in an event. The origin is empty for a message of this broker.
pub(crate) fn identity_of(message: &Message) -> MirrorId<'_> {
    MirrorId::of(message).unwrap_or(MirrorId {
        origin: "",
        id: message.id.0,
    })
}

/// FNV-1a of a node id or a name. It is stored, and both sites must compute the same.
pub(crate) fn origin_hash(node: &str) -> u64 {
    node.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    })
}

/// The name of the cache for the events of an origin.
pub(crate) fn cache_of(origin: &str) -> String {
    [CACHE_PREFIX, origin, "/"].concat()
}

/// The nodes whose messages have arrived by a mirror.
pub(crate) fn origins(state: &State) -> impl Iterator<Item = &str> {
    state
        .duplicates()
        .names_after(CACHE_PREFIX)
        .filter_map(|it| it.strip_suffix('/'))
}

/// The highest id of a node that has arrived by a mirror.
pub(crate) fn highest_received(state: &State, origin: &str) -> Option<u64> {
    state
        .duplicates()
        .highest(&cache_of(origin))?
        .first_chunk()
        .copied()
        .map(u64::from_be_bytes)
}
