// SPDX-License-Identifier: Apache-2.0
//! The broker's attach frame, which states what the client has been granted [AMQP 2.6.3].

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::address::name::QUALIFIER;
use hind_model::command::{ConsumerOpen, Subscription};
use hind_model::site::Scope;

use super::{Attached, Attaching, message_size_max, read};
use crate::codec::{
    self, Items, Map, Outcome, Role, Source, Symbol, Symbols, TargetOrCoordinator, Value,
};
use crate::context::Context;
use crate::endpoint::Endpoint;
use crate::filter::Filters;
use crate::link::receiver::{Receiver, RetainedTags};
use crate::link::sender::Sender;
use crate::link::{resume, stream};
use crate::site::mirror::{self, Incoming};
use crate::site::outbound::Outbound;
use crate::site::served::Served;
use crate::site::{Entries, capability, identity};
use crate::terminus::{DELETE_ON_CLOSE, FAILED, Node, OUTCOMES};
use crate::ticket::OutcomeKind;
use crate::{convert, tunnel};

impl Attaching {
    /// Sends the broker's attach as the receiver, and returns the link.
    pub(super) fn receiver(
        &self,
        node: Node,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Attached {
        let attach = read(&self.encoded);
        let count = attach.initial_delivery_count.unwrap_or(0);
        let mirror = (self.mirror.clone()).map(|it| Incoming::new(it, Arc::clone(&node.address)));
        let to = match node.address.is_empty() {
            true => convert::Target::Anonymous,
            false => convert::Target::Node(node),
        };
        let mut receiver = Receiver::new(to, count);
        receiver.settles_second = attach.rcv_settle_mode == Some(1);
        receiver.dynamic.clone_from(&self.dynamic);
        if let Some(source) = &attach.source
            && !source.outcomes.0.is_empty()
        {
            receiver.supports_rejected = source.outcomes.0.contains(&OUTCOMES[1]);
            receiver.supports_modified = source.outcomes.0.contains(&OUTCOMES[3]);
        }
        let mut target = match &attach.target {
            Some(TargetOrCoordinator::Target(target)) => target.clone(),
            _ => Box::default(),
        };
        target.timeout = None;
        let (resumed, mut map) = (self.resumed.as_ref(), BytesMut::new());
        if let Some((resumed, expiry)) = resumed.zip(self.expiry) {
            (target.expiry_policy, target.timeout) = resume::granted(expiry);
            receiver.retained = Some(RetainedTags {
                resumable: resumed.unsettled.iter().cloned().collect(),
                is_incomplete: resumed.is_incomplete,
                ..RetainedTags::default()
            });
        }
        if let Some(name) = &self.dynamic {
            target.address = Some(Value::String(name));
            target.dynamic_node_properties = Some(DELETE_ON_CLOSE);
        }
        let delayed = "DELAYED_DELIVERY";
        receiver.tunnel = cx.agreed_tunnel(&attach.desired_capabilities);
        let mut offered = tunnel::capabilities(receiver.tunnel);
        if attach.desired_capabilities.0.contains(&delayed) {
            offered.0.insert(0, delayed);
        }
        if identity::is_desired(&attach) {
            offered.0.push(capability::HIND);
            receiver.arriving = mirror.is_none().then(|| identity::Arriving::new(&attach));
        }
        let mut properties = Entries::default();
        if let Some(mirror) = mirror {
            offered.0.insert(0, mirror::CAPABILITY);
            if attach.desired_capabilities.0.contains(&mirror::LEVEL_5) {
                offered.0.push(mirror::LEVEL_5);
            }
            properties.symbol(mirror::NODE, Value::String(cx.node_id));
            // A refusal ends the link: the source must not skip the event.
            (receiver.supports_rejected, receiver.supports_modified) = (false, false);
            receiver.mirror = Some(Box::new(mirror));
        }
        let answer = codec::Attach {
            handle: endpoint.handle,
            role: Role::Receiver,
            target: Some(TargetOrCoordinator::Target(target)),
            unsettled: resumed.map(|it| resume::map(it, &Some(Outcome::Accepted), &mut map)),
            incomplete_unsettled: resumed.is_some_and(|it| it.is_incomplete),
            initial_delivery_count: None,
            max_message_size: None,
            offered_capabilities: offered,
            desired_capabilities: Symbols::default(),
            properties: properties.filled(),
            ..attach.clone()
        };
        cx.send(endpoint.channel, &answer);
        Attached::Receiver(Box::new(receiver))
    }

    /// Sends the broker's attach as the sender, and returns the link.
    pub(super) fn sender(
        &self,
        open: &ConsumerOpen,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Attached {
        let attach = read(&self.encoded);
        let mut sender = Sender::new(endpoint.consumer());
        sender.is_settled = attach.snd_settle_mode == Some(1);
        // A tunnelled message has no message annotations for its offset.
        sender.tunnel = cx
            .agreed_tunnel(&attach.offered_capabilities)
            .filter(|_| !self.is_stream);
        sender.message_size_max = message_size_max(&attach);
        sender.names_messages = identity::is_desired(&attach) && !self.is_stream;
        let served = self.served.as_ref();
        sender.site = served.map(|it| Box::new(Outbound::Served(it.resource())));
        sender.ends_with_link = match &open.subscription {
            Subscription::Named { queue, durable, .. } if *durable => Some(Arc::clone(queue)),
            _ if attach.source.is_none() => queue_of(&open.address),
            _ if served.is_some_and(|it| it.scope == Scope::Address) => queue_of(&open.address),
            _ => self.dynamic.clone(),
        };
        let (mut filter, recovered) = (BytesMut::new(), open.address.to_string());
        let mut source = match &attach.source {
            Some(source) => source.clone(),
            None => recovered_source(&recovered),
        };
        source.timeout = None;
        let (resumed, mut map) = (self.resumed.as_ref(), BytesMut::new());
        if let Some((resumed, expiry)) = resumed.zip(self.expiry) {
            (source.expiry_policy, source.timeout) = resume::granted(expiry);
            sender.retained = Some((resumed.tags, resumed.last));
        }
        // A durable subscription lasts until its link is closed [AMQP 3.5.6].
        if let Subscription::Named { durable: true, .. } = open.subscription {
            source.expiry_policy = Some(Symbol("never"));
        }
        let outcome = source.default_outcome.get_or_insert(FAILED);
        sender.default_outcome = match outcome.descriptor.code() {
            Some(0x24) => OutcomeKind::Accepted,
            Some(0x25) => OutcomeKind::Rejected,
            Some(0x26) => OutcomeKind::Released,
            _ => OutcomeKind::Modified,
        };
        if let Some(name) = &self.dynamic {
            source.address = Some(Value::String(name));
            source.dynamic_node_properties = Some(DELETE_ON_CLOSE);
        }
        let mut wanted = match &attach.source {
            Some(source) => Filters::of(source),
            None => Filters::of_queue(&open.selector, &cx.remote_open.container_id),
        };
        let mut count = 0;
        if self.is_stream {
            count = stream::write_filters(&source, &mut filter);
            (wanted.no_local, source.durable) = (false, None);
            source.distribution_mode = Some(Symbol("copy"));
        }
        count += wanted.write(&mut filter);
        source.filter = (count > 0).then_some(Map(Items {
            count,
            encoded: &filter,
        }));
        let mode = if open.browse { "copy" } else { "move" };
        let known = |requested: &Symbol<'_>| matches!(requested.0, "copy" | "move");
        let requested = source.distribution_mode.filter(known);
        source.distribution_mode = requested.or(Some(Symbol(mode)));
        if source.outcomes.0.is_empty() {
            source.outcomes = Symbols(OUTCOMES.to_vec());
        } else {
            source
                .outcomes
                .0
                .retain(|outcome| OUTCOMES.contains(outcome));
        }
        let answer = codec::Attach {
            handle: endpoint.handle,
            role: Role::Sender,
            source: Some(source),
            unsettled: resumed.map(|it| resume::map(it, &None, &mut map)),
            incomplete_unsettled: resumed.is_some_and(|it| it.is_incomplete),
            initial_delivery_count: Some(0),
            max_message_size: None,
            offered_capabilities: Symbols(Vec::from_iter(served.map(Served::capability))),
            desired_capabilities: tunnel::capabilities(sender.tunnel),
            properties: None,
            ..attach.clone()
        };
        cx.send(endpoint.channel, &answer);
        Attached::Sender(Box::new(sender))
    }

    /// Refuses the link by an attach without the broker's terminus. A detach must follow [AMQP 2.6.3].
    pub fn refuse(&self, endpoint: Endpoint, cx: &mut Context<'_>) {
        send_refusal(&read(&self.encoded), endpoint, cx);
    }
}

/// Sends an attach without the broker's terminus.
pub(crate) fn send_refusal(attach: &codec::Attach<'_>, endpoint: Endpoint, cx: &mut Context<'_>) {
    let is_sender = attach.role == Role::Receiver;
    let answer = codec::Attach {
        handle: endpoint.handle,
        role: if is_sender {
            Role::Sender
        } else {
            Role::Receiver
        },
        snd_settle_mode: attach.snd_settle_mode.filter(|mode| *mode <= 2),
        rcv_settle_mode: attach.rcv_settle_mode.filter(|mode| *mode <= 1),
        source: attach.source.clone().filter(|_| !is_sender),
        target: attach.target.clone().filter(|_| is_sender),
        unsettled: None,
        incomplete_unsettled: false,
        initial_delivery_count: is_sender.then_some(0),
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
        ..attach.clone()
    };
    cx.send(endpoint.channel, &answer);
}

fn queue_of(fqqn: &str) -> Option<Arc<str>> {
    fqqn.split_once(QUALIFIER).map(|(_, queue)| queue.into())
}

/// The source of a subscription that the client recovers by its link name alone, as in Artemis.
fn recovered_source(address: &str) -> Box<Source<'_>> {
    let address = address
        .split_once(QUALIFIER)
        .map_or(address, |(_, queue)| queue);
    Box::new(Source {
        address: Some(Value::String(address)),
        durable: Some(2),
        expiry_policy: Some(Symbol("never")),
        distribution_mode: Some(Symbol("copy")),
        capabilities: Symbols(vec!["topic"]),
        ..Source::default()
    })
}
