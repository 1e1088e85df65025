// SPDX-License-Identifier: Apache-2.0
//! The broker's attach: what the client has got of what it asked for [AMQP 2.6.3].

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::address::name::QUALIFIER;
use hind_model::command::{ConsumerOpen, Subscription};

use super::{Attached, Attaching, Place, message_size_max, read};
use crate::codec::{
    self, Described, Descriptor, Items, Map, Outcome, Role, Source, Symbol, Symbols,
    TargetOrCoordinator, Value,
};
use crate::context::Context;
use crate::filter::Filters;
use crate::receiver::{Receiver, Remembered};
use crate::sender::Sender;
use crate::terminus::Node;
use crate::ticket::Verdict;
use crate::{convert, resume};

const OUTCOMES: [&str; 4] = [
    "amqp:accepted:list",
    "amqp:rejected:list",
    "amqp:released:list",
    "amqp:modified:list",
];

/// What becomes of a delivery that is settled without a word, unless its client wants something else: it counts as an attempt,
/// so that it does not come again for ever.
const FAILED: Described<'static> = Described {
    descriptor: Descriptor::Code(0x27),
    encoded: &[0xc0, 2, 1, 0x41],
};
/// How long a node lives that is made for a link [AMQP 3.5.10].
const DELETE_ON_CLOSE: Map<'static> = Map(Items {
    count: 2,
    encoded: b"\xa3\x0flifetime-policy\0\x53\x2b\x45",
});

impl Attaching {
    /// Tells the client that it has its link, on which it sends.
    pub(super) fn receiver(&self, node: Node, place: Place, cx: &mut Context<'_>) -> Attached {
        let attach = read(&self.said);
        let count = attach.initial_delivery_count.unwrap_or(0);
        let to = match node.address.is_empty() {
            true => convert::Target::Anonymous,
            false => convert::Target::Node(node),
        };
        let mut receiver = Receiver::new(to, count);
        receiver.is_second = attach.rcv_settle_mode == Some(1);
        receiver.dynamic.clone_from(&self.dynamic);
        if let Some(source) = &attach.source
            && !source.outcomes.0.is_empty()
        {
            receiver.knows_rejected = source.outcomes.0.contains(&OUTCOMES[1]);
            receiver.knows_modified = source.outcomes.0.contains(&OUTCOMES[3]);
        }
        let mut target = match &attach.target {
            Some(TargetOrCoordinator::Target(target)) => target.clone(),
            _ => Box::default(),
        };
        target.timeout = None;
        let (resumed, mut map) = (self.resumed.as_ref(), BytesMut::new());
        if let Some((resumed, expiry)) = resumed.zip(self.expiry) {
            (target.expiry_policy, target.timeout) = resume::granted(expiry);
            receiver.remembered = Some(Remembered {
                resumable: resumed.unsettled.iter().cloned().collect(),
                is_incomplete: resumed.is_incomplete,
                ..Remembered::default()
            });
        }
        if let Some(name) = &self.dynamic {
            target.address = Some(Value::String(name));
            target.dynamic_node_properties = Some(DELETE_ON_CLOSE);
        }
        let delayed = "DELAYED_DELIVERY";
        let offered = attach.desired_capabilities.0.contains(&delayed);
        let answer = codec::Attach {
            handle: place.handle,
            role: Role::Receiver,
            target: Some(TargetOrCoordinator::Target(target)),
            unsettled: resumed.map(|it| resume::map(it, &Some(Outcome::Accepted), &mut map)),
            incomplete_unsettled: resumed.is_some_and(|it| it.is_incomplete),
            initial_delivery_count: None,
            max_message_size: None,
            offered_capabilities: Symbols(if offered { vec![delayed] } else { vec![] }),
            desired_capabilities: Symbols::default(),
            properties: None,
            ..attach.clone()
        };
        cx.say(place.channel, &answer);
        Attached::Receiver(Box::new(receiver))
    }

    /// Tells the client that it has its link, on which the broker sends.
    pub(super) fn sender(
        &self,
        open: &ConsumerOpen,
        place: Place,
        cx: &mut Context<'_>,
    ) -> Attached {
        let attach = read(&self.said);
        let mut sender = Sender::new(place.consumer());
        sender.is_settled = attach.snd_settle_mode == Some(1);
        sender.message_size_max = message_size_max(&attach);
        sender.ends_with_link = match &open.subscription {
            Subscription::Named { queue, durable, .. } if *durable => Some(Arc::clone(queue)),
            _ if attach.source.is_none() => queue_of(&open.address),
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
            sender.kept = Some((resumed.tags, resumed.last));
        }
        // A subscription that stays does so until somebody closes it [AMQP 3.5.6].
        if let Subscription::Named { durable: true, .. } = open.subscription {
            source.expiry_policy = Some(Symbol("never"));
        }
        let outcome = source.default_outcome.get_or_insert(FAILED);
        sender.default_outcome = match outcome.descriptor.code() {
            Some(0x24) => Verdict::Accepted,
            Some(0x25) => Verdict::Rejected,
            Some(0x26) => Verdict::Released,
            _ => Verdict::Modified,
        };
        if let Some(name) = &self.dynamic {
            source.address = Some(Value::String(name));
            source.dynamic_node_properties = Some(DELETE_ON_CLOSE);
        }
        let wanted = match &attach.source {
            Some(source) => Filters::of(source),
            None => Filters::of_queue(&open.selector, &cx.terms.container_id),
        };
        let count = wanted.write(&mut filter);
        source.filter = (count > 0).then_some(Map(Items {
            count,
            encoded: &filter,
        }));
        let mode = if open.browse { "copy" } else { "move" };
        let known = |asked: &Symbol<'_>| matches!(asked.0, "copy" | "move");
        let asked = source.distribution_mode.filter(known);
        source.distribution_mode = asked.or(Some(Symbol(mode)));
        if source.outcomes.0.is_empty() {
            source.outcomes = Symbols(OUTCOMES.to_vec());
        } else {
            source
                .outcomes
                .0
                .retain(|outcome| OUTCOMES.contains(outcome));
        }
        let answer = codec::Attach {
            handle: place.handle,
            role: Role::Sender,
            source: Some(source),
            unsettled: resumed.map(|it| resume::map(it, &None, &mut map)),
            incomplete_unsettled: resumed.is_some_and(|it| it.is_incomplete),
            initial_delivery_count: Some(0),
            max_message_size: None,
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols::default(),
            properties: None,
            ..attach.clone()
        };
        cx.say(place.channel, &answer);
        Attached::Sender(Box::new(sender))
    }

    /// Tells the client that it does not have its link: by an answer without a terminus, on which a detach follows
    /// [AMQP 2.6.3].
    pub fn refuse(&self, place: Place, cx: &mut Context<'_>) {
        say_refused(&read(&self.said), place, cx);
    }
}

/// An answer that gives nothing.
pub(crate) fn say_refused(attach: &codec::Attach<'_>, place: Place, cx: &mut Context<'_>) {
    let is_sender = attach.role == Role::Receiver;
    let answer = codec::Attach {
        handle: place.handle,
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
    cx.say(place.channel, &answer);
}

fn queue_of(fqqn: &str) -> Option<Arc<str>> {
    fqqn.split_once(QUALIFIER).map(|(_, queue)| queue.into())
}

/// What a client is told of a subscription that it takes up again by its name alone, as in Artemis.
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
