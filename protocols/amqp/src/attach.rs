// SPDX-License-Identifier: Apache-2.0
//! Links on their way to being attached: what the engine is asked for each, step by step, and what its client is told
//! [AMQP 2.6.3].

mod answer;

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::QUALIFIER;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{
    ConsumerCommand, ConsumerOpen, CreateQueue, Credit, ResourceCommand, Settling, Subscription,
};
use hind_model::event::{AddressFacts, QueueFacts, Refusal};
use hind_model::id::{ConsumerId, SessionId, TransactionId};
use hind_model::selector::no_local;
use hind_model::terminus::{End, Expiry, Resumed};

use crate::codec::{self, Map, Performative, Role, Symbols, TargetOrCoordinator, Value};
use crate::context::Context;
use crate::fault::{Fault, Scope, condition};
use crate::filter::Filters;
use crate::receiver::Receiver;
use crate::refusal;
use crate::resume;
use crate::sender::{RequestedCredit, Sender};
use crate::subscription;
use crate::terminus::{Node, wanted_routing};
use crate::ticket::Asked;
pub(crate) use answer::say_refused;

/// A filter for what enters a queue that nothing passes: an address that is made for a topic has to have a queue.
const NOTHING: &str = "_AMQX=-1";

/// A link that its client wants and the engine has not granted yet.
#[derive(Debug)]
pub(crate) struct Attaching {
    /// The attach frame's performative, read again for the answer.
    said: Bytes,
    step: Step,
    /// Credit that came with it.
    pub wish: Option<RequestedCredit>,
    /// It has been detached since: whether with its terminus.
    pub leaves: Option<bool>,
    /// The transaction that its messages are to be acquired in.
    pub acquires: Option<TransactionId>,
    /// What its client has done wrong meanwhile.
    pub fault: Option<Fault>,
    /// Of a node that was made for it.
    dynamic: Option<Arc<str>>,
    /// How long its terminus is to outlive it, if it is.
    expiry: Option<Expiry>,
    /// What the engine has found there.
    pub resumed: Option<Resumed>,
}

/// What the engine is doing for a link.
#[derive(Debug)]
enum Step {
    /// It makes sure that messages can be sent to the node.
    Target(Node),
    /// It takes up the target that was kept for the link.
    KeptTarget(Node),
    /// It makes a node for its messages.
    DynamicTarget(Node),
    /// It makes one for its consumer.
    DynamicSource(Box<ConsumerOpen>),
    /// It looks a subscription up.
    Lookup(Box<ConsumerOpen>),
    /// It says which kinds of routing the address has that this consumer wants one of.
    Address(Box<ConsumerOpen>),
    /// It opens the consumer; `true`: its subscription may be replaced, if it says something else.
    Open(Box<ConsumerOpen>, bool),
    /// It says what the subscription is that stands in the way of this consumer.
    Compare(Box<ConsumerOpen>),
    /// It deletes that.
    Replace(Box<ConsumerOpen>),
}

/// A link that is attached now.
#[derive(Debug)]
pub(crate) enum Attached {
    Sender(Box<Sender>),
    Receiver(Box<Receiver>),
}

/// Where a link is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    pub channel: u16,
    pub session: SessionId,
    /// As the broker calls it.
    pub handle: u32,
}

impl Place {
    /// What the engine calls a consumer here.
    pub fn consumer(self) -> ConsumerId {
        ConsumerId(u64::from(self.channel) << 32 | u64::from(self.handle))
    }

    /// The next step of the link here.
    pub fn asked(self) -> Asked {
        Asked::Link(self.channel, self.handle)
    }
}

/// Somebody sends on a link on which he may not, or not yet.
pub(crate) fn overrun(handle: u32) -> Fault {
    let detail = "a message came on a link on which none may be sent";
    let condition = condition::TRANSFER_LIMIT_EXCEEDED;
    Fault::violation(Scope::Link(handle), condition, "AMQP 2.6.7", detail)
}

fn invalid(handle: u32, clause: &'static str, detail: &'static str) -> Fault {
    let scope = Scope::Link(handle);
    Fault::violation(scope, condition::INVALID_FIELD, clause, detail)
}

impl Attaching {
    /// A client wants a link.
    ///
    /// # Errors
    /// It asks for something that there is not.
    pub fn begin(
        said: &[u8],
        attach: &codec::Attach<'_>,
        place: Place,
        cx: &mut Context<'_>,
    ) -> Result<(Self, Option<Attached>), Fault> {
        check(attach, place.handle)?;
        let mut attaching = Self {
            said: Bytes::copy_from_slice(said),
            step: Step::Target(Node::named("", cx.options)),
            wish: None,
            leaves: None,
            acquires: None,
            fault: None,
            dynamic: None,
            expiry: resume::expiry(attach),
            resumed: None,
        };
        match attach.role {
            Role::Sender => attaching.begin_receiver(attach, place, cx)?,
            Role::Receiver => attaching.begin_sender(attach, place, cx)?,
        }
        let attached = match &attaching.step {
            Step::Target(node) if node.address.is_empty() => attaching.done(place, cx),
            _ => None,
        };
        Ok((attaching, attached))
    }

    /// The client will send.
    fn begin_receiver(
        &mut self,
        attach: &codec::Attach<'_>,
        place: Place,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        if attach.initial_delivery_count.is_none() {
            let detail = "a sender does not say where it counts from";
            return Err(invalid(
                place.handle,
                "AMQP 2.7.3 initial-delivery-count",
                detail,
            ));
        }
        let Some(TargetOrCoordinator::Target(target)) = &attach.target else {
            // It asks for one that is remembered [AMQP 2.6.3], and none is.
            let detail = "a sender has no target";
            return Err(Fault::refused(
                Scope::Link(place.handle),
                condition::NOT_FOUND,
                detail,
            ));
        };
        let dynamic = (
            target.dynamic,
            target.address,
            target.dynamic_node_properties,
        );
        if self.makes_node(dynamic, &target.capabilities, place, cx)? {
            let node = Node {
                address: self.dynamic.clone().unwrap_or_default(),
                routing: wanted_routing(&target.capabilities).or(Some(RoutingType::Anycast)),
                priority: None,
            };
            self.step = Step::DynamicTarget(node);
            return Ok(());
        }
        if let Some(address) = target.address {
            let node = Node::read(address, &target.capabilities, cx.options, place.handle)?;
            if !node.address.is_empty() {
                let probe = ResourceCommand::Target {
                    address: Arc::clone(&node.address),
                    routing: node.routing,
                };
                cx.resource(place.session, probe, place.asked());
            }
            self.step = Step::Target(node);
        }
        Ok(())
    }

    /// The client will receive.
    fn begin_sender(
        &mut self,
        attach: &codec::Attach<'_>,
        place: Place,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let mut open = Box::new(consumer(attach, place));
        let Some(source) = &attach.source else {
            let queue = subscription::recovered(attach, cx);
            self.step = Step::Lookup(open);
            cx.resource(
                place.session,
                ResourceCommand::QueryQueue { queue },
                place.asked(),
            );
            return Ok(());
        };
        open.selector = Filters::of(source).selector.unwrap_or_default().to_owned();
        open.browse = source
            .distribution_mode
            .as_ref()
            .is_some_and(|mode| mode.0 == "copy");
        let dynamic = (
            source.dynamic,
            source.address,
            source.dynamic_node_properties,
        );
        if self.makes_node(dynamic, &source.capabilities, place, cx)? {
            open.address = self.dynamic.clone().unwrap_or_default();
            open.subscription = match wanted_routing(&source.capabilities) {
                Some(RoutingType::Multicast) => Subscription::Temporary,
                _ => Subscription::Existing,
            };
            self.step = Step::DynamicSource(open);
            return Ok(());
        }
        let Some(address) = source.address else {
            let detail = "a source has neither an address nor asks for one";
            return Err(invalid(place.handle, "AMQP 3.5.3 address", detail));
        };
        let node = Node::read(address, &source.capabilities, cx.options, place.handle)?;
        open.address = node.address;
        open.routing = node.routing;
        open.priority = priority(attach).or(node.priority).unwrap_or(0);
        open.no_local = Filters::of(source).no_local;
        open.subscription = subscription::of(attach, source, cx);
        if !matches!(open.subscription, Subscription::Temporary) {
            // Who subscribes does not look on.
            open.browse = false;
        }
        if open.routing.is_some() && !open.address.contains(QUALIFIER) {
            let address = Arc::clone(&open.address);
            let query = ResourceCommand::QueryAddress { address };
            cx.resource(place.session, query, place.asked());
            self.step = Step::Address(open);
        } else {
            self.open(open, true, place, cx);
        }
        Ok(())
    }

    /// Makes a node if the client wants one of its own. Whether it does.
    fn makes_node(
        &mut self,
        (is_wanted, address, properties): (bool, Option<Value<'_>>, Option<Map<'_>>),
        capabilities: &Symbols<'_>,
        place: Place,
        cx: &mut Context<'_>,
    ) -> Result<bool, Fault> {
        if !is_wanted {
            let detail = "properties of a node that nobody asks for";
            return match properties {
                Some(_) => Err(invalid(
                    place.handle,
                    "AMQP 3.5.3 dynamic-node-properties",
                    detail,
                )),
                None => Ok(false),
            };
        }
        if address.is_some() {
            let detail = "the address of a dynamic node is the broker's to give";
            return Err(invalid(place.handle, "AMQP 3.5.3 address", detail));
        }
        let name: Arc<str> = cx.new_name().into();
        let routing = wanted_routing(capabilities).unwrap_or(RoutingType::Anycast);
        let create = CreateQueue {
            queue: Arc::clone(&name),
            address: Arc::clone(&name),
            routing: Some(routing),
            filter: match routing {
                RoutingType::Anycast => String::new(),
                RoutingType::Multicast => NOTHING.to_owned(),
            },
            durable: false,
            temporary: true,
            auto_created: false,
            shared: false,
            options: QueueOptionsOverrides::default(),
        };
        self.dynamic = Some(name);
        let create = ResourceCommand::CreateQueue(Box::new(create));
        cx.resource(place.session, create, place.asked());
        Ok(true)
    }

    fn open(
        &mut self,
        open: Box<ConsumerOpen>,
        may_replace: bool,
        place: Place,
        cx: &mut Context<'_>,
    ) {
        // Who browses takes nothing that could be kept for him.
        match self.expiry.filter(|_| !open.browse) {
            Some(expiry) => self.resume(End::Source(open.clone()), expiry, place, cx),
            None => cx.ask_of(place.consumer(), ConsumerCommand::Open(open.clone())),
        }
        self.step = Step::Open(open, may_replace);
    }

    fn resume(&self, end: End, expiry: Expiry, place: Place, cx: &mut Context<'_>) {
        resume::ask(&read(&self.said), self.said.len(), end, expiry, place, cx);
    }

    /// The engine has done the last step. The link, if that was all.
    pub fn done(&mut self, place: Place, cx: &mut Context<'_>) -> Option<Attached> {
        let step = std::mem::replace(&mut self.step, Step::Target(Node::named("", cx.options)));
        match step {
            Step::Target(node) if let Some(expiry) = self.expiry => {
                self.resume(End::Target(Arc::clone(&node.address)), expiry, place, cx);
                self.step = Step::KeptTarget(node);
                None
            }
            Step::Target(node) | Step::KeptTarget(node) | Step::DynamicTarget(node) => {
                Some(self.receiver(node, place, cx))
            }
            Step::Address(open) => {
                self.open(open, true, place, cx);
                None
            }
            Step::DynamicSource(open)
            | Step::Lookup(open)
            | Step::Compare(open)
            | Step::Replace(open) => {
                self.open(open, false, place, cx);
                None
            }
            Step::Open(open, _) => Some(self.sender(&open, place, cx)),
        }
    }

    /// The engine says what there is under the name of a subscription.
    ///
    /// # Errors
    /// There is nothing to be taken up again, or somebody else has it.
    pub fn found(
        &mut self,
        queue: &QueueFacts,
        place: Place,
        cx: &mut Context<'_>,
    ) -> Result<Option<Attached>, Fault> {
        match &mut self.step {
            Step::Lookup(_) if !queue.exists => {
                return Err(Fault::refused(
                    Scope::Link(place.handle),
                    condition::NOT_FOUND,
                    format!("Unknown subscription link: {}", queue.name),
                ));
            }
            Step::Lookup(open) => {
                open.address = format!("{}{QUALIFIER}{}", queue.address, queue.name).into();
                open.selector = queue.filter.to_string();
            }
            Step::Compare(open) if queue.exists => {
                if queue.consumers > 0 || queue.configured {
                    return Err(Fault::refused(
                        Scope::Link(place.handle),
                        condition::RESOURCE_LOCKED,
                        "Unable to recreate subscription, consumers already exist",
                    ));
                }
                let container = &cx.terms.container_id;
                let (selector, no_local) = no_local::split(&queue.filter, container);
                if (selector, no_local) != (&*open.selector, open.no_local)
                    || queue.address != open.address
                {
                    // In JMS whoever subscribes under the same name to something else has a new subscription.
                    let delete = ResourceCommand::DeleteQueue {
                        queue: Arc::clone(&queue.name),
                    };
                    cx.resource(place.session, delete, place.asked());
                    self.step = Step::Replace(open.clone());
                    return Ok(None);
                }
            }
            _ => {}
        }
        Ok(self.done(place, cx))
    }

    /// The engine says what an address is.
    ///
    /// # Errors
    /// It is not of the kind that the client asks for.
    pub fn described(
        &mut self,
        address: &AddressFacts,
        place: Place,
        cx: &mut Context<'_>,
    ) -> Result<Option<Attached>, Fault> {
        if let Step::Address(open) = &self.step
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
            let scope = Scope::Link(place.handle);
            return Err(Fault::refused(scope, condition::ILLEGAL_STATE, detail));
        }
        Ok(self.done(place, cx))
    }

    /// The engine has refused the last step. Whether there is another way.
    pub fn refused(&mut self, refusal: &Refusal, place: Place, cx: &mut Context<'_>) -> bool {
        let (Step::Open(open, true), Refusal::SubscriptionInUse(queue)) = (&self.step, refusal)
        else {
            return false;
        };
        let queue = Arc::clone(queue);
        let query = ResourceCommand::QueryQueue { queue };
        cx.resource(place.session, query, place.asked());
        self.step = Step::Compare(open.clone());
        true
    }

    /// Whether the broker will be the link's receiver.
    pub fn is_receiver(&self) -> bool {
        matches!(
            self.step,
            Step::Target(_) | Step::KeptTarget(_) | Step::DynamicTarget(_)
        )
    }

    /// Why the client does not have it.
    pub fn explain(&self, refusal: &Refusal) -> String {
        refusal::of_link(refusal, matches!(self.step, Step::Target(_)))
    }
}

fn read(said: &[u8]) -> codec::Attach<'_> {
    match Performative::read(said) {
        Ok((Performative::Attach(attach), _)) => attach,
        _ => unreachable!("the same bytes have been read as an attach before"),
    }
}

/// Values that are no choice.
fn check(attach: &codec::Attach<'_>, handle: u32) -> Result<(), Fault> {
    if attach.snd_settle_mode.is_some_and(|mode| mode > 2) {
        let detail = "there is no such settle mode of a sender";
        return Err(invalid(handle, "AMQP 2.8.2", detail));
    }
    if attach.rcv_settle_mode.is_some_and(|mode| mode > 1) {
        let detail = "there is no such settle mode of a receiver";
        return Err(invalid(handle, "AMQP 2.8.3", detail));
    }
    if resume::expiry(attach).is_some() && !resume::is_readable(attach) {
        let detail = "a key of the unsettled map is no delivery-tag";
        return Err(invalid(handle, "AMQP 2.7.3 unsettled", detail));
    }
    let source = attach.source.as_ref().and_then(|source| source.durable);
    let target = match &attach.target {
        Some(TargetOrCoordinator::Target(target)) => target.durable,
        _ => None,
    };
    if source.max(target).is_some_and(|durable| durable > 2) {
        return Err(invalid(handle, "AMQP 3.5.5", "there is no such durability"));
    }
    Ok(())
}

fn consumer(attach: &codec::Attach<'_>, place: Place) -> ConsumerOpen {
    ConsumerOpen {
        session: place.session,
        address: Arc::from(""),
        routing: None,
        subscription: Subscription::Existing,
        selector: String::new(),
        browse: false,
        no_local: false,
        priority: 0,
        credit: Credit::messages(0),
        settling: match attach.snd_settle_mode {
            // One that turns out too long has to be on its queue still.
            Some(1) if message_size_max(attach).is_none() => Settling::BySending,
            _ => Settling::ByDelivery,
        },
        retained: false,
        kept: None,
        ticket: place.asked().ticket(),
    }
}

/// There are clients that name the highest number there is for "any".
fn message_size_max(attach: &codec::Attach<'_>) -> Option<u64> {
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
