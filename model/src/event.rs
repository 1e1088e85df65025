// SPDX-License-Identifier: Apache-2.0
//! What a protocol is told.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::address::queue_options::QueueOptions;
use crate::address::routing_type::RoutingType;
use crate::address::settings::AddressSettings;
use crate::client_session::ClientSubscription;
use crate::id::Xid;
use crate::id::{ConsumerId, DeliveryId, DownloadId, PacketId, Ticket, UploadId};
use crate::message::{Message, Qos};
use crate::security::permissions::Permission;
use crate::security::user::Identity;
use crate::terminus::Resumed;
use crate::topology::Topology;
use crate::xa::XaError;

/// Anything the broker may say to a protocol machine.
#[derive(Clone, Debug)]
pub enum Event {
    /// The login asked for has succeeded (said by the host, not by the engine).
    LoggedIn(Ticket, Identity),
    /// What the ticket stands for has happened and is durable.
    Done(Ticket),
    /// It has not happened and will not. Without a ticket: the command had none.
    Refused(Option<Ticket>, Refusal),
    /// What was asked.
    Answer(Ticket, Box<Answer>),
    /// A message for a consumer.
    Deliver(Delivery),
    /// So many more bytes of the upload have reached the disk.
    Uploaded(UploadId, u64),
    /// The next window of the download.
    Window(DownloadId, Bytes),
    /// The body cannot be read (on), and the download has ended. The message is gone from its queue: the delivery has
    /// been settled for the consumer, which only gives its credit again.
    DownloadFailed(DownloadId),
    /// Stop reading what the client's producers send. Said when the first reason begins to hold for this connection,
    /// and names it; a further reason that begins meanwhile is not said.
    Blocked(Block),
    /// Go on reading: the last reason has ended.
    Unblocked,
    /// The client session is taken up.
    Attached(Ticket, Box<Attached>),
    /// Another connection wants the client session of this one, which is to close, and has it until it has.
    TakenOver,
    /// The consumer is gone without having been closed (its queue was deleted), or the link has lost its terminus.
    Detached(ConsumerId, Refusal),
    /// Where the node is served, or that this has changed (said by the host, before anything is read, if there is a peer).
    Topology(Arc<Topology>),
    /// The broker is going away: say so in the protocol's way and close.
    Stopping,
}

/// An answer that says more than that it is done.
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// What there is to know about a queue.
    Queue(QueueFacts),
    /// What there is to know about an address.
    Address(AddressFacts),
    /// What a link finds at its terminus.
    Terminus(Resumed),
    /// How a branch was prepared.
    Xa(Prepared),
    /// Branches that wait for their transaction manager.
    Branches(Vec<Xid>),
    /// There is room on an address, and its senders are never held back for what it holds: they may be given more credit than
    /// they have asked for.
    AmpleRoom,
}

/// What preparing a branch has come to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Prepared {
    /// It is durable and waits for commit or rollback (XA_OK).
    Ready,
    /// There was nothing to do, and it is over (XA_RDONLY).
    ReadOnly,
}

/// What there is to know about a queue, or would be if it was made by its use.
#[derive(Clone, PartialEq, Debug)]
pub struct QueueFacts {
    /// Whether it exists; if not, the rest is what the address settings would make of it.
    pub exists: bool,
    /// Its name.
    pub name: Arc<str>,
    /// Its address.
    pub address: Arc<str>,
    /// Its routing type.
    pub routing: RoutingType,
    /// What enters; empty: everything.
    pub filter: Arc<str>,
    /// Survives a restart.
    pub durable: bool,
    /// Goes with a connection.
    pub temporary: bool,
    /// Was made by being used.
    pub auto_created: bool,
    /// Comes from the configuration.
    pub configured: bool,
    /// Consumers it has.
    pub consumers: u64,
    /// Messages on it, in memory and in pages.
    pub messages: u64,
    /// What was chosen about it.
    pub options: QueueOptions,
    /// What rules its address.
    pub settings: Arc<AddressSettings>,
}

/// What there is to know about an address, or would be if it was made by its use.
#[derive(Clone, PartialEq, Debug)]
pub struct AddressFacts {
    /// Whether it exists.
    pub exists: bool,
    /// Its routing types; none if it does not exist.
    pub routing: Vec<RoutingType>,
    /// Names of its queues, oldest first; with wildcards in its name, those of all addresses that match.
    pub queues: Vec<Arc<str>>,
    /// What rules it, or would.
    pub settings: Arc<AddressSettings>,
}

/// One message for one consumer.
#[derive(Clone, Debug)]
pub struct Delivery {
    /// For whom.
    pub consumer: ConsumerId,
    /// To be named when it is settled; 0 if it is settled in another way ([`Settling`](crate::command::Settling)).
    pub delivery: DeliveryId,
    /// The packet id it goes out with, if it is settled by that.
    pub packet: Option<Packet>,
    /// Shared with every other delivery of it.
    pub message: Arc<Message>,
    /// How often it was delivered before without success; 0 the first time.
    pub attempts: u32,
}

/// A packet id in use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Packet {
    /// The id.
    pub id: PacketId,
    /// With which QoS, 1 or 2.
    pub qos: Qos,
    /// It went out with this id before, over another connection (DUP).
    pub again: bool,
}

/// What a client finds that takes up its session.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Attached {
    /// There was one, and it goes on (Session Present).
    pub present: bool,
    /// Subscriptions of the session, to be opened again by the machine, under the same queue names and with
    /// `retained` off; oldest first.
    pub subscriptions: Vec<ClientSubscription>,
    /// Packet ids for which PUBREL is to be sent again, in the order of their PUBRECs.
    pub received: Vec<PacketId>,
}

/// Why producers have to wait.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Block {
    /// `max-disk-usage` or `min-disk-free` is reached (`disk-full-policy` BLOCK).
    DiskFull,
    /// The address has as much in memory as it may, or all addresses together have (`address-full-policy` BLOCK).
    AddressFull(Arc<str>),
}

/// Why a command was refused. `Display` gives the text Artemis's clients see, with its AMQ number where it has one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// The login modules said no.
    NotAuthenticated {
        /// The name that was given.
        user: Option<String>,
        /// Whom the certificate names that was shown.
        subject: Option<String>,
    },
    /// No role of the user has the permission.
    NotAuthorized {
        /// Who asked.
        user: Arc<str>,
        /// What for.
        permission: Permission,
        /// Where.
        address: Arc<str>,
        /// Named in the text when the check was about a queue.
        queue: Option<Arc<str>>,
    },
    /// The user has as many sessions as he may have (`max-sessions`).
    SessionLimit {
        /// Who.
        user: Arc<str>,
        /// How many.
        allowed: u32,
    },
    /// The user has made as many queues as he may make (`max-queues`).
    QueueLimit {
        /// Who.
        user: Arc<str>,
        /// How many.
        allowed: u32,
    },
    /// The message does not say which user sent it (`reject-empty-validated-user`).
    NoValidatedUser,
    /// No such address, and it may not be auto-created.
    AddressMissing(Arc<str>),
    /// No such queue, and it may not be auto-created.
    QueueMissing(Arc<str>),
    /// The address does not have the routing type asked for, and may not be given it.
    RoutingTypeMismatch(Arc<str>),
    /// Deleting a queue that has consumers.
    QueueInUse(Arc<str>),
    /// The queue has as many consumers as `max-consumers` allows.
    MaxConsumers(Arc<str>),
    /// A durable subscription that exists has another address or selector, or an unshared one is already in use.
    SubscriptionInUse(Arc<str>),
    /// The selector cannot be parsed; what and where.
    InvalidSelector(String),
    /// The message carries a duplicate id already seen on the address, inside a transaction.
    DuplicateId(Arc<str>),
    /// The address, its pages or the disk is full (policy FAIL).
    AddressFull(Arc<str>),
    /// A name that cannot be an address or queue; why.
    InvalidName(String),
    /// The client id is connected, and the acceptor lets nobody take it over.
    ClientIdInUse(Arc<str>),
    /// Another link of the same name has the terminus now.
    LinkStolen,
    /// Beginning a transaction with the id of one that is open.
    TransactionOpen,
    /// A queue of that name exists.
    QueueExists(Arc<str>),
    /// Another session says the same of itself, and it is to be unique: the value.
    MetadataInUse(Arc<str>),
    /// What distributed transactions do not allow.
    Xa(XaError),
    /// One of the messages of a transaction was not fit to be sent.
    Incomplete,
    /// The session, consumer, transaction or delivery named does not exist.
    Unknown(&'static str),
    /// A bound of the settings is reached; which.
    LimitReached(&'static str),
    /// The broker is stopping.
    Stopping,
    /// The disk failed; the broker stops.
    StorageFailure,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotAuthenticated { user, subject } => {
                let user = user.as_deref().unwrap_or("null");
                let subject = subject.as_deref().unwrap_or("unavailable");
                write!(
                    f,
                    "AMQ229031: Unable to validate user from connection. Username: {user}; SSL certificate subject DN: {subject}"
                )
            }
            Self::NotAuthorized {
                user,
                permission,
                address,
                queue: None,
            } => {
                write!(
                    f,
                    "AMQ229032: User: {user} does not have permission='{permission}' on address {address}"
                )
            }
            Self::NotAuthorized {
                user,
                permission,
                address,
                queue: Some(queue),
            } => {
                write!(
                    f,
                    "AMQ229213: User: {user} does not have permission='{permission}' for queue {queue} on address {address}"
                )
            }
            Self::SessionLimit { user, allowed } => write!(
                f,
                "AMQ229110: Too many sessions for user '{user}'. Sessions allowed: {allowed}."
            ),
            Self::QueueLimit { user, allowed } => write!(
                f,
                "AMQ229111: Too many queues created by user '{user}'. Queues allowed: {allowed}."
            ),
            Self::NoValidatedUser => f.write_str("AMQ229225: Validated User is not set"),
            Self::AddressMissing(address) => {
                write!(f, "AMQ229203: Address Does Not Exist: {address}")
            }
            Self::QueueMissing(queue) => write!(f, "AMQ229017: Queue {queue} does not exist"),
            Self::RoutingTypeMismatch(address) => {
                write!(
                    f,
                    "AMQ229207: Can not create queue with this routing type: address {address} does not support it"
                )
            }
            Self::QueueInUse(queue) => write!(
                f,
                "AMQ229025: Cannot delete queue {queue} on binding {queue} - it has consumers"
            ),
            Self::MaxConsumers(queue) => {
                write!(
                    f,
                    "AMQ229200: Maximum Consumer Limit Reached on Queue: {queue}"
                )
            }
            Self::SubscriptionInUse(queue) => {
                write!(
                    f,
                    "AMQ229082: Queue {queue} already exists on another subscription: with another address, selector or consumer"
                )
            }
            Self::InvalidSelector(why) => write!(f, "AMQ229020: Invalid filter: {why}"),
            Self::DuplicateId(address) => {
                // Artemis's exception carries no number; the number 222059 is that of its log line.
                write!(
                    f,
                    "Duplicate message detected - message will not be routed. Message information: address {address}; the transaction is rolled back"
                )
            }
            Self::Incomplete => f.write_str("a message of the transaction was refused"),
            Self::AddressFull(address) => write!(f, "AMQ229102: Address \"{address}\" is full."),
            Self::InvalidName(why) => write!(f, "AMQ229216: Invalid queue name: {why}"),
            Self::ClientIdInUse(client_id) => write!(f, "the client id {client_id} is connected"),
            Self::LinkStolen => f.write_str("the link has been attached elsewhere"),
            Self::QueueExists(queue) => write!(f, "AMQ229019: Queue {queue} already exists"),
            Self::MetadataInUse(value) => write!(
                f,
                "AMQ229038: Metadata value {value} is in use by another session"
            ),
            Self::Xa(error) => error.fmt(f),
            Self::TransactionOpen => f.write_str("a transaction of that id is open"),
            Self::Unknown(what) => write!(f, "no such {what}"),
            Self::LimitReached(limit) => write!(f, "limit reached: {limit}"),
            Self::Stopping => f.write_str("the broker is stopping"),
            Self::StorageFailure => f.write_str("the broker's storage has failed"),
        }
    }
}
