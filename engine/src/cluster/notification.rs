// SPDX-License-Identifier: Apache-2.0
//! The properties of the notifications by which members learn of each other's queues and consumers.
//!
//! They are Artemis's. Its notifications do not state a queue's routing type or durability, so Hind adds properties,
//! which Artemis ignores.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::message::{Properties, PropertiesBuilder, Value};

pub(crate) const TYPE: &str = "_AMQ_NotifType";
pub(crate) const ADDRESS: &str = "_AMQ_Address";
pub(crate) const CLUSTER_NAME: &str = "_AMQ_ClusterName";
pub(crate) const ROUTING_NAME: &str = "_AMQ_RoutingName";
pub(crate) const FILTER: &str = "_AMQ_FilterString";
pub(crate) const DISTANCE: &str = "_AMQ_Distance";
pub(crate) const BINDING_ID: &str = "_AMQ_Binding_ID";
/// Marks the message that begins the list of all bindings.
pub(crate) const RESET: &str = "_AMQ_RESET_QUEUE_DATA";
/// Marks the message that ends that list.
pub(crate) const RESET_COMPLETE: &str = "_AMQ_RESET_QUEUE_DATA_COMPLETE";
const ANYCAST: &str = "_HIND_Anycast";
const LIFETIME: &str = "_HIND_Lifetime";
const PRECEDENCE: &str = "_HIND_Precedence";
/// On the messages that begin and end a list: the node takes part in moving MQTT sessions.
pub(crate) const MOVES_SESSIONS: &str = "_HIND_MovesSessions";
/// Beside [`MOVES_SESSIONS`]: the node answers whether a user may have the session of a client id.
pub(crate) const CHECKS_OWNERS: &str = "_HIND_ChecksOwners";
/// On the messages that begin and end a list, and on a link's first claims: the time of the latest claim of an MQTT client id that the node knows, if there is one.
pub(crate) const LATEST_CLAIM: &str = "_HIND_LatestClaim";
/// On the message that ends a list: the node's [`Completeness`](crate::store::mirrors::subscriptions::Completeness), unless it is complete.
pub(crate) const COMPLETENESS: &str = "_HIND_Completeness";
/// On the message that ends a list: the node's pair [may be split](super::split), so the list may lack subscriptions.
pub(crate) const MAY_BE_SPLIT: &str = "_HIND_MayBeSplit";
const SHARED: &str = "_HIND_Shared";
const DROPPING: &str = "_HIND_Dropping";
const FROM_MIRROR: &str = "_HIND_FromMirror";

pub(crate) const BINDING_ADDED: &str = "BINDING_ADDED";
pub(crate) const BINDING_UPDATED: &str = "BINDING_UPDATED";
pub(crate) const BINDING_REMOVED: &str = "BINDING_REMOVED";
pub(crate) const CONSUMER_CREATED: &str = "CONSUMER_CREATED";
pub(crate) const CONSUMER_CLOSED: &str = "CONSUMER_CLOSED";

/// The length of a node id.
const UUID_LENGTH: usize = 36;

/// How long a queue exists.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Lifetime {
    Durable,
    /// At most until its broker stops.
    NonDurable,
    /// As long as its address, which ends with the connection that created it.
    Temporary,
}

impl Lifetime {
    const ALL: [Self; 3] = [Self::Durable, Self::NonDurable, Self::Temporary];
}

/// What a node announces about a queue: one of its own, or one that it can forward to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Announcement {
    pub address: Arc<str>,
    /// The queue's name followed by the id of its node; unique in the cluster.
    pub cluster_name: Arc<str>,
    /// The address of an anycast queue, and the name of a multicast one. A message goes to one queue of each routing name.
    pub routing_name: Arc<str>,
    /// Empty for none.
    pub filter: Arc<str>,
    /// The id by which a message names the queue to the announcing node.
    pub id: u64,
    /// The hops from the announcing node to the queue.
    pub distance: u32,
    /// `None` for an Artemis queue that is named like its address, which can have either type.
    pub routing: Option<RoutingType>,
    /// `None` for an Artemis queue.
    pub lifetime: Option<Lifetime>,
    /// Its address is full, and has the policy `DROP`.
    pub is_dropping: bool,
    /// A mirror has created it since its node's start.
    pub is_from_mirror: bool,
    /// It is a non-durable shared subscription that its node stores.
    pub is_shared: bool,
    /// Its [precedence](super::precedence) over other queues of the same routing name.
    pub precedence: i64,
}

impl Announcement {
    /// Reads a `BINDING_ADDED`; `None` if a required property is missing.
    pub fn read(properties: &Properties) -> Option<Self> {
        let address: Arc<str> = properties.text(ADDRESS)?.into();
        let routing_name = match properties.text(ROUTING_NAME)? {
            same if *same == *address => address.clone(),
            other => other.into(),
        };
        let number = |name| properties.get(name)?.as_integer();
        let lifetime = number(LIFETIME).and_then(|it| Lifetime::ALL.get(usize::try_from(it).ok()?));
        let filter = properties.text(FILTER).filter(|it| !it.is_empty());
        let mut announcement = Self {
            address,
            cluster_name: properties.text(CLUSTER_NAME)?.into(),
            routing_name,
            filter: filter.map(Arc::from).unwrap_or_default(),
            id: number(BINDING_ID)?.cast_unsigned(),
            distance: u32::try_from(number(DISTANCE)?).ok()?,
            routing: None,
            lifetime: lifetime.copied(),
            is_dropping: properties.get(DROPPING).is_some(),
            is_shared: properties.get(SHARED).is_some(),
            is_from_mirror: properties.get(FROM_MIRROR).is_some(),
            precedence: number(PRECEDENCE).unwrap_or(0),
        };
        announcement.routing = match properties.get(ANYCAST) {
            Some(Value::Boolean(true)) => Some(RoutingType::Anycast),
            Some(Value::Boolean(false)) => Some(RoutingType::Multicast),
            _ => announcement.routing_by_names(),
        };
        Some(announcement)
    }

    fn routing_by_names(&self) -> Option<RoutingType> {
        if self.routing_name != self.address {
            return Some(RoutingType::Multicast);
        }
        (*self.queue_name() != *self.address).then_some(RoutingType::Anycast)
    }

    /// The name of the queue on its own node.
    pub fn queue_name(&self) -> &str {
        let length = self.cluster_name.len().saturating_sub(UUID_LENGTH);
        self.cluster_name.get(..length).unwrap_or_default()
    }

    /// The id of the queue's node.
    pub fn node_id(&self) -> &str {
        &self.cluster_name[self.queue_name().len()..]
    }

    /// Whether it is durable, and its MQTT session or its last member has left it.
    pub fn is_retired(&self) -> bool {
        !self.is_volatile() && self.precedence < 0 && self.precedence != super::precedence::STAND_IN
    }

    /// Whether the queue ends with its consumers or its broker. Artemis does not say, but generates the names of such queues.
    pub fn is_volatile(&self) -> bool {
        let name = self.queue_name();
        let by_name =
            || name.starts_with("nonDurable.") || name.len() == UUID_LENGTH && ends_with_uuid(name);
        self.lifetime
            .map_or_else(by_name, |it| it != Lifetime::Durable)
    }

    /// Whether it is a Hind node's durable queue with the name of an MQTT subscription: `prefix` and its address.
    pub fn is_durable_subscription_of(&self, prefix: &str) -> bool {
        self.lifetime == Some(Lifetime::Durable)
            && self.queue_name().strip_prefix(prefix) == Some(&self.address)
    }

    /// Whether the queue belongs to a temporary destination.
    pub fn is_temporary(&self) -> bool {
        self.lifetime == Some(Lifetime::Temporary)
    }

    /// The properties of a notification about the binding.
    pub fn binding_properties(&self) -> PropertiesBuilder {
        let mut properties = self.common_properties(&self.address, &self.filter);
        properties.push(BINDING_ID, Value::Long(self.id.cast_signed()));
        if let Some(routing) = self.routing {
            properties.push(ANYCAST, Value::Boolean(routing == RoutingType::Anycast));
        }
        if let Some(lifetime) = self.lifetime {
            properties.push(LIFETIME, Value::Byte(lifetime as i8));
        }
        if self.precedence != 0 {
            properties.push(PRECEDENCE, Value::Long(self.precedence));
        }
        if self.is_shared {
            properties.push(SHARED, Value::Boolean(true));
        }
        if self.is_from_mirror {
            properties.push(FROM_MIRROR, Value::Boolean(true));
        }
        if self.is_dropping {
            properties.push(DROPPING, Value::Boolean(true));
        }
        properties
    }

    /// The properties of a notification about a consumer with this selector, which is empty for none.
    ///
    /// `is_qualified`: the consumer is new, and has given an FQQN. Artemis redistributes from the queue of that FQQN, and
    /// otherwise only from a queue that has the routing name as its name.
    pub fn consumer_properties(&self, selector: &str, is_qualified: bool) -> PropertiesBuilder {
        match is_qualified {
            true => self.common_properties(&fqqn(&self.address, self.queue_name()), selector),
            false => self.common_properties(&self.address, selector),
        }
    }

    fn common_properties(&self, address: &str, filter: &str) -> PropertiesBuilder {
        const NAMES_AND_NUMBERS: usize = 240;
        let mut properties = PropertiesBuilder::with_capacity(NAMES_AND_NUMBERS + self.text_len());
        properties.push(ADDRESS, Value::Text(address));
        let distance = i32::try_from(self.distance).unwrap_or(i32::MAX);
        properties.push(DISTANCE, Value::Int(distance));
        properties.push(CLUSTER_NAME, Value::Text(&self.cluster_name));
        properties.push(ROUTING_NAME, Value::Text(&self.routing_name));
        if !filter.is_empty() {
            properties.push(FILTER, Value::Text(filter));
        }
        properties
    }

    /// The length of its names and its filter, in bytes.
    pub fn text_len(&self) -> usize {
        self.address.len() + self.cluster_name.len() + self.routing_name.len() + self.filter.len()
    }
}

/// The fully qualified name of a queue.
pub(crate) fn fqqn(address: &str, queue: &str) -> String {
    format!("{address}::{queue}")
}

/// Whether a name ends with a UUID.
pub(crate) fn ends_with_uuid(name: &str) -> bool {
    let is_in_place = |(place, byte): (usize, &u8)| match place {
        8 | 13 | 18 | 23 => *byte == b'-',
        _ => byte.is_ascii_hexdigit(),
    };
    let end = name.as_bytes().last_chunk::<UUID_LENGTH>();
    end.is_some_and(|end| end.iter().enumerate().all(is_in_place))
}
