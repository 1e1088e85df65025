// SPDX-License-Identifier: Apache-2.0
//! Routes copies of messages to dead-letter and expiry addresses, and creates their queues.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::settings::AddressSettings;
use hind_model::message::properties::Value;
use hind_model::message::{BrokerValue, Message, properties};

use super::address_stamps::stamp_copy;
use super::origin::Origin;
use super::plan::{Arrival, Given, Plan};
use super::{Router, Target};
use crate::fate::DeadReason;
use crate::queue::Queue;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::store::Store;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// Begins the names of the queues on which `CopyKahaDb.java` lets scheduled topic messages wait. On any other queue, a producer
/// must not decide when its message leaves the expiry address.
const CLASSIC_WAITING_PREFIX: &str = "classic.scheduled.";

/// Why a message is copied to another address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Undeliverable {
    Dead,
    Expired,
}

/// The settings of a dead-letter or expiry address and its auto-created queues.
pub(super) struct UndeliveredSettings<'a> {
    address: Option<&'a str>,
    pub auto_create: bool,
    pub prefix: &'a str,
    pub suffix: &'a str,
}

impl Undeliverable {
    /// The dead-letter or expiry address that the settings name.
    pub(crate) fn address(self, settings: &AddressSettings) -> Option<&str> {
        self.of(settings).address.filter(|name| !name.is_empty())
    }

    pub(super) fn of(self, settings: &AddressSettings) -> UndeliveredSettings<'_> {
        match self {
            Self::Dead => UndeliveredSettings {
                address: settings.dead_letter_address.as_deref(),
                auto_create: settings.auto_create_dead_letter_resources,
                prefix: &settings.dead_letter_queue_prefix,
                suffix: &settings.dead_letter_queue_suffix,
            },
            Self::Expired => UndeliveredSettings {
                address: settings.expiry_address.as_deref(),
                auto_create: settings.auto_create_expiry_resources,
                prefix: &settings.expiry_queue_prefix,
                suffix: &settings.expiry_queue_suffix,
            },
        }
    }
}

impl Router<'_> {
    /// Plans a copy for the dead-letter or expiry address of that name, without a routing type.
    pub(crate) fn plan_undelivered(
        &mut self,
        copy: Message,
        target: Target,
        name: Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Plan {
        let copy = self.readdress(copy, name, turn.wall());
        self.plan_accepted(
            copy,
            Arrival::of(target, Origin::DeadLetter),
            Given::default(),
            turn,
        )
    }

    /// Gives a copy another address, and the stamps of that address.
    pub(crate) fn readdress(
        &self,
        mut copy: Message,
        name: Arc<str>,
        wall: WallTime,
    ) -> Arc<Message> {
        let origin = std::mem::replace(&mut copy.address, name);
        stamp_copy(self.store, self.clients, &origin, None, &mut copy, wall);
        copy.into()
    }

    /// The dead-letter or expiry destination with its configured name. Creates what the settings ask for.
    pub(crate) fn undelivered_target(
        &mut self,
        settings: &AddressSettings,
        message: &Message,
        from_address: &str,
        cause: Undeliverable,
        turn: &mut Turn<'_>,
    ) -> Option<(Target, Arc<str>)> {
        let target = self.decide(None, turn, |view| {
            view.undelivered_target(settings, message, from_address, cause)
        })?;
        Some((target, cause.address(settings)?.into()))
    }
}

/// Whether the expiry address of these settings leads back to the queue.
pub(crate) fn is_own_expiry_queue(settings: &AddressSettings, queue: &Queue) -> bool {
    Undeliverable::Expired
        .address(settings)
        .map(split_fqqn)
        .is_some_and(|(address, name)| {
            *address == **queue.address_name() && name.is_none_or(|it| *it == **queue.name())
        })
}

/// The filter of the auto-created dead-letter or expiry queue for an address.
pub(super) fn origin_filter(address: &str) -> String {
    let quoted = address.replace('\'', "''");
    format!("{} = '{quoted}'", properties::ORIGINAL_ADDRESS)
}

/// The settings that name the dead-letter or expiry address. For a message that came through a wildcard, Artemis takes the
/// expiry address from the address that it was sent to; if that has none, the queue's still saves the message.
pub(crate) fn undelivered_settings(
    store: &Store,
    queue: &Queue,
    message: &Message,
    cause: Undeliverable,
) -> Arc<AddressSettings> {
    let sent_to = split_fqqn(&message.address).0;
    let is_in_transit = is_store_and_forward(store.settings(), queue.name());
    if (cause == Undeliverable::Expired || is_in_transit) && *sent_to != **queue.address_name() {
        let settings = store.settings_for(sent_to);
        if cause.address(&settings).is_some() {
            return settings;
        }
    }
    store.settings_for(queue.address_name())
}

/// The copy of a message that is dead-lettered, expired (at the time `expired`) or moved. It has properties that name its
/// origin (manual, chapter Copied Message Properties), and no expiration or routing type. The original routing type and
/// actual expiry of an earlier copy stay unless there are newer values. The duplicate id is removed, because several queues
/// may dead-letter the same message.
pub(crate) fn copy_of(message: &Message, queue: Option<&str>, expired: Option<u64>) -> Message {
    let expired = expired.map(|wall| (properties::ACTUAL_EXPIRY, time(wall)));
    let mut copy = copy_with(message, queue, expired.as_slice());
    if expired.is_some() && queue.is_some_and(|it| it.starts_with(CLASSIC_WAITING_PREFIX)) {
        apply_next_expiration(&mut copy);
    }
    if copy.properties.get(properties::DEAD_REASON).is_some() {
        copy.set_broker_properties(&[
            (properties::DEAD_REASON, None),
            (properties::DEAD_TIME, None),
        ]);
    }
    copy
}

/// Gives an expired copy the expiration that the message names for it. The move from ActiveMQ Classic publishes a scheduled
/// message by letting it expire into its topic, where it needs its own time to live. The property applies once, so an AMQP
/// encoding, which would keep it, does not count.
fn apply_next_expiration(copy: &mut Message) {
    const NEXT_EXPIRATION: &str = "_HIND_NEXT_EXPIRATION";
    if copy.original.is_none()
        && let Some(Value::Long(at)) = copy.properties.get(NEXT_EXPIRATION)
    {
        copy.expiration = u64::try_from(at).unwrap_or(0);
        copy.properties = copy.properties.without(&[NEXT_EXPIRATION]).finish();
    }
}

/// [`copy_of`] for a dead letter, which also has the reason and the time.
pub(crate) fn dead_copy_of(
    message: &Message,
    queue: Option<&str>,
    reason: DeadReason,
    wall: WallTime,
) -> Message {
    let mut copy = copy_with(message, queue, &[]);
    copy.set_broker_properties(&[
        (
            properties::DEAD_REASON,
            Some(BrokerValue::Text(reason.word())),
        ),
        (properties::DEAD_TIME, Some(BrokerValue::Time(wall.stamp()))),
    ]);
    copy
}

fn time(stamp: u64) -> Value<'static> {
    Value::Long(i64::try_from(stamp).unwrap_or(i64::MAX))
}

fn copy_with(message: &Message, queue: Option<&str>, added: &[(&str, Value<'_>)]) -> Message {
    let asked = message.asked_routing().map(Value::Byte);
    let mut replaced = vec![
        properties::ORIGINAL_ADDRESS,
        properties::ORIGINAL_QUEUE,
        properties::ORIGINAL_MESSAGE_ID,
        properties::ROUTING_TYPE,
        properties::SCHEDULED_DELIVERY,
        properties::DUPLICATE_ID,
    ];
    // The queue ids of a message that was waiting for another node.
    let names = message.properties.iter().map(|(name, _)| name);
    replaced.extend(names.filter(|name| name.starts_with(properties::ROUTE_TO)));
    replaced.extend(asked.map(|_| properties::ORIGINAL_ROUTING_TYPE));
    replaced.extend(added.iter().map(|(name, _)| *name));
    let mut properties = message.properties.without(&replaced);
    let (address, _) = split_fqqn(&message.address);
    let id = i64::try_from(message.id.0).unwrap_or(i64::MAX);
    properties.push(properties::ORIGINAL_ADDRESS, Value::Text(address));
    if let Some(queue) = queue {
        properties.push(properties::ORIGINAL_QUEUE, Value::Text(queue));
    }
    properties.push(properties::ORIGINAL_MESSAGE_ID, Value::Long(id));
    if let Some(asked) = asked {
        properties.push(properties::ORIGINAL_ROUTING_TYPE, asked);
    }
    for (name, value) in added {
        properties.push(name, *value);
    }
    Message {
        expiration: 0,
        properties: properties.finish(),
        ..message.clone()
    }
}
