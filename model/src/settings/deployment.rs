// SPDX-License-Identifier: Apache-2.0
//! The addresses, queues and diverts that the configuration declares.

use std::sync::Arc;

use crate::address::queue_options::QueueOptions;
use crate::address::routing_type::RoutingType;

/// An address that the configuration declares.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AddressDeployment {
    /// Its name.
    pub name: Arc<str>,
    /// Its routing types; those of its queues are added.
    pub routing: Vec<RoutingType>,
    /// Its queues.
    pub queues: Vec<QueueDeployment>,
}

/// A queue that the configuration declares.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueueDeployment {
    /// Its name.
    pub name: Arc<str>,
    /// Its routing type.
    pub routing: RoutingType,
    /// Selects what enters; empty = everything.
    pub filter: String,
    /// Survives a restart, with its durable messages.
    pub durable: bool,
    /// The user that counts as its creator.
    pub user: String,
    /// All other queue attributes.
    pub options: QueueOptions,
}

/// A divert as the configuration or a management operation declares it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DivertDeployment {
    /// Its name, unique among diverts.
    pub name: Arc<str>,
    /// The source address; may have wildcards.
    pub address: Arc<str>,
    /// The forwarding addresses; an FQQN names one queue.
    pub forwarding: Vec<Arc<str>>,
    /// Selects what is diverted; empty = everything.
    pub filter: String,
    /// Whether diverted messages bypass the queues of `address`.
    pub exclusive: bool,
    /// The routing type of diverted messages.
    pub routing: DivertRouting,
    /// Properties added to diverted messages (`AddHeadersTransformer`).
    pub headers: Vec<(Arc<str>, Arc<str>)>,
    /// Diverts of one address that share this name receive messages round-robin.
    pub routing_name: Option<Arc<str>>,
}

/// The class name of the only transformer that Artemis ships.
pub const ADD_HEADERS: &str =
    "org.apache.activemq.artemis.core.server.transformer.AddHeadersTransformer";

/// What a divert does with the routing type that a message was sent with.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DivertRouting {
    /// Removes it, so that the forwarding address decides.
    #[default]
    Strip,
    /// Keeps it.
    Pass,
    /// Replaces it.
    Set(RoutingType),
}
