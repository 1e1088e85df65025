// SPDX-License-Identifier: Apache-2.0
//! The parts of the configuration that the management API needs or reports.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::json::Json;

/// The broker's configuration as management needs or reports it.
#[derive(Clone, PartialEq, Debug)]
pub struct BrokerFacts {
    /// Where requests are sent (`management-address`).
    pub address: Arc<str>,
    /// Where notifications are sent (`management-notification-address`).
    pub notification_address: Arc<str>,
    /// The broker's name.
    pub name: Arc<str>,
    /// The version reported to clients: that of the Artemis release which Hind replaces.
    pub version: Arc<str>,
    /// The permissions that each request needs in addition to `manage`; `None`: none.
    pub message_rbac: Option<MessageRbac>,
    /// The permissions that a query needs, if its caller is subject to them.
    pub rbac: MessageRbac,
    /// Its acceptors.
    pub acceptors: Vec<AcceptorFacts>,
    /// The lock coordinators that open and close acceptors.
    pub locks: Vec<LockFacts>,
    /// Attributes that repeat the configuration, by the name of their getter, such as `getJournalDirectory`.
    pub configuration: BTreeMap<String, Json>,
}

impl Default for BrokerFacts {
    /// Artemis's default addresses, with no acceptors or attributes.
    fn default() -> Self {
        Self {
            address: "activemq.management".into(),
            notification_address: "activemq.notifications".into(),
            name: "localhost".into(),
            version: "".into(),
            message_rbac: None,
            rbac: MessageRbac::default(),
            acceptors: Vec::new(),
            locks: Vec::new(),
            configuration: BTreeMap::new(),
        }
    }
}

/// Per-method authorization of management messages (`management-message-rbac`). The caller needs the permission `view` or
/// `edit` on the address `PREFIX.RESOURCE.METHOD`, such as `mops.queue.orders.getMessageCount`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MessageRbac {
    /// The first word of those addresses (`management-rbac-prefix`).
    pub prefix: Arc<str>,
    /// Prefixes of the methods for which `view` is enough (`view-permission-method-match-pattern`).
    pub view: Vec<Arc<str>>,
}

impl MessageRbac {
    /// The default of `prefix`.
    pub const PREFIX: &str = "mops";
    /// The default of `view`.
    pub const VIEW: [&str; 6] = ["get", "is", "count", "list", "browse", "query"];
}

impl Default for MessageRbac {
    fn default() -> Self {
        Self {
            prefix: Self::PREFIX.into(),
            view: Self::VIEW.map(Into::into).to_vec(),
        }
    }
}

/// An acceptor as management reports it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcceptorFacts {
    /// Its name.
    pub name: Arc<str>,
    /// The parameters of its URI, with host and port.
    pub parameters: BTreeMap<String, String>,
    /// It is open while this lock coordinator holds its lock.
    pub lock: Option<Arc<str>>,
}

/// A lock coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LockFacts {
    /// Its name.
    pub name: Arc<str>,
    /// The lock's id, the same on all brokers that compete for it.
    pub id: Arc<str>,
}
