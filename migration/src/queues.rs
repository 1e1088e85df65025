// SPDX-License-Identifier: Apache-2.0
//! The imported queues: stores their records, and numbers and counts the messages that are put on them.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_engine::journal::record::{MessageRecord, QueueRecord, Record};
use hind_model::address::name::split_fqqn;
use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;
use hind_model::message::properties::{REDISTRIBUTED_COUNT, ROUTE_TO};
use hind_model::selector::Selector;

use crate::bindings::Bindings;
use crate::context::Context;
use crate::message::Stored;
use crate::mqtt::{Mqtt, is_internal};
use crate::references::Routes;
use crate::{Error, QueueSummary, Unreadable};

/// The start of the name of a queue in which Artemis keeps what it has yet to send to a mirror.
const MIRROR_PREFIX: &str = "$ACTIVEMQ_ARTEMIS_MIRROR";

#[derive(Debug)]
pub(crate) struct Queue {
    pub summary: QueueSummary,
    /// The id of its last message.
    pub last: MessageId,
    /// Its messages are MQTT state, which Hind keeps in records of their own.
    is_mqtt_state: bool,
}

/// Where a message was found.
pub(crate) struct Origin<'a> {
    /// Its id in Artemis.
    pub id: u64,
    /// For a paged message, the id of the last message of its address, which this one must exceed.
    pub last_paged: Option<&'a mut MessageId>,
    pub unreadable: &'a dyn Fn(String) -> Unreadable,
}

/// *Invariant*: the ids of a queue's messages ascend in Artemis's order of delivery, because Hind delivers by id.
#[derive(Debug)]
pub(crate) struct Queues {
    pub by_id: BTreeMap<QueueId, Queue>,
    pub mqtt: Mqtt,
    /// Ids from this one on are not Artemis's.
    first_new_id: u64,
    renumbered: usize,
}

impl Queues {
    /// Stores the addresses and queues. Ids from `cx.next_id` on are new.
    pub fn store(cx: &mut Context<'_>, bindings: &Bindings) -> Result<Self, Error> {
        let first_new_id = cx.next_id;
        let names = bindings.queues.values().map(|(it, _)| it.name.clone());
        let (mut by_id, mut mqtt) = (BTreeMap::new(), Mqtt::new(cx.options, names));
        for address in bindings.addresses.values() {
            if !is_internal(&address.name) {
                cx.sink.record(Record::Address(address.clone()))?;
                cx.count("addresses", 1);
            }
        }
        for (record, address) in bindings.queues.values() {
            let (mut record, is_mqtt_state) = (record.clone(), is_internal(address));
            if !is_mqtt_state {
                mqtt.queue(&mut record, address);
                cx.sink.record(Record::Queue(record.clone()))?;
            }
            warn_of_limits(cx, &record);
            let summary = QueueSummary {
                name: record.name,
                address: address.clone(),
                ..QueueSummary::default()
            };
            let last = MessageId(0);
            by_id.insert(
                record.id,
                Queue {
                    summary,
                    last,
                    is_mqtt_state,
                },
            );
        }
        Ok(Self {
            by_id,
            mqtt,
            first_new_id,
            renumbered: 0,
        })
    }

    /// Completes a message for the given queues, which must exist. `None` if it is skipped, or is only MQTT state.
    pub fn put(
        &mut self,
        cx: &mut Context<'_>,
        stored: Stored,
        mut routes: Routes,
        origin: Origin<'_>,
    ) -> Result<Option<MessageRecord>, Error> {
        let stated = stored.scheduled();
        let Some(mut message) = cx.finish(stored)? else {
            return Ok(None);
        };
        let lasts = routes.iter().map(|route| self.by_id[&route.queue].last);
        let last = lasts.chain(origin.last_paged.as_deref().copied()).max();
        message.id = MessageId(origin.id);
        if Some(message.id) <= last || origin.id >= self.first_new_id {
            message.id = MessageId(cx.new_id());
            self.renumbered += 1;
        }
        let is_paged = origin.last_paged.map(|last| *last = message.id).is_some();
        // Artemis has stored it durably, whatever its header says.
        message.durable |= !is_paged;
        let redistributed = take_redistributed_count(cx, &mut message);
        let message = Arc::new(message);
        for route in &mut routes {
            let queue = self
                .by_id
                .get_mut(&route.queue)
                .expect("the caller has checked");
            queue.last = message.id;
            route.count = route.count.max(redistributed);
            let at = if route.scheduled == 0 {
                stated
            } else {
                route.scheduled
            };
            route.scheduled = if at > cx.options.now { at } else { 0 };
            let summary = &mut queue.summary;
            summary.messages += 1;
            summary.paged += u64::from(is_paged);
            summary.large += u64::from(message.body.large().is_some());
            summary.scheduled += u64::from(route.scheduled != 0);
            if queue.is_mqtt_state
                && let Err(what) = self.mqtt.message(&summary.name, message.clone())
            {
                cx.skip((origin.unreadable)(what))?;
            }
        }
        routes.retain(|route| !self.by_id[&route.queue].is_mqtt_state);
        Ok((!routes.is_empty()).then_some(MessageRecord { message, routes }))
    }

    /// Stores the MQTT state, and lists the queues in the summary.
    pub fn finish(self, cx: &mut Context<'_>) -> Result<(), Error> {
        cx.count("messages renumbered to keep their order", self.renumbered);
        let queues = self.by_id.into_values().filter(|it| !it.is_mqtt_state);
        cx.summary.queues = queues.map(|it| it.summary).collect();
        cx.summary.queues.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(self
            .mqtt
            .finish(cx.options, &mut cx.next_id, cx.sink, &mut cx.summary)?)
    }
}

fn warn_of_limits(cx: &mut Context<'_>, QueueRecord { name, filter, .. }: &QueueRecord) {
    if name.starts_with(MIRROR_PREFIX) {
        cx.warn(format!(
            "The mirror queue {name:?} is imported, but not sent: the mirror deletes it and sends all queues again. Give the \
             mirror's target an empty data directory."
        ));
    }
    if Selector::parse(filter).is_err() {
        cx.warn(format!(
            "The filter {filter:?} of the queue {name:?} does not parse: the queue receives no new message until it is updated."
        ));
    }
}

/// The failed deliveries on an earlier node, which Artemis stores only in a property. A message in transit keeps the property.
fn take_redistributed_count(cx: &Context<'_>, message: &mut Message) -> u32 {
    let is_route = |name: &[u8]| name.starts_with(ROUTE_TO.as_bytes());
    let count = message.properties.get(REDISTRIBUTED_COUNT);
    let count = count.and_then(|it| u32::try_from(it.as_integer()?).ok());
    let Some(count) = count.filter(|_| !message.properties.has_name(is_route)) else {
        return 0;
    };
    message.properties = message.properties.without(&[REDISTRIBUTED_COUNT]).finish();
    let matches = &cx.options.settings.address_settings;
    match matches.preserves_count_for(split_fqqn(&message.address).0) {
        Some(true) => count.min(u32::MAX / 2),
        _ => 0,
    }
}
