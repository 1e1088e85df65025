// SPDX-License-Identifier: Apache-2.0
//! Commands about sessions, producers, destinations and transactions.

use super::Header;
use crate::codec::id::{
    BrokerId, ConnectionId, Destination, Id, ProducerId, SessionId, TransactionId,
};
use crate::codec::structure::{byte_enum, structures};

byte_enum! {
    /// What a [`TransactionInfo`] asks for.
    TransactionOperation {
        /// Starts a transaction, or joins or resumes an XA branch.
        #[default]
        Begin = 0,
        /// Prepares an XA branch; answered by an `IntegerResponse` with the vote.
        Prepare = 1,
        /// Commits a local transaction, or an XA branch that is not prepared.
        CommitOnePhase = 2,
        /// Commits a prepared XA branch.
        CommitTwoPhase = 3,
        /// Rolls back.
        Rollback = 4,
        /// Lists the prepared XA branches; answered by a `DataArrayResponse`.
        Recover = 5,
        /// Forgets a heuristically completed XA branch.
        Forget = 6,
        /// Ends or suspends the work on an XA branch.
        End = 7,
    }
}

byte_enum! {
    /// What a [`DestinationInfo`] asks for or reports.
    DestinationOperation {
        /// The destination is created.
        #[default]
        Add = 0,
        /// The destination is deleted.
        Remove = 1,
    }
}

structures! {
    /// Opens a session.
    SessionInfo = 4 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The session's id.
        session_id: SessionId as cached,
    }

    /// Opens a producer.
    ProducerInfo = 6 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The producer's id.
        producer_id: ProducerId as cached,
        /// The destination; `None` for an anonymous producer.
        destination: Option<Destination> as cached,
        /// The brokers of a network that the command has passed.
        broker_path: Option<Box<[BrokerId]>>,
        /// A hint about the broker's threads.
        dispatch_async: bool [since 2],
        /// How many bytes of asynchronous sends the client allows without a [`ProducerAck`]; 0 for no limit.
        window_size: i32 [since 3],
    }

    /// Controls a transaction.
    TransactionInfo = 7 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The connection.
        connection_id: Option<ConnectionId> as cached,
        /// The transaction; `None` for [`TransactionOperation::Recover`].
        transaction_id: Option<TransactionId> as cached,
        /// What to do.
        operation: TransactionOperation,
    }

    /// Creates or deletes a destination.
    DestinationInfo = 8 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The connection.
        connection_id: Option<ConnectionId> as cached,
        /// The destination.
        destination: Option<Destination> as cached,
        /// What to do.
        operation: DestinationOperation,
        /// How long a deletion may wait for consumers to close, in milliseconds.
        timeout: i64,
        /// The brokers of a network that the command has passed.
        broker_path: Option<Box<[BrokerId]>>,
    }

    /// Closes a connection, session, consumer or producer.
    RemoveInfo = 12 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// What to close.
        object_id: Id as cached,
        /// The broker sequence id of the last message that reached the application; −1 if none did, −2 if unknown.
        last_delivered_sequence_id: i64 [since 5],
    }

    /// Returns space to a producer's window. From version 3.
    ProducerAck = 19 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The producer.
        producer_id: ProducerId as nested,
        /// The size of the message as the client computes it, in bytes.
        size: i32,
    }
}
