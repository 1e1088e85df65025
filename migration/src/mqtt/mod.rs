// SPDX-License-Identifier: Apache-2.0
//! The MQTT state that Artemis keeps in queues of its own: sessions, QoS 2 packet ids and retained messages.
//!
//! The importer leaves out each address and queue for which [`is_internal`] holds, and gives their live messages to
//! [`Mqtt::message`]. It passes every other queue through [`Mqtt::queue`] before it stores it.
//!
//! Only a stored session becomes a session. A client without one gets Session Present 0, as from Artemis, and finds its queue
//! when it subscribes again. Artemis stores no wills.

mod packets;
mod queues;
mod session;

#[doc(hidden)]
pub use queues::{subscription_filter, subscription_name};

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use hind_engine::journal::record::{
    ClientSessionRecord, MessageRecord, QueueRecord, Record, SubscriptionRecord,
};
use hind_model::id::{ClientSessionId, MessageId, SubscriptionId};
use hind_model::message::{Message, properties};

use crate::settings::reason;
use crate::{Options, Sink, Summary};
use packets::{Packets, packet_id};
use queues::Queues;
use session::Session;

/// The type of the record with the packet id of a message in flight (Artemis 2.56).
pub const PACKET_ID: u8 = 54;

const SESSIONS: &str = "$sys.mqtt.sessions";
/// Precedes the address of a retained message.
const RETAINED: &str = "$sys.mqtt.retain.";
/// Precedes a client id. Each message stands for a PUBREL. They are not durable, so only a page can hold one.
const RELEASES: &str = "$sys.mqtt.queue.qos2.";
/// Follows the internal naming prefix in the name of a duplicate-id cache of packet ids.
const CACHES: &str = "mqtt.qos.";

/// Whether Artemis keeps MQTT state in the address or queue of this name.
pub fn is_internal(name: &str) -> bool {
    name == SESSIONS || name.starts_with(RETAINED) || name.starts_with(RELEASES)
}

/// Whether the duplicate-id cache of this name holds packet ids.
pub(crate) fn is_packet_cache(name: &str, internal_prefix: &str) -> bool {
    let rest = name.strip_prefix(internal_prefix);
    rest.is_some_and(|it| it.starts_with(CACHES))
}

/// Collects the MQTT state of a broker.
#[derive(Debug)]
pub struct Mqtt {
    internal_prefix: Arc<str>,
    queues: Queues,
    sessions: BTreeMap<Arc<str>, Session>,
    packets: Packets,
    /// By address.
    retained: BTreeMap<Arc<str>, Arc<Message>>,
    /// The number of messages in the queue of sessions that name no client.
    strays: u64,
}

impl Mqtt {
    /// `queues` are the names of all of Artemis's queues.
    pub fn new(options: &Options, queues: impl IntoIterator<Item = Arc<str>>) -> Self {
        Self {
            internal_prefix: options.settings.cluster.internal_prefix.clone(),
            queues: Queues::new(options.settings.wildcard, queues.into_iter().collect()),
            sessions: BTreeMap::new(),
            packets: Packets::default(),
            retained: BTreeMap::new(),
            strays: 0,
        }
    }

    /// Notes an imported queue of `address`. The queue of a subscription is given the name and filter that Hind expects.
    pub fn queue(&mut self, queue: &mut QueueRecord, address: &str) {
        self.queues.add(queue, address);
    }

    /// Takes a live message of an internal queue, in the order of that queue. A large body must have gone to the sink.
    ///
    /// # Errors
    /// What is wrong with the message.
    pub fn message(&mut self, queue: &str, mut message: Arc<Message>) -> Result<(), String> {
        if let Some(address) = queue.strip_prefix(RETAINED) {
            if *message.address != *address {
                Arc::make_mut(&mut message).address = address.into();
            }
            self.retained.insert(message.address.clone(), message);
        } else if let Some(client_id) = queue.strip_prefix(RELEASES) {
            let number = message.properties.get("mqtt.message.id");
            let packet = number.and_then(|it| packet_id(it.as_integer()?));
            let missing = || format!("a PUBREL for the MQTT client {client_id:?} has no packet id");
            let packet = packet.ok_or_else(missing)?;
            self.packets.of(client_id).received.push(packet);
        } else {
            self.session(&message)?;
        }
        Ok(())
    }

    fn session(&mut self, message: &Message) -> Result<(), String> {
        let client_id = message.properties.text(properties::LAST_VALUE);
        let Some(client_id) = client_id.filter(|it| !it.is_empty()) else {
            self.strays += 1;
            return Ok(());
        };
        let malformed =
            |why: &str| format!("the session of the MQTT client {client_id:?} is malformed: {why}");
        let body = message.body.inline();
        let body = body.ok_or_else(|| malformed("it is a large message"))?;
        let session = Session::read(body).map_err(|why| malformed(&reason(why)))?;
        self.sessions.insert(client_id.into(), session);
        Ok(())
    }

    /// Takes an entry of a duplicate-id cache if it is a QoS 2 packet id (Artemis 2.56), and returns whether it was.
    pub fn duplicate_id(&mut self, address: &str, id: &[u8]) -> bool {
        let name = address.strip_prefix(&*self.internal_prefix);
        let name = name.and_then(|it| it.strip_prefix(CACHES)?.split_once('.'));
        let number = id.try_into().ok().map(i32::from_be_bytes);
        match (name, number.and_then(|it| packet_id(it.into()))) {
            (Some(("publish", client_id)), Some(packet)) => {
                self.packets.of(client_id).inbound.insert(packet);
            }
            (Some(("pubrec", client_id)), Some(packet)) => {
                self.packets.of(client_id).received.push(packet);
            }
            _ => return false,
        }
        true
    }

    /// Takes a live record of type [`PACKET_ID`] of the message journal. These come before any call of [`Mqtt::routed`].
    ///
    /// # Errors
    /// What is wrong with the record.
    pub fn packet_id(&mut self, payload: &[u8]) -> Result<(), String> {
        let result = self.packets.read_sent(payload).map_err(reason);
        result.map_err(|why| format!("the record of an MQTT packet id is malformed: {why}"))
    }

    /// Notes a message that goes to the journal, in case it is in flight to an MQTT client or on its publisher's own queue.
    /// `original` is its id in Artemis.
    pub fn routed(&mut self, original: MessageId, record: &MessageRecord) {
        self.packets.routed(original, record);
        self.queues.routed(record);
    }

    /// Stores the sessions and retained messages, after all queues and messages. `next_id` is the lowest unused id.
    ///
    /// # Errors
    /// The sink fails.
    pub fn finish(
        mut self,
        options: &Options,
        next_id: &mut u64,
        sink: &mut dyn Sink,
        summary: &mut Summary,
    ) -> io::Result<()> {
        let subscriptions = self.sessions.values().map(|it| it.subscriptions.len());
        let counts = [
            ("MQTT sessions", self.sessions.len() as u64),
            ("MQTT subscriptions", subscriptions.sum::<usize>() as u64),
            ("retained messages", self.retained.len() as u64),
        ];
        summary.counts.extend(counts.iter().filter(|it| it.1 > 0));
        for (client_id, session) in std::mem::take(&mut self.sessions) {
            let record = ClientSessionRecord {
                id: ClientSessionId(*next_id),
                client_id,
                expiry: session.expiry,
                left: options.now.max(1),
                will: None,
                sent: Vec::new(),
                received: Vec::new(),
                inbound: Vec::new(),
            };
            *next_id += 1 + session.subscriptions.len() as u64;
            let records = self.records(record, session, summary);
            records.into_iter().try_for_each(|it| sink.record(it))?;
        }
        self.warn(&mut summary.warnings);
        for message in self.retained.into_values() {
            let routes = Default::default();
            sink.record(Record::Retained(MessageRecord { message, routes }))?;
        }
        Ok(())
    }

    /// The records of a session and of its subscriptions, whose ids follow the session's.
    fn records(
        &mut self,
        mut record: ClientSessionRecord,
        session: Session,
        summary: &mut Summary,
    ) -> Vec<Record> {
        let mut records = Vec::new();
        let mut sources = Vec::new();
        for (id, subscription) in (record.id.0 + 1..).zip(session.subscriptions) {
            let source = self.queues.claim(&record.client_id, &subscription.filter);
            if let Some(queue) = &source.stranded {
                summary.warnings.push(format!(
                    "The subscription {:?} of the MQTT client {:?} reads another queue in Hind: move the messages of {queue:?} to it once the client has connected, and delete that queue.",
                    subscription.filter, record.client_id
                ));
            }
            if subscription.no_local && !source.is_shared {
                let removals = self.queues.remove_echoes(&source, &record.client_id);
                if let Ok(at) = summary
                    .queues
                    .binary_search_by(|it| it.name.cmp(&source.name))
                {
                    summary.queues[at].messages -= removals.len() as u64;
                }
                records.extend(removals);
            }
            let qos = subscription.qos;
            records.push(Record::Subscription(SubscriptionRecord {
                id: SubscriptionId(id),
                session: record.id,
                queue: source.name.clone(),
                shared: source.is_shared,
                subscription,
                owed: None,
            }));
            sources.push((source, qos));
        }
        self.packets.fill(&mut record, |queue| {
            let mut all = sources.iter();
            let found = all.find(|(source, _)| self.queues.reads(source, queue));
            found.map(|(_, qos)| *qos)
        });
        records.insert(0, Record::ClientSession(record));
        records
    }

    /// Warns of what belongs to no session.
    fn warn(&self, warnings: &mut Vec<String>) {
        let unclaimed = self.queues.unclaimed();
        if let Some(first) = unclaimed.first() {
            warnings.push(format!(
                "Artemis has stored no session for {} of the MQTT subscription queues, such as {first:?}: a client gets their messages when it subscribes again. Delete those of clients with clean sessions, which Hind would keep.",
                unclaimed.len()
            ));
        }
        if let count @ 1.. = self.packets.left() {
            warnings.push(format!(
                "{count} of the MQTT packet ids are not imported: their clients have no stored session, and start a new one."
            ));
        }
        if let count @ 1.. = self.strays {
            warnings.push(format!(
                "{count} of the messages in {SESSIONS} name no client and are not imported; Artemis ignores them too."
            ));
        }
    }
}
