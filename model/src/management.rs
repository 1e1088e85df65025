// SPDX-License-Identifier: Apache-2.0
//! Management without a session: what the web server asks of the node, and the node's answers.

#[doc(hidden)]
pub mod declaration;
#[doc(hidden)]
pub mod reading;

use std::net::SocketAddr;
use std::sync::Arc;

use crate::json::Json;
use crate::security::user::Identity;

/// Who makes a request, for the permissions and the audit log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Caller {
    /// The user.
    pub identity: Identity,
    /// The client's address.
    pub remote: SocketAddr,
    /// Whether the engine checks the `view` and `edit` permissions. Otherwise the web server has authorised the request.
    pub needs_permission: bool,
}

/// A kind of manageable resource.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Kind {
    /// The broker.
    Broker,
    /// An address.
    Address,
    /// A queue.
    Queue,
    /// An acceptor.
    Acceptor,
    /// A divert.
    Divert,
    /// A Core bridge.
    Bridge,
    /// A cluster connection.
    ClusterConnection,
    /// A broadcast group.
    BroadcastGroup,
    /// A connection to another site.
    #[doc(hidden)]
    BrokerConnection,
    /// A connection router.
    #[doc(hidden)]
    ConnectionRouter,
}

/// A manageable resource.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Resource {
    /// Its kind.
    pub kind: Kind,
    /// Its name; empty for the broker.
    pub name: Arc<str>,
}

impl Resource {
    /// The resource of this kind and name.
    pub fn new(kind: Kind, name: &str) -> Self {
        let name = name.into();
        Self { kind, name }
    }

    /// The broker.
    pub fn broker() -> Self {
        Self::new(Kind::Broker, "")
    }
}

/// One request. Attributes have their JMX names, such as `MessageCount`.
#[derive(Clone, PartialEq, Debug)]
pub enum Query {
    /// Reads attributes of one resource. The answer is one row.
    Read(Resource, Arc<[String]>),
    /// Calls an operation. The answer is its result.
    Invoke(Resource, String, Vec<Json>),
    /// Reads attributes of the resources of a kind, in the order of their names: as many as fit into a turn. A resource that
    /// the caller may not view is left out.
    Rows {
        /// The kind.
        kind: Kind,
        /// The attributes.
        attributes: Arc<[String]>,
        /// [`Answer::Rows::next`] of the previous answer; `None` at first.
        after: Option<Arc<str>>,
    },
}

/// A resource's name and the values of the requested attributes, in their order.
#[derive(Clone, PartialEq, Debug)]
pub struct Row {
    /// The resource's name.
    pub name: Arc<str>,
    /// The values.
    pub values: Vec<Json>,
}

/// The answer to a [`Query`].
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// The result of an operation; `null` if it has none.
    Value(Json),
    /// The result of an operation that a limit has cut short.
    #[doc(hidden)]
    Truncated(Json),
    /// Attributes.
    Rows {
        /// One row for each resource.
        rows: Vec<Row>,
        /// Where the next query continues; `None` at the end.
        next: Option<Arc<str>>,
    },
}

/// Why a [`Query`] has failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// The kind of failure.
    pub cause: Cause,
    /// The text for the user.
    pub message: String,
}

impl Fault {
    /// A failure with its text.
    pub fn new(cause: Cause, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { cause, message }
    }
}

/// The kind of a [`Fault`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// The resource does not exist.
    NoResource,
    /// The resource has no such attribute or operation.
    NoMember,
    /// The caller lacks a role or permission.
    Denied,
    /// The broker is not active, and the request needs an active one.
    Passive,
    /// The operation has failed.
    Failed,
}
