// SPDX-License-Identifier: Apache-2.0
//! Ids and destinations: the structures that the marshalling cache can hold, and the id of a message.

use std::fmt;
use std::hash::Hash;
use std::sync::Arc;

use super::malformed::Malformed;
use super::reader::Reader;
use super::structure::{Field, Structure, structures};
use super::writer::Writer;

structures! {
    /// Identifies a connection. The client chooses it, and keeps it across a failover.
    #[derive(Hash, PartialOrd, Ord)]
    ConnectionId = 120 {
        /// For example `ID:host-40521-1700000000000-1:1`.
        value: Arc<str>,
    }

    /// Identifies a session.
    #[derive(Hash, PartialOrd, Ord)]
    SessionId = 121 {
        /// The value of the [`ConnectionId`].
        connection_id: Arc<str>,
        /// The session's number; −1 is the connection's own session, which is never announced.
        value: i64,
    }

    /// Identifies a consumer.
    #[derive(Hash, PartialOrd, Ord)]
    ConsumerId = 122 {
        /// The value of the [`ConnectionId`].
        connection_id: Arc<str>,
        /// The session's number.
        session_id: i64,
        /// The consumer's number in its session.
        value: i64,
    }

    /// Identifies a producer.
    #[derive(Hash, PartialOrd, Ord)]
    ProducerId = 123 {
        /// The value of the [`ConnectionId`].
        connection_id: Arc<str>,
        /// The producer's number in its session.
        value: i64,
        /// The session's number.
        session_id: i64,
    }

    /// Identifies a broker.
    #[derive(Hash, PartialOrd, Ord)]
    BrokerId = 124 {
        /// Any unique text.
        value: Arc<str>,
    }

    /// Identifies a local transaction.
    #[derive(Hash, PartialOrd, Ord)]
    LocalTransactionId = 111 {
        /// The transaction's number in its connection.
        value: i64,
        /// The connection.
        connection_id: ConnectionId as cached,
    }

    /// Identifies a branch of an XA transaction.
    #[derive(Hash, PartialOrd, Ord)]
    XaTransactionId = 112 {
        /// The format of the other two fields.
        format_id: i32,
        /// Identifies the transaction. XA allows at most 64 bytes; that limit is not checked here.
        global_transaction_id: Option<Vec<u8>>,
        /// Identifies the branch, with the same unchecked limit.
        branch_qualifier: Option<Vec<u8>>,
    }

    /// Identifies a message. The Java client compares only `producer_id` and `producer_sequence_id`.
    MessageId = 110 {
        /// The `JMSMessageID`, if it is not made from the next two fields.
        text_view: Option<Arc<str>> [since 10],
        /// The producer.
        producer_id: Option<ProducerId> as cached,
        /// The message's number at its producer.
        producer_sequence_id: i64,
        /// Assigned by the broker; a client returns it in acknowledgements.
        broker_sequence_id: i64,
    }
}

impl fmt::Display for ConsumerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}:{}:{}",
            self.connection_id, self.session_id, self.value
        )
    }
}

impl fmt::Display for ProducerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}:{}:{}",
            self.connection_id, self.session_id, self.value
        )
    }
}

/// The four kinds of destination, with their type ids.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default, Debug)]
pub enum DestinationKind {
    /// `ActiveMQQueue`.
    #[default]
    Queue = 100,
    /// `ActiveMQTopic`.
    Topic = 101,
    /// `ActiveMQTempQueue`.
    TempQueue = 102,
    /// `ActiveMQTempTopic`.
    TempTopic = 103,
}

/// A destination as the client names it.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Default, Debug)]
pub struct Destination {
    /// Queue or topic, permanent or temporary.
    pub kind: DestinationKind,
    /// The physical name, which may contain wildcards or be a comma-separated list.
    pub name: Arc<str>,
}

impl Structure for Destination {
    fn type_id(&self) -> u8 {
        self.kind as u8
    }

    fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let kind = match type_id {
            100 => DestinationKind::Queue,
            101 => DestinationKind::Topic,
            102 => DestinationKind::TempQueue,
            103 => DestinationKind::TempTopic,
            _ => return Err(Malformed::Type(type_id)),
        };
        let name = Field::read(reader)?;
        Ok(Self { kind, name })
    }

    fn write_fields(&self, writer: &mut Writer<'_>) {
        self.name.write(writer);
    }
}

/// Identifies a transaction of either kind.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub enum TransactionId {
    /// A transaction of one session.
    Local(LocalTransactionId),
    /// A branch of an XA transaction.
    Xa(Arc<XaTransactionId>),
}

impl Structure for TransactionId {
    fn type_id(&self) -> u8 {
        match self {
            Self::Local(_) => LocalTransactionId::TYPE_ID,
            Self::Xa(_) => XaTransactionId::TYPE_ID,
        }
    }

    fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        if type_id == LocalTransactionId::TYPE_ID {
            LocalTransactionId::read_fields(type_id, reader).map(Self::Local)
        } else {
            XaTransactionId::read_fields(type_id, reader).map(|id| Self::Xa(Arc::new(id)))
        }
    }

    fn write_fields(&self, writer: &mut Writer<'_>) {
        match self {
            Self::Local(id) => id.write_fields(writer),
            Self::Xa(id) => id.write_fields(writer),
        }
    }
}

/// A structure that the marshalling cache can hold. Any other type in a cached field is malformed, so entries cannot nest.
pub(super) trait Cacheable: Structure + Clone + PartialEq + Hash {
    fn into_id(self) -> Id;
    fn from_id(id: &Id) -> Option<&Self>;
}

macro_rules! ids {
    ($($(#[$doc:meta])* $variant:ident($type:ident) = $type_ids:pat,)*) => {
        /// Any id or destination.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Id {
            $($(#[$doc])* $variant($type),)*
        }

        impl Structure for Id {
            fn type_id(&self) -> u8 {
                match self {
                    $(Self::$variant(id) => id.type_id(),)*
                }
            }

            fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
                match type_id {
                    $($type_ids => $type::read_fields(type_id, reader).map(Self::$variant),)*
                    _ => Err(Malformed::Type(type_id)),
                }
            }

            fn write_fields(&self, writer: &mut Writer<'_>) {
                match self {
                    $(Self::$variant(id) => id.write_fields(writer),)*
                }
            }
        }

        /// Hashes like the id inside, so that the cache finds it in either form.
        impl Hash for Id {
            fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
                match self {
                    $(Self::$variant(id) => id.hash(state),)*
                }
            }
        }

        $(impl Cacheable for $type {
            fn into_id(self) -> Id {
                Id::$variant(self)
            }

            fn from_id(id: &Id) -> Option<&Self> {
                match id {
                    Id::$variant(id) => Some(id),
                    _ => None,
                }
            }
        })*
    };
}

ids! {
    /// A connection.
    Connection(ConnectionId) = ConnectionId::TYPE_ID,
    /// A session.
    Session(SessionId) = SessionId::TYPE_ID,
    /// A consumer.
    Consumer(ConsumerId) = ConsumerId::TYPE_ID,
    /// A producer.
    Producer(ProducerId) = ProducerId::TYPE_ID,
    /// A broker.
    Broker(BrokerId) = BrokerId::TYPE_ID,
    /// A transaction.
    Transaction(TransactionId) = LocalTransactionId::TYPE_ID | XaTransactionId::TYPE_ID,
    /// A destination.
    Destination(Destination) = 100..=103,
}

impl Cacheable for Id {
    fn into_id(self) -> Id {
        self
    }

    fn from_id(id: &Id) -> Option<&Self> {
        Some(id)
    }
}

impl Default for Id {
    fn default() -> Self {
        Self::Connection(ConnectionId::default())
    }
}

impl Id {
    /// The bytes of text or binary data that the id keeps alive.
    pub(super) fn weight(&self) -> usize {
        match self {
            Self::Connection(ConnectionId { value }) | Self::Broker(BrokerId { value }) => {
                value.len()
            }
            Self::Session(id) => id.connection_id.len(),
            Self::Consumer(id) => id.connection_id.len(),
            Self::Producer(id) => id.connection_id.len(),
            Self::Destination(destination) => destination.name.len(),
            Self::Transaction(TransactionId::Local(id)) => id.connection_id.value.len(),
            Self::Transaction(TransactionId::Xa(id)) => {
                let parts = [&id.global_transaction_id, &id.branch_qualifier];
                parts.into_iter().flatten().map(Vec::len).sum()
            }
        }
    }
}
