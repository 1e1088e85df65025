// SPDX-License-Identifier: Apache-2.0
//! What the source of a deletion had seen, and the repetition of a deletion for a site that has missed it.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::site::mirror::{Action, Addendum, MirrorEvent, MirrorId, Part, Traits, queue_name};

use super::mqtt::{SessionState, retained_event};
use crate::cluster::Cluster;
use crate::journal::layout::Reader;
use crate::journal::record::sites::{Deleted, Seen, SeenOf, Tombstone};
use crate::journal::record::{Row, Table};
use crate::store::Store;
use crate::store::commit::mirror_command::send_command;
use crate::store::mirrors::origin_hash;
use crate::store::mirrors::status::SiteStatus;
use crate::store::mirrors::tombstones::seen_addendum;
use crate::turn::Turn;

/// Tells the messages that the source of a deletion had, or had finished with, from the others.
#[derive(Debug)]
pub(super) struct Observed {
    source: Arc<str>,
    node_id: Arc<str>,
    /// How far the source knew this broker's ids.
    pub own: SeenOf,
    /// The same for this broker's other sources.
    others: Vec<(Arc<str>, u64)>,
    /// Set if the source may have lost messages between its runs.
    status: Option<Arc<SiteStatus>>,
}

impl Observed {
    pub fn of(store: &Store, event: &MirrorEvent<'_>) -> Self {
        let seen = event
            .addendum
            .get(Part::Seen)
            .and_then(|it| Seen::decode(&mut Reader(it)));
        let received = event.extension.as_ref().map_or(0, |it| it.number);
        let mut own = seen.as_ref().map_or(
            SeenOf {
                received,
                ..SeenOf::default()
            },
            |it| it.of(origin_hash(store.node_id())),
        );
        // The ids that the source knows beyond the restored data are those of lost messages.
        if let Some(peer) = store.peer_site(event.via).filter(|it| it.is_behind()) {
            (own.received, own.existing) = (
                own.received.min(peer.restored_until),
                own.existing.min(peer.restored_until),
            );
        }
        let sources = store
            .mirrors_record()
            .into_iter()
            .flat_map(|it| &it.sources)
            .filter(|it| *it.0 != *event.via);
        let contact = store
            .mirrors()
            .contacts
            .get(event.via)
            .filter(|it| !it.has_lost_nothing);
        Self {
            source: event.via.into(),
            node_id: Arc::clone(store.node_id()),
            own,
            others: sources
                .filter_map(|(node, _)| {
                    Some((
                        Arc::clone(node),
                        seen.as_ref()?.of(origin_hash(node)).received,
                    ))
                })
                .collect(),
            status: contact.and_then(|it| it.status.clone()),
        }
    }

    pub fn includes(&self, message: &Message, is_durable: bool) -> bool {
        match MirrorId::of(message) {
            None => message.id.0 <= self.own.received,
            // It has got a new id here, as in a merge or the move of a session.
            Some(MirrorId { origin, id }) if *origin == *self.node_id => id <= self.own.received,
            Some(MirrorId { origin, id }) if *origin == *self.source => self
                .status
                .as_ref()
                .filter(|_| is_durable)
                .is_none_or(|status| {
                    status
                        .runs
                        .get(status.runs.partition_point(|it| it.1 < id))
                        .is_some_and(|it| it.0 <= id)
                }),
            Some(MirrorId { origin, id }) => {
                self.others.iter().all(|it| *it.0 != *origin || id <= it.1)
            }
        }
    }
}

/// A peer offers something that this site lacks. If this site has deleted it, sends the deletion again, and returns true.
pub(super) fn repeat_deletion(
    store: &mut Store,
    peer: &str,
    of: Deleted,
    name: &str,
    turn: &mut Turn<'_>,
) -> bool {
    repeat_deletion_in(store, None, peer, of, name, turn)
}

/// As [`repeat_deletion`]. If another node of the `cluster` has the subscription now, the deletion
/// [spares](Store::spare_messages_of) the peer's own messages.
pub(super) fn repeat_deletion_in(
    store: &mut Store,
    cluster: Option<&Cluster>,
    peer: &str,
    of: Deleted,
    name: &str,
    turn: &mut Turn<'_>,
) -> bool {
    let index = store.mirrors().index_back_to(peer).filter(|it| {
        let source = &store.mirrors().sources[*it];
        source.has_addenda && source.settings.queue_removal
    });
    let Some((index, (tombstone, time))) = index.zip(store.tombstone(of, name, peer, turn.now))
    else {
        return false;
    };
    let source = &store.mirrors().sources[index];
    if of != Deleted::Session && !source.settings.selects(&tombstone.address) {
        return false;
    }
    let mut seen = tombstone.seen.clone();
    let namesakes =
        cluster.and_then(|it| it.bindings.namesakes(&tombstone.address, &tombstone.name));
    if of == Deleted::Queue && namesakes.is_some() && store.state().drained().has_name(name) {
        seen.0.iter_mut().for_each(|it| it.received = 0);
    }
    let (addendum, link) = (seen_addendum(source, &seen), queue_name(&source.name));
    let (action, body) = match of {
        Deleted::Queue => (Action::DeleteQueue, name.into()),
        Deleted::Address => (
            Action::DeleteAddress,
            Json::object([("name", name.into())])
                .to_string()
                .into_bytes(),
        ),
        Deleted::Session => (Action::Session, SessionState::ended(name, time).encode()),
        Deleted::Retained => {
            if let Some(event) = retained_event(store, index, &name.into(), None, time, turn) {
                send_command(store, index, event, turn);
            }
            return true;
        }
    };
    let event = MirrorEvent {
        extension: source.extension(Traits::REPAIRED),
        id: store.new_id(turn),
        queues: (of == Deleted::Queue).then_some(name).into_iter().collect(),
        addendum: Addendum(&addendum),
        ..MirrorEvent::new(action, turn.wall().stamp())
    };
    send_command(store, index, event.command(&link, body.into()), turn);
    true
}

/// Repeats all deletions for a one-way target that has lost data or missed events. Unlike half of a dual mirror, it never offers what it has.
#[derive(Debug, Default)]
pub(super) struct DeletionReplay {
    /// The target knows the deletions up to this id.
    pub known: u64,
    /// The last tombstone that was examined.
    after: u64,
    /// The queues go first, because a session or an address stays while it has one.
    has_sent_queues: bool,
}

impl DeletionReplay {
    /// Repeats only the deletions with a higher id.
    pub const fn after(known: u64) -> Self {
        Self {
            known,
            after: known,
            has_sent_queues: false,
        }
    }

    /// Repeats one portion. Returns whether that was the last.
    pub fn advance(&mut self, store: &mut Store, peer: &str, turn: &mut Turn<'_>) -> bool {
        for _ in 0..store.portion().div_ceil(4) {
            let next = store
                .cluster_entries()
                .of(Table::Tombstones)
                .after(self.after)
                .next();
            let Some((id, Row::Tombstone(Tombstone { of, name, .. }))) =
                next.map(|it| (it.id, Row::clone(&it.row)))
            else {
                if self.has_sent_queues {
                    return true;
                }
                (self.after, self.has_sent_queues) = (self.known, true);
                continue;
            };
            self.after = id.0;
            store.spend(4);
            let is_absent = match of {
                Deleted::Queue => store.queues().named(&name).is_none(),
                Deleted::Session => store.client_sessions().of_client(&name).is_none(),
                Deleted::Retained => store.retained().of(&name).is_none(),
                Deleted::Address => store.addresses().id(&name).is_none(),
            };
            if is_absent && (of == Deleted::Queue) != self.has_sent_queues {
                repeat_deletion(store, peer, of, &name, turn);
            }
        }
        false
    }
}
