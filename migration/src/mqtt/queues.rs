// SPDX-License-Identifier: Apache-2.0
//! The queues of MQTT subscriptions, under the names and filters that Hind gives them.
//!
//! Hind resumes a subscription only on a queue with the name, address and filter that it would create itself.
//!
//! | Artemis | queue of client `c` for `a/+` | address of the topic `a.b/c` |
//! |---|---|---|
//! | 2.19 | `c.a.*` | `a.b.c` |
//! | 2.31 | `c.a/+` | `a.b.c` |
//! | since 2.33, and Hind | `c.a.*` | `a\.b.c` |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_engine::journal::record::{MessageRecord, QueueRecord, Record};
use hind_model::address::name::{WildcardSyntax, split_fqqn};
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, QueueId};
use rustc_hash::FxHashMap;

const MQTT: WildcardSyntax = WildcardSyntax {
    delimiter: '/',
    any_words: '#',
    single_word: '+',
    routing_enabled: true,
};

/// Hind's filter for a subscription that begins with a wildcard [MQTT-4.7.2-1].
const NO_DOLLAR: &str = "AMQAddress NOT LIKE '$%'";

/// The imported queues.
#[derive(Debug, Default)]
pub(super) struct Queues {
    syntax: WildcardSyntax,
    /// The names of all queues, old and new.
    taken: BTreeSet<Arc<str>>,
    /// The id and address of each multicast queue.
    multicast: BTreeMap<Arc<str>, (QueueId, Arc<str>)>,
    /// The address of each anycast queue.
    anycast: FxHashMap<QueueId, Arc<str>>,
    /// The name of each subscription queue, and its messages whose publisher may be its subscriber.
    echoes: FxHashMap<QueueId, (Arc<str>, Vec<Echo>)>,
    /// The subscription queues that no session has claimed yet.
    unclaimed: BTreeSet<Arc<str>>,
}

/// A message, and the client id of its publisher.
type Echo = (MessageId, Arc<str>);

/// What a stored subscription reads.
#[derive(Debug)]
pub(super) struct Source {
    /// The name of its queue; empty if it has none of its own.
    pub name: Arc<str>,
    pub is_shared: bool,
    /// The queue that Artemis has for it, if Hind will not read that.
    pub stranded: Option<Arc<str>>,
    id: Option<QueueId>,
    address: Arc<str>,
}

impl Queues {
    pub fn new(syntax: WildcardSyntax, taken: BTreeSet<Arc<str>>) -> Self {
        Self {
            syntax,
            taken,
            ..Self::default()
        }
    }

    /// Notes a queue, and adapts it if it is a subscription's.
    pub fn add(&mut self, queue: &mut QueueRecord, address: &str) {
        if queue.routing == RoutingType::Anycast {
            self.anycast.insert(queue.id, address.into());
            return;
        }
        if let Some(filter) = subscription_filter(&queue.filter, address, self.syntax) {
            queue.filter = filter.into();
            let renamed = subscription_name(&queue.name, address, self.syntax);
            if let Some(name) = renamed.filter(|it| self.taken.insert(it.clone())) {
                queue.name = name;
            }
            self.unclaimed.insert(queue.name.clone());
            self.echoes
                .insert(queue.id, (queue.name.clone(), Vec::new()));
        }
        let entry = (queue.id, address.into());
        self.multicast.insert(queue.name.clone(), entry);
    }

    /// The source of a client's subscription.
    pub fn claim(&mut self, client_id: &str, filter: &str) -> Source {
        let shared = filter
            .strip_prefix("$share/")
            .and_then(|it| it.split_once('/'));
        let (owner, topic) = shared.unwrap_or((client_id, filter));
        let address = Arc::from(MQTT.convert(topic, &self.syntax));
        let name = Arc::from(format!("{owner}.{address}"));
        let queue = self.multicast.get(&name);
        let id = queue.filter(|(_, of)| *of == address).map(|(id, _)| *id);
        // Artemis ignores the queue of an FQQN.
        let (topic, qualifier) = split_fqqn(topic);
        let former = [topic, &MQTT.convert(topic, &self.syntax)].map(|it| format!("{owner}.{it}"));
        let mut former = former.iter().filter(|it| id.is_none() || ***it != *name);
        let stranded = former.find_map(|it| self.unclaimed.take(it.as_str()));
        self.unclaimed.remove(&name);
        let is_foreign = qualifier.is_some() || (id.is_none() && queue.is_some());
        Source {
            name: if is_foreign { "".into() } else { name },
            is_shared: shared.is_some(),
            stranded,
            id,
            address,
        }
    }

    /// Notes a message on each queue whose name begins with the client id of its publisher.
    pub fn routed(&mut self, record: &MessageRecord) {
        let Some(published) = &record.message.published else {
            return;
        };
        for route in &record.routes {
            if let Some((name, echoes)) = self.echoes.get_mut(&route.queue)
                && name.starts_with(&*published.client_id)
            {
                echoes.push((record.message.id, published.client_id.clone()));
            }
        }
    }

    /// Removes a client's own messages from a No Local subscription. Artemis queues them and never delivers them; Hind would.
    pub fn remove_echoes(&mut self, source: &Source, client_id: &str) -> Vec<Record> {
        let Some((queue, (_, echoes))) = source.id.and_then(|id| self.echoes.remove_entry(&id))
        else {
            return Vec::new();
        };
        let own = echoes.into_iter().filter(|(_, of)| **of == *client_id);
        own.map(|(message, _)| Record::Acknowledge { queue, message })
            .collect()
    }

    /// Whether a subscription reads the queue.
    pub fn reads(&self, source: &Source, queue: QueueId) -> bool {
        match source.id {
            Some(id) => id == queue,
            None => self.anycast.get(&queue) == Some(&source.address),
        }
    }

    /// The subscription queues without a stored session.
    pub fn unclaimed(&self) -> &BTreeSet<Arc<str>> {
        &self.unclaimed
    }
}

/// Hind's filter, which may be empty, for a multicast queue of Artemis. `None`: the queue is not that of a subscription.
#[doc(hidden)]
pub fn subscription_filter(
    filter: &str,
    address: &str,
    syntax: WildcardSyntax,
) -> Option<&'static str> {
    let is_wide = address.starts_with([syntax.any_words, syntax.single_word]);
    is_subscription_filter(filter).then_some(if is_wide { NO_DOLLAR } else { "" })
}

/// Hind's name for a subscription's queue, if Artemis's ends with the topic filter instead of the address.
#[doc(hidden)]
pub fn subscription_name(name: &str, address: &str, syntax: WildcardSyntax) -> Option<Arc<str>> {
    let filter = syntax.convert(address, &MQTT);
    let owner = name.strip_suffix(&*filter)?.strip_suffix('.')?;
    Some(format!("{owner}.{address}").into())
}

/// Whether it is the filter with which Artemis keeps management messages from a subscription.
fn is_subscription_filter(filter: &str) -> bool {
    let rest = filter.strip_prefix("NOT ((AMQAddress = '");
    let rest = rest.and_then(|it| it.split_once("') OR (AMQAddress = '"));
    let end = rest.and_then(|(_, it)| it.split_once('\''));
    end.is_some_and(|(_, end)| matches!(end, "))" | ") OR (AMQAddress LIKE '$%'))"))
}
