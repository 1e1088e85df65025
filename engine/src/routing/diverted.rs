// SPDX-License-Identifier: Apache-2.0
//! The way of a message through diverts. Its copies become durable in one unit with it.

use std::sync::Arc;

use super::{Routed, Target};
use crate::address::divert::{Divert, DivertRouting};
use crate::address::lifecycle::NewQueue;
use crate::address::name::split_fqqn;
use crate::address::routing_type::RoutingType;
use crate::engine::{Engine, Turn};
use crate::event::Refusal;
use crate::id::{AddressId, ConnectionId};
use crate::message::Message;
use crate::message::properties::{self, Value};
use crate::queue::QueueOptionsOverrides;
use crate::state::State;

/// So many copies diverts may make of one message; what is beyond stays on the queues of the address it has come to.
const COPIES_MAX: usize = 1_000;

/// What diverts have made of a message.
#[derive(Debug, Default)]
pub(super) struct Diverted {
    pub copies: Vec<Routed>,
    /// It does not go to the queues of its own address.
    pub exclusive: bool,
}

/// A message on its way through a divert.
struct Original<'a> {
    message: &'a Message,
    /// Where it is.
    address: &'a str,
    routing: Option<RoutingType>,
    from: Option<ConnectionId>,
}

impl Engine {
    /// Sends a message where the diverts of its address say. Exclusive ones come first: if one diverts it, the others do
    /// not. No message passes twice through the same divert, nor comes back to an address where it is on queues already.
    pub(super) fn divert(
        &mut self,
        message: &Message,
        target: Target,
        routing: Option<RoutingType>,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) -> Diverted {
        let mut diverted = Diverted::default();
        let address = self.state.addresses.get(target.address);
        let Some(name) = address.map(|address| address.record.name.clone()) else {
            return diverted;
        };
        let mut diverts = self.applicable(&name, message);
        diverted.exclusive = diverts.iter().any(|divert| divert.deployment.exclusive);
        diverts.retain(|divert| divert.deployment.exclusive == diverted.exclusive);
        if !diverted.exclusive {
            self.diverts.take_turns(&mut diverts);
        }
        let is_first = self.diverts.way.is_empty();
        if !diverted.exclusive {
            self.diverts.passed.push(target.address);
        }
        for divert in diverts {
            self.diverts.way.push(divert.deployment.name.clone());
            let original = Original {
                message,
                address: &name,
                routing,
                from,
            };
            for forwarding in &divert.deployment.forwarding {
                let copy = self.forward(&original, &divert, forwarding, turn);
                diverted.copies.extend(copy);
            }
            self.diverts.way.pop();
        }
        if !diverted.exclusive {
            self.diverts.passed.pop();
        }
        if is_first {
            self.diverts.copies = 0;
        }
        diverted
    }

    fn applicable(&self, address: &str, message: &Message) -> Vec<Arc<Divert>> {
        if self.diverts.copies >= COPIES_MAX {
            return Vec::new();
        }
        let mut diverts = self.diverts.of(address);
        diverts.retain(|divert| {
            !self.diverts.way.contains(&divert.deployment.name) && divert.accepts(message)
        });
        diverts
    }

    fn forward(
        &mut self,
        original: &Original<'_>,
        divert: &Divert,
        forwarding: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Option<Routed> {
        let routing = match divert.deployment.routing {
            DivertRouting::Strip => None,
            DivertRouting::Pass => original.routing,
            DivertRouting::Set(routing) => Some(routing),
        };
        let target = self.forwarding_target(forwarding, routing, turn)?;
        if self.diverts.passed.contains(&target.address) {
            return None;
        }
        if self.drops(target.address) {
            let fill = self.fill(target.address);
            self.note_dropped(target.address, Some(fill), turn);
            return None;
        }
        self.diverts.copies += 1;
        let copy = copy_of(original, divert, forwarding.clone());
        let routed = self.route(copy.into(), target, routing, original.from, turn);
        // Its id is remembered where it was sent.
        Some(Routed {
            duplicate: None,
            ..routed
        })
    }

    /// Where a divert sends; an address that is missing is made, with a queue if it is anycast, as its settings say.
    fn forwarding_target(
        &mut self,
        forwarding: &Arc<str>,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Option<Target> {
        let (name, queue) = split_fqqn(forwarding);
        if let Some(queue) = queue {
            let queue = self.state.queues.named(queue);
            let queue = queue.filter(|queue| *queue.address == *name)?;
            let (address, queue) = (queue.address_id(), Some(queue.id()));
            return Some(Target { address, queue });
        }
        let settings = State::settings_of(&self.settings, name);
        let address = self.state.addresses.id(name);
        let address = match (address, settings.auto_create_addresses) {
            (Some(address), _) => address,
            (None, false) => return None,
            (None, true) => {
                let routing = routing.unwrap_or(settings.default_address_routing_type);
                self.give_routing(None, &name.into(), &[routing], true, turn)
            }
        };
        let of = self.state.addresses.get(address)?;
        let lacks_queue = of.queues.is_empty() && of.record.anycast;
        let wanted = routing != Some(RoutingType::Multicast) && settings.auto_create_queues;
        if lacks_queue && wanted && self.state.queues.named(name).is_none() {
            let new = NewQueue {
                name: name.into(),
                address,
                routing: RoutingType::Anycast,
                filter: "".into(),
                user: "".into(),
                options: QueueOptionsOverrides::default().resolve(&settings),
                durable: true,
                auto_created: true,
            };
            self.create_queue(None, new, turn);
        }
        Some(Target {
            address,
            queue: None,
        })
    }

    /// What the addresses say that a message will be diverted to: whoever sends waits for one that is full, or is refused.
    pub(crate) fn admit_diverted(
        &mut self,
        from: ConnectionId,
        message: &Message,
        address: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if self.diverts.is_empty() {
            return Ok(());
        }
        let mut seen = vec![address];
        let mut next = 0;
        while let Some(id) = seen.get(next).copied() {
            next += 1;
            let Some(address) = self.state.addresses.get(id) else {
                continue;
            };
            let mut diverts = self.diverts.of(&address.record.name);
            diverts.retain(|divert| divert.accepts(message));
            let forwarding = diverts
                .iter()
                .flat_map(|it| it.deployment.forwarding.iter());
            for name in forwarding {
                let Some(id) = self.state.addresses.id(split_fqqn(name).0) else {
                    continue;
                };
                if seen.contains(&id) {
                    continue;
                }
                seen.push(id);
                if !self.drops(id) {
                    self.admit(from, id, turn)?;
                }
            }
        }
        Ok(())
    }
}

/// A message as it stands at the forwarding address: the same, with where it came from (manual, chapter Copied Message
/// Properties).
fn copy_of(original: &Original<'_>, divert: &Divert, forwarding: Arc<str>) -> Message {
    let headers = &divert.deployment.headers;
    let gathered = (!headers.is_empty()).then(|| original.message.gathered());
    let message = gathered.as_ref().unwrap_or(original.message);
    let asked = message.properties.get(properties::ROUTING_TYPE);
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
    properties.push(properties::ORIGINAL_ADDRESS, Value::Text(original.address));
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
