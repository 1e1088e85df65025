// SPDX-License-Identifier: Apache-2.0
//! What a connection or a session is to this broker, and the rules that follow from that.

use hind_model::security::rights::PeerRole;

/// What a connection or a session is. A session has the role of its connection, unless its handshake has established another.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Role {
    #[default]
    Client,
    /// Another node's cluster bridge or scale-down. That node has accepted its messages, so no policy of an address applies: one that
    /// dropped them would lose them, and one that held them up would hold up all other addresses too.
    Node,
    /// Another site's AMQP federation, whose control link was admitted.
    Federation,
    /// Any other link of another site. Any user may declare one, so it grants nothing.
    Site,
    /// A Core bridge, cluster bridge or scale-down of this broker.
    OwnBridge,
    /// A connection that this broker has made to another site.
    OwnSiteLink,
}

impl Role {
    /// The role of a session that has declared `peer`, on a connection with this role.
    pub const fn with(self, peer: Option<PeerRole>) -> Self {
        match (self, peer) {
            (Self::OwnBridge | Self::OwnSiteLink, _) | (_, None | Some(PeerRole::Cluster)) => self,
            (_, Some(PeerRole::Federation)) => Self::Federation,
            (_, Some(PeerRole::CoreFederation | PeerRole::BrokerConnection)) => Self::Site,
        }
    }

    /// Whether this broker has made the connection. It then appears in no count, list or audit line.
    pub const fn is_outgoing(self) -> bool {
        match self {
            Self::OwnBridge | Self::OwnSiteLink => true,
            Self::Client | Self::Node | Self::Federation | Self::Site => false,
        }
    }

    /// Whether notifications, other nodes and other sites learn of its consumers.
    pub const fn is_announced(self) -> bool {
        match self {
            Self::OwnBridge => false,
            Self::Client | Self::Node | Self::Federation | Self::Site | Self::OwnSiteLink => true,
        }
    }

    /// Whether it moves messages for a broker. That keeps a message that is refused, and a broken link is no fault of its messages.
    pub const fn is_link(self) -> bool {
        match self {
            Self::Federation | Self::Site | Self::OwnBridge | Self::OwnSiteLink => true,
            Self::Client | Self::Node => false,
        }
    }

    /// Whether it may move a message to a single queue, which another queue of the address may get by another link.
    pub const fn moves_to_queues(self) -> bool {
        match self {
            Self::Federation | Self::OwnSiteLink => true,
            Self::Client | Self::Node | Self::Site | Self::OwnBridge => false,
        }
    }
}
