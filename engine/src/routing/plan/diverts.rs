// SPDX-License-Identifier: Apache-2.0
//! The copies that diverts make of a message. They become durable in one unit with it.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::AddressId;
use hind_model::message::properties::Value;
use hind_model::message::{Message, properties};

use super::view::View;
use super::{Arrival, Copied, Hop, NotCopied, Planner};
use crate::address::divert::{Divert, DivertRouting, round_robin};
use crate::routing::address_stamps::stamp_copy;
use crate::wall_time::WallTime;

/// The maximum number of copies that diverts make of one message. Beyond it, a copy stays on the queues of the address that
/// it has reached.
const COPIES_MAX: u64 = 1_000;

/// What lies between the first address of a message and the one that is being planned.
#[derive(Debug, Default)]
pub(super) struct Path {
    diverts: Vec<Arc<Divert>>,
    /// The addresses whose queues get the message.
    addresses: Vec<AddressId>,
}

impl Path {
    pub fn divert_names(&self) -> impl Iterator<Item = &str> {
        self.diverts.iter().map(|it| &*it.deployment.name)
    }

    /// Whether the message has passed no divert.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.diverts.is_empty()
    }
}

impl Planner<'_> {
    /// Appends the copies that the diverts of an address make, and returns whether those are exclusive. A message never passes
    /// the same divert twice, and never returns to an address whose queues get it.
    pub(super) fn divert(
        &mut self,
        message: &Message,
        arrival: Arrival,
        copies: &mut Vec<Copied>,
    ) -> bool {
        let address = self
            .view
            .address(arrival.target.address)
            .filter(|_| self.advances.ids < COPIES_MAX);
        let Some(name) = address.map(|it| Arc::clone(&it.record.name)) else {
            return false;
        };
        let (mut diverts, is_exclusive) = self.view.diverts_for(&name, message, &self.path.diverts);
        if diverts.is_empty() {
            return false;
        }
        if !is_exclusive {
            round_robin(&mut self.advances.divert, &mut diverts);
            self.path.addresses.push(arrival.target.address);
        }
        for divert in diverts {
            self.path.diverts.push(Arc::clone(&divert));
            for to in &divert.deployment.forwarding {
                let hop = self.forward(message, &name, arrival, &divert, to);
                copies.push(Copied {
                    divert: Some(Arc::clone(&divert)),
                    to: Arc::clone(to),
                    hop,
                });
            }
            self.path.diverts.pop();
        }
        if !is_exclusive {
            self.path.addresses.pop();
        }
        is_exclusive
    }

    fn forward(
        &mut self,
        message: &Message,
        address: &str,
        arrival: Arrival,
        divert: &Divert,
        to: &Arc<str>,
    ) -> Result<Hop, NotCopied> {
        let (routing, origin) = (
            routing_after(divert, arrival.routing),
            arrival.origin.of_copy(),
        );
        let target = self
            .view
            .forwarding_target(to, routing)
            .ok_or(NotCopied::Missing(routing))?;
        if self.path.addresses.contains(&target.address) {
            return Err(NotCopied::Passed);
        }

        // Artemis passes on only the type that an AMQP message names itself. That of its link must not keep the copy from all queues.
        let is_of_link = divert.deployment.routing == DivertRouting::Pass
            && message.original.is_some()
            && message.asked_routing().is_none();
        let routing = routing
            .filter(|it| !(is_of_link && self.view.has_only_other_queues(target.address, *it)));
        let mut copy = copy_of(message, address, divert, Arc::clone(to));
        stamp_copy(
            self.view.store,
            self.view.clients,
            address,
            arrival.from,
            &mut copy,
            WallTime::of(self.now),
        );
        Ok(self.route_copy(
            copy,
            Arrival {
                target,
                routing,
                origin,
                ..arrival
            },
        ))
    }
}

impl View<'_> {
    /// Whether an address has queues, and none of them has this routing type.
    fn has_only_other_queues(&self, address: AddressId, routing: RoutingType) -> bool {
        self.address(address).is_some_and(|address| {
            let mut queues = self.queues_on(address).peekable();
            queues.peek().is_some() && queues.all(|it| it.routing() != routing)
        })
    }

    /// The diverts of an address that accept a message, and whether they are exclusive. If one is, the others are left out.
    fn diverts_for(
        &self,
        address: &str,
        message: &Message,
        passed: &[Arc<Divert>],
    ) -> (Vec<Arc<Divert>>, bool) {
        let mut diverts = self.diverts.of(address);
        diverts.retain(|divert| {
            !passed.iter().any(|it| Arc::ptr_eq(it, divert)) && divert.accepts(message)
        });
        let is_exclusive = diverts.iter().any(|it| it.deployment.exclusive);
        diverts.retain(|it| it.deployment.exclusive == is_exclusive);
        (diverts, is_exclusive)
    }
}

/// The routing type of the divert's copy of a message that has `routing`.
fn routing_after(divert: &Divert, routing: Option<RoutingType>) -> Option<RoutingType> {
    match divert.deployment.routing {
        DivertRouting::Strip => None,
        DivertRouting::Pass => routing,
        DivertRouting::Set(routing) => Some(routing),
    }
}

/// The copy for the forwarding address, with properties that name its origin (manual, chapter Copied Message Properties).
fn copy_of(original: &Message, reached: &str, divert: &Divert, forwarding: Arc<str>) -> Message {
    let headers = &divert.deployment.headers;
    let gathered = (!headers.is_empty()).then(|| original.gathered());
    let message = gathered.as_ref().unwrap_or(original);
    let asked = message.asked_routing().map(Value::Byte);
    let mut replaced = vec![
        properties::ORIGINAL_ADDRESS,
        properties::ORIGINAL_QUEUE,
        properties::ORIGINAL_MESSAGE_ID,
    ];
    let keeps = divert.deployment.routing == DivertRouting::Pass;
    replaced.extend((!keeps).then_some(properties::ROUTING_TYPE));
    replaced.extend(asked.map(|_| properties::ORIGINAL_ROUTING_TYPE));
    replaced.extend(headers.iter().map(|(name, _)| &**name));
    let mut properties = message.properties.without(&replaced);
    let id = i64::try_from(message.id.0).unwrap_or(i64::MAX);
    properties.push(properties::ORIGINAL_ADDRESS, Value::Text(reached));
    properties.push(
        properties::ORIGINAL_QUEUE,
        Value::Text(&divert.deployment.name),
    );
    properties.push(properties::ORIGINAL_MESSAGE_ID, Value::Long(id));
    if let Some(asked) = asked {
        properties.push(properties::ORIGINAL_ROUTING_TYPE, asked);
    }
    if let DivertRouting::Set(routing) = divert.deployment.routing {
        let routing = i8::from(routing == RoutingType::Anycast);
        properties.push(properties::ROUTING_TYPE, Value::Byte(routing));
    }
    for (name, value) in headers {
        properties.push(name, Value::Text(value));
    }
    Message {
        address: forwarding,
        properties: properties.finish(),
        ..message.clone()
    }
}
