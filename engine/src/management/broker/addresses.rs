// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on addresses.

use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::json::Json;

use crate::address::registry::Address;
use crate::bindings::queue_configuration::routing_type;
use crate::bindings::{check_new_binding, ensure_address};
use crate::failure::Failure;
use crate::journal::record::Record;
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::view::ADDRESSES;

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("createAddress", |call, (), with| call.create_address(with)),
    operation("updateAddress", |call, (), with| call.update_address(with)),
    operation("deleteAddress", |call, (), with| call.delete_address(with)),
    operation("getAddressInfo", |call, (), with| {
        call.describe_address(with.text(0).unwrap_or_default())
    }),
    operation("listBindingsForAddress", |call, (), with| {
        Ok(call.bindings(with.text(0).unwrap_or_default()).into())
    }),
    overload("listAddresses", 1, |call, (), with| {
        Ok(call.address_names(with.text(0).unwrap_or("null")).into())
    }),
    overload("listAddresses", 3, |call, (), with| {
        call.list(&ADDRESSES, with)
    }),
];

impl Call<'_, '_> {
    fn create_address(&mut self, with: Arguments<'_>) -> Outcome {
        let name = with.name(0)?;
        let routing = routing_types(with.text(1).unwrap_or_default())?;
        if self.router.store.addresses().id(&name).is_some() {
            return Err(Failure::new(format!(
                "AMQ229204: Address already exists: {name}"
            )));
        }
        check_new_binding(self.router.store, &name)?;
        let from = Some(self.from);
        ensure_address(self.router.store, from, &name, &routing, false, self.turn);
        self.describe_address(&name)
    }

    /// Replaces the routing types of an address.
    fn update_address(&mut self, with: Arguments<'_>) -> Outcome {
        let name = with.name(0)?;
        let state = self.router.store.state();
        let address = state.addresses().named(&name);
        let address = address.ok_or_else(|| Refusal::AddressMissing(name.clone()))?;
        let Some(routing) = with.text(1) else {
            return self.describe_address(&name);
        };
        let routing = routing_types(routing)?;
        let queues = address
            .queues
            .iter()
            .filter_map(|id| state.queues().get(*id));
        let mut used = queues.map(|queue| queue.routing());
        if let Some(used) = used.find(|used| !routing.contains(used)) {
            return Err(Failure::new(format!(
                "AMQ229209: Can't remove routing type {used}, queues exists for address: {name}. Please delete queues before removing this routing type."
            )));
        }
        let mut record = address.record.clone();
        record.anycast = routing.contains(&RoutingType::Anycast);
        record.multicast = routing.contains(&RoutingType::Multicast);
        if record != address.record {
            let (from, record) = (Some(self.from), [Record::Address(record)]);
            self.router.store.write(from, &record, true, self.turn);
        }
        self.describe_address(&name)
    }

    /// `deleteAddress(name, force)`. With `force` its queues are deleted too, even if they have consumers.
    fn delete_address(&mut self, with: Arguments<'_>) -> Outcome {
        let name = with.name(0)?;
        let address = self.router.store.addresses().named(&name);
        let address = address.ok_or_else(|| Refusal::AddressMissing(name.clone()))?;
        let id = address.record.id;
        if !address.queues.is_empty() && with.flag(1) != Some(true) {
            return Err(Failure::new(format!(
                "AMQ229205: Address {name} has bindings"
            )));
        }
        self.deletions.delete_address_and_queues(
            self.router.store,
            self.router.clients,
            Some(self.from).into(),
            id,
            self.turn,
        );
        Ok(Json::Null)
    }

    fn describe_address(&self, name: &str) -> Outcome {
        let address = self.router.store.addresses().named(name);
        let address = address.ok_or_else(|| Refusal::AddressMissing(name.into()))?;
        Ok(describe(address).into())
    }

    fn bindings(&self, address: &str) -> String {
        let diverts = self.router.own.diverts.iter().map(|it| &it.deployment);
        let diverts = diverts.filter(|it| *it.address == *address).map(|divert| {
            let (name, exclusive) = (&divert.name, divert.exclusive);
            let (routing_name, to) = (divert.routing_name.as_ref().unwrap_or(name), divert.forwarding.join(","));
            format!(
                "DivertBinding [address={address}, divert=DivertImpl [routingName={routing_name}, uniqueName={name}, \
                 forwardAddress={to}, exclusive={exclusive}]]"
            )
        });
        let state = self.router.store.state();
        let address = state.addresses().named(address);
        let queues = address.into_iter().flat_map(|address| &address.queues);
        let queues = queues.filter_map(|id| state.queues().get(*id));
        let bindings = queues.map(|queue| {
            let (address, name, temporary) = (queue.address_name(), queue.name(), queue.is_temporary());
            format!("LocalQueueBinding [address={address}, queue=QueueImpl[name={name}, temp={temporary}]]")
        });
        Vec::from_iter(bindings.chain(diverts)).join(",")
    }

    /// The address names, sorted case-insensitively.
    fn address_names(&self, separator: &str) -> String {
        let addresses = self.router.store.addresses().iter();
        let mut names: Vec<&str> = addresses.map(|address| &*address.record.name).collect();
        names.sort_by_cached_key(|name| name.to_lowercase());
        names.join(separator)
    }
}

/// Reads `ANYCAST,MULTICAST`.
fn routing_types(words: &str) -> Result<Vec<RoutingType>, Failure> {
    let words = words.split(',').filter(|word| !word.trim().is_empty());
    words.map(routing_type).collect()
}

fn describe(address: &Address) -> String {
    let types = address.routing_types().into_iter();
    let types: Vec<&str> = types.map(|routing| routing.word()).collect();
    let (name, types, auto) = (
        &address.record.name,
        types.join(","),
        address.record.auto_created,
    );
    format!("Address [name={name}, routingTypes={{{types}}}, autoCreated={auto}]")
}
