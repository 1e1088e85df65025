// SPDX-License-Identifier: Apache-2.0
//! Sends the messages of a history again, each as a new send.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::AddressId;
use hind_model::message::{Message, Value, properties};

use super::Router;
use super::address_stamps::stamp_copy;
use super::origin::Origin;
use super::plan::{Arrival, Given, Hop};
use crate::address::full_policy::Admission;
use crate::address::registry::Address;
use crate::audit_log::messages::audit_sent;
use crate::failure::Failure;
use crate::keys::SessionKey;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::duplicate_id::address_of;
use crate::turn::Turn;

/// Where the messages of a replay come from and go to.
#[derive(Debug)]
pub(crate) struct ReplayRoute {
    pub source: Arc<str>,
    /// An address or an FQQN. If it is the source, a message that was sent to an FQQN goes there again.
    pub target: Arc<str>,
}

/// The result of [`ReplayRoute::send`].
#[derive(Debug)]
pub(crate) enum Replayed {
    /// A queue has taken the message.
    Queued,
    /// The target's queues do not want it.
    Unrouted,
    /// It is not sent, because this address is [full](is_full).
    Full(AddressId),
}

/// Whether an address would block a producer, or refuse or drop its message.
pub(crate) fn is_full(store: &Store, address: &Address) -> bool {
    address.shut || store.admission(address) != Admission::Accept
}

impl ReplayRoute {
    /// Routes and stores a copy of a message. The session's user needs the permissions of a producer.
    ///
    /// # Errors
    /// A permission is missing, or the target has no queue and none can be created.
    pub fn send(
        &self,
        router: &mut Router<'_>,
        caller: SessionKey,
        original: &Message,
        turn: &mut Turn<'_>,
    ) -> Result<Replayed, Failure> {
        let is_kept = self.target == self.source && *address_of(original) == *self.source;
        let name = if is_kept {
            &original.address
        } else {
            &self.target
        };
        let (address, queue) = split_fqqn(name);
        let is_own = *address == *self.source;
        router.cluster.adopt_address(router.store, name, turn);
        let is_bound = |router: &Router<'_>| router.view().has_bindings(address);
        let was_bound = is_bound(router);
        let routing = self.routing(router.store, name, original, was_bound);
        if !was_bound && queue.is_none() && routing == Some(Multicast) {
            return Err(no_queue(address));
        }
        let mut copy = copy_of(original, name, routing);
        stamp_copy(
            router.store,
            router.clients,
            &self.source,
            None,
            &mut copy,
            turn.wall(),
        );
        let send = Send {
            message: copy.into(),
            retain: false,
            packet: None,
            routing,
            transaction: None,
            upload: None,
            ticket: None,
        };
        let target = match router.usable_target(caller.connection, caller.session, &send, turn) {
            // The one queue that this message was sent to is gone, which says nothing about the others.
            Err(Refusal::QueueMissing(_)) if is_kept => return Ok(Replayed::Unrouted),
            target => target?,
        };
        if !was_bound && !is_bound(router) {
            return Err(no_queue(address));
        }

        // To another address, a replay is a send like any other.
        let origin = if is_own {
            Origin::Replay
        } else {
            Origin::Client
        };
        let arrival = Arrival {
            routing,
            ..Arrival::of(target, origin)
        };
        let plan = router.plan_accepted(send.message, arrival, Given::default(), turn);
        let store = &*router.store;
        let mut full = |hop: &Hop| {
            let address = store.address(hop.arrival.target.address)?;
            is_full(store, address).then_some(address.record.id)
        };
        if let Some(full) = plan.first.find_map(&mut full) {
            return Ok(Replayed::Full(full));
        }
        let is_queued = plan.is_placed();
        if router.store.settings().audit.message {
            audit_sent(
                router.store,
                router.clients,
                caller.connection,
                &plan.first.message,
                turn,
            );
        }
        router.commit(plan, Change::new(None, true), turn);
        Ok(match is_queued {
            true => Replayed::Queued,
            false => Replayed::Unrouted,
        })
    }

    /// The routing type that the producer has asked for, if the target has it. A new target becomes a queue.
    fn routing(
        &self,
        store: &Store,
        name: &str,
        original: &Message,
        is_bound: bool,
    ) -> Option<RoutingType> {
        if let Some(queue) = store.queues().qualified(name) {
            return Some(queue.routing());
        }
        let (address, _) = split_fqqn(name);
        let asked = asked_routing(original);
        match store.addresses().named(address) {
            Some(address) => asked.map(|asked| match asked {
                _ if address.has(asked) => asked,
                Anycast => Multicast,
                Multicast => Anycast,
            }),
            None if is_bound => asked,
            None => asked.filter(|_| *address == *self.source).or(Some(Anycast)),
        }
    }
}

fn asked_routing(message: &Message) -> Option<RoutingType> {
    let number = message.asked_routing()?;
    Some(if number == 0 { Multicast } else { Anycast })
}

/// A copy that neither duplicate detection, an OpenWire client nor a mirror takes for the original.
fn copy_of(original: &Message, address: &Arc<str>, routing: Option<RoutingType>) -> Message {
    let mut copy = Message {
        address: Arc::clone(address),
        properties: original.properties.without_mark(),
        ..original.clone()
    };
    for name in [properties::DUPLICATE_ID, properties::OPENWIRE_MESSAGE_ID] {
        if copy.properties.get(name).is_some() {
            copy.set_broker_properties(&[(name, None)]);
        }
    }
    if asked_routing(original).is_some_and(|asked| Some(asked) != routing) {
        let mut changed = copy.properties.without(&[properties::ROUTING_TYPE]);
        let number = i8::from(routing == Some(Anycast));
        changed.push(properties::ROUTING_TYPE, Value::Byte(number));
        copy.properties = changed.finish();
    }
    copy
}

fn no_queue(address: &str) -> Failure {
    Failure::new(format!(
        "Address {address} has no queue, so its messages would be lost; create one, or choose another target"
    ))
}
