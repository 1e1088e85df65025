// SPDX-License-Identifier: Apache-2.0
//! Routes a message through diverts. Its copies become durable in one unit with it.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId};
use hind_model::message::properties::Value;
use hind_model::message::{Message, properties};
use hind_model::selector::Selector;
use hind_model::settings::DivertDeployment;
use smallvec::{SmallVec, smallvec};

use super::address_stamps::stamp_copy;
use super::choose::overflows;
use super::target::{has_bindings, lacks_queue, queue_target};
use super::{Router, Target, note_unrouted};
use crate::address::divert::{Divert, DivertRouting, Diverts, round_robin};
use crate::flow_control::FlowControl;
use crate::flow_control::address_full::note_dropped;
use crate::incident::Incident;
use crate::notice::Notice;
use crate::paging::admission::drops;
use crate::routed::Routed;
use crate::settings::divert_json;
use crate::state::State;
use crate::storage::record::{SettingKind, SettingRecord};
use crate::turn::Turn;

/// The maximum number of copies that diverts make of one message. Beyond it, a copy stays on the queues of the address that
/// it has reached.
pub(crate) const COPIES_MAX: usize = 1_000;

/// The result of applying diverts to a message.
#[derive(Debug, Default)]
pub(super) struct Diverted {
    pub copies: Vec<Routed>,
    /// At least one divert accepts it.
    pub applies: bool,
    /// An exclusive divert took it, so the queues of its own address do not get it.
    pub exclusive: bool,
}

/// The message that a divert copies.
struct Original<'a> {
    message: &'a Message,
    /// The address that it has reached.
    address: &'a str,
    routing: Option<RoutingType>,
    from: Option<ConnectionId>,
}

impl Router<'_> {
    /// Routes copies of a message through the diverts of its address. If an exclusive divert matches, the non-exclusive
    /// ones are skipped. A message never passes the same divert twice, and never returns to an address whose queues already
    /// have it.
    pub(super) fn divert(
        &mut self,
        message: &Message,
        target: Target,
        routing: Option<RoutingType>,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) -> Diverted {
        let mut diverted = Diverted::default();
        let address = self.cx.state.addresses.get(target.address);
        let Some(name) = address.map(|address| address.record.name.clone()) else {
            return diverted;
        };
        let mut diverts = self.own.diverts.applicable(&name, message);
        diverted.applies = !diverts.is_empty();
        diverted.exclusive = diverts.iter().any(|divert| divert.deployment.exclusive);
        diverts.retain(|divert| divert.deployment.exclusive == diverted.exclusive);
        if diverted.exclusive {
            let addresses = &mut self.cx.state.addresses;
            addresses.count_incident(target.address, Incident::Diverted, turn.now.wall);
        } else {
            round_robin(&mut self.own.diverts.next, &mut diverts);
            self.own.diverts.passed.push(target.address);
        }
        let is_first = self.own.diverts.path.is_empty();
        for divert in diverts {
            self.own.diverts.path.push(divert.deployment.name.clone());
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
            self.own.diverts.path.pop();
        }
        if !diverted.exclusive {
            self.own.diverts.passed.pop();
        }
        if is_first {
            self.own.diverts.copies = 0;
        }
        diverted
    }

    fn forward(
        &mut self,
        original: &Original<'_>,
        divert: &Divert,
        forwarding: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Option<Routed> {
        let routing = routing_after(divert, original.routing);
        let Some(target) = self.forwarding_target(forwarding, routing, turn) else {
            let address = self.cx.state.addresses.id(split_fqqn(forwarding).0)?;
            let (state, settings) = (&mut self.cx.state, &self.cx.settings);
            note_unrouted(state, settings, address, routing, false, turn);
            return None;
        };
        if self.own.diverts.passed.contains(&target.address) {
            return None;
        }
        if drops(self.cx, self.pages, target.address)
            && !overflows(self.cx, self.pages, self.cluster, target, false)
        {
            let fill = self.cx.fill(target.address);
            note_dropped(self.cx, target.address, Some(fill), turn);
            return None;
        }
        self.own.diverts.copies += 1;
        let mut copy = copy_of(
            original.message,
            original.address,
            divert,
            forwarding.clone(),
        );
        let wall = turn.now.wall;
        stamp_copy(self.cx, original.address, original.from, &mut copy, wall);
        let routed = self.route(copy.into(), target, routing, original.from, turn);
        // The duplicate id is recorded only for the original address.
        Some(Routed {
            duplicate: None,
            ..routed
        })
    }

    /// Where a divert sends. A missing address or queue is created if the settings allow it; the queue of an FQQN only for a
    /// message with a routing type.
    fn forwarding_target(
        &mut self,
        forwarding: &str,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Option<Target> {
        let (name, queue) = split_fqqn(forwarding);
        let Some(queue) = queue else {
            let address = self.forwarding_address(name, routing, turn)?;
            let is_empty = self.cx.state.addresses.get(address)?.queues.is_empty();
            if is_empty && routing != Some(RoutingType::Multicast) {
                self.create_forwarding_queue(address, name, RoutingType::Anycast, turn);
            }
            let queue = None;
            return Some(Target { address, queue });
        };
        if let Some(routing) = routing
            && self.cx.state.queues.named(queue).is_none()
        {
            let address = self.forwarding_address(name, Some(routing), turn)?;
            self.create_forwarding_queue(address, queue, routing, turn);
        }
        queue_target(&self.cx.state, name, queue)
    }

    /// A forwarding address. One without queues is created or given the routing type if `auto-create-addresses` allows it.
    fn forwarding_address(
        &mut self,
        name: &str,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Option<AddressId> {
        if let Some(address) = self.cx.state.addresses.named(name)
            && (!address.queues.is_empty() || routing.is_none_or(|routing| address.has(routing)))
        {
            return Some(address.record.id);
        }
        let settings = self.cx.settings_for(name);
        if !settings.auto_create_addresses {
            return self.bound_address(name, turn);
        }
        let routing = routing.unwrap_or(settings.default_address_routing_type);
        Some(self.ensure_address(None, &name.into(), &[routing], true, turn))
    }

    /// Creates a queue for diverted messages, if the address allows it and the name is free.
    fn create_forwarding_queue(
        &mut self,
        address: AddressId,
        name: &str,
        routing: RoutingType,
        turn: &mut Turn<'_>,
    ) {
        let of = self.cx.state.addresses.get(address);
        if of.is_some_and(|of| of.has(routing) && of.settings.auto_create_queues)
            && self.cx.state.queues.named(name).is_none()
        {
            self.create_broker_queue(address, name, routing, "", turn);
        }
    }

    /// Applies the policies of the addresses that a message will be diverted to: a full one blocks or refuses the sender.
    /// Returns whether a divert accepts the message.
    ///
    /// # Errors
    /// A forwarding address is full. Or, as in Artemis, a copy has a routing type and its destination cannot be created.
    pub(super) fn admit_diverted(
        &mut self,
        flow: &mut FlowControl,
        from: ConnectionId,
        send: &Send,
        address: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let mut seen: SmallVec<[_; 4]> = smallvec![(address, send.routing)];
        let (mut next, mut is_diverted) = (0, false);
        while let Some((id, routing)) = seen.get(next).copied() {
            next += 1;
            let Some(address) = self.cx.state.addresses.get(id) else {
                continue;
            };
            let mut diverts = self
                .own
                .diverts
                .applicable(&address.record.name, &send.message);
            let exclusive = diverts.iter().any(|divert| divert.deployment.exclusive);
            diverts.retain(|divert| divert.deployment.exclusive == exclusive);
            is_diverted |= !diverts.is_empty();
            for divert in diverts {
                let routing = routing_after(&divert, routing);
                for name in &divert.deployment.forwarding {
                    let Some(id) = self.admit_forwarding(name, routing, turn)? else {
                        continue;
                    };
                    if seen.iter().any(|(seen, _)| *seen == id) {
                        continue;
                    }
                    seen.push((id, routing));
                    if !drops(self.cx, self.pages, id) {
                        flow.admit(self.cx, self.pages, from, id, turn)?;
                    }
                }
            }
        }
        Ok(is_diverted)
    }

    /// The address that takes a diverted copy; `None` if the copy is dropped.
    fn admit_forwarding(
        &mut self,
        forwarding: &Arc<str>,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Result<Option<AddressId>, Refusal> {
        let target = self.forwarding_target(forwarding, routing, turn);
        let is_missing = routing.is_some()
            && target.is_none_or(|it| lacks_queue(&mut self.cx.state, self.cluster, it, routing));
        if is_missing
            && !has_bindings(
                &self.cx.state,
                self.cluster,
                &self.own.diverts,
                split_fqqn(forwarding).0,
            )
        {
            return Err(Refusal::AddressMissing(forwarding.clone()));
        }
        Ok(target.map(|target| target.address))
    }
}

impl Diverts {
    /// Restores the diverts that operators created at run time, unless a configured divert has taken the name.
    pub(super) fn restore(&mut self, state: &State, turn: &mut Turn<'_>) {
        let made = state.made().of(SettingKind::Divert);
        let made = made.filter(|record| self.named(&record.name).is_none());
        let made: Vec<SettingRecord> = made.cloned().collect();
        for record in made {
            let made = divert_json::parse(&record.text);
            let made = made.map_err(|failure| failure.0.unwrap_or_default());
            let result = made.and_then(|it| self.create(it).map_err(|it| it.to_string()));
            if let Err(why) = result {
                let queue = record.name;
                turn.notices.push(Notice::BadFilter { queue, why });
            }
        }
    }

    /// Creates a divert, replacing any of the same name. It is not journalled: the caller must create it again after a
    /// restart.
    ///
    /// # Errors
    /// [`Refusal::InvalidSelector`] if its filter does not parse.
    pub(crate) fn create(&mut self, deployment: DivertDeployment) -> Result<(), Refusal> {
        let filter = Selector::parse(&deployment.filter)
            .map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
        self.remove(&deployment.name);
        self.insert(Arc::new(Divert { deployment, filter }));
        Ok(())
    }

    /// Removes a divert, and returns whether it existed.
    pub(crate) fn destroy(&mut self, name: &str) -> bool {
        self.remove(name)
    }

    pub(super) fn applicable(&self, address: &str, message: &Message) -> Vec<Arc<Divert>> {
        if self.copies >= COPIES_MAX {
            return Vec::new();
        }
        let mut diverts = self.of(address);
        diverts.retain(|divert| {
            !self.path.contains(&divert.deployment.name) && divert.accepts(message)
        });
        diverts
    }
}

/// The routing type of the divert's copy of a message that has `routing`.
pub(crate) fn routing_after(divert: &Divert, routing: Option<RoutingType>) -> Option<RoutingType> {
    match divert.deployment.routing {
        DivertRouting::Strip => None,
        DivertRouting::Pass => routing,
        DivertRouting::Set(routing) => Some(routing),
    }
}

/// The copy for the forwarding address, with properties that name its origin (manual, chapter Copied Message Properties).
pub(crate) fn copy_of(
    original: &Message,
    reached: &str,
    divert: &Divert,
    forwarding: Arc<str>,
) -> Message {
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
