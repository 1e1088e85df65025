// SPDX-License-Identifier: Apache-2.0
//! What gives an open connection its rights beside its login, and the switches of checks that Artemis does not make.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::client_ids::AllowedClientIds;

/// The roles of a user.
pub type Roles = Arc<BTreeSet<String>>;

/// The host's latest verdict on a login of a connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rights {
    /// The user and the roles that the login gave. The verdict applies to every session that was opened with them.
    pub login: (Arc<str>, Roles),
    /// The user's roles now; `None`: the login is no longer valid.
    pub roles: Option<Roles>,
}

/// What another broker's session is for, as the handshake of its protocol has established. A client has none.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PeerRole {
    /// A cluster bridge or a scale-down, whose messages the other node has already accepted. With security it counts only for the
    /// cluster user.
    Cluster,
    /// An AMQP federation whose control link was admitted. It may send to single queues.
    Federation,
    /// A Core federation, which only consumes. Any user may declare one, so the role grants nothing.
    CoreFederation,
    /// Any other AMQP broker connection. It grants nothing either.
    BrokerConnection,
}

/// `ownership-policy`: which users may take an MQTT session, an XA branch or a queue's name from another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OwnershipPolicy {
    /// Any user, as in Artemis. No owner is stored.
    None,
    /// Administrators, and users whose permissions cover it.
    Permissions,
    /// Only administrators. That also applies to the queues of subscriptions.
    Strict,
}

impl OwnershipPolicy {
    pub const ALL: [Self; 3] = [Self::None, Self::Permissions, Self::Strict];

    /// Its spelling in broker.xml.
    pub const fn xml(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Permissions => "permissions",
            Self::Strict => "strict",
        }
    }
}

/// Hind's own switches of permission checks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AccessRules {
    /// `security-recheck-enabled`: open connections and consumers lose the rights that are withdrawn.
    pub rechecks: bool,
    /// `mirror-permissions-enabled`: `send` through a wildcard does not let a user act as the source of a mirror.
    pub checks_mirrors: bool,
    /// `temporary-queues-private`: only the connection that has created a temporary queue may consume from it or delete it.
    pub has_private_temporary_queues: bool,
    pub ownership: OwnershipPolicy,
    /// `None`: a client may use any id.
    pub client_ids: Option<AllowedClientIds>,
}

impl Default for AccessRules {
    fn default() -> Self {
        Self {
            rechecks: true,
            checks_mirrors: true,
            has_private_temporary_queues: false,
            ownership: OwnershipPolicy::Permissions,
            client_ids: None,
        }
    }
}
