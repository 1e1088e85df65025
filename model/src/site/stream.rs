// SPDX-License-Identifier: Apache-2.0
//! The upstreams and downstreams of a Core federation.

use std::sync::Arc;

use super::Policy;
use crate::ha::connector::Connector;

/// What a connection of a Core federation has beside the settings of any [`BrokerConnection`](super::BrokerConnection).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CoreStream {
    /// The name of its `<federation>`.
    pub federation: Arc<str>,
    /// Its name within that.
    pub name: Arc<str>,
    /// It follows the other broker to the backup that this has announced.
    pub ha: bool,
    /// `None` for an upstream.
    pub downstream: Option<Downstream>,
}

/// What a `<downstream>` asks of the other broker: to connect back, and to carry out these policies.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Downstream {
    /// `upstream-connector-ref`: where the other broker reaches this one.
    pub connector: Connector,
    pub policies: Vec<Arc<Policy>>,
}

impl CoreStream {
    /// The name of its connection, which is unique among all federations.
    pub fn connection_name(&self) -> Arc<str> {
        format!("{}.{}", self.federation, self.name).into()
    }
}
