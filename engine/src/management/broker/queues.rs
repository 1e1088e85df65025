// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on queues. The overloads of `createQueue` have from 1 to 21 parameters.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, QueueId};
use hind_model::json::Json;
use hind_model::selector::Selector;

use crate::bindings::queue_configuration::{QueueConfiguration, describe};
use crate::bindings::{
    NewQueue, check_new_binding, delete_address, delete_queue, ensure_address, try_create_queue,
};
use crate::failure::Failure;
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::view::QUEUES;
use crate::queue::{Queue, QueueUpdate};
use crate::queue_operation::update::update_queue;
use crate::state::State;
use crate::store::causes::Cause;
use crate::store::facts::Fact;
use crate::store::queue_json::to_json;

/// The parameters of the longest `createQueue`; shorter ones leave some of them out.
const ALL: [&str; 21] = [
    "address",
    "routing-type",
    "name",
    "filter-string",
    "durable",
    "max-consumers",
    "purge-on-no-consumers",
    "exclusive",
    "group-rebalance",
    "group-buckets",
    "group-first-key",
    "last-value",
    "last-value-key",
    "non-destructive",
    "consumers-before-dispatch",
    "delay-before-dispatch",
    "auto-delete",
    "auto-delete-delay",
    "auto-delete-message-count",
    "auto-create-address",
    "ring-size",
];

/// The parameters of the shorter forms of `updateQueue`, of which the last may be missing.
const CHANGED: [&str; 6] = [
    "name",
    "routing-type",
    "max-consumers",
    "purge-on-no-consumers",
    "exclusive",
    "user",
];

/// The parameters of the longer forms of `updateQueue`.
const CHANGED_MORE: [&str; 14] = [
    "name",
    "routing-type",
    "filter-string",
    "max-consumers",
    "purge-on-no-consumers",
    "exclusive",
    "group-rebalance",
    "group-buckets",
    "group-first-key",
    "non-destructive",
    "consumers-before-dispatch",
    "delay-before-dispatch",
    "user",
    "ring-size",
];

pub(super) const OPERATIONS: &[Handler<()>] = &[
    overload("createQueue", 2, |call, (), with| {
        call.create_from_parameters(&["address", "name"], with)
    })
    .taking("name"),
    overload("createQueue", 3, |call, (), with| {
        call.create_from_parameters(&["address", "name", "routing-type"], with)
    })
    .taking("routingType"),
    overload("createQueue", 3, |call, (), with| {
        call.create_from_parameters(&["address", "name", "durable"], with)
    })
    .taking("durable"),
    overload("createQueue", 4, |call, (), with| {
        call.create_from_parameters(&["address", "name", "durable", "routing-type"], with)
    })
    .taking("routingType"),
    overload("createQueue", 4, |call, (), with| {
        call.create_from_parameters(&["address", "name", "filter-string", "durable"], with)
    })
    .taking("filter"),
    overload("createQueue", 5, |call, (), with| {
        let fields = [
            "address",
            "name",
            "filter-string",
            "durable",
            "routing-type",
        ];
        call.create_from_parameters(&fields, with)
    }),
    overload("createQueue", 8, |call, (), with| {
        let fields = [&ALL[..7], &["auto-create-address"]].concat();
        call.create_and_describe(&fields, with)
    }),
    overload("createQueue", 16, |call, (), with| {
        let fields = [&ALL[..10], &ALL[11..16], &["auto-create-address"]].concat();
        call.create_and_describe(&fields, with)
    }),
    overload("createQueue", 19, |call, (), with| {
        let fields = [&ALL[..10], &ALL[11..20]].concat();
        call.create_and_describe(&fields, with)
    }),
    overload("createQueue", 20, |call, (), with| {
        call.create_and_describe(&ALL[..20], with)
    }),
    overload("createQueue", 21, |call, (), with| {
        call.create_and_describe(&ALL, with)
    }),
    overload("createQueue", 1, |call, (), with| {
        call.create_from_json(with)
    }),
    overload("createQueue", 2, |call, (), with| {
        call.create_from_json(with)
    })
    .taking("ignoreIfExists"),
    overload("deployQueue", 3, |call, (), with| {
        call.create_from_parameters(&["address", "name", "filter-string"], with)
    }),
    overload("deployQueue", 4, |call, (), with| {
        call.create_from_parameters(&["address", "name", "filter-string", "durable"], with)
    }),
    overload("updateQueue", 1, |call, (), with| {
        let config = QueueConfiguration::parse(with.text(0).unwrap_or_default())?;
        let creates_address =
            config.may_create_address(&call.router.store.settings_for(&config.address()));
        let id = call.update(config)?.id();
        let shown = to_json(
            call.router.store.state(),
            call.queue(id)?,
            creates_address,
            false,
        );
        Ok(shown.to_string().into())
    }),
    overload("updateQueue", 12, |call, (), with| {
        let fields = [&CHANGED_MORE[..8], &CHANGED_MORE[9..13]].concat();
        call.update_and_describe(&fields, with)
    }),
    overload("updateQueue", 13, |call, (), with| {
        call.update_and_describe(&CHANGED_MORE, with)
    }),
    overload("updateQueue", 14, |call, (), with| {
        call.update_and_describe(&CHANGED_MORE, with)
    }),
    operation("updateQueue", |call, (), with| {
        call.update_and_describe(&CHANGED, with)
    }),
    operation("destroyQueue", |call, (), with| call.destroy(with)),
    operation("getQueueNames", |call, (), with| {
        Ok(call.queue_names(with.text(0)).into())
    }),
    operation("listQueueStates", |call, (), with| {
        call.list_queue_states(with)
    }),
    operation("listQueues", |call, (), with| call.list(&QUEUES, with)),
];

impl Call<'_, '_> {
    fn create_from_parameters(&mut self, fields: &[&str], with: Arguments<'_>) -> Outcome {
        self.create(&configuration_of(fields, with)?, false)?;
        Ok(Json::Null)
    }

    fn create_and_describe(&mut self, fields: &[&str], with: Arguments<'_>) -> Outcome {
        let id = self.create(&configuration_of(fields, with)?, false)?;
        Ok(self.router.store.queue(id).map(describe).into())
    }

    fn create_from_json(&mut self, with: Arguments<'_>) -> Outcome {
        let config = QueueConfiguration::parse(with.text(0).unwrap_or_default())?;
        let before = self.router.store.last_id();
        let id = self.create(&config, with.flag(1) == Some(true))?;
        // A scale-down brings messages for a shared subscription that has no member on this node.
        if config.is_draining && id.0 > before.0 {
            self.router.cluster.drain_recovered(id, self.turn.now);
        } else if id.0 > before.0 && self.is_for_departed_session(id) {
            (self.router.cluster).begin_stand_in(self.router.store, id, self.turn);
            self.router.store.note(Fact::QueueChanged(id));
        }
        let state = self.router.store.state();
        let queue = state.queues().get(id);
        let creates_address =
            config.may_create_address(&self.router.store.settings_for(&config.address()));
        let shown = queue.map(|queue| to_json(state, queue, creates_address, config.is_fqqn));
        Ok(shown.map(|it| it.to_string()).into())
    }

    /// Whether a node that scales down has created the queue of an MQTT session that has already moved on from this node.
    fn is_for_departed_session(&self, id: QueueId) -> bool {
        let client = self.router.clients.get(self.from);
        let session = client.and_then(|it| it.sessions.get(&self.session));
        let (state, queue) = (self.router.store.state(), self.router.store.queue(id));
        session.is_some_and(|it| it.identity.is_member)
            && queue.is_some_and(|it| {
                it.routing() == RoutingType::Multicast && state.drained().has_name(it.name())
            })
    }

    /// Creates a queue. As in Artemis, the `manage` permission suffices: no permission on the address is checked.
    fn create(
        &mut self,
        config: &QueueConfiguration,
        or_existing: bool,
    ) -> Result<QueueId, Failure> {
        if let Some(queue) = self.router.store.queues().named(&config.name) {
            if or_existing {
                return Ok(queue.id());
            }
            let (name, address) = (queue.name(), queue.address_name());
            return Err(Failure::new(format!(
                "AMQ229019: Queue {name} already exists on address {address}"
            )));
        }
        check_new_binding(self.router.store, &config.name)?;
        let filter = config.filter.as_deref().unwrap_or_default();
        Selector::parse(filter).map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
        let settings = State::merged_settings_of(self.router.store.settings(), &config.address());
        let routing = config
            .routing
            .unwrap_or(settings.default_queue_routing_type);
        let address = self.address_for(config, routing, config.may_create_address(&settings))?;
        let new = NewQueue {
            name: config.name.as_str().into(),
            address,
            routing,
            filter: filter.into(),
            user: config.user.as_deref().unwrap_or_default().into(),
            options: config.options.clone().resolve(&settings),
            durable: config.durable.unwrap_or(true),
            auto_created: config.auto_created,
        };
        Ok(try_create_queue(
            self.router.store,
            Some(self.from),
            new,
            self.turn,
        )?)
    }

    fn update_and_describe(&mut self, fields: &[&str], with: Arguments<'_>) -> Outcome {
        let queue = self.update(configuration_of(fields, with)?)?;
        Ok(describe(queue).into())
    }

    /// Changes the fields that are set and keeps the others.
    fn update(&mut self, config: QueueConfiguration) -> Result<&Queue, Failure> {
        let name: Arc<str> = config.name.as_str().into();
        let missing = || Refusal::QueueMissing(name.clone());
        let queue = self.router.store.queues().named(&name);
        let id = queue.ok_or_else(missing)?.id();
        let update = QueueUpdate {
            routing: config.routing,
            filter: config.filter.as_deref().map(Into::into),
            user: config.user.as_deref().map(Into::into),
            options: config.options,
        };
        let count = update.options.max_consumers.flatten().unwrap_or(0);
        let updated = update_queue(self.router.store, Cause::default(), id, update, self.turn);
        self.router.store.note(Fact::QueueChanged(id));
        let queue = self.router.store.queue(id).ok_or_else(missing)?;
        match (updated, config.routing) {
            (Ok(()), _) => Ok(queue),
            (Err(Refusal::MaxConsumers(_)), _) => Err(Failure::new(format!(
                "AMQ229210: Can't update queue {name} with maxConsumers: {count}. Current consumers are {}.",
                queue.consumers().len()
            ))),
            (Err(Refusal::RoutingTypeMismatch(address)), Some(routing)) => {
                let types = self.routing_types_of(&address);
                Err(Failure::new(format!(
                    "AMQ229211: Can't update queue {name} with routing type: {routing}, Supported routing types for address: {address} are [{types}]"
                )))
            }
            (Err(refusal), _) => Err(refusal.into()),
        }
    }

    fn routing_types_of(&self, address: &str) -> String {
        let address = self.router.store.addresses().named(address);
        let types = address.into_iter().flat_map(|it| it.routing_types());
        types.map(RoutingType::word).collect::<Vec<_>>().join(", ")
    }

    fn address_for(
        &mut self,
        config: &QueueConfiguration,
        routing: RoutingType,
        may_create: bool,
    ) -> Result<AddressId, Failure> {
        let name = config.address();
        let existing = self.router.store.addresses().named(&name);
        if let Some(address) = existing.filter(|address| address.has(routing)) {
            return Ok(address.record.id);
        }
        if may_create {
            check_new_binding(self.router.store, &name)?;
            let from = Some(self.from);
            let router = &mut self.router;
            return Ok(ensure_address(
                router.store,
                from,
                &name,
                &[routing],
                true,
                self.turn,
            ));
        }
        if existing.is_none() {
            return Err(Refusal::AddressMissing(name).into());
        }
        let types = self.routing_types_of(&name);
        Err(Failure::new(format!(
            "AMQ229207: Can not create queue with routing type: {routing}, Supported routing types for address: {name} are [{types}]"
        )))
    }

    /// `destroyQueue(name, removeConsumers, autoDeleteAddress)`.
    fn destroy(&mut self, with: Arguments<'_>) -> Outcome {
        let name = with.name(0)?;
        let queues = self.router.store.queues();
        let queue = queues.named(&name);
        let queue = queue.or_else(|| queues.qualified(&name));
        let queue = queue.ok_or_else(|| Refusal::QueueMissing(name.clone()))?;
        if with.flag(1) != Some(true) && !queue.consumers().is_empty() {
            return Err(Refusal::QueueInUse(name).into());
        }
        let (id, address) = (queue.id(), queue.address_id());
        let from = Some(self.from);
        delete_queue(self.router.store, self.router.clients, from, id, self.turn);
        let address = self.router.store.address(address);
        let unused = address.filter(|address| {
            let at_once = address.settings.auto_delete_addresses_delay.is_zero();
            address.record.auto_created && address.queues.is_empty() && at_once
        });
        if let Some(address) = unused.filter(|_| with.flag(2) == Some(true)) {
            let id = address.record.id;
            delete_address(self.router.store, from, id, self.turn);
        }
        Ok(Json::Null)
    }

    /// The names of the queues of that routing type, or of all queues.
    pub(super) fn queue_names(&self, routing: Option<&str>) -> Vec<&Arc<str>> {
        let routing = routing.unwrap_or_default().to_uppercase();
        let queues = self.router.store.queues().iter();
        let queues = queues.filter(|queue| routing.is_empty() || queue.routing().word() == routing);
        queues.map(|queue| queue.name()).collect()
    }
}

/// Reads positional parameters; `fields` gives the name of each.
///
/// # Errors
/// A value is invalid for its field.
fn configuration_of(
    fields: &[&str],
    arguments: Arguments<'_>,
) -> Result<QueueConfiguration, Failure> {
    let mut config = QueueConfiguration::default();
    for (place, field) in fields.iter().enumerate() {
        match (*field, arguments.text(place)) {
            ("routing-type", Some(word)) => config.set(field, &word.to_uppercase().into())?,
            _ => config.set(field, arguments.get(place))?,
        }
    }
    Ok(config)
}
