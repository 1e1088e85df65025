// SPDX-License-Identifier: Apache-2.0
//! Describes queues, XA branches and duplicate ids for the steps of a hand-over.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::address::queue_options::{QueueOptions, QueueOptionsOverrides};
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{CreateQueue, Outcome};
use hind_model::id::{MessageId, PreparedId, QueueId};
use hind_model::message::properties::ROUTING_TYPE;
use hind_model::message::{Message, Value};
use hind_model::scale_down::{BranchMessage, Destination, DuplicateIds};
use hind_model::site::mirror::is_mirror_queue;

use crate::cluster::member::MemberId;
use crate::cluster::notification::{Announcement, Lifetime, ends_with_uuid};
use crate::cluster::precedence::STAND_IN;
use crate::queue::Queue;
use crate::routing::Router;
use crate::settings::ClusteredSettings;
use crate::settings::store_and_forward::{KEPT, is_store_and_forward};
use crate::state::State;
use crate::state::bridge_id_cache::{is_bridge_cache, plain_cache};
use crate::state::operation::Operation;
use crate::store::Store;

/// The most duplicate ids in one step. The target stores them in one turn.
const IDS_MAX: usize = 250;
/// The length of a UUID, such as a node id.
const UUID_LENGTH: usize = 36;

/// Whether the target gets a queue of this name: it does not end with a connection, is no store-and-forward queue, and
/// has not been left by an MQTT session.
pub(super) fn is_lasting(settings: &ClusteredSettings, queue: &Queue) -> bool {
    !queue.is_temporary()
        && queue.owner().is_none()
        && !queue.is_handed_over()
        && !is_store_and_forward(settings, queue.name())
        && !is_mirror_queue(queue.name())
        && **queue.name() != *KEPT
}

/// The queue that the target creates if it has none of that name. It is enabled, and keeps its messages without consumers.
pub(super) fn definition(queue: &Queue) -> Arc<CreateQueue> {
    let options = QueueOptions::from_record(&queue.record().options);
    Arc::new(CreateQueue {
        queue: Arc::clone(queue.name()),
        address: Arc::clone(queue.address_name()),
        routing: Some(queue.routing()),
        filter: queue.record().filter.to_string(),
        durable: queue.is_durable(),
        temporary: false,
        auto_created: queue.record().auto_created,
        shared: false,
        options: QueueOptionsOverrides {
            max_consumers: Some(options.max_consumers),
            exclusive: Some(options.exclusive),
            last_value: Some(options.last_value),
            last_value_key: Some(options.last_value_key),
            non_destructive: Some(options.non_destructive),
            ring_size: Some(options.ring_size),
            auto_delete: Some(options.auto_delete),
            ..QueueOptionsOverrides::default()
        },
    })
}

/// The destination of the messages of a lasting queue.
pub(super) fn namesake(settings: &ClusteredSettings, queue: &Queue) -> Destination {
    match settings.wildcard.is_wildcard(queue.address_name()) {
        true => Destination::WildcardQueue(definition(queue)),
        false => Destination::Queue(definition(queue)),
    }
}

/// The queues of a member that live on at the `target`, by the ids that its store-and-forward queue uses. `with_shared`: the target can
/// pass on the messages of non-durable shared subscriptions.
pub(super) fn queues_of(
    router: &Router<'_>,
    member: MemberId,
    target: &str,
    with_shared: bool,
) -> BTreeMap<u64, Arc<CreateQueue>> {
    let (cluster, bindings) = (&*router.cluster, &router.cluster.bindings);
    let first = bindings.next_after(QueueId(0));
    let all = std::iter::successors(first, |it| bindings.next_after(it.id));
    let own = all.filter(|it| it.member == member).map(|it| &it.announced);
    let ended = cluster
        .members
        .get(&member)
        .into_iter()
        .flat_map(|it| &it.ended);
    own.chain(ended)
        .filter(|it| with_shared || !it.is_shared)
        .filter_map(|it| {
            let is_at_target = || cluster.has_namesake(router.store, it, |node| node == target);
            // The node's link can fail before it has passed on the last messages for a session that has left it.
            let has_moved = it.is_retired()
                && (is_at_target()
                    || with_shared && cluster.has_namesake(router.store, it, |_| true));
            Some((it.id, replacement(it, has_moved, is_at_target)?))
        })
        .collect()
}

/// The queue that replaces one of another node; `None` if that one has ended with its consumer or its node, and the target has none
/// of its name. The replacement of one that `has_moved` with its MQTT session drains to that session.
fn replacement(
    announced: &Announcement,
    has_moved: bool,
    is_at_target: impl Fn() -> bool,
) -> Option<Arc<CreateQueue>> {
    let name = &announced.cluster_name;
    let name = name.get(..name.len().checked_sub(UUID_LENGTH)?)?;
    let is_lasting = match announced.lifetime {
        Some(lifetime) => {
            lifetime == Lifetime::Durable && matches!(announced.precedence, STAND_IN | 0..)
        }
        // Artemis does not say. Its temporary queues and non-durable subscriptions have generated names.
        None => !name.starts_with("nonDurable.") && !ends_with_uuid(name),
    };
    let routing = announced.routing.unwrap_or(RoutingType::Anycast);
    let drains = announced.is_shared || has_moved;
    (is_lasting || drains || announced.is_volatile() && is_at_target()).then(|| {
        Arc::new(CreateQueue {
            queue: name.into(),
            address: Arc::clone(&announced.address),
            routing: Some(routing),
            filter: announced.filter.to_string(),
            durable: is_lasting || has_moved,
            temporary: false,
            auto_created: routing == RoutingType::Anycast,
            shared: drains && !is_lasting,
            options: QueueOptionsOverrides::default(),
        })
    })
}

/// The messages that a prepared branch sends, and those that it acknowledges.
pub(super) fn branch_messages(store: &Store, branch: PreparedId) -> Vec<BranchMessage> {
    let mut messages = Vec::new();
    let mut definitions = BTreeMap::new();
    let parts = store.prepared().contents(branch);
    for operation in parts.flat_map(|(part, _)| store.prepared().operations(part.id)) {
        match operation {
            Operation::Send(send) => messages.push(BranchMessage {
                message: with_routing(send.message, send.routing),
                acknowledged_on: None,
            }),
            Operation::Settle {
                queue,
                messages: ids,
                outcome: Outcome::Accepted,
            } => {
                let Some(queue) = store
                    .queue(queue)
                    .filter(|it| is_lasting(store.settings(), it))
                else {
                    continue;
                };
                let on = definitions
                    .entry(queue.id())
                    .or_insert_with(|| definition(queue));
                messages.extend(
                    ids.iter()
                        .filter_map(|id| acknowledged(store.settings(), queue, on, *id)),
                );
            }
            Operation::Settle { .. } => {}
        }
    }
    messages
}

fn acknowledged(
    settings: &ClusteredSettings,
    queue: &Queue,
    definition: &Arc<CreateQueue>,
    id: MessageId,
) -> Option<BranchMessage> {
    let mut message = Arc::clone(&queue.entry(id)?.message);
    if !settings.wildcard.is_wildcard(queue.address_name())
        && message.address != *queue.address_name()
    {
        Arc::make_mut(&mut message).address = Arc::clone(queue.address_name());
    }
    Some(BranchMessage {
        message,
        acknowledged_on: Some(Arc::clone(definition)),
    })
}

/// The message with the routing type that its sender asked for as a property.
fn with_routing(mut message: Arc<Message>, routing: Option<RoutingType>) -> Arc<Message> {
    if let Some(routing) = routing.filter(|_| message.asked_routing().is_none()) {
        let mut properties = message.properties.without(&[ROUTING_TYPE]);
        let number = i8::from(routing == RoutingType::Anycast);
        properties.push(ROUTING_TYPE, Value::Byte(number));
        Arc::make_mut(&mut message).properties = properties.finish();
    }
    message
}

/// The name of a duplicate cache, and the sequence of an id in it.
pub(super) type IdPosition = (Arc<str>, u64);

/// The next ids of one cache after `position`, which advances.
pub(super) fn next_ids(
    state: &State,
    position: &mut IdPosition,
    of_bridges: bool,
) -> Option<DuplicateIds> {
    let is_wanted = |cache: &str| is_bridge_cache(cache) == of_bridges;
    let (cache, ids) = state.duplicates().after(position, is_wanted)?;
    let (sequences, ids): (Vec<u64>, _) = ids.take(IDS_MAX).unzip();
    *position = (Arc::clone(cache), *sequences.last()?);
    Some(DuplicateIds {
        cache: Arc::clone(cache),
        ids,
    })
}

/// Turns the receipts of a bridge's named transfers into the ids that Hind 0.4.0 would have stored.
pub(super) fn remove_incarnations(ids: &mut DuplicateIds) {
    if let Some(plain) = plain_cache(&ids.cache) {
        ids.cache = plain.into();
        ids.ids
            .iter_mut()
            .for_each(|it| it.truncate(size_of::<u64>()));
    }
}
