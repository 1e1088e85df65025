// SPDX-License-Identifier: Apache-2.0
//! The events of a mirror, and the identity of a mirrored message. Both are [marks](Properties::mark), which no client sees.
//!
//! An event is a message. At the source it waits on the mirror's queue, and the machine of the link consumes it. At the target
//! the machine sends it to the link's address. The engine's FORMAT.md has the bytes, under "Mirrors".

mod addendum;
mod extension;
mod rank;

use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use smallvec::SmallVec;

use super::{Direction, Match, Mirror, Policy, PolicyKind, Scope};
use crate::message::{Kind, Message, Properties, PropertiesBuilder, Value};
use crate::protocol::options::truth;
use crate::value::core::{Cursor, put_block};

pub use addendum::{Addendum, Part};
pub use extension::{Extension, QueueHint, Traits};
pub use rank::Rank;

/// The start of the name of a mirror's queue, which is also the address of its link.
pub const QUEUE_PREFIX: &str = "$ACTIVEMQ_ARTEMIS_MIRROR";
/// The longest node id, in bytes.
pub const NODE_MAX: usize = 256;
/// The properties of an [`Action::Session`] with the session's owner after and before the change. The link has them as annotations.
pub const SESSION_OWNERS: [&str; 2] = ["x-opt-hind-mr-owner", "x-opt-hind-mr-former-owner"];
/// The property of a `<mirror>` that bounds the wait of `sync`, in milliseconds.
const SYNC_TIMEOUT: &str = "sync-timeout";
const TUNNEL: &str = "tunnel-core-messages";
/// The property that sets the time between two comparisons, in milliseconds.
const COMPARE_PERIOD: &str = "compare-period";
const COMPARE_PERIOD_DEFAULT: Duration = Duration::from_secs(600);

/// The first byte of the mark of a [`MirrorId`]. That of an event is the number of its [`Action`].
const IDENTITY: u8 = 0;
/// The priority of all events, so that none overtakes another.
const PRIORITY: u8 = 4;
/// The bit beside the priority in the mark of an event that has an [`Extension`].
const EXTENDED: u8 = 0x80;
/// Likewise for an [`Addendum`].
const HAS_ADDENDUM: u8 = 0x40;

/// Which events the target of a mirror understands.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Dialect {
    /// Only those of Artemis.
    Artemis,
    /// Also those with an [`Extension`].
    Level4,
    /// Also those with an [`Addendum`]. The two ends exchange their status before the first event.
    Level5,
}

/// Whether this is the name of a mirror's queue or link.
pub fn is_mirror_queue(name: &str) -> bool {
    name.starts_with(QUEUE_PREFIX)
}

/// The name of the queue of a connection's mirror.
pub fn queue_name(connection: &str) -> Arc<str> {
    format!("{QUEUE_PREFIX}_{connection}").into()
}

/// Whether an `address-filter` admits an address.
pub fn filter_selects(filter: &str, address: &str) -> bool {
    let (mut has_includes, mut is_included) = (false, false);
    for part in filter.split(',').map(str::trim) {
        match part.strip_prefix('!') {
            Some("") => {}
            Some(excluded) if address.starts_with(excluded) => return false,
            Some(_) => {}
            None if part.is_empty() => {}
            None => {
                has_includes = true;
                is_included |= address.starts_with(part);
            }
        }
    }
    is_included || !has_includes
}

impl Mirror {
    /// Whether its `address-filter` admits an address.
    pub fn selects(&self, address: &str) -> bool {
        filter_selects(&self.address_filter, address)
    }

    /// Whether a `<property>` of a mirror has an effect.
    ///
    /// # Errors
    /// What its value should be.
    pub fn check_property(key: &str, value: &str) -> Result<bool, &'static str> {
        match key {
            SYNC_TIMEOUT | COMPARE_PERIOD if value.trim().parse::<u32>().is_ok_and(|it| it > 0) => {
                Ok(true)
            }
            SYNC_TIMEOUT | COMPARE_PERIOD => Err("a number of milliseconds above 0"),
            TUNNEL => truth(value.trim()).map(|_| true),
            _ => Ok(false),
        }
    }

    /// How long a client waits for the target if `sync` is set; `None`: without limit.
    pub fn sync_timeout(&self) -> Option<Duration> {
        self.duration(SYNC_TIMEOUT)
    }

    /// The time between two comparisons with the target.
    pub fn compare_period(&self) -> Duration {
        self.duration(COMPARE_PERIOD)
            .unwrap_or(COMPARE_PERIOD_DEFAULT)
    }

    fn duration(&self, property: &str) -> Option<Duration> {
        let (_, millis) = self.properties.iter().rfind(|it| it.0 == property)?;
        millis.trim().parse().ok().map(Duration::from_millis)
    }

    /// The policy whose only link empties the mirror's queue.
    pub fn policy(&self, connection: &Arc<str>) -> Policy {
        let names = (Arc::clone(connection), Arc::clone(connection));
        let mut policy = Policy::new(names, PolicyKind::Mirror, Direction::To, Scope::Queue);
        let queue = queue_name(connection).to_string();
        let address = queue.clone();
        policy.includes.push(Match { address, queue });
        let mut tunnelling = self.properties.iter();
        let tunnelling = tunnelling.rfind(|it| it.0 == TUNNEL);
        let is_off = tunnelling.is_some_and(|it| truth(it.1.trim()) == Ok(false));
        policy.tuning.tunnels_core = !is_off;
        policy.tuning.recovery_delay_max = Duration::from_secs(5);
        policy
    }
}

/// The name of a message at every site: the node that first routed it, and its id there.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MirrorId<'a> {
    pub origin: &'a str,
    pub id: u64,
}

impl<'a> MirrorId<'a> {
    /// The identity that a message is marked with. Any other message is known by its own node and id.
    #[inline]
    pub fn of(message: &'a Message) -> Option<Self> {
        let (id, origin) = rank::split(message.properties.mark()?)
            .1
            .strip_prefix(&[IDENTITY])?
            .split_first_chunk()?;
        Some(Self {
            origin: str::from_utf8(origin).ok()?,
            id: u64::from_be_bytes(*id),
        })
    }

    /// The properties with this identity. They keep their [`Rank`].
    pub fn on(self, properties: &Properties) -> Properties {
        let (rank, _) = rank::split(properties.mark().unwrap_or_default());
        properties.with_mark(rank.len() + 9 + self.origin.len(), |out| {
            out.put_slice(rank);
            out.put_u8(IDENTITY);
            out.put_u64(self.id);
            out.put_slice(self.origin.as_bytes());
        })
    }
}

/// What the target of a mirror is to do. The numbers are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// Store the message.
    Send = 1,
    /// The body is the address as JSON.
    AddAddress = 2,
    /// The body is the address as JSON.
    DeleteAddress = 3,
    /// The body is the queue as JSON.
    CreateQueue = 4,
    DeleteQueue = 5,
    /// A consumer has acknowledged the message.
    Acknowledge = 6,
    /// The message was removed or dead-lettered. A dead letter is sent on its own.
    Kill = 7,
    /// The message has expired. The target moves its copy to its own expiry address.
    Expire = 8,
    /// The body is a step of a comparison. Only between Hinds.
    Compare = 9,
    /// The body is the state of an MQTT session. Only between Hinds.
    Session = 10,
    /// The body is about a transaction whose events the target holds. Only in [`Dialect::Level5`].
    Transaction = 11,
    /// The body is about a history or a stored offset. Only in [`Dialect::Level5`].
    Stream = 12,
}

impl Action {
    /// The action with this number.
    pub fn from_number(number: u8) -> Option<Self> {
        const ALL: [Action; 12] = [
            Action::Send,
            Action::AddAddress,
            Action::DeleteAddress,
            Action::CreateQueue,
            Action::DeleteQueue,
            Action::Acknowledge,
            Action::Kill,
            Action::Expire,
            Action::Compare,
            Action::Session,
            Action::Transaction,
            Action::Stream,
        ];
        ALL.into_iter().find(|it| *it as u8 == number)
    }

    /// Whether it removes a message from a queue.
    pub fn is_removal(self) -> bool {
        matches!(self, Self::Acknowledge | Self::Kill | Self::Expire)
    }
}

/// One change at the source of a mirror.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MirrorEvent<'a> {
    pub action: Action,
    /// When it happened, ms since 1970; 0 at the target.
    pub time: u64,
    /// The origin of the message; empty at the source if that is the origin.
    pub origin: &'a str,
    /// The message's id at its origin. For any other action, a number by which the target recognises a repetition, or 0.
    pub id: u64,
    /// The node from whose mirror this broker has the event; empty if it began here.
    pub via: &'a str,
    /// Empty if it is the address of the event's message.
    pub address: &'a str,
    /// The queue of a command. For a message: its only queues, or none if its address decides.
    pub queues: SmallVec<[&'a str; 1]>,
    /// `None` from Artemis, and from a store below format level 4.
    pub extension: Option<Extension<'a>>,
    /// Empty below format level 5.
    pub addendum: Addendum<'a>,
}

impl<'a> MirrorEvent<'a> {
    /// An event without details.
    pub fn new(action: Action, time: u64) -> Self {
        Self {
            action,
            time,
            origin: "",
            id: 0,
            via: "",
            address: "",
            queues: SmallVec::new(),
            extension: None,
            addendum: Addendum::default(),
        }
    }

    /// Whether it is a message that no queue gets. It names one without a name then.
    pub fn is_only_for_history(&self) -> bool {
        self.queues[..] == [""]
    }

    /// Whether its message is only for the subscriptions that its source did not know.
    pub fn is_only_for_missed_subscriptions(&self) -> bool {
        self.is_only_for_history() && self.addendum.get(Part::Subscriptions).is_some()
    }

    /// Whether it has an extension with this trait.
    pub fn has(&self, wanted: Traits) -> bool {
        self.extension
            .as_ref()
            .is_some_and(|it| it.traits.has(wanted))
    }

    /// Whether it returns a message to its origin, which has lost it.
    pub fn is_given_back(&self) -> bool {
        self.has(Traits::REPAIRED) && self.has(Traits::REPEATED)
    }

    /// The dialect that a target needs to apply it. Any other target does without it.
    pub fn dialect(&self) -> Dialect {
        let extended = [
            Traits::REPAIRED,
            Traits::MOVED,
            Traits::RETAINED,
            Traits::CHANGED,
        ];
        match self.action {
            Action::Transaction | Action::Stream => Dialect::Level5,
            _ if self.is_only_for_missed_subscriptions() => Dialect::Level5,
            Action::Compare | Action::Session => Dialect::Level4,
            _ if extended.into_iter().any(|it| self.has(it)) => Dialect::Level4,
            _ => Dialect::Artemis,
        }
    }

    /// The event that a message is.
    pub fn of(message: &'a Message) -> Option<Self> {
        let mut from = Cursor::new(message.properties.mark()?);
        let action = Action::from_number(from.u8().ok()?)?;
        let bits = from.take(9).ok()?[0];
        let mut event = Self {
            action,
            time: number(&mut from)?,
            id: number(&mut from)?,
            origin: text(&mut from)?,
            via: text(&mut from)?,
            address: text(&mut from)?,
            queues: SmallVec::new(),
            extension: None,
            addendum: Addendum::default(),
        };
        if bits & EXTENDED != 0 {
            event.extension = Some(Extension::read(from.block().ok()?)?);
        }
        if bits & HAS_ADDENDUM != 0 {
            event.addendum = Addendum::read(from.block().ok()?)?;
        }
        while !from.is_empty() {
            event.queues.push(text(&mut from)?);
        }
        Some(event)
    }

    /// The event as a copy of its message, which neither expires nor has a priority of its own.
    pub fn wrap(&self, message: &Message) -> Message {
        self.wrap_with(self.addendum, message)
    }

    /// [`MirrorEvent::wrap`] with another addendum.
    pub fn wrap_with(&self, addendum: Addendum<'_>, message: &Message) -> Message {
        let texts = [self.origin, self.via, self.address];
        let length = 26
            + texts
                .iter()
                .chain(&self.queues)
                .map(|it| 4 + it.len())
                .sum::<usize>();
        let length = length + self.extension.as_ref().map_or(0, |it| 4 + it.length());
        let addendum = Some(addendum.0).filter(|it| !it.is_empty());
        let length = length + addendum.map_or(0, |it| 4 + it.len());
        let write = |out: &mut BytesMut| {
            let extended = if self.extension.is_some() {
                EXTENDED
            } else {
                0
            };
            out.put_slice(&[
                self.action as u8,
                message.priority | extended | addendum.map_or(0, |_| HAS_ADDENDUM),
            ]);
            for number in [message.expiration, self.time, self.id] {
                out.put_u64(number);
            }
            texts.iter().for_each(|it| put_block(it.as_bytes(), out));
            if let Some(extension) = &self.extension {
                out.put_u32(extension.length() as u32);
                extension.write(out);
            }
            addendum.iter().for_each(|it| put_block(it, out));
            self.queues
                .iter()
                .for_each(|it| put_block(it.as_bytes(), out));
        };
        Message {
            priority: PRIORITY,
            expiration: 0,
            properties: message.properties.with_mark(length, write),
            ..message.clone()
        }
    }

    /// The event as a durable message to `address`, for any action but [`Action::Send`].
    pub fn command(&self, address: &Arc<str>, body: Bytes) -> Message {
        self.wrap(&Message::new(Arc::clone(address), Kind::Text, body))
    }

    /// [`MirrorEvent::command`] with the values of [`SESSION_OWNERS`].
    pub fn command_with_owners(
        &self,
        address: &Arc<str>,
        body: Bytes,
        owners: [Option<&str>; 2],
    ) -> Message {
        let mut properties = PropertiesBuilder::default();
        for (name, owner) in SESSION_OWNERS.into_iter().zip(owners) {
            if let Some(owner) = owner {
                properties.push(name, Value::Text(owner));
            }
        }
        self.wrap(&Message {
            properties: properties.finish(),
            ..Message::new(Arc::clone(address), Kind::Text, body)
        })
    }

    /// Undoes [`MirrorEvent::wrap`], except that the mark stays.
    pub fn unwrap(message: &Message) -> Message {
        let mut message = message.clone();
        let mark = message
            .properties
            .mark()
            .and_then(<[u8]>::first_chunk::<10>);
        if let Some([1..=u8::MAX, priority, expiration @ ..]) = mark.copied() {
            message.priority = (priority & !(EXTENDED | HAS_ADDENDUM)).min(9);
            message.expiration = u64::from_be_bytes(expiration);
        }
        message
    }
}

fn number(from: &mut Cursor<'_>) -> Option<u64> {
    from.array().ok().map(u64::from_be_bytes)
}

fn text<'a>(from: &mut Cursor<'a>) -> Option<&'a str> {
    str::from_utf8(from.block().ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message() -> Message {
        let mut properties = PropertiesBuilder::default();
        properties.push("colour", Value::Bytes(b"\0\0\xfe\0\xfe"));
        Message {
            priority: 9,
            expiration: 77,
            properties: properties.finish(),
            ..Message::new("orders".into(), Kind::Bytes, Bytes::from_static(b"body"))
        }
    }

    fn event<'a>() -> MirrorEvent<'a> {
        MirrorEvent {
            origin: "a",
            id: 5,
            via: "b",
            queues: ["one", "two"].into_iter().collect(),
            ..MirrorEvent::new(Action::Send, 1_000)
        }
    }

    #[test]
    fn an_event_hides_the_priority_and_expiration_of_its_message_until_it_is_unwrapped() {
        let wrapped = event().wrap(&message());
        assert_eq!((wrapped.priority, wrapped.expiration), (4, 0));
        assert_eq!(MirrorEvent::of(&wrapped), Some(event()));
        assert_eq!(MirrorId::of(&wrapped), None);
        let mut unwrapped = MirrorEvent::unwrap(&wrapped);
        unwrapped.properties = unwrapped.properties.without_mark();
        assert_eq!(unwrapped, message());
    }

    #[test]
    fn an_identity_is_no_property_and_no_property_is_an_identity() {
        let mut marked = message();
        assert_eq!(MirrorId::of(&marked), None);
        let identity = MirrorId { origin: "a", id: 5 };
        marked.properties = identity.on(&marked.properties);
        assert_eq!(MirrorId::of(&marked), Some(identity));
        assert_eq!(MirrorEvent::of(&marked), None);
        let properties = &marked.properties;
        assert!(properties.iter().eq(message().properties.iter()));
        assert_eq!(properties.get(""), None);
        assert_eq!(properties.without(&[]).finish(), message().properties);
        let encoded = properties.encoded();
        assert_eq!(Properties::decode(encoded.clone()), None);
        assert_eq!(
            Properties::decode_marked(encoded.clone()).as_ref(),
            Some(properties)
        );
    }

    #[test]
    fn an_address_filter_lists_prefixes_and_an_exclusion_wins() {
        for (filter, address, is_selected) in [
            ("", "a", true),
            ("!,", "a", true),
            ("eu,us", "us.orders", true),
            ("eu,us", "asia", false),
            ("eu,!eu.uk", "eu.uk.orders", false),
            ("!eu.uk", "eu.de", true),
        ] {
            let mirror = Mirror {
                acknowledgements: true,
                queue_creation: true,
                queue_removal: true,
                durable: true,
                sync: false,
                address_filter: filter.into(),
                properties: Vec::new(),
            };
            assert_eq!(mirror.selects(address), is_selected, "{filter} {address}");
        }
    }
}
