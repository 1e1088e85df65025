// SPDX-License-Identifier: Apache-2.0
//! What management can do while the broker is not active.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind};

use crate::management::operation::Call;

/// Whether the node serves, as far as a query is concerned.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Availability {
    /// It serves clients.
    Active,
    /// It is the active broker, but has no lease or is handing over. Everything can be read, and nothing changed.
    Suspended,
    /// It is starting, standing by or stopping. Only the broker's own attributes can be read.
    Passive(Standby),
}

/// What the node knows about itself while it is passive.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Standby {
    /// It waits to take over from another broker.
    pub is_backup: bool,
    /// It is a replica that may take over.
    pub is_in_sync: bool,
    /// The node id; empty until it is known.
    pub node_id: Arc<str>,
    /// When the node started, in ms since 1970.
    pub since: u64,
}

impl Availability {
    /// Whether resources of this kind exist for management. A replica has queues, but only a part of their state.
    pub(super) fn shows(&self, kind: Kind) -> bool {
        kind == Kind::Broker || !matches!(self, Self::Passive(_))
    }

    /// The fault of an operation that needs an active broker.
    pub(super) fn refusal(&self) -> Fault {
        let message = match self {
            Self::Suspended => "The broker has suspended client traffic; try again when it serves",
            _ => "The broker is not active; send the request to the active broker",
        };
        Fault::new(Cause::Passive, message)
    }
}

impl Standby {
    /// The value of a broker attribute, given the one that an active broker would report.
    pub(super) fn attribute(&self, getter: &str, active: Json) -> Json {
        match getter {
            "isActive" => false.into(),
            "isBackup" => self.is_backup.into(),
            "isReplicaSync" => self.is_in_sync.into(),
            "getNodeID" if self.node_id.is_empty() => Json::Null,
            "getAddressNames" | "getQueueNames" | "getDivertNames" => Json::List(Vec::new()),
            "getAddressCount"
            | "getAddressMemoryUsage"
            | "getAddressMemoryUsagePercentage"
            | "getQueueCount"
            | "getTotalConsumerCount"
            | "getTotalMessageCount"
            | "getTotalMessagesAcknowledged"
            | "getTotalMessagesAdded" => Json::Number(0),
            _ => active,
        }
    }
}

impl Call<'_, '_> {
    /// Takes the facts that the engine otherwise gets only when it starts to serve.
    pub(super) fn adopt(&mut self, standby: &Standby) {
        self.router.store.set_node_id(Arc::clone(&standby.node_id));
        if self.management.started == 0 {
            self.management.started = standby.since;
        }
    }
}
