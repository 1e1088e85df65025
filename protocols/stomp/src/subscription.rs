// SPDX-License-Identifier: Apache-2.0
//! A connection's subscriptions: one engine consumer for each subscription id, with its ack mode and credit.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::address::subscription_name;
use hind_model::command::{
    ConsumerOpen, Credit, Deliveries, Outcome, Settle, Settling, Subscription as SubscriptionQueue,
};
use hind_model::event::Refusal;
use hind_model::history::stream::CONSUMER;
use hind_model::id::{ConsumerId, DeliveryId, MessageId, SessionId, Ticket, TransactionId};
use hind_model::text::shortened;

use crate::codec::{ClientCommand, Frame, Version};
use crate::destination::{Destination, routing_type};
use crate::fault::Fault;
use crate::options::Options;
use crate::unsettled::{Settled, Unsettled};
use crate::{refusal, stream};

const CLAUSE: &str = "STOMP 1.2 §SUBSCRIBE";

/// The default window in ack mode auto, replenished as deliveries are written. Artemis has no limit there; this one bounds
/// the output that waits for a slow reader.
const AUTO_WINDOW_BYTES: i64 = 256 * 1024;

/// How a client acknowledges deliveries [1.2 §SUBSCRIBE ack Header].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AckMode {
    /// No acknowledgement: a message is consumed when it is sent.
    Auto,
    /// An acknowledgement covers the message and all earlier ones.
    Client,
    /// An acknowledgement covers one message.
    ClientIndividual,
}

/// A consumer's credit window. `returned` counts bytes that were sent in ack mode auto and not yet returned as credit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Window {
    Unlimited,
    Messages(i64),
    Bytes { size: i64, returned: i64 },
}

impl Window {
    fn of_bytes(bytes: i64) -> Self {
        match bytes {
            0 => Self::Messages(1),
            size if size < 0 => Self::Unlimited,
            size => Self::Bytes { size, returned: 0 },
        }
    }

    fn first_credit(self) -> Credit {
        match self {
            Self::Unlimited => Credit {
                messages: Credit::UNLIMITED,
                bytes: Credit::UNLIMITED,
            },
            Self::Messages(count) => Credit::messages(count),
            Self::Bytes { size, .. } => Credit::bytes(size),
        }
    }

    /// The credit for acknowledged deliveries. It is returned at once: the next MESSAGE carries the TCP acknowledgement for
    /// which the client's next small ACK would otherwise wait (Nagle's algorithm).
    fn replenish(self, settled: Settled) -> Option<Credit> {
        let credit = match self {
            Self::Unlimited => return None,
            Self::Messages(_) => Credit {
                messages: i64::try_from(settled.messages).unwrap_or(i64::MAX),
                bytes: 0,
            },
            Self::Bytes { .. } => Credit {
                messages: 0,
                bytes: i64::try_from(settled.bytes).unwrap_or(i64::MAX),
            },
        };
        (settled.messages > 0).then_some(credit)
    }

    /// The credit for a delivery in ack mode auto, returned once a quarter of the window has accumulated. The other three
    /// quarters keep messages flowing, and the engine gets fewer commands.
    fn replenish_in_bulk(&mut self, settled: Settled) -> Option<Credit> {
        let credit = self.replenish(settled)?;
        match self {
            Self::Unlimited | Self::Messages(_) => Some(credit),
            Self::Bytes { size, returned } => {
                *returned = returned.saturating_add(credit.bytes);
                (*returned > *size / 4).then(|| Credit {
                    messages: 0,
                    bytes: std::mem::take(returned),
                })
            }
        }
    }
}

/// One subscription.
#[derive(Debug)]
pub(crate) struct Subscription {
    /// The client's id for it.
    pub id: String,
    /// The routing type that `subscription-type` or the destination's prefix selects.
    pub routing: Option<RoutingType>,
    destination: String,
    durable_queue: Option<Arc<str>>,
    ack: AckMode,
    window: Window,
    unsettled: Unsettled,
}

impl Subscription {
    /// Whether the ack mode is auto.
    pub fn is_auto(&self) -> bool {
        self.ack == AckMode::Auto
    }

    /// Records a delivery that awaits an acknowledgement.
    pub fn sent(&mut self, delivery: DeliveryId, message: MessageId, bytes: u64) {
        self.unsettled.sent(delivery, message, bytes);
    }

    /// Counts a delivery in ack mode auto, and returns any credit that is due.
    pub fn auto_acknowledged(&mut self, bytes: u64) -> Option<Credit> {
        self.window
            .replenish_in_bulk(Settled { messages: 1, bytes })
    }

    /// Returns the credit for a delivery that will not be sent.
    pub fn lost(&mut self, bytes: u64) -> Option<Credit> {
        self.window.replenish(Settled { messages: 1, bytes })
    }

    /// Settles a message. Returns the settlement for the engine and the credit, or `None` if the message is not unsettled.
    fn settle(
        &mut self,
        message: MessageId,
        outcome: Outcome,
        transaction: Option<TransactionId>,
    ) -> Option<(Settle, Option<Credit>)> {
        let delivery = self.unsettled.delivery(message)?;
        let (deliveries, settled) = match self.ack {
            AckMode::Client => (
                Deliveries::UpTo(delivery),
                self.unsettled.settle_up_to(delivery),
            ),
            AckMode::ClientIndividual | AckMode::Auto => {
                (Deliveries::One(delivery), self.unsettled.settle(delivery))
            }
        };
        let settle = Settle {
            deliveries,
            outcome,
            transaction,
            ticket: None,
        };
        Some((settle, self.window.replenish(settled)))
    }
}

/// The effect of an ACK or NACK.
#[derive(Debug)]
pub(crate) struct Acknowledgement {
    pub consumer: ConsumerId,
    /// The deliveries and their outcome. The caller sets the ticket.
    pub settle: Settle,
    /// The credit to return to the engine.
    pub credit: Option<Credit>,
}

/// The effect of an UNSUBSCRIBE.
#[derive(Debug, Default)]
pub(crate) struct Removal {
    /// The consumer to close.
    pub consumer: Option<ConsumerId>,
    /// The durable subscription's queue, to be deleted.
    pub queue: Option<Arc<str>>,
}

/// All subscriptions of a connection.
///
/// *Invariants*: `by_id` and `by_consumer` hold the same subscriptions; a consumer's number is never used twice.
#[derive(Debug, Default)]
pub(crate) struct Subscriptions {
    by_id: BTreeMap<String, ConsumerId>,
    by_consumer: BTreeMap<ConsumerId, Subscription>,
    last: u64,
}

impl Subscriptions {
    /// The most subscriptions of one connection.
    const OPEN: usize = 10_000;

    /// Handles SUBSCRIBE [1.2 §SUBSCRIBE]. The caller sets the ticket of the result.
    pub fn open(
        &mut self,
        frame: &Frame<'_>,
        options: &Options,
        client_id: Option<&str>,
        session: SessionId,
    ) -> Result<(ConsumerId, ConsumerOpen), Fault> {
        let destination = frame
            .header("destination")
            .ok_or_else(missing_destination)?;
        let id = frame
            .header("id")
            .map_or_else(|| default_id(destination), str::to_owned);
        if self.by_id.contains_key(&id) {
            return Err(Fault::violation(
                "STOMP 1.2 §SUBSCRIBE id Header",
                format!("AMQ339016: Error creating subscription {id}"),
                format!("There already is a subscription with the id {id} on this connection."),
            ));
        }
        if self.by_id.len() == Self::OPEN {
            return Err(Fault::limit("subscriptions", Self::OPEN));
        }
        let mut resolved = Destination::resolve(destination, options);
        let is_stream = stream::resolve(frame, &mut resolved).map_err(|it| refusal::fault(&it))?;
        let mut subscription = subscription(frame, id.clone(), &resolved, options, client_id)?;
        if is_stream && subscription.durable_queue.is_some() {
            let why = format!("a stream has no durable subscriptions; use {CONSUMER}");
            return Err(refusal::fault(&Refusal::InvalidStream(why)));
        }
        if (is_stream || destination.starts_with("/amq/queue/")) && !subscription.is_auto() {
            subscription.window = prefetch(frame)?.unwrap_or(subscription.window);
        }
        self.last += 1;
        let consumer = ConsumerId(self.last);
        let open = consumer_open(frame, &subscription, resolved, session);
        self.by_id.insert(id, consumer);
        self.by_consumer.insert(consumer, subscription);
        Ok((consumer, open))
    }

    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// The oldest unacknowledged delivery of each subscription that has one.
    pub fn oldest_unacknowledged(&self) -> impl Iterator<Item = (ConsumerId, DeliveryId)> {
        let all = self.by_consumer.iter();
        all.filter_map(|(consumer, open)| Some((*consumer, open.unsettled.oldest()?)))
    }

    /// The subscription of a consumer, if it is still open.
    pub fn of(&mut self, consumer: ConsumerId) -> Option<&mut Subscription> {
        self.by_consumer.get_mut(&consumer)
    }

    /// UNSUBSCRIBE [1.2 §UNSUBSCRIBE]: by id, by destination as in 1.0, or by the name of a durable subscription, which
    /// is then deleted.
    pub fn remove(
        &mut self,
        frame: &Frame<'_>,
        version: Version,
        client_id: Option<&str>,
    ) -> Result<Removal, Fault> {
        let queue = durable_queue(frame, client_id)?;
        let consumer = match (frame.header("id"), frame.header("destination"), &queue) {
            (Some(id), _, None) => Some(self.named(id)?),
            // Since 1.1 the frame must have an id, even if the client has left the subscription.
            (Some(id), _, Some(_)) => self.by_id.get(id).copied(),
            (None, _, Some(queue)) => self.find(|open| open.durable_queue.as_ref() == Some(queue)),
            (None, Some(destination), None) => Some(
                self.by_id
                    .get(&default_id(destination))
                    .copied()
                    .or_else(|| self.find(|open| open.destination == destination))
                    .ok_or_else(|| not_subscribed(destination))?,
            ),
            (None, None, None) => return Err(missing_id(version)),
        };
        if let Some(open) = consumer.and_then(|consumer| self.by_consumer.remove(&consumer)) {
            self.by_id.remove(&open.id);
        }
        Ok(Removal { consumer, queue })
    }

    /// ACK or NACK [1.2 §ACK, §NACK].
    pub fn acknowledge(
        &mut self,
        frame: &Frame<'_>,
        version: Version,
        transaction: Option<TransactionId>,
    ) -> Result<Acknowledgement, Fault> {
        let id = self.acknowledged_id(frame, version)?;
        let outcome = match frame.command {
            ClientCommand::Nack => Outcome::Failed,
            _ => Outcome::Accepted,
        };
        parse_message_id(id)
            .and_then(|(consumer, message)| {
                let subscription = self.by_consumer.get_mut(&consumer)?;
                let (settle, credit) = subscription.settle(message, outcome, transaction)?;
                Some(Acknowledgement { consumer, settle, credit })
            })
            .ok_or_else(|| {
                Fault::violation(
                    "STOMP 1.2 §ACK",
                    format!("AMQ339025: failed to ack because no message with id: {}", truncated(id)),
                    "No unacknowledged message has this id: it was never sent or is already acknowledged, or its \
                     subscription is closed or in ack mode auto.",
                )
            })
    }

    /// The id of the message that an ACK or NACK refers to: its `id` header in 1.2, and `message-id` before.
    fn acknowledged_id<'a>(&self, frame: &Frame<'a>, version: Version) -> Result<&'a str, Fault> {
        const MISSING: &str = "AMQ339039: No id header in ACK/NACK frame.";
        if version >= Version::V1_2 {
            return frame
                .header("id")
                .ok_or_else(|| Fault::violation("STOMP 1.2 §ACK", MISSING, MISSING));
        }
        let id = frame.header("message-id").ok_or_else(|| {
            Fault::violation(
                "STOMP 1.1 §ACK",
                MISSING,
                "The header message-id is missing.",
            )
        })?;
        match frame.header("subscription") {
            Some(subscription) => self.check_subscription(id, subscription)?,
            None if version == Version::V1_0 => {}
            None => {
                let text = "AMQ339037: Must specify the subscription's id";
                return Err(Fault::violation("STOMP 1.1 §ACK", text, text));
            }
        }
        Ok(id)
    }

    fn check_subscription(&self, id: &str, named: &str) -> Result<(), Fault> {
        let sent_to =
            parse_message_id(id).and_then(|(consumer, _)| self.by_consumer.get(&consumer));
        match sent_to {
            Some(subscription) if subscription.id != named => Err(Fault::violation(
                "STOMP 1.1 §ACK",
                format!(
                    "AMQ339026: subscription id {} does not match {}",
                    truncated(named),
                    subscription.id
                ),
                "The message was sent to another subscription.",
            )),
            _ => Ok(()),
        }
    }

    fn named(&self, id: &str) -> Result<ConsumerId, Fault> {
        self.by_id
            .get(id)
            .copied()
            .ok_or_else(|| not_subscribed(id))
    }

    fn find(&self, matches: impl Fn(&Subscription) -> bool) -> Option<ConsumerId> {
        self.by_consumer
            .iter()
            .find(|(_, open)| matches(open))
            .map(|(consumer, _)| *consumer)
    }
}

fn subscription(
    frame: &Frame<'_>,
    id: String,
    destination: &Destination,
    options: &Options,
    client_id: Option<&str>,
) -> Result<Subscription, Fault> {
    let ack = ack_mode(frame);
    let routing = match frame.header("subscription-type") {
        Some(value) => Some(routing_type("subscription-type", value)?),
        None => destination.routing,
    };
    Ok(Subscription {
        id,
        routing,
        destination: frame.header("destination").unwrap_or_default().to_owned(),
        durable_queue: match routing {
            // A durable name means nothing for a queue.
            Some(RoutingType::Anycast) if client_id.is_none() => None,
            _ => durable_queue(frame, client_id)?,
        },
        ack,
        window: window(frame, ack, options)?,
        unsettled: Unsettled::default(),
    })
}

fn consumer_open(
    frame: &Frame<'_>,
    subscription: &Subscription,
    destination: Destination,
    session: SessionId,
) -> ConsumerOpen {
    let no_local = frame
        .header("no-local")
        .or_else(|| frame.header("activemq.noLocal"));
    ConsumerOpen {
        session,
        address: destination.address,
        routing: subscription.routing,
        subscription: match &subscription.durable_queue {
            // As in Artemis, a client that reconnects before its old connection has timed out shares the queue with it.
            Some(queue) => SubscriptionQueue::Named {
                queue: Arc::clone(queue),
                durable: true,
                shared: true,
            },
            None => SubscriptionQueue::Temporary,
        },
        selector: frame.header("selector").unwrap_or_default().to_owned(),
        browse: false,
        no_local: no_local.is_some_and(|value| value.eq_ignore_ascii_case("true")),
        priority: 0,
        credit: subscription.window.first_credit(),
        settling: Settling::ByDelivery,
        retained: false,
        kept: None,
        ticket: Ticket(0),
    }
}

/// As in Artemis, a mode that is not known waits for acknowledgements, so that no message is lost.
fn ack_mode(frame: &Frame<'_>) -> AckMode {
    let mode = frame.header("ack").unwrap_or("auto").trim();
    match &*mode.to_ascii_lowercase().replace('_', "-") {
        "auto" => AckMode::Auto,
        "client-individual" => AckMode::ClientIndividual,
        _ => AckMode::Client,
    }
}

fn window(frame: &Frame<'_>, ack: AckMode, options: &Options) -> Result<Window, Fault> {
    for name in ["consumer-window-size", "activemq.prefetchSize"] {
        if let Some(value) = frame.header(name) {
            let bytes = value.trim().parse().map_err(|_| {
                Fault::header_value(CLAUSE, name, value, "a number of bytes, 0 or -1")
            })?;
            return Ok(Window::of_bytes(bytes));
        }
    }
    Ok(match ack {
        AckMode::Auto => Window::of_bytes(AUTO_WINDOW_BYTES),
        AckMode::Client | AckMode::ClientIndividual => {
            Window::of_bytes(options.consumer_window_bytes)
        }
    })
}

/// The window that RabbitMQ's `prefetch-count` asks for. As in Artemis, other subscriptions ignore that header.
fn prefetch(frame: &Frame<'_>) -> Result<Option<Window>, Fault> {
    const NAME: &str = "prefetch-count";
    let Some(value) = frame.header(NAME) else {
        return Ok(None);
    };
    Ok(Some(match value.trim().parse::<u32>() {
        Ok(0) => Window::Unlimited,
        Ok(count) => Window::Messages(count.into()),
        Err(_) => {
            return Err(Fault::header_value(
                CLAUSE,
                NAME,
                value,
                "a number of messages",
            ));
        }
    }))
}

/// The queue of a durable subscription: `<client-id>.<name>`, as in Artemis.
fn durable_queue(frame: &Frame<'_>, client_id: Option<&str>) -> Result<Option<Arc<str>>, Fault> {
    let name = [
        "durable-subscription-name",
        "durable-subscriber-name",
        "activemq.subscriptionName",
    ]
    .into_iter()
    .find_map(|header| frame.header(header));
    match (name, client_id) {
        (None, _) => Ok(None),
        (Some(name), Some(_)) => Ok(Some(subscription_name::unescaped(client_id, name).into())),
        (Some(""), None) => Ok(None),
        (Some(_), None) => {
            let text = "AMQ339027: Cannot create a subscriber on the durable subscription if the client-id of the \
                        connection is not set";
            Err(Fault::violation("Artemis manual §STOMP", text, text))
        }
    }
}

fn default_id(destination: &str) -> String {
    format!("subscription/{destination}")
}

/// Parses a message id of the form `<consumer>,<message>`.
fn parse_message_id(id: &str) -> Option<(ConsumerId, MessageId)> {
    let (consumer, message) = id.split_once(',')?;
    Some((
        ConsumerId(consumer.parse().ok()?),
        MessageId(message.parse().ok()?),
    ))
}

fn missing_destination() -> Fault {
    let text = "AMQ339015: Client must set destination or id header to a SUBSCRIBE command";
    Fault::violation(CLAUSE, text, "The header destination is missing.")
}

fn missing_id(version: Version) -> Fault {
    let text = match version {
        Version::V1_0 => {
            "AMQ339035: Must specify the subscription's id or the destination you are unsubscribing from"
        }
        _ => "AMQ339037: Must specify the subscription's id",
    };
    Fault::violation("STOMP 1.2 §UNSUBSCRIBE", text, text)
}

fn not_subscribed(what: &str) -> Fault {
    Fault::violation(
        "STOMP 1.2 §UNSUBSCRIBE",
        format!("AMQ339017: Error unsubscribing {}", truncated(what)),
        "There is no such subscription on this connection.",
    )
}

fn truncated(text: &str) -> String {
    shortened(text, 128).into_owned()
}
