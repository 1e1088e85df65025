// SPDX-License-Identifier: Apache-2.0
//! Attaching a link: the sequence of engine requests between the client's attach frame and the broker's [AMQP 2.6.3].

mod federated;
mod reply;
mod stream_source;

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::QUALIFIER;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, CreateQueue, Credit, ResourceCommand, Settling,
    Subscription,
};
use hind_model::event::{AddressFacts, QueueFacts, Refusal};
use hind_model::id::TransactionId;
use hind_model::selector::no_local;
use hind_model::site::SiteCommand;
use hind_model::site::mirror::is_mirror_queue;
use hind_model::terminus::{End, Expiry, Resumed};

use crate::codec::{self, Map, Performative, Role, Symbols, TargetOrCoordinator, Value};
use crate::context::Context;
use crate::endpoint::Endpoint;
use crate::fault::{Fault, Scope, condition};
use crate::filter::Filters;
pub(crate) use crate::link::attach::reply::send_refusal;
use crate::link::receiver::Receiver;
use crate::link::resume;
use crate::link::sender::{RequestedCredit, Sender};
use crate::refusal;
use crate::site::mirror;
use crate::site::served::Served;
use crate::subscription;
use crate::terminus::{Node, wanted_routing};

/// A filter that no message passes. A dynamic topic is created together with a queue, which must stay empty.
const MATCH_NOTHING: &str = "_AMQX=-1";

/// A link that the client has attached and the engine has not set up yet.
#[derive(Debug)]
pub(crate) struct Attaching {
    /// The encoded attach performative, which is decoded again for the reply.
    encoded: Bytes,
    step: AwaitedReply,
    /// The credit that the client has granted meanwhile.
    pub requested: Option<RequestedCredit>,
    /// Set if the client has detached the link meanwhile, to the frame's `closed` flag.
    pub detached: Option<bool>,
    /// The transaction in which the link's messages are to be acquired.
    pub acquires: Option<TransactionId>,
    /// A violation by the client meanwhile, which is reported after the broker's attach.
    pub fault: Option<Fault>,
    /// The address of the dynamic node that was created for the link.
    dynamic: Option<Arc<str>>,
    /// How long the terminus is retained after a detach, if the link can be resumed.
    expiry: Option<Expiry>,
    /// The state of the retained terminus.
    pub resumed: Option<Resumed>,
    /// Set for a link of another site's federation.
    pub served: Option<Served>,
    /// No queue was created for that link.
    pub is_served_as_found: bool,
    /// The node id of the source, if it is the link of a mirror.
    mirror: Option<Arc<str>>,
    /// The source is a history.
    is_stream: bool,
}

/// The engine request whose reply the link waits for.
#[derive(Debug)]
enum AwaitedReply {
    /// Checking that messages can be sent to the node.
    Target(Node),
    /// Resuming the retained target.
    RetainedTarget(Node),
    /// Creating a dynamic node to send to.
    DynamicTarget(Node),
    /// Creating a dynamic node to consume from.
    DynamicSource(Box<ConsumerOpen>),
    /// Creating the queue for a federation's link.
    Federated(Box<ConsumerOpen>),
    /// Looking up a subscription by the link's name.
    Lookup(Box<ConsumerOpen>),
    /// Querying whether one of RabbitMQ's names for a queue stands for a stream.
    Alias(Box<ConsumerOpen>),
    /// Querying the routing types of the address, to check the requested one.
    Address(Box<ConsumerOpen>),
    /// Opening the consumer. `true`: a subscription with the same name and another definition may be replaced.
    Open(Box<ConsumerOpen>, bool),
    /// Querying the subscription that conflicts with this consumer.
    Compare(Box<ConsumerOpen>),
    /// Deleting that subscription.
    Replace(Box<ConsumerOpen>),
}

/// The broker's endpoint of a link that has just been attached.
#[derive(Debug)]
pub(crate) enum Attached {
    Sender(Box<Sender>),
    Receiver(Box<Receiver>),
}

/// The fields by which a source or a target asks for a dynamic node.
struct DynamicNode<'a> {
    is_wanted: bool,
    address: Option<Value<'a>>,
    properties: Option<Map<'a>>,
    capabilities: &'a Symbols<'a>,
}

/// The fault for a transfer on a link on which the client may not send, or not yet.
pub(crate) fn unexpected_transfer(handle: u32) -> Fault {
    let detail =
        "a transfer arrived on a link on which the client is not the sender or has no credit yet";
    let condition = condition::TRANSFER_LIMIT_EXCEEDED;
    Fault::violation(Scope::Link(handle), condition, "AMQP 2.6.7", detail)
}

fn invalid(handle: u32, clause: &'static str, detail: &'static str) -> Fault {
    let scope = Scope::Link(handle);
    Fault::violation(scope, condition::INVALID_FIELD, clause, detail)
}

impl Attaching {
    /// Starts to attach a link. Also returns the attached link if no engine request is needed.
    ///
    /// # Errors
    /// The attach frame is invalid, or its terminus is not available.
    pub fn begin(
        encoded: &[u8],
        attach: &codec::Attach<'_>,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(Self, Option<Attached>), Fault> {
        check(attach, endpoint.handle)?;
        let mut attaching = Self {
            encoded: Bytes::copy_from_slice(encoded),
            step: AwaitedReply::Target(Node::named("", cx.options)),
            requested: None,
            detached: None,
            acquires: None,
            fault: None,
            dynamic: None,
            expiry: resume::expiry(attach),
            resumed: None,
            served: Served::of(attach),
            is_served_as_found: false,
            mirror: None,
            is_stream: false,
        };
        match attach.role {
            Role::Sender => attaching.begin_receiver(attach, endpoint, cx)?,
            Role::Receiver => attaching.begin_sender(attach, endpoint, cx)?,
        }
        let attached = match &attaching.step {
            AwaitedReply::Target(node) if node.address.is_empty() => attaching.done(endpoint, cx),
            _ => None,
        };
        Ok((attaching, attached))
    }

    /// The client is the sender.
    fn begin_receiver(
        &mut self,
        attach: &codec::Attach<'_>,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        if attach.initial_delivery_count.is_none() {
            let detail = "the attach frame of a sender has no initial-delivery-count";
            return Err(invalid(
                endpoint.handle,
                "AMQP 2.7.3 initial-delivery-count",
                detail,
            ));
        }
        let Some(TargetOrCoordinator::Target(target)) = &attach.target else {
            // A null target asks to recover a link [AMQP 2.6.3], which is not supported for targets.
            let detail = "the attach frame of a sender has no target; name one, or use a target without an address";
            return Err(Fault::refused(
                Scope::Link(endpoint.handle),
                condition::NOT_FOUND,
                detail,
            ));
        };
        let dynamic = DynamicNode {
            is_wanted: target.dynamic,
            address: target.address,
            properties: target.dynamic_node_properties,
            capabilities: &target.capabilities,
        };
        if self.create_dynamic_node(&dynamic, endpoint, cx)? {
            let node = Node {
                address: self.dynamic.clone().unwrap_or_default(),
                routing: wanted_routing(&target.capabilities).or(Some(RoutingType::Anycast)),
                priority: None,
            };
            self.step = AwaitedReply::DynamicTarget(node);
            return Ok(());
        }
        if let Some(address) = target.address {
            let node = Node::read(address, &target.capabilities, cx.options, endpoint.handle)?;
            if is_mirror_queue(&node.address) {
                return self.begin_mirror(attach, node, endpoint, cx);
            }
            if !node.address.is_empty() {
                let probe = ResourceCommand::Target {
                    address: Arc::clone(&node.address),
                    routing: node.routing,
                };
                cx.submit_resource(endpoint.session, probe, endpoint.request());
            }
            self.step = AwaitedReply::Target(node);
        }
        Ok(())
    }

    /// The client is the source of a mirror.
    fn begin_mirror(
        &mut self,
        attach: &codec::Attach<'_>,
        node: Node,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let source = match attach.desired_capabilities.0.contains(&mirror::CAPABILITY) {
            true => mirror::node_of(attach, cx.node_id),
            false => Err(
                "only the link of a mirror, which desires the capability amq.mirror, may send to this address",
            ),
        };
        let refused =
            |why| Fault::refused(Scope::Link(endpoint.handle), condition::INVALID_FIELD, why);
        (self.mirror, self.expiry) = (Some(source.map_err(refused)?), None);
        let (address, ticket) = (Arc::clone(&node.address), endpoint.request().ticket());
        cx.submit(Command::Site(SiteCommand::MaySend(
            endpoint.session,
            address,
            ticket,
        )));
        self.step = AwaitedReply::Target(node);
        Ok(())
    }

    /// The client is the receiver.
    fn begin_sender(
        &mut self,
        attach: &codec::Attach<'_>,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let mut open = Box::new(consumer(attach, endpoint));
        let Some(source) = &attach.source else {
            let queue = subscription::recovered(attach, cx);
            self.step = AwaitedReply::Lookup(open);
            cx.submit_resource(
                endpoint.session,
                ResourceCommand::QueryQueue { queue },
                endpoint.request(),
            );
            return Ok(());
        };
        open.selector = Filters::of(source).selector.unwrap_or_default().to_owned();
        if self.served.is_some() {
            open.priority = priority(attach).unwrap_or(0);
            self.serve(open, None, endpoint, cx);
            return Ok(());
        }
        open.browse = source
            .distribution_mode
            .as_ref()
            .is_some_and(|mode| mode.0 == "copy");
        let dynamic = DynamicNode {
            is_wanted: source.dynamic,
            address: source.address,
            properties: source.dynamic_node_properties,
            capabilities: &source.capabilities,
        };
        if self.create_dynamic_node(&dynamic, endpoint, cx)? {
            open.address = self.dynamic.clone().unwrap_or_default();
            open.subscription = match wanted_routing(&source.capabilities) {
                Some(RoutingType::Multicast) => Subscription::Temporary,
                _ => Subscription::Existing,
            };
            self.step = AwaitedReply::DynamicSource(open);
            return Ok(());
        }
        let Some(address) = source.address else {
            let detail = "the source has no address and is not dynamic";
            return Err(invalid(endpoint.handle, "AMQP 3.5.3 address", detail));
        };
        let node = Node::read(address, &source.capabilities, cx.options, endpoint.handle)?;
        open.address = node.address;
        open.routing = node.routing;
        open.priority = priority(attach).or(node.priority).unwrap_or(0);
        open.no_local = Filters::of(source).no_local;
        open.subscription = subscription::of(attach, source, cx);
        if !matches!(open.subscription, Subscription::Temporary) {
            // A named subscription always consumes, even with the distribution mode `copy`.
            open.browse = false;
        }
        self.find_source(open, attach, source, endpoint, cx)
    }

    /// Opens the consumer of a queue or topic. As in Artemis, the address must have the routing type of a capability, but may
    /// get that of a prefix.
    fn open_node(&mut self, open: Box<ConsumerOpen>, endpoint: Endpoint, cx: &mut Context<'_>) {
        let has_capability = (read(&self.encoded).source)
            .is_some_and(|it| wanted_routing(&it.capabilities).is_some());
        if has_capability && open.routing.is_some() && !open.address.contains(QUALIFIER) {
            let address = Arc::clone(&open.address);
            let query = ResourceCommand::QueryAddress { address };
            cx.submit_resource(endpoint.session, query, endpoint.request());
            self.step = AwaitedReply::Address(open);
        } else {
            self.open(open, true, endpoint, cx);
        }
    }

    /// Creates a dynamic node if the terminus asks for one, and returns whether it does.
    fn create_dynamic_node(
        &mut self,
        node: &DynamicNode<'_>,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<bool, Fault> {
        if !node.is_wanted {
            let detail = "dynamic-node-properties is set on a terminus that is not dynamic";
            return match node.properties {
                Some(_) => Err(invalid(
                    endpoint.handle,
                    "AMQP 3.5.3 dynamic-node-properties",
                    detail,
                )),
                None => Ok(false),
            };
        }
        if node.address.is_some() {
            let detail = "a dynamic terminus must not have an address; the broker assigns it";
            return Err(invalid(endpoint.handle, "AMQP 3.5.3 address", detail));
        }
        let name: Arc<str> = cx.new_node_name().into();
        let routing = wanted_routing(node.capabilities).unwrap_or(RoutingType::Anycast);
        let create = CreateQueue {
            queue: Arc::clone(&name),
            address: Arc::clone(&name),
            routing: Some(routing),
            filter: match routing {
                RoutingType::Anycast => String::new(),
                RoutingType::Multicast => MATCH_NOTHING.to_owned(),
            },
            durable: false,
            temporary: true,
            auto_created: false,
            shared: false,
            options: QueueOptionsOverrides::default(),
        };
        self.dynamic = Some(name);
        let create = ResourceCommand::CreateQueue(Box::new(create));
        cx.submit_resource(endpoint.session, create, endpoint.request());
        Ok(true)
    }

    fn open(
        &mut self,
        open: Box<ConsumerOpen>,
        may_replace: bool,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) {
        // A browser acquires no messages, so there is no state to retain.
        match self.expiry.filter(|_| !open.browse) {
            Some(expiry) => self.resume(End::Source(open.clone()), expiry, endpoint, cx),
            None => cx.submit_consumer(endpoint.consumer(), ConsumerCommand::Open(open.clone())),
        }
        self.step = AwaitedReply::Open(open, may_replace);
    }

    fn resume(&self, end: End, expiry: Expiry, endpoint: Endpoint, cx: &mut Context<'_>) {
        resume::request(
            &read(&self.encoded),
            self.encoded.len(),
            end,
            expiry,
            endpoint,
            cx,
        );
    }

    /// Continues after the engine has completed the current step. Returns the link if that was the last step.
    pub fn done(&mut self, endpoint: Endpoint, cx: &mut Context<'_>) -> Option<Attached> {
        let step = std::mem::replace(
            &mut self.step,
            AwaitedReply::Target(Node::named("", cx.options)),
        );
        match step {
            AwaitedReply::Target(node) if let Some(expiry) = self.expiry => {
                self.resume(End::Target(Arc::clone(&node.address)), expiry, endpoint, cx);
                self.step = AwaitedReply::RetainedTarget(node);
                None
            }
            AwaitedReply::Target(node)
            | AwaitedReply::RetainedTarget(node)
            | AwaitedReply::DynamicTarget(node) => Some(self.receiver(node, endpoint, cx)),
            AwaitedReply::Alias(open) => {
                self.open_node(open, endpoint, cx);
                None
            }
            AwaitedReply::Address(open) => {
                self.open(open, true, endpoint, cx);
                None
            }
            AwaitedReply::DynamicSource(open)
            | AwaitedReply::Federated(open)
            | AwaitedReply::Lookup(open)
            | AwaitedReply::Compare(open)
            | AwaitedReply::Replace(open) => {
                self.open(open, false, endpoint, cx);
                None
            }
            AwaitedReply::Open(open, _) => Some(self.sender(&open, endpoint, cx)),
        }
    }

    /// Continues with the engine's description of a subscription's queue.
    ///
    /// # Errors
    /// The subscription to recover does not exist, or the one to replace has consumers or is configured in broker.xml.
    pub fn queue_queried(
        &mut self,
        queue: &QueueFacts,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<Option<Attached>, Fault> {
        match &mut self.step {
            AwaitedReply::Lookup(_) if !queue.exists => {
                return Err(Fault::refused(
                    Scope::Link(endpoint.handle),
                    condition::NOT_FOUND,
                    format!("Unknown subscription link: {}", queue.name),
                ));
            }
            AwaitedReply::Alias(open) if queue.name != open.address => {
                let mut open = open.clone();
                open.address = Arc::clone(&queue.name);
                return self.open_stream(open, endpoint, cx).map(|()| None);
            }
            AwaitedReply::Lookup(open) => {
                open.address = format!("{}{QUALIFIER}{}", queue.address, queue.name).into();
                open.selector = queue.filter.to_string();
            }
            AwaitedReply::Compare(open) if queue.exists => {
                if queue.consumers > 0 || queue.configured {
                    return Err(Fault::refused(
                        Scope::Link(endpoint.handle),
                        condition::RESOURCE_LOCKED,
                        "Unable to recreate subscription, consumers already exist",
                    ));
                }
                let container = &cx.remote_open.container_id;
                let (selector, no_local) = no_local::split(&queue.filter, container);
                if (selector, no_local) != (&*open.selector, open.no_local)
                    || queue.address != open.address
                {
                    // In JMS, subscribing under the same name with another topic or selector replaces the subscription.
                    let delete = ResourceCommand::DeleteQueue {
                        queue: Arc::clone(&queue.name),
                    };
                    cx.submit_resource(endpoint.session, delete, endpoint.request());
                    self.step = AwaitedReply::Replace(open.clone());
                    return Ok(None);
                }
            }
            _ => {}
        }
        Ok(self.done(endpoint, cx))
    }

    /// Continues with the engine's description of the source's address.
    ///
    /// # Errors
    /// The address does not support the requested routing type.
    pub fn address_queried(
        &mut self,
        address: &AddressFacts,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<Option<Attached>, Fault> {
        if let (AwaitedReply::Address(open), Some(_)) = (&self.step, &self.served) {
            self.serve(open.clone(), Some(address), endpoint, cx);
            return Ok(None);
        }
        if let AwaitedReply::Address(open) = &self.step
            && let Some(routing) = open.routing
            && address.exists
            && !address.routing.is_empty()
            && !address.routing.contains(&routing)
        {
            let kind = match routing {
                RoutingType::Anycast => "queue",
                RoutingType::Multicast => "topic",
            };
            let detail = format!(
                "Address {} is not configured for {kind} support",
                open.address
            );
            let scope = Scope::Link(endpoint.handle);
            return Err(Fault::refused(scope, condition::ILLEGAL_STATE, detail));
        }
        Ok(self.done(endpoint, cx))
    }

    /// Handles a refusal of the current step. Returns `true` if attaching continues, by examining a conflicting
    /// subscription.
    pub fn refused(&mut self, refusal: &Refusal, endpoint: Endpoint, cx: &mut Context<'_>) -> bool {
        if let (
            AwaitedReply::Federated(open),
            Refusal::SubscriptionInUse(_) | Refusal::QueueExists(_),
        ) = (&self.step, refusal)
        {
            // The queue has an earlier filter, and may hold messages. As in Artemis, it is used as it is.
            self.open(open.clone(), false, endpoint, cx);
            return true;
        }
        let (AwaitedReply::Open(open, true), Refusal::SubscriptionInUse(queue)) =
            (&self.step, refusal)
        else {
            return false;
        };
        let queue = Arc::clone(queue);
        let query = ResourceCommand::QueryQueue { queue };
        cx.submit_resource(endpoint.session, query, endpoint.request());
        self.step = AwaitedReply::Compare(open.clone());
        true
    }

    /// Whether the broker will be the link's receiver.
    pub fn is_receiver(&self) -> bool {
        matches!(
            self.step,
            AwaitedReply::Target(_)
                | AwaitedReply::RetainedTarget(_)
                | AwaitedReply::DynamicTarget(_)
        )
    }

    /// The error description for a refusal of the current step.
    pub fn describe_refusal(&self, refusal: &Refusal) -> String {
        refusal::description(refusal, matches!(self.step, AwaitedReply::Target(_)))
    }
}

pub(crate) fn read(encoded: &[u8]) -> codec::Attach<'_> {
    match Performative::read(encoded) {
        Ok((Performative::Attach(attach), _)) => attach,
        _ => unreachable!("the same bytes have been read as an attach before"),
    }
}

/// Checks the fields that have a restricted set of values.
fn check(attach: &codec::Attach<'_>, handle: u32) -> Result<(), Fault> {
    if attach.snd_settle_mode.is_some_and(|mode| mode > 2) {
        let detail = "snd-settle-mode is not 0 (unsettled), 1 (settled) or 2 (mixed)";
        return Err(invalid(handle, "AMQP 2.8.2", detail));
    }
    if attach.rcv_settle_mode.is_some_and(|mode| mode > 1) {
        let detail = "rcv-settle-mode is not 0 (first) or 1 (second)";
        return Err(invalid(handle, "AMQP 2.8.3", detail));
    }
    if resume::expiry(attach).is_some() && !resume::is_readable(attach) {
        let detail = "a key of the unsettled map is not a binary delivery-tag";
        return Err(invalid(handle, "AMQP 2.7.3 unsettled", detail));
    }
    let source = attach.source.as_ref().and_then(|source| source.durable);
    let target = match &attach.target {
        Some(TargetOrCoordinator::Target(target)) => target.durable,
        _ => None,
    };
    if source.max(target).is_some_and(|durable| durable > 2) {
        return Err(invalid(
            handle,
            "AMQP 3.5.5",
            "the durable field of a terminus is not 0, 1 or 2",
        ));
    }
    Ok(())
}

fn consumer(attach: &codec::Attach<'_>, endpoint: Endpoint) -> ConsumerOpen {
    ConsumerOpen {
        session: endpoint.session,
        address: Arc::from(""),
        routing: None,
        subscription: Subscription::Existing,
        selector: String::new(),
        browse: false,
        no_local: false,
        priority: 0,
        credit: Credit::messages(0),
        settling: match attach.snd_settle_mode {
            // A message that exceeds the limit must still be on its queue when that is detected.
            Some(1) if message_size_max(attach).is_none() => Settling::BySending,
            _ => Settling::ByDelivery,
        },
        retained: false,
        kept: None,
        ticket: endpoint.request().ticket(),
    }
}

/// The client's limit. Some clients send the largest possible number for "no limit".
pub(crate) fn message_size_max(attach: &codec::Attach<'_>) -> Option<u64> {
    attach
        .max_message_size
        .filter(|max| (1..u64::MAX / 2).contains(max))
}

fn priority(attach: &codec::Attach<'_>) -> Option<i8> {
    let priority = match attach.properties?.get("priority")? {
        Value::Int(n) => i64::from(n),
        Value::Long(n) => n,
        Value::Short(n) => n.into(),
        Value::Byte(n) => n.into(),
        Value::Uint(n) => n.into(),
        Value::Ubyte(n) => n.into(),
        _ => return None,
    };
    i8::try_from(priority).ok()
}
