// SPDX-License-Identifier: Apache-2.0
//! Delivery attempts: another try after a while, and the dead-letter address after the last (manual, chapter Message
//! Redelivery and Undelivered Messages). Expired messages take the same way to the expiry address.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::split_fqqn;
use hind_model::address::settings::AddressSettings;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::message::properties::{self, Value};

use crate::engine::{Engine, Turn, Unit};
use crate::notice::Notice;
use crate::queue::Queue;
use crate::queue::settle::Departure;
use crate::routing::{Routed, Target};
use crate::storage::record::{Mark, Record};

/// Why a message is copied to another address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Cause {
    Dead,
    Expired,
}

/// What became of such a message.
#[derive(Debug)]
enum Fate {
    /// It is at that address now.
    Copied(Arc<str>),
    /// It is gone: no address is configured, or nothing takes messages at the one that is.
    Dropped(Option<Arc<str>>),
}

/// Names and switches for the queues that are made as messages die or expire.
struct Undelivered<'a> {
    address: Option<&'a str>,
    auto_create: bool,
    prefix: &'a str,
    suffix: &'a str,
}

impl Cause {
    fn departure(self) -> Departure {
        match self {
            Self::Dead => Departure::Killed,
            Self::Expired => Departure::Expired,
        }
    }

    fn of(self, settings: &AddressSettings) -> Undelivered<'_> {
        match self {
            Self::Dead => Undelivered {
                address: settings.dead_letter_address.as_deref(),
                auto_create: settings.auto_create_dead_letter_resources,
                prefix: &settings.dead_letter_queue_prefix,
                suffix: &settings.dead_letter_queue_suffix,
            },
            Self::Expired => Undelivered {
                address: settings.expiry_address.as_deref(),
                auto_create: settings.auto_create_expiry_resources,
                prefix: &settings.expiry_queue_prefix,
                suffix: &settings.expiry_queue_suffix,
            },
        }
    }
}

impl Engine {
    /// A delivery has failed: the message waits its redelivery delay, or is dead.
    pub(crate) fn try_again(
        &mut self,
        from: Option<ConnectionId>,
        queue_id: QueueId,
        message: MessageId,
        turn: &mut Turn<'_>,
    ) {
        let Some(settings) = self.settings_of_queue(queue_id) else {
            return;
        };
        let Some(queue) = self.state.queues.get_mut(queue_id) else {
            return;
        };
        let Some(entry) = queue.entry(message) else {
            return;
        };
        let attempts = entry.attempts + 1;
        let logs = queue.logs(&entry.message);
        let paged = entry.paged;
        let was_scheduled = entry.scheduled != 0;
        if settings
            .max_delivery_attempts
            .is_some_and(|max| max > 0 && attempts >= max)
        {
            self.dead_letter(from, queue_id, message, turn);
            return;
        }
        queue.hold(message);
        let delay = redelivery_delay(&settings, attempts, self.random.number());
        let at = if delay.is_zero() {
            0
        } else {
            turn.now.wall.saturating_add(millis(delay))
        };
        let mut unit = Unit::new();
        let counts = self
            .settings
            .max_redelivery_records
            .is_none_or(|max| attempts <= max);
        let waits = at != 0 || was_scheduled;
        match paged {
            Some(place) if counts || waits => unit.push(Record::PageMark {
                queue: queue_id,
                place,
                message,
                mark: Mark {
                    count: attempts,
                    scheduled: at,
                },
            }),
            Some(_) => {}
            None => {
                unit.extend(counts.then_some(Record::DeliveryCount {
                    queue: queue_id,
                    message,
                    count: attempts,
                }));
                unit.extend(waits.then_some(Record::Scheduled {
                    queue: queue_id,
                    message,
                    at,
                }));
            }
        }
        if logs {
            self.commit(from, &unit, false, turn);
        }
        if let Some(entry) = self
            .state
            .queues
            .get_mut(queue_id)
            .and_then(|queue| queue.entry_mut(message))
        {
            entry.attempts = attempts;
            entry.scheduled = at;
        }
        self.make_ready(queue_id, message, turn.now);
    }

    /// The message has used up its attempts, or its consumer wants it never to come back.
    pub(crate) fn dead_letter(
        &mut self,
        from: Option<ConnectionId>,
        queue_id: QueueId,
        message: MessageId,
        turn: &mut Turn<'_>,
    ) {
        let Some(queue) = self.state.queues.get(queue_id) else {
            return;
        };
        let Some(entry) = queue.entry(message) else {
            return;
        };
        let attempts = entry.attempts + 1;
        let queue = queue.name().clone();
        let notice = match self.copy_away(from, queue_id, message, Cause::Dead, turn) {
            Some(Fate::Copied(address)) => Some(Notice::DeadLettered {
                queue,
                address,
                message,
                attempts,
            }),
            Some(Fate::Dropped(dead_letter_address)) => self
                .first_dropped(queue_id, Cause::Dead)
                .map(|queue| Notice::DroppedAfterAttempts {
                    queue,
                    message,
                    attempts,
                    dead_letter_address,
                }),
            None => None,
        };
        turn.notices.extend(notice);
    }

    /// The message has expired.
    pub(crate) fn expire_message(
        &mut self,
        queue_id: QueueId,
        message: MessageId,
        turn: &mut Turn<'_>,
    ) {
        let fate = self.copy_away(None, queue_id, message, Cause::Expired, turn);
        if let Some(Fate::Dropped(expiry_address)) = fate
            && let Some(queue) = self.first_dropped(queue_id, Cause::Expired)
        {
            turn.notices.push(Notice::DroppedExpired {
                queue,
                expiry_address,
            });
        }
    }

    /// A message has been dropped. The queue's name, if it was the first of its address: it is said once, not for each
    /// of a million.
    fn first_dropped(&mut self, queue: QueueId, cause: Cause) -> Option<Arc<str>> {
        let queue = self.state.queues.get(queue)?;
        let address = self.state.addresses.get_mut(queue.address_id())?;
        let dropped = match cause {
            Cause::Dead => &mut address.dropped_dead,
            Cause::Expired => &mut address.dropped_expired,
        };
        *dropped += 1;
        (*dropped == 1).then(|| queue.name().clone())
    }

    /// Moves a message to the dead-letter or expiry address, in one unit; where there is none, or nothing takes it
    /// there, it is dropped. Nothing if the message is not there.
    fn copy_away(
        &mut self,
        from: Option<ConnectionId>,
        queue_id: QueueId,
        message: MessageId,
        cause: Cause,
        turn: &mut Turn<'_>,
    ) -> Option<Fate> {
        let queue = self.state.queues.get(queue_id)?;
        let entry = queue.entry(message)?;
        let (original, from_address) = (entry.message.clone(), queue.address.clone());
        let settings = self.undelivered_settings(queue, &original, cause);
        let expired = (cause == Cause::Expired).then_some(turn.now.wall);
        let copy = copy_of(&original, Some(queue.name()), expired);
        let routed = self
            .undelivered_target(&settings, &original, &from_address, cause, turn)
            .map(|(target, name)| (self.route_copy(copy, target, name.clone(), turn), name));
        let mut unit = Unit::new();
        if let Some((routed, _)) = &routed {
            routed.records(&mut unit);
        }
        self.acknowledgement(queue_id, message, cause.departure(), &mut unit, turn);
        self.commit(from, &unit, true, turn);
        let Some((routed, name)) = routed else {
            let named = cause.of(&settings).address.filter(|name| !name.is_empty());
            return Some(Fate::Dropped(named.map(Arc::from)));
        };
        let reached = routed.reaches_a_queue();
        self.arrive(from, routed, turn);
        Some(if reached {
            Fate::Copied(name)
        } else {
            Fate::Dropped(Some(name))
        })
    }

    /// For a message that reached no queue and whose address sends such messages to its dead-letter address.
    pub(crate) fn dead_letter_of(
        &mut self,
        message: &Message,
        address: AddressId,
        turn: &mut Turn<'_>,
    ) -> Option<Routed> {
        let of = self.state.addresses.get(address)?;
        let (settings, name) = (of.settings.clone(), of.record.name.clone());
        if settings.dead_letter_address.as_deref() == Some(&*name) {
            return None;
        }
        let (target, target_name) =
            self.undelivered_target(&settings, message, &name, Cause::Dead, turn)?;
        let copy = copy_of(message, None, None);
        Some(self.route_copy(copy, target, target_name, turn))
    }

    /// The settings that name the dead-letter or expiry address. For a message that came through a wildcard, Artemis takes the
    /// expiry address from the address that it was sent to; if that has none, the queue's still saves the message.
    pub(super) fn undelivered_settings(
        &self,
        queue: &Queue,
        message: &Message,
        cause: Cause,
    ) -> Arc<AddressSettings> {
        let sent_to = split_fqqn(&message.address).0;
        if cause == Cause::Expired && *sent_to != *queue.address {
            let settings = self.settings_for(sent_to);
            if cause.of(&settings).address.is_some_and(|it| !it.is_empty()) {
                return settings;
            }
        }
        self.settings_for(&queue.address)
    }

    /// Routes a copy to the dead-letter or expiry address of that name, without a routing type.
    fn route_copy(
        &mut self,
        copy: Message,
        target: Target,
        name: Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Routed {
        let copy = Message {
            address: name,
            ..copy
        };
        self.route_undelivered(copy, target, turn)
    }

    /// The dead-letter or expiry destination, an address or an FQQN, with its configured name.
    ///
    /// If the settings say so, its queue is created: the one that the FQQN names, else one for each address that messages
    /// were sent to. (Artemis filters by the address of their queue, and so loses what came through a wildcard or an FQQN.)
    pub(super) fn undelivered_target(
        &mut self,
        settings: &AddressSettings,
        message: &Message,
        from_address: &str,
        cause: Cause,
        turn: &mut Turn<'_>,
    ) -> Option<(Target, Arc<str>)> {
        let undelivered = cause.of(settings);
        let name = undelivered.address.filter(|name| !name.is_empty())?;
        let (address, queue) = split_fqqn(name);
        let creates = undelivered.auto_create && name != from_address;
        if let Some(queue) = queue {
            if creates {
                self.create_undelivered_queue(address, queue, "", turn);
            }
            return Some((self.queue_target(address, queue)?, name.into()));
        }
        if creates {
            let sent_to = split_fqqn(&message.address).0;
            let queue = format!("{}{sent_to}{}", undelivered.prefix, undelivered.suffix);
            let quoted = sent_to.replace('\'', "''");
            let filter = format!("{} = '{quoted}'", properties::ORIGINAL_ADDRESS);
            self.create_undelivered_queue(address, &queue, &filter, turn);
        }
        let (address, queue) = (self.bound_address(address, turn)?, None);
        Some((Target { address, queue }, name.into()))
    }

    /// Creates a dead-letter or expiry queue and its address, unless the queue exists.
    fn create_undelivered_queue(
        &mut self,
        address: &str,
        queue: &str,
        filter: &str,
        turn: &mut Turn<'_>,
    ) {
        if self.state.queues.named(queue).is_none() {
            let routing = self.settings_for(address).default_queue_routing_type;
            let address = self.give_routing(None, &address.into(), &[routing], true, turn);
            self.create_broker_queue(address, queue, routing, filter, turn);
        }
    }

    fn settings_of_queue(&self, queue: QueueId) -> Option<Arc<AddressSettings>> {
        let queue = self.state.queues.get(queue)?;
        Some(
            self.state
                .addresses
                .get(queue.address_id())?
                .settings
                .clone(),
        )
    }
}

/// A message as it stands in a dead-letter or expiry address, or wherever else it was put, `expired` being when: the same, with where it came from (manual, chapter
/// Copied Message Properties), and without an expiry or a routing type of its own. What is said of the routing type and
/// the expiry of an earlier copy stays unless there is something newer to say; a duplicate id does not, because the same
/// message may die on several queues.
pub(super) fn copy_of(message: &Message, queue: Option<&str>, expired: Option<u64>) -> Message {
    let asked = message.asked_routing().map(Value::Byte);
    let mut replaced = vec![
        properties::ORIGINAL_ADDRESS,
        properties::ORIGINAL_QUEUE,
        properties::ORIGINAL_MESSAGE_ID,
        properties::ROUTING_TYPE,
        properties::SCHEDULED_DELIVERY,
        properties::DUPLICATE_ID,
    ];
    replaced.extend(asked.map(|_| properties::ORIGINAL_ROUTING_TYPE));
    replaced.extend(expired.map(|_| properties::ACTUAL_EXPIRY));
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
    if let Some(wall) = expired {
        let wall = i64::try_from(wall).unwrap_or(i64::MAX);
        properties.push(properties::ACTUAL_EXPIRY, Value::Long(wall));
    }
    Message {
        expiration: 0,
        properties: properties.finish(),
        ..message.clone()
    }
}

/// The wait before attempt `attempts + 1`: `redelivery-delay` × multiplier for each attempt after the first, within
/// `max-redelivery-delay`, spread by the collision-avoidance factor.
fn redelivery_delay(settings: &AddressSettings, attempts: u32, random: u64) -> Duration {
    let mut delay = settings.redelivery_delay;
    let max = settings.max_redelivery_delay;
    for _ in 1..attempts.min(64) {
        delay = settings.redelivery_delay_multiplier.times(delay);
        if delay >= max {
            break;
        }
    }
    let spread = settings.redelivery_collision_avoidance_factor.times(delay);
    if !spread.is_zero() {
        let part = Duration::from_millis(random % (2 * millis(spread)).max(1));
        delay = (delay + part).saturating_sub(spread);
    }
    if max.is_zero() { delay } else { delay.min(max) }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
