// SPDX-License-Identifier: Apache-2.0
//! Creating, deleting and querying addresses and queues.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{self, Command, ResourceCommand};
use hind_model::event::{AddressFacts, QueueFacts};

use crate::codec::packet::address::{
    BindingQuery, BindingQueryResponse, CreateAddress, QueueDefaults, SupportedRouting,
};
use crate::codec::packet::queue::{
    CreateQueue, CreateSharedQueue, DeleteQueue, QueueOptions, QueueQuery, QueueQueryResponse,
    QueueReport, QueueReportOptions,
};
use crate::codec::{Form, Packet, SimpleString, Version};
use crate::context::Context;
use crate::options::{Name, prefixed};
use crate::response::Expected;
use crate::session::Session;

/// The protocol's value for "no limit".
const NONE: i8 = -1;

impl Session {
    pub(crate) fn create_address(&mut self, create: &CreateAddress, cx: &mut Context<'_>) {
        let name = cx.name(&create.address);
        let mut routing: Vec<_> = create
            .routing_types
            .iter()
            .copied()
            .filter_map(routing_type)
            .collect();
        // As for a queue, a prefix takes precedence.
        if let Some(of_prefix) = name.routing {
            routing = vec![of_prefix];
        }
        let command = ResourceCommand::CreateAddress {
            address: name.bare.into(),
            routing,
            auto_created: create.auto_created,
        };
        self.submit_resource(create.requires_response, command, cx);
    }

    pub(crate) fn create_queue(&mut self, create: CreateQueue, cx: &mut Context<'_>) {
        let details = create.details.0;
        let options = details.as_deref().map(|it| overrides(&it.options));
        let mut options = options.unwrap_or_default();
        if let Some(details) = &details {
            options.max_consumers = Some(u32::try_from(details.consumers_max).ok());
            options.purge_on_no_consumers = Some(details.purge_on_no_consumers);
        }
        let address = cx.name(&create.address);
        let queue = command::CreateQueue {
            queue: cx.name(&create.name).bare.into(),
            address: address.bare.into(),
            routing: routing(&address, details.as_ref().map(|it| it.routing_type)),
            filter: self.filter(create.filter, cx),
            durable: create.durable,
            temporary: create.temporary,
            auto_created: details.is_some_and(|it| it.auto_created),
            shared: false,
            options,
        };
        let command = ResourceCommand::CreateQueue(Box::new(queue));
        self.submit_resource(create.requires_response, command, cx);
    }

    pub(crate) fn create_shared_queue(&mut self, create: CreateSharedQueue, cx: &mut Context<'_>) {
        let details = create.details.0;
        let mut options = QueueOptionsOverrides::default();
        if let Some(details) = &details {
            options = overrides(&details.options);
            let most = details.consumers_max.0.flatten();
            options.max_consumers = most.map(|most| u32::try_from(most).ok());
            options.purge_on_no_consumers = details.purge_on_no_consumers.0.flatten();
        }
        let address = cx.name(&create.address);
        let queue = command::CreateQueue {
            queue: cx.name(&create.name).bare.into(),
            address: address.bare.into(),
            routing: routing(&address, create.routing_type.0),
            filter: self.filter(create.filter, cx),
            durable: create.durable,
            temporary: false,
            auto_created: false,
            shared: true,
            options,
        };
        let command = ResourceCommand::CreateQueue(Box::new(queue));
        self.submit_resource(create.requires_response, command, cx);
    }

    pub(crate) fn delete_queue(&mut self, delete: &DeleteQueue, cx: &mut Context<'_>) {
        let queue = cx.name(&delete.name).bare.into();
        self.submit_resource(true, ResourceCommand::DeleteQueue { queue }, cx);
    }

    pub(crate) fn query_queue(&mut self, query: &QueueQuery, cx: &mut Context<'_>) {
        let name = cx.name(&query.name);
        let queue = name.bare.into();
        let expected = Expected::Queue(name.prefix);
        self.resource(ResourceCommand::QueryQueue { queue }, expected, cx);
    }

    pub(crate) fn query_address(&mut self, query: &BindingQuery, cx: &mut Context<'_>) {
        let name = cx.name(&query.address);
        let address = name.bare.into();
        // The JMS client looks for an FQQN's queue under its own name, and for any other under the destination's name.
        let is_fqqn = split_fqqn(name.bare).1.is_some();
        let expected = Expected::Address(name.prefix.filter(|_| !is_fqqn));
        self.resource(ResourceCommand::QueryAddress { address }, expected, cx);
    }

    fn submit_resource(
        &mut self,
        requires_response: bool,
        command: ResourceCommand,
        cx: &mut Context<'_>,
    ) {
        let expected = match requires_response {
            true => Expected::Null(None),
            false => Expected::Nothing,
        };
        self.resource(command, expected, cx);
    }

    pub(crate) fn resource(
        &mut self,
        command: ResourceCommand,
        expected: Expected,
        cx: &mut Context<'_>,
    ) {
        let ticket = cx.ticket(&self.channel, expected);
        cx.submit(Command::Resource(self.id(), command, ticket));
    }
}

fn routing_type(number: i8) -> Option<RoutingType> {
    match number {
        0 => Some(RoutingType::Multicast),
        1 => Some(RoutingType::Anycast),
        _ => None,
    }
}

fn number(routing: RoutingType) -> i8 {
    i8::from(routing == RoutingType::Anycast)
}

/// The routing type of an address's prefix takes precedence over the one in the packet.
fn routing(address: &Name<'_>, requested: Option<i8>) -> Option<RoutingType> {
    address.routing.or_else(|| requested.and_then(routing_type))
}

/// The queue options that a client has set. A negative number sets "no limit".
fn overrides(options: &QueueOptions) -> QueueOptionsOverrides {
    let millis = |millis: i64| u64::try_from(millis).ok().map(Duration::from_millis);
    let text = |text: &SimpleString| Some(Arc::from(&**text));
    QueueOptionsOverrides {
        exclusive: options.exclusive,
        last_value: options.last_value,
        last_value_key: options.last_value_key.as_ref().map(text),
        non_destructive: options.non_destructive,
        consumers_before_dispatch: options
            .consumers_before_dispatch
            .map(|consumers| u32::try_from(consumers).unwrap_or(0)),
        delay_before_dispatch: options.delay_before_dispatch.map(millis),
        group_rebalance: options.group_rebalance,
        group_rebalance_pause_dispatch: options.group_rebalance_pause_dispatch,
        group_buckets: options
            .group_buckets
            .map(|buckets| u32::try_from(buckets).ok()),
        group_first_key: options.group_first_key.as_ref().map(text),
        auto_delete: options.auto_delete.map(Some),
        auto_delete_delay: options.auto_delete_delay.map(millis),
        auto_delete_message_count: options
            .auto_delete_message_count
            .map(|messages| Some(u64::try_from(messages).unwrap_or(u64::MAX))),
        ring_size: options
            .ring_size
            .map(|messages| u64::try_from(messages).ok()),
        enabled: options.enabled,
        ..QueueOptionsOverrides::default()
    }
}

fn int(number: Option<u32>) -> i32 {
    number.map_or(i32::from(NONE), |number| {
        i32::try_from(number).unwrap_or(i32::MAX)
    })
}

fn long(number: Option<u64>) -> i64 {
    number.map_or(i64::from(NONE), |number| {
        i64::try_from(number).unwrap_or(i64::MAX)
    })
}

fn millis(duration: Option<Duration>) -> i64 {
    long(duration.map(|duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)))
}

fn simple(text: Option<&str>) -> Option<SimpleString> {
    text.map(SimpleString::from)
}

/// The response to a queue query, with the client's prefix on the address.
pub(crate) fn queue(facts: &QueueFacts, prefix: Option<&Arc<str>>, version: Version) -> Packet {
    let report = QueueReport {
        auto_created: facts.auto_created,
        purge_on_no_consumers: facts.options.purge_on_no_consumers,
        routing_type: number(facts.routing),
        consumers_max: int(facts.options.max_consumers),
        options: report(facts),
    };
    let response = QueueQueryResponse {
        exists: facts.exists,
        durable: facts.durable,
        temporary: facts.temporary,
        consumer_count: i32::try_from(facts.consumers).unwrap_or(i32::MAX),
        message_count: i64::try_from(facts.messages).unwrap_or(i64::MAX),
        filter: Some(&*facts.filter)
            .filter(|filter| !filter.is_empty())
            .map(SimpleString::from),
        address: Some(prefixed(prefix, &facts.address).into_owned().into()),
        name: simple(Some(&facts.name)),
        auto_create_queues: Form(Some(facts.settings.auto_create_queues)),
        details: Form(Some(Box::new(report))),
    };
    Packet::QueueQueryResponse(Box::new(response.in_form(version.queue_query_form())))
}

fn report(facts: &QueueFacts) -> QueueReportOptions {
    let (options, settings) = (&facts.options, &facts.settings);
    let window = settings.default_consumer_window_size;
    let auto_delete = options
        .auto_delete
        .unwrap_or(facts.auto_created && settings.auto_delete_queues);
    let delay = options
        .auto_delete_delay
        .unwrap_or(settings.auto_delete_queues_delay);
    let count = options
        .auto_delete_message_count
        .or(settings.auto_delete_queues_message_count);
    QueueReportOptions {
        exclusive: Some(options.exclusive),
        last_value: Some(options.last_value),
        default_consumer_window_size: Some(i32::try_from(long(window)).unwrap_or(i32::MAX)),
        last_value_key: simple(options.last_value_key.as_deref()),
        non_destructive: Some(options.non_destructive),
        consumers_before_dispatch: Some(int(Some(options.consumers_before_dispatch))),
        delay_before_dispatch: Some(millis(options.delay_before_dispatch)),
        group_rebalance: Some(options.group_rebalance),
        group_buckets: Some(int(options.group_buckets)),
        auto_delete: Some(auto_delete),
        auto_delete_delay: Some(millis(Some(delay))),
        auto_delete_message_count: Some(long(count.filter(|count| *count != u64::MAX))),
        group_first_key: simple(options.group_first_key.as_deref()),
        ring_size: Some(long(options.ring_size)),
        enabled: facts.exists.then_some(options.enabled),
        group_rebalance_pause_dispatch: Some(options.group_rebalance_pause_dispatch),
        configuration_managed: Some(facts.configured),
        known: QueueReportOptions::FIELDS,
    }
}

/// The response to a binding query, with the client's prefix on the queue names.
pub(crate) fn address(facts: &AddressFacts, prefix: Option<&Arc<str>>, version: Version) -> Packet {
    let settings = &facts.settings;
    let queues = facts.queues.iter();
    let defaults = QueueDefaults {
        purge_on_no_consumers: settings.default_purge_on_no_consumers,
        consumers_max: int(settings.default_max_consumers),
        exclusive: Some(settings.default_exclusive_queue),
        last_value: Some(settings.default_last_value_queue),
        last_value_key: simple(settings.default_last_value_key.as_deref()),
        non_destructive: Some(settings.default_non_destructive),
        consumers_before_dispatch: Some(int(Some(settings.default_consumers_before_dispatch))),
        delay_before_dispatch: Some(millis(settings.default_delay_before_dispatch)),
    };
    let routing = SupportedRouting {
        multicast: facts.routing.contains(&RoutingType::Multicast),
        anycast: facts.routing.contains(&RoutingType::Anycast),
    };
    let response = BindingQueryResponse {
        exists: facts.exists,
        queues: queues
            .map(|queue| prefixed(prefix, queue).into_owned().into())
            .collect(),
        auto_create_queues: Form(Some(settings.auto_create_queues)),
        auto_create_addresses: Form(Some(settings.auto_create_addresses)),
        defaults: Form(Some(Box::new(defaults))),
        routing: Form(Some(routing)),
    };
    Packet::BindingQueryResponse(Box::new(response.in_form(version.binding_query_form())))
}
