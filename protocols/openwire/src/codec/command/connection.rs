// SPDX-License-Identifier: Apache-2.0
//! Commands about a whole connection or a broker.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use super::Header;
use super::consumer::ConsumerInfo;
use crate::codec::id::{BrokerId, ConnectionId};
use crate::codec::malformed::Malformed;
use crate::codec::reader::Reader;
use crate::codec::structure::{Field, structures};
use crate::codec::throwable::Throwable;
use crate::codec::writer::Writer;

/// A password, which debug output does not show.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Password(pub Option<Arc<str>>);

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Password").finish_non_exhaustive()
    }
}

impl Field for Password {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        reader.string().map(Self)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        self.0.write(writer);
    }
}

structures! {
    /// Describes a broker. A broker sends it after its `WireFormatInfo`; from a client, it opens a network bridge.
    BrokerInfo = 2 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The broker's id.
        broker_id: Option<BrokerId> as cached,
        /// The URI of its acceptor.
        broker_url: Option<Arc<str>>,
        /// The other brokers of its network.
        peer_broker_infos: Option<Box<[BrokerInfo]>>,
        /// Its name.
        broker_name: Option<Arc<str>>,
        /// Whether it is the backup of a pair.
        slave_broker: bool,
        /// Whether it is the primary of a pair.
        master_broker: bool,
        /// Whether it is part of a pair.
        fault_tolerant_configuration: bool,
        /// Whether a network bridge forwards in both directions.
        duplex_connection: bool [since 2],
        /// Whether the connection is a network bridge.
        network_connection: bool [since 2],
        /// The broker's number for the connection.
        connection_id: i64 [since 2],
        /// Where clients upload the data of blob messages.
        broker_upload_url: Option<Arc<str>> [since 3],
        /// The settings of a network bridge.
        network_properties: Option<Arc<str>> [since 3],
    }

    /// Opens a connection and logs in.
    ConnectionInfo = 3 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The connection's id.
        connection_id: ConnectionId as cached,
        /// The JMS client id.
        client_id: Option<Arc<str>>,
        /// The password.
        password: Password,
        /// The user name.
        user_name: Option<Arc<str>>,
        /// The brokers of a network that the command has passed.
        broker_path: Option<Box<[BrokerId]>>,
        /// Whether the client is a backup broker.
        broker_master_connector: bool,
        /// Whether the client accepts [`ConnectionControl`] and `ConsumerControl`.
        manageable: bool,
        /// Unused by current brokers.
        client_master: bool [since 2],
        /// Whether the client uses the `failover:` transport.
        fault_tolerant: bool [since 6],
        /// Whether the `failover:` transport is restoring the connection.
        failover_reconnect: bool [since 6],
        /// The client's address, as a broker reports it in advisories.
        client_ip: Option<Arc<str>> [since 8],
    }

    /// Shows that the sender is alive. If it requires a response, that is another `KeepAliveInfo`.
    KeepAliveInfo = 10 {
        /// The command's number, and whether it needs a response.
        header: Header,
    }

    /// Announces that the sender closes the socket.
    ShutdownInfo = 11 {
        /// The command's number, and whether it needs a response.
        header: Header,
    }

    /// An obsolete instruction in text form.
    ControlCommand = 14 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The instruction.
        command: Option<Arc<str>>,
    }

    /// Asks the receiver to flush its output.
    FlushCommand = 15 {
        /// The command's number, and whether it needs a response.
        header: Header,
    }

    /// Reports an error that is not the response to a command. The client passes it to its exception listener.
    ConnectionError = 16 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The error.
        exception: Option<Throwable>,
        /// The connection.
        connection_id: Option<ConnectionId> as nested,
    }

    /// Tells a client about other brokers, or to change its connection.
    ConnectionControl = 18 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// Asks the client to close the connection.
        close: bool,
        /// Asks the client to exit.
        exit: bool,
        /// Whether the broker is part of a pair.
        fault_tolerant: bool,
        /// Asks the client to resume.
        resume: bool,
        /// Asks the client to suspend.
        suspend: bool,
        /// The comma-separated URIs that a `failover:` client adds to its own.
        connected_brokers: Option<Arc<str>> [since 6],
        /// A URI to which a `failover:` client moves.
        reconnect_to: Option<Arc<str>> [since 6],
        /// Whether a `failover:` client moves to the first of `connected_brokers`.
        rebalance_connection: bool [since 6],
        /// Unused by current clients.
        token: Option<Bytes> [since 8],
    }

    /// Asks for commands to be sent again, over an unreliable transport.
    ReplayCommand = 65 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The first missing command.
        first_nak_number: i32,
        /// The last missing command.
        last_nak_number: i32,
    }

    /// Lists a broker's durable subscriptions for a network bridge. From version 12.
    BrokerSubscriptionInfo = 92 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The broker's id.
        broker_id: Option<BrokerId> as nested,
        /// Its name.
        broker_name: Option<Arc<str>>,
        /// Its subscriptions.
        subscription_infos: Option<Box<[ConsumerInfo]>>,
    }
}
