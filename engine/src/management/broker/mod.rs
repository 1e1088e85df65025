// SPDX-License-Identifier: Apache-2.0
//! The resource `broker`: Artemis's `ActiveMQServerControl`. Its operations are split into one table per subject.

mod addresses;
mod attributes;
pub(crate) mod bridges;
mod clients;
mod cluster_nodes;
pub(crate) mod connectors;
mod diverts;
mod effect;
mod instance;
mod locks;
mod matches;
mod message_counters;
mod mqtt_sessions;
mod node;
mod preview;
mod queues;
mod scale_down;
pub(crate) mod settings;
mod transactions;

use super::handler::Handler;

pub(super) use attributes::ATTRIBUTES;
pub(crate) use bridges::deployments as bridge_deployments;
pub(super) use effect::{members, values_of};
pub(super) use instance::READ_LOG;

pub(super) use transactions::name as xid_name;

/// The operation tables of the broker.
pub(super) const OPERATIONS: &[&[Handler<()>]] = &[
    addresses::OPERATIONS,
    queues::OPERATIONS,
    clients::OPERATIONS,
    cluster_nodes::OPERATIONS,
    connectors::OPERATIONS,
    mqtt_sessions::OPERATIONS,
    node::OPERATIONS,
    scale_down::OPERATIONS,
    transactions::OPERATIONS,
    settings::OPERATIONS,
    matches::OPERATIONS,
    preview::OPERATIONS,
    diverts::OPERATIONS,
    bridges::OPERATIONS,
    super::broker_connection::OF_BROKER,
    locks::OPERATIONS,
    instance::OPERATIONS,
    super::drift::OPERATIONS,
    message_counters::OPERATIONS,
    super::history::OF_BROKER,
    super::explain::OPERATIONS,
    super::route::OPERATIONS,
];
