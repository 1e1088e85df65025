// SPDX-License-Identifier: Apache-2.0
//! The AMQP client's attach frames: for queues, for the topic and its subscriptions, and for the transaction
//! coordinator.

use std::collections::BTreeSet;

use bytes::BytesMut;
use hind_amqp::codec::{
    Attach, Coordinator, Descriptor, Encoder, Items, Map, Role, Source, Symbol, Symbols, Target,
    TargetOrCoordinator, Value,
};

use super::client::{Client, frame};
use super::link::{Consumer, Link, LinkKind, Producer, Stage, To};
use super::send::Credit;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{AckMode, Kind, PlaceId, QUEUES, Shade, TOPIC};

/// A selector of JMS [registered filters of Apache].
pub(in crate::simulator) const SELECTOR: Descriptor<'static> =
    Descriptor::Code(0x0000_468c_0000_0004);
/// The queue of a subscription that clients of all containers share.
const SHARED: &str = "team:global";

/// The source that a consumer link requests.
#[derive(Debug)]
struct Wanted {
    place: PlaceId,
    /// The link's name, which is that of a subscription.
    name: String,
    capabilities: Vec<&'static str>,
    is_own: bool,
}

pub(in crate::simulator) fn source<'a>(
    address: Option<&'a str>,
    capabilities: &[&'a str],
) -> Box<Source<'a>> {
    Box::new(Source {
        address: address.map(Value::String),
        capabilities: Symbols(capabilities.to_vec()),
        ..Source::default()
    })
}

fn target<'a>(address: Option<&'a str>, capabilities: &[&'a str]) -> Target<'a> {
    Target {
        address: address.map(Value::String),
        capabilities: Symbols(capabilities.to_vec()),
        ..Target::default()
    }
}

pub(in crate::simulator) fn attach(name: &str, handle: u32, role: Role) -> Attach<'_> {
    Attach {
        name,
        handle,
        role,
        snd_settle_mode: None,
        rcv_settle_mode: None,
        source: Some(source(None, &[])),
        target: Some(TargetOrCoordinator::Target(Box::new(target(None, &[])))),
        unsettled: None,
        incomplete_unsettled: false,
        initial_delivery_count: None,
        max_message_size: None,
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
    }
}

impl Client {
    /// Adds a link in the stage `Attaching`, under the lowest free handle.
    fn add_link(
        &mut self,
        at: usize,
        name: Option<String>,
        count: u32,
        work: LinkKind,
    ) -> (u32, String) {
        self.last_link += 1;
        let number = self.last_link;
        let name = name.unwrap_or_else(|| format!("link{number}"));
        let session = &mut self.sessions[at];
        let handle = session.free_handle();
        let link = Link {
            number,
            name: name.clone(),
            stage: Stage::Attaching,
            remote: None,
            count,
            limit: count,
            work,
        };
        session.links.insert(handle, link);
        (handle, name)
    }

    /// Attaches a link to send on.
    pub(super) fn produce(&mut self, at: usize, to: To, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("amqp_out.produce");
        let count = cx.random.pick(&[0, u32::MAX - 3]);
        let producer = Producer { to, rest: None };
        let (handle, name) = self.add_link(at, None, count, LinkKind::Produces(producer));
        let target = match to {
            To::One(Some(queue)) => target(Some(QUEUES[queue.0]), &["queue"]),
            To::One(None) => target(Some(TOPIC), &["topic"]),
            To::Any => target(None, &[]),
        };
        let attach = Attach {
            // Now and then the client settles last.
            rcv_settle_mode: cx.random.chance(20).then_some(1),
            target: Some(TargetOrCoordinator::Target(Box::new(target))),
            initial_delivery_count: Some(count),
            ..attach(&name, handle, Role::Sender)
        };
        frame(Self::channel(at), &attach, &[])
    }

    /// Attaches a link to the transaction coordinator.
    pub(super) fn coordinate(&mut self, at: usize, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("amqp_out.coordinate");
        let (handle, name) = self.add_link(at, None, 0, LinkKind::Coordinates);
        let coordinator = Coordinator {
            capabilities: Symbols(vec!["amqp:local-transactions"]),
        };
        let attach = Attach {
            target: Some(TargetOrCoordinator::Coordinator(coordinator)),
            initial_delivery_count: Some(0),
            ..attach(&name, handle, Role::Sender)
        };
        frame(Self::channel(at), &attach, &[])
    }

    /// Consumes from a queue.
    pub(super) fn consume(
        &mut self,
        at: usize,
        queue: PlaceId,
        mode: AckMode,
        selector: Option<Shade>,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let wanted = Wanted {
            place: queue,
            name: String::new(),
            capabilities: vec!["queue"],
            is_own: false,
        };
        self.receive_from(at, wanted, mode, selector, cx)
    }

    /// Attaches to a temporary, a durable or a shared subscription. `None` if the durable one is already attached.
    pub(super) fn subscribe(&mut self, at: usize, cx: &mut Context<'_>) -> Option<Vec<u8>> {
        let draw = cx.random.below(10);
        if draw < 4 {
            let name = "temporary".to_owned();
            let wanted = Wanted {
                place: cx.model.new_place(name, TOPIC, Kind::Temporary),
                name: String::new(),
                capabilities: vec!["topic"],
                is_own: false,
            };
            let mode = cx.random.pick(&[AckMode::Individual, AckMode::Auto]);
            return Some(self.receive_from(at, wanted, mode, None, cx));
        }
        let is_own = draw < 7;
        let links = self.sessions.iter().flat_map(|it| it.links.values());
        if is_own && links.into_iter().any(|link| link.name == "own") {
            return None;
        }
        let (name, queue, capabilities) = match is_own {
            true => {
                let queue = format!("amqp{}.own", self.number);
                ("own".to_owned(), queue, vec!["topic"])
            }
            false => {
                // The suffix after the bar distinguishes the links of one client.
                let name = format!("team|{}", self.last_link);
                (name, SHARED.to_owned(), vec!["topic", "shared", "global"])
            }
        };
        let wanted = Wanted {
            place: cx.model.durable_place(queue, TOPIC),
            name,
            capabilities,
            is_own,
        };
        Some(self.receive_from(at, wanted, AckMode::Individual, None, cx))
    }

    fn receive_from(
        &mut self,
        at: usize,
        wanted: Wanted,
        mode: AckMode,
        selector: Option<Shade>,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let of = &cx.model.places[wanted.place.0];
        let (address, kind) = (of.address, of.kind);
        cx.counters.hit(match kind {
            Kind::Queue => "amqp_out.consume",
            Kind::Temporary => "amqp_out.subscribe_temporary",
            Kind::Durable if wanted.is_own => "amqp_out.subscribe_durable",
            Kind::Durable => "amqp_out.subscribe_shared",
        });
        let connection = self.connection();
        let consumer = Consumer {
            id: cx
                .model
                .subscribing(connection, wanted.place, mode, selector),
            mode,
            window: cx.random.pick(&[1, 4, 30]),
            incoming: None,
            drains: false,
            declined: BTreeSet::new(),
            is_own: wanted.is_own,
        };
        cx.model.subscriptions[consumer.id.0].of_amqp = true;
        let window = consumer.window;
        let name = Some(wanted.name).filter(|name| !name.is_empty());
        let (handle, name) = self.add_link(at, name, 0, LinkKind::Consumes(consumer));
        let mut filter = BytesMut::new();
        if let Some(shade) = selector {
            let mut out = Encoder::new(&mut filter);
            out.value(&Value::Symbol("jms-selector"));
            out.descriptor(SELECTOR);
            out.value(&Value::String(&format!("shade = '{shade}'")));
        }
        let filter = selector.map(|_| {
            Map(Items {
                count: 2,
                encoded: &filter,
            })
        });
        let source = Box::new(Source {
            durable: (kind == Kind::Durable).then_some(2),
            expiry_policy: (kind == Kind::Durable).then_some(Symbol("never")),
            filter,
            ..*source(Some(address), &wanted.capabilities)
        });
        let attach = Attach {
            snd_settle_mode: Some(u8::from(mode == AckMode::Auto)),
            source: Some(source),
            ..attach(&name, handle, Role::Receiver)
        };
        let mut bytes = frame(Self::channel(at), &attach, &[]);
        if cx.random.chance(70) {
            // Pipelined: the broker has not confirmed the link yet.
            let credit = Credit {
                messages: window,
                drain: false,
                echo: false,
            };
            bytes.extend(self.flow(at, Some((handle, credit))));
        }
        bytes
    }
}
