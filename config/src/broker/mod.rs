// SPDX-License-Identifier: Apache-2.0
//! The sections of broker.xml, each read into its typed settings.

pub mod acceptors;
pub(crate) mod address_settings;
pub mod addresses;
pub(crate) mod bridges;
pub(crate) mod broker_connections;
pub(crate) mod cluster_connections;
#[doc(hidden)]
pub mod colocated;
#[doc(hidden)]
pub mod connection_routers;
pub(crate) mod connectors;
pub mod core;
pub(crate) mod departures;
pub(crate) mod discovery_groups;
pub(crate) mod diverts;
pub(crate) mod dns_groups;
pub(crate) mod federations;
pub(crate) mod forwarding;
pub(crate) mod ha_policy;
pub(crate) mod history;
mod jgroups;
pub(crate) mod jms;
pub mod jmx;
pub mod journal;
#[doc(hidden)]
pub mod listings;
pub mod lock_coordinators;
pub(crate) mod lock_service;
pub mod lone_pair;
pub(crate) mod management;
pub(crate) mod metrics;
pub mod network_check;
pub(crate) mod node;
pub mod paging;
pub(crate) mod passive_ports;
pub(crate) mod plugins;
pub(crate) mod rate_limits;
#[doc(hidden)]
pub mod relayed_sync;
pub mod reload;
pub mod resource_limits;
#[doc(hidden)]
pub mod safeguards;
pub mod security_settings;
mod trial;
pub(crate) mod udp_groups;
