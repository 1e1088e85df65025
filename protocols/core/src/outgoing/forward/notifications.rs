// SPDX-License-Identifier: Apache-2.0
//! The subscription of a cluster bridge to the other node's bindings, consumers and message groups.
//!
//! It is a temporary queue on that node's notification address. The operation `sendQueueInfoToQueue` puts a reset marker on
//! the queue, and behind it a notification for everything that exists already.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::message::Properties;
use hind_model::outgoing::ClusterLink;
use hind_model::protocol::Close;

use crate::client::{ConsumerWindow, SessionChannel};
use crate::codec::packet::consumer::CreateConsumer;
use crate::codec::packet::queue::{CreateQueue, QueueDetails, QueueOptions};
use crate::codec::{Dialect, Form, HeadBuilder, Message, Packet, Since, Value, text_body};
use crate::convert;
use crate::outgoing::link::{Context, failed};

/// The property of the reset marker.
const RESET: &str = "_AMQ_RESET_QUEUE_DATA";
const CONSUMER: i64 = 0;
/// The consumer's window, in bytes.
const WINDOW: i32 = 1024 * 1024;
const MULTICAST: i8 = 0;

/// The notification types that concern another node.
const TYPES: &str = "'SESSION_CREATED', 'BINDING_ADDED', 'BINDING_REMOVED', 'BINDING_UPDATED', 'CONSUMER_CREATED', \
                     'CONSUMER_CLOSED', 'PROPOSAL', 'PROPOSAL_RESPONSE', 'UNPROPOSAL'";
/// OpenWire's advisory topics stay on their node.
const ADVISORY_PREFIX: &str = "ActiveMQ.Advisory.";

/// What the subscription waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// The creation of its session.
    Session,
    /// The creation of its queue.
    Queue,
    /// The creation of its consumer.
    Consumer,
    /// The reset marker. Earlier notifications are dropped: those behind the marker repeat them.
    Reset,
    /// Further notifications.
    Subscribed,
}

/// A subscription in a session of its own, so that sends which wait for credit do not hold it up.
#[derive(Debug)]
pub(super) struct Notifications {
    pub session: SessionChannel,
    link: ClusterLink,
    queue: String,
    state: State,
    window: ConsumerWindow,
}

impl Notifications {
    pub fn new(session: SessionChannel, link: ClusterLink, queue: String) -> Self {
        Self {
            session,
            link,
            queue,
            state: State::Session,
            window: ConsumerWindow::new(WINDOW),
        }
    }

    /// Whether everything is requested, and only the reset marker is missing.
    pub fn awaits_reset(&self) -> bool {
        self.state == State::Reset
    }

    /// Takes the next step after the session was created or a request has succeeded.
    pub fn advance(&mut self, cx: &mut Context<'_>) {
        let (request, next) = match self.state {
            State::Session => (self.create_queue(), State::Queue),
            State::Queue => (self.create_consumer(), State::Consumer),
            State::Consumer => return self.request_queue_info(cx),
            State::Reset | State::Subscribed => return,
        };
        let out = &mut cx.out.bytes;
        cx.client
            .request(self.session, &request, cx.now.monotonic, out);
        self.state = next;
    }

    /// Handles a delivery that cost `size` bytes of credit. Returns the notification, from the reset marker on.
    pub fn receive(
        &mut self,
        packet: &Packet,
        size: usize,
        cx: &mut Context<'_>,
    ) -> Option<Properties> {
        if let Some(credits) = self.window.spend(size) {
            cx.client
                .grant(self.session, CONSUMER, credits, &mut cx.out.bytes);
        }
        let head = match packet {
            Packet::Receive(receive) => &receive.message.head,
            Packet::ReceiveLarge(receive) => &receive.head,
            _ => return None,
        };
        if self.awaits_reset() && head.properties().get(RESET).is_some() {
            self.state = State::Subscribed;
        }
        (self.state == State::Subscribed).then(|| {
            let address = Arc::clone(&self.link.notification_address);
            let (message, ..) =
                convert::envelope(head, address, Dialect::Artemis, &mut cx.out.scratch);
            message.properties
        })
    }

    fn create_queue(&self) -> Packet {
        Packet::CreateQueue(Box::new(CreateQueue {
            address: (*self.link.notification_address).into(),
            name: self.queue.as_str().into(),
            filter: Some(filter(&self.link).as_str().into()),
            durable: false,
            temporary: true,
            requires_response: true,
            details: Form(Some(Box::new(QueueDetails {
                auto_created: false,
                routing_type: MULTICAST,
                consumers_max: -1,
                purge_on_no_consumers: false,
                options: QueueOptions::default(),
            }))),
        }))
    }

    fn create_consumer(&self) -> Packet {
        Packet::CreateConsumer(CreateConsumer {
            id: CONSUMER,
            queue: self.queue.as_str().into(),
            filter: None,
            browse_only: false,
            requires_response: true,
            priority: Since(Some(0)),
        })
    }

    fn request_queue_info(&mut self, cx: &mut Context<'_>) {
        let out = &mut cx.out.bytes;
        cx.client
            .grant(self.session, CONSUMER, self.window.initial(), out);
        cx.client
            .send_packet(self.session, &Packet::StartSession(()), out);
        let mut head = HeadBuilder {
            address: Some((*self.link.management_address).into()),
            timestamp: cx.now.wall.cast_signed(),
            priority: 4,
            ..HeadBuilder::default()
        };
        head.properties
            .push("_AMQ_OperationName", &Value::Text("sendQueueInfoToQueue"));
        head.properties
            .push("_AMQ_ResourceName", &Value::Text("broker"));
        let parameters = [self.queue.as_str(), &self.link.address].map(Json::from);
        let request = Message {
            body: text_body(Some(&Json::List(parameters.into()).to_string())),
            head: head.finish(),
        };
        cx.client.send_message(self.session, request, 0, true, out);
        self.state = State::Reset;
    }
}

/// The end of a connection whose reset marker has not arrived. The operation has no reply queue, so its failure is silent.
pub(super) fn no_queue_info(is_hind: bool) -> Close {
    failed(match is_hind {
        true => "the node has not listed its queues within the call timeout",
        false => {
            "the node has not listed its queues within the call timeout; if it runs Hind 0.1.0, it takes no messages from \
             other nodes until it is upgraded"
        }
    })
}

/// The selector of the queue. It equals Artemis's, which operators may have seen in its management.
fn filter(link: &ClusterLink) -> String {
    let store_and_forward = format!("{}sf.", link.internal_prefix);
    let entries = link.address.split(',').filter(|it| !it.is_empty());
    let included = entries.clone().filter(|entry| !entry.starts_with('!'));
    let excluded = entries.filter_map(|entry| entry.strip_prefix('!'));
    let excluded = excluded.chain([
        &*store_and_forward,
        &link.management_address,
        ADVISORY_PREFIX,
    ]);
    let included = Vec::from_iter(included.map(|it| starts_with(it, "LIKE"))).join(" OR ");
    let excluded = Vec::from_iter(excluded.map(|it| starts_with(it, "NOT LIKE"))).join(" AND ");
    let addresses = match included.is_empty() {
        true => excluded,
        false => format!("({included}) AND ({excluded})"),
    };
    format!(
        "(_AMQ_Binding_Type <> 2 OR _AMQ_Binding_Type IS NULL) AND _AMQ_NotifType IN ({TYPES}) AND _AMQ_Distance < {} AND \
         (({addresses})) AND (_AMQ_NotifType = 'SESSION_CREATED' OR {})",
        link.max_hops,
        starts_with(&link.notification_address, "NOT LIKE"),
    )
}

fn starts_with(prefix: &str, operator: &str) -> String {
    format!(
        "(_AMQ_Address {operator} '{}%')",
        prefix.replace('\'', "''")
    )
}
