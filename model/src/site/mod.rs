// SPDX-License-Identifier: Apache-2.0
//! Links between sites: AMQP bridges, federation and mirrors (manual, chapters Broker Connections and Federation).
//!
//! A [`BrokerConnection`] has [`Policy`]s. From those and the local demand, the engine decides which [`Link`]s must exist, and
//! sends [`SiteOrder`]s to the machine of the connection. The machine attaches the links in its protocol, moves the messages with
//! the usual commands, and reports by [`SiteCommand`]s.

mod connection;
mod link;
pub mod mirror;
mod mqtt_bridge;
mod policy;
mod stamp;
pub mod status;
mod stream;
mod transfer;
mod tuning;

pub use connection::{BrokerConnection, Federation, Mirror, SiteSettings, SiteTask, Wire};
pub use link::{
    BROKER_CONNECTION, FEDERATION_NAME, Link, LinkId, OWN_LINKS, REACH, REACH_MAX, Resource,
    SiteCommand, SiteOrder, TRANSIENT,
};
pub use mqtt_bridge::{BridgedTopic, MqttBridge, MqttTask, RECEIVED_BY};
pub use policy::{AutoDelete, Direction, Match, Policy, PolicyKind, Scope};
pub use stamp::LinkStamp;
pub use stream::{CoreStream, Downstream, referenced_policies};
pub use transfer::TransferName;
pub use tuning::Tuning;
