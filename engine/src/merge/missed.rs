// SPDX-License-Identifier: Apache-2.0
//! Gives the publications that one broker has [kept](crate::cluster::split) to the subscriptions that only the other one knew.
//!
//! The source's copies are given out as they arrive. The target marks the source's new subscriptions, and gives out its own copies
//! after the merge. A failback may interrupt that, so the marks are stored.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType::Multicast;
use hind_model::id::{QueueId, SettingId};
use hind_model::message::Message;

use super::MergeTarget;
use crate::bindings::{delete_address, delete_queue, ensure_address};
use crate::cluster::member::Member;
use crate::cluster::split::{Recipients, mark_missed};
use crate::fate::Fate;
use crate::journal::Level;
use crate::journal::record::{DrainedRecord, QueueRecord, Record, RowKey, Table};
use crate::keys::QueuedMessage;
use crate::queue::Queue;
use crate::routing::Router;
use crate::routing::missed::Candidate;
use crate::settings::store_and_forward::KEPT;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;
use crate::work;

/// The wait for the next paged copies.
const PAUSE: Duration = Duration::from_millis(5);

impl MergeTarget {
    /// Marks the subscription of a queue or remote binding of the source, if it is new and may have missed publications.
    pub(super) fn mark_subscription(
        &self,
        store: &mut Store,
        id: QueueId,
        name: &Arc<str>,
        turn: &mut Turn<'_>,
    ) {
        if self.is_only_at_source(id) && !self.parks {
            mark_missed(store, name, turn);
        }
    }

    /// Marks a subscription of the source, and stores the id by which the messages of other nodes still name it.
    pub(super) fn note_subscription(
        &self,
        router: &mut Router<'_>,
        queue: &QueueRecord,
        turn: &mut Turn<'_>,
    ) {
        self.mark_subscription(router.store, queue.id, &queue.name, turn);
        // A forgotten node may return with such messages. Outside a cluster, the record must not raise the level.
        if self.is_new(queue.id.0)
            && (!router.cluster.members.is_empty() || turn.storage.level() >= Level::FOURTH)
            && let Some(address) = self.addresses.get(&queue.address)
        {
            let record = DrainedRecord {
                id: SettingId(0),
                queue: queue.id,
                name: Arc::clone(&queue.name),
                address: Arc::clone(&address.name),
            };
            remember_id(router.store, record, turn);
        }
    }

    /// Adds the placements for a copy that the source has kept. A queue that this merge has created is younger than the copy, but
    /// its subscription may be older if another node has it too.
    pub(super) fn give_kept(
        &self,
        router: &mut Router<'_>,
        copy: &Message,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) {
        let may_be_older = |_: &Store, candidate: Candidate<'_>| match candidate {
            Candidate::Local(queue) => queue.id().0 <= self.own_highest_id,
            Candidate::Remote(..) => true,
        };
        if !self.parks {
            give(router, copy, may_be_older, change, turn);
        }
    }
}

/// Stores which subscription a queue id of the source stands for. The record gets a local id.
pub(super) fn remember_id(store: &mut Store, record: DrainedRecord, turn: &mut Turn<'_>) {
    let id = SettingId(store.new_id(turn));
    store.write_at(
        Level::FOURTH,
        None,
        Record::Drained(DrainedRecord { id, ..record }),
        turn,
    );
}

/// Tells the members whether the pair may be split. Once it is whole, gives out a portion of this broker's copies.
pub(crate) fn follow_split(router: &mut Router<'_>, turn: &mut Turn<'_>) {
    if router.cluster.split.take_change() {
        router.cluster.repeat_list_ends(router.store, turn);
    }
    router.cluster.split.expire_join(turn.now.monotonic);
    if router.cluster.split.is_possible() || router.cluster.split.is_joining() {
        return;
    }
    let kept = router
        .store
        .queues()
        .named(KEPT)
        .map(|it| (it.id(), it.address_id()));
    let entries = router
        .store
        .cluster_entries()
        .of(Table::SubscriptionMarks)
        .after(0);
    let marks = entries
        .filter(|it| matches!(it.row.key(), RowKey::Merged(_)))
        .take(router.store.portion());
    let removals = Vec::from_iter(marks.map(|it| Record::SettingRemoved(it.id)));
    router.cluster.split.due = Some(turn.now.monotonic.after(PAUSE));
    match kept {
        Some((queue, address)) if removals.is_empty() => {
            delete_queue(router.store, router.clients, None, queue, turn);
            if router
                .store
                .address(address)
                .is_some_and(|it| it.queues.is_empty())
            {
                delete_address(router.store, None, address, turn);
            }
            router.cluster.split.clear();
        }
        Some((queue, _)) if router.store.message_count(queue) > 0 => {
            // A subscription may have moved to a member that has not listed its queues yet.
            if !router.cluster.members.values().any(Member::is_awaited) {
                give_portion(router, queue, turn);
            }
        }
        None if removals.is_empty() => router.cluster.split.clear(),
        _ => router.store.write(None, &removals, true, turn),
    }
}

fn give_portion(router: &mut Router<'_>, queue: QueueId, turn: &mut Turn<'_>) {
    assert!(
        !router.cluster.split.is_possible(),
        "the copies stay as long as the other broker may have new subscriptions"
    );
    let is_merged = |store: &Store, it: Candidate<'_>| {
        (store.cluster_entries().row(RowKey::Merged(it.names().1))).is_some()
    };
    if let Some(queue) = router
        .store
        .queue_mut(queue)
        .filter(|it| !it.is_handed_over())
    {
        queue.begin_hand_over();
    }
    while !router.store.is_exhausted()
        && let Some(copy) = router.store.queue(queue).and_then(Queue::oldest)
    {
        let mut change = Change::new(None, true);
        give(router, &copy, is_merged, &mut change, turn);
        change.remove(Removal::Message(
            QueuedMessage::new(queue, copy.id),
            Fate::Forwarded,
        ));
        router.store.commit(&mut change, turn);
    }
    router.store.mark_to_depage(queue);
}

/// Adds a placement for each subscription that has missed the message of a copy, among those that `counts` selects.
fn give(
    router: &mut Router<'_>,
    copy: &Message,
    counts: impl Fn(&Store, Candidate<'_>) -> bool,
    change: &mut Change<'_>,
    turn: &mut Turn<'_>,
) {
    let Some((recipients, message)) = Recipients::of(copy) else {
        return;
    };
    let queues = match recipients {
        Recipients::AllBut(known) => {
            // Only an existing address finds the wildcard subscriptions.
            let (store, name) = (&mut *router.store, &message.address);
            let address = (store.addresses().id(name))
                .unwrap_or_else(|| ensure_address(store, None, name, &[Multicast], true, turn));
            router.missed_subscriptions(address, &message, &known, |router, it| {
                is_lasting(it) && counts(router.store, it)
            })
        }
        Recipients::Queues(ids) => Vec::from_iter(ids.into_iter().filter_map(|id| {
            let local = router
                .store
                .queue(id)
                .filter(|it| it.routing() == Multicast);
            local.map(Queue::id).or_else(|| {
                router
                    .cluster
                    .substitute_for_drained(router.store.state(), id, &message)
            })
        })),
    };
    router.store.spend(work::COPY * (1 + queues.len() as u64));
    for queue in queues {
        change.place_all(router.plan_move(&message, queue, turn));
    }
}

/// Whether a queue is that of a durable or shared subscription.
fn is_lasting(candidate: Candidate<'_>) -> bool {
    match candidate {
        Candidate::Local(it) => {
            it.is_open()
                && !it.is_unroutable()
                && (it.is_durable() || it.is_temporary() && it.is_shared())
        }
        Candidate::Remote(_, it) => it.is_shared || !it.is_volatile(),
    }
}
