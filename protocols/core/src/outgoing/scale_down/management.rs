// SPDX-License-Identifier: Apache-2.0
//! Management requests to the target of a scale-down, and their replies, which arrive in order on a temporary queue.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::command::CreateQueue;
use hind_model::json::Json;
use hind_model::protocol::Close;
use hind_model::scale_down::DuplicateIds;

use crate::client::{ConsumerWindow, SessionChannel};
use crate::codec::packet::consumer::CreateConsumer;
use crate::codec::packet::queue::{self, QueueDetails, QueueOptions};
use crate::codec::{Body, Form, HeadBuilder, Message, Packet, Since, Value, text_body};
use crate::outgoing::link::{Context, failed};

const CONSUMER: i64 = 0;
/// The consumer's window, in bytes.
const WINDOW: i32 = 1024 * 1024;
const MULTICAST: i8 = 0;
/// The most characters of the target's reason for a failure.
const REASON_MAX: usize = 1_000;

/// What a request is for.
#[derive(Debug)]
pub(in crate::outgoing) enum Purpose {
    NodeId,
    Create(Arc<CreateQueue>),
    /// An existing queue of that name may be on another address, or be disabled. Messages for it would be confirmed and dropped.
    Address(Arc<CreateQueue>),
    Enabled(Arc<CreateQueue>),
    QueueId(Arc<CreateQueue>),
    /// Artemis and Hind 0.2.0 confirm a message that a full address drops.
    FullPolicy(Arc<CreateQueue>),
    /// The address would drop. The request succeeds on a Hind that pages moved messages instead.
    Release(Arc<CreateQueue>),
    DuplicateIds,
    Bindings,
    /// This attribute of the broker.
    Attribute(&'static str),
    /// Only as a result: a request about this queue has failed, for this reason.
    Failed(Arc<CreateQueue>, String),
}

/// Why the messages of a queue are not sent to an address that may drop them.
pub(super) fn drop_fault(queue: &CreateQueue) -> String {
    format!(
        "the target would discard messages unnoticed if its address {} were full; set that address's policy to PAGE or FAIL \
         for the scale-down",
        queue.address
    )
}

/// Whether the result of [`Purpose::FullPolicy`] has a policy `DROP`.
pub(super) fn may_drop(result: &Json) -> bool {
    let settings = result.as_text().and_then(|it| Json::parse(it).ok());
    let policies = [
        "addressFullMessagePolicy",
        "pageFullMessagePolicy",
        "diskFullMessagePolicy",
    ];
    let policy = |name| settings.as_ref()?.get(name)?.as_text();
    policies
        .into_iter()
        .any(|name| policy(name) == Some("DROP"))
}

/// A session of its own for management.
#[derive(Debug)]
pub(in crate::outgoing) struct Management {
    pub session: SessionChannel,
    address: Arc<str>,
    reply_queue: String,
    window: ConsumerWindow,
    unanswered: VecDeque<Purpose>,
}

impl Management {
    pub fn new(session: SessionChannel, address: Arc<str>, unique: &str) -> Self {
        Self {
            session,
            reply_queue: format!("{address}.{unique}"),
            address,
            window: ConsumerWindow::new(WINDOW),
            unanswered: VecDeque::new(),
        }
    }

    /// The number of requests without a reply.
    pub fn unanswered(&self) -> usize {
        self.unanswered.len()
    }

    /// Creates the reply queue and its consumer in the new session, and asks for the node id.
    pub fn open(&mut self, cx: &mut Context<'_>) {
        let name = || self.reply_queue.as_str().into();
        let queue = Packet::CreateQueue(Box::new(queue::CreateQueue {
            address: name(),
            name: name(),
            filter: None,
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
        }));
        let consumer = Packet::CreateConsumer(CreateConsumer {
            id: CONSUMER,
            queue: name(),
            filter: None,
            browse_only: false,
            requires_response: true,
            priority: Since(Some(0)),
        });
        let (session, out) = (self.session, &mut cx.out.bytes);
        cx.client.request(session, &queue, cx.now.monotonic, out);
        cx.client.request(session, &consumer, cx.now.monotonic, out);
        cx.client
            .grant(session, CONSUMER, self.window.initial(), out);
        cx.client
            .send_packet(session, &Packet::StartSession(()), out);
        self.ask(Purpose::NodeId, "broker", "nodeID", None, cx);
    }

    /// Creates a queue and its address, unless they exist.
    pub fn create_queue(&mut self, queue: &Arc<CreateQueue>, cx: &mut Context<'_>) {
        let parameters = vec![configuration(queue).to_string().into(), true.into()];
        self.ask(
            Purpose::Create(Arc::clone(queue)),
            "broker",
            "createQueue",
            Some(parameters),
            cx,
        );
    }

    /// Asks whether a queue can take messages, and for its id.
    pub fn find_queue(&mut self, queue: &Arc<CreateQueue>, cx: &mut Context<'_>) {
        let (resource, queue) = (format!("queue.{}", queue.queue), || Arc::clone(queue));
        self.ask(Purpose::Address(queue()), &resource, "address", None, cx);
        self.ask(Purpose::Enabled(queue()), &resource, "enabled", None, cx);
        self.ask(Purpose::QueueId(queue()), &resource, "ID", None, cx);
    }

    /// Asks for the settings of a queue's address.
    pub fn find_policy(&mut self, queue: &Arc<CreateQueue>, cx: &mut Context<'_>) {
        let (purpose, address) = (
            Purpose::FullPolicy(Arc::clone(queue)),
            (&queue.address).into(),
        );
        self.ask(
            purpose,
            "broker",
            "getAddressSettingsAsJSON",
            Some(vec![address]),
            cx,
        );
    }

    /// Calls an operation that Hind has had since 0.3.0.
    pub fn find_release(&mut self, queue: Arc<CreateQueue>, cx: &mut Context<'_>) {
        self.ask(
            Purpose::Release(queue),
            "broker",
            "listClusterNodes",
            Some(Vec::new()),
            cx,
        );
    }

    /// Adds ids to a duplicate cache. Hind takes the bytes of an id as a list of numbers. Artemis takes a string, and compares its
    /// bytes with the UTF-16 of a text id; only ASCII survives that.
    pub fn remember(&mut self, ids: &DuplicateIds, cx: &mut Context<'_>) {
        let is_hind = cx.client.hind_node_id().is_some();
        let encoded = |id: &[u8]| match is_hind {
            true => Some(Json::List(
                id.iter().map(|it| Json::Number((*it).into())).collect(),
            )),
            false => {
                let utf16 = id.iter().flat_map(|it| [char::from(*it), '\0']);
                id.is_ascii().then(|| String::from_iter(utf16).into())
            }
        };
        let list = ids.ids.iter().filter_map(|id| encoded(id)).collect();
        let parameters = Some(vec![(&ids.cache).into(), Json::List(list)]);
        self.ask(
            Purpose::DuplicateIds,
            "broker",
            "updateDuplicateIdCache",
            parameters,
            cx,
        );
    }

    /// Asks for the names of the queues and diverts of an address.
    pub fn list_bindings(&mut self, address: &str, cx: &mut Context<'_>) {
        let resource = format!("address.{address}");
        self.ask(Purpose::Bindings, &resource, "bindingNames", None, cx);
    }

    /// Reads an attribute of the broker.
    pub fn read_attribute(&mut self, name: &'static str, cx: &mut Context<'_>) {
        self.ask(Purpose::Attribute(name), "broker", name, None, cx);
    }

    /// Calls the operation `name`, or without `parameters` reads the attribute.
    fn ask(
        &mut self,
        purpose: Purpose,
        resource: &str,
        name: &str,
        parameters: Option<Vec<Json>>,
        cx: &mut Context<'_>,
    ) {
        let mut head = HeadBuilder {
            address: Some((*self.address).into()),
            timestamp: cx.now.wall.cast_signed(),
            priority: 4,
            ..HeadBuilder::default()
        };
        let kind = if parameters.is_some() {
            "_AMQ_OperationName"
        } else {
            "_AMQ_Attribute"
        };
        head.properties
            .push("_AMQ_ResourceName", &Value::Text(resource));
        head.properties.push(kind, &Value::Text(name));
        head.properties
            .push("JMSReplyTo", &Value::Text(&self.reply_queue));
        let body = parameters.map(|it| text_body(Some(&Json::List(it).to_string())));
        let request = Message {
            body: body.unwrap_or_default(),
            head: head.finish(),
        };
        cx.client
            .send_message(self.session, request, 0, true, &mut cx.out.bytes);
        self.unanswered.push_back(purpose);
    }

    /// Handles a delivery that cost `size` bytes of credit, and returns the result of the oldest request.
    ///
    /// # Errors
    /// A request that is about no queue has failed, or the delivery is no reply.
    pub fn receive(
        &mut self,
        packet: &Packet,
        size: usize,
        cx: &mut Context<'_>,
    ) -> Result<(Purpose, Json), Close> {
        if let Some(credits) = self.window.spend(size) {
            cx.client
                .grant(self.session, CONSUMER, credits, &mut cx.out.bytes);
        }
        let (Packet::Receive(reply), Some(purpose)) = (packet, self.unanswered.pop_front()) else {
            return Err(failed("unexpected message on the management reply queue"));
        };
        let text = match reply.message.view() {
            Body::Text(Some(text)) => text.to_text_lossy(),
            _ => String::new(),
        };
        let list = Json::parse(&text).unwrap_or(Json::Null);
        let result = list.at(0).cloned().unwrap_or(Json::Null);
        let succeeded = reply
            .message
            .head
            .properties()
            .get("_AMQ_OperationSucceeded");
        if succeeded == Some(Value::Boolean(true)) {
            return Ok((purpose, result));
        }
        let reason = hind_model::text::shortened(&result.to_word(), REASON_MAX).into_owned();
        let end = |what| Err(failed(format!("the target {what}: {reason}")));
        let (reason, queue) = match purpose {
            Purpose::NodeId => return end("does not state its node id"),
            Purpose::DuplicateIds => return end("refused duplicate ids"),
            Purpose::Bindings => return end("does not list its bindings"),
            Purpose::Attribute(_) => return end("does not state its readiness"),
            Purpose::Release(it) => (drop_fault(&it), it),
            Purpose::FullPolicy(it) => (
                format!("the target does not state its address settings: {reason}"),
                it,
            ),
            Purpose::Create(it)
            | Purpose::Address(it)
            | Purpose::Enabled(it)
            | Purpose::QueueId(it)
            | Purpose::Failed(it, _) => (
                format!("cannot create queue {} at the target: {reason}", it.queue),
                it,
            ),
        };
        Ok((Purpose::Failed(queue, reason), Json::Null))
    }
}

/// A queue as Artemis's `QueueConfiguration`. What is left out follows the target's address settings.
fn configuration(queue: &CreateQueue) -> Json {
    let options = &queue.options;
    let limit = |limit: Option<u64>| limit.map_or(Json::Number(-1), Json::from);
    let routing = queue.routing.map(RoutingType::word);
    let members = [
        ("name", (&queue.queue).into()),
        ("address", (&queue.address).into()),
        ("routing-type", routing.into()),
        (
            "filter-string",
            Some(queue.filter.as_str())
                .filter(|it| !it.is_empty())
                .into(),
        ),
        ("durable", queue.durable.into()),
        ("auto-created", queue.auto_created.into()),
        ("auto-create-address", true.into()),
        ("hind-draining", queue.shared.then_some(true).into()),
        ("purge-on-no-consumers", false.into()),
        (
            "max-consumers",
            options
                .max_consumers
                .map(|it| limit(it.map(u64::from)))
                .into(),
        ),
        ("exclusive", options.exclusive.into()),
        ("last-value", options.last_value.into()),
        (
            "last-value-key",
            options
                .last_value_key
                .as_ref()
                .and_then(Option::as_ref)
                .into(),
        ),
        ("non-destructive", options.non_destructive.into()),
        ("ring-size", options.ring_size.map(limit).into()),
        ("auto-delete", options.auto_delete.flatten().into()),
    ];
    Json::object(members.into_iter().filter(|(_, it)| *it != Json::Null))
}
