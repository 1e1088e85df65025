// SPDX-License-Identifier: Apache-2.0
//! The events of the connections to other sites, and of their links, that the host logs.

use std::sync::Arc;

use hind_model::site::{BrokerConnection, Link, Policy};

use super::bridge::BridgeEvent;

/// What has happened to a connection to another site, or to a link.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SiteEvent {
    /// An event of a connection that this broker makes.
    Connection(Arc<BrokerConnection>, BridgeEvent),
    /// A link was refused or closed, for this reason. It is attached again.
    LinkFailed(Arc<Link>, String),
    /// The target of a link has refused a message, for this reason. The message stays at its source.
    MessageRefused(Arc<Link>, String),
    /// A policy wants more links than one connection may have.
    TooManyLinks(Arc<Policy>, usize),
}
