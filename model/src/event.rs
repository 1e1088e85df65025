// SPDX-License-Identifier: Apache-2.0
//! The events that the broker sends to a protocol connection, and the reasons for which it refuses a command.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::address::queue_options::QueueOptions;
use crate::address::routing_type::RoutingType;
use crate::address::settings::AddressSettings;
use crate::advisory::TemporaryChanges;
use crate::client_session::ClientSubscription;
use crate::id::Xid;
use crate::id::{ConsumerId, DeliveryId, DownloadId, PacketId, Ticket, UploadId};
use crate::message::{Message, Qos};
use crate::outgoing::Order;
use crate::security::permissions::Permission;
use crate::security::user::Identity;
use crate::terminus::Resumed;
use crate::topology::{ScaleDownGroups, Topology};
use crate::xa::XaError;

/// A reply or a notification from the broker to a protocol connection.
#[derive(Clone, Debug)]
pub enum Event {
    /// The requested login has succeeded. Sent by the host, not by the engine.
    LoggedIn(Ticket, Identity),
    /// The command with this ticket has been executed and is durable.
    Done(Ticket),
    /// The command was refused. The ticket is `None` if the command had none.
    Refused(Option<Ticket>, Refusal),
    /// The result of the command with this ticket.
    Answer(Ticket, Box<Answer>),
    /// A message for a consumer.
    Deliver(Delivery),
    /// This many more bytes of the upload have reached the disk.
    Uploaded(UploadId, u64),
    /// The next window of the download.
    Window(DownloadId, Bytes),
    /// The body cannot be read, and the download has ended. The engine has taken the delivery back, and has removed or
    /// postponed the message; the connection only has to restore the consumer's credit.
    DownloadFailed(DownloadId),
    /// Back-pressure: stop reading from the client's producers. Names the first reason that applies to this connection;
    /// further reasons are not reported until after `Unblocked`.
    Blocked(Block),
    /// Resume reading: no reason for blocking remains.
    Unblocked,
    /// The connection is attached to its client session.
    Attached(Ticket, Box<Attached>),
    /// Another connection is taking over the client session. This one must close, and holds the session until then.
    TakenOver,
    /// The broker has closed the consumer (its queue was deleted), or the link has lost its terminus.
    Detached(ConsumerId, Refusal),
    /// The current topology. If the broker has a peer, the host sends it before the first read and after each change.
    Topology(Arc<Topology>),
    /// Temporary destinations that the connection watches have changed.
    Temporary(Arc<TemporaryChanges>),
    /// A transaction has ended that held deliveries of a consumer with
    /// [`KeepOnRollback`](crate::command::ConsumerCommand::KeepOnRollback).
    Concluded(Box<Concluded>),
    /// An order for the machine of an outgoing connection.
    Outgoing(Box<Order>),
    /// The broker has handed its messages to this node. [`Event::Stopping`] follows; only members of the cluster are told.
    ScaledDown(Arc<str>),
    /// The scale-down groups of the nodes in the next [`Event::Topology`]. It is not sent until some node has a group.
    ScaleDownGroups(ScaleDownGroups),
    /// The addresses of all other brokers of this node, running or not. Only a new AMQP connection is told.
    #[doc(hidden)]
    OtherBrokers(Arc<[Arc<str>]>),
    /// Only this connection is closed, for this reason. [`Event::Stopping`] follows.
    #[doc(hidden)]
    Dismissed(&'static str),
    /// The broker is stopping: notify the client as the protocol prescribes, and close.
    Stopping,
    /// An order about the broker at the other end, which has stated its run.
    #[doc(hidden)]
    Run(Box<crate::run::RunOrder>),
}

/// The deliveries of one consumer whose transaction has ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Concluded {
    /// The consumer.
    pub consumer: ConsumerId,
    /// The deliveries, in any order.
    pub deliveries: Vec<DeliveryId>,
    /// What has become of them.
    pub conclusion: Conclusion,
}

/// What the end of a transaction means for the deliveries that were settled in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Conclusion {
    /// Their outcome has taken effect.
    Settled,
    /// A client's command has rolled it back: they are unsettled again.
    Kept,
    /// A timeout or an operator has rolled it back, of which the client knows nothing: they return to their queue.
    Requeued,
}

/// The result of a command that returns data.
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// The result of a queue query.
    Queue(QueueFacts),
    /// The result of an address query.
    Address(AddressFacts),
    /// The state of the terminus that a link has attached to.
    Terminus(Resumed),
    /// The result of preparing an XA branch.
    Xa(Prepared),
    /// The XA branches that wait for their transaction manager.
    Branches(Vec<Xid>),
    /// The address has capacity, and its size never blocks producers. They may get more credit than they requested.
    AmpleRoom,
}

/// The result of preparing an XA branch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Prepared {
    /// The branch is durable and waits for commit or rollback (XA_OK).
    Ready,
    /// The branch had no work and is complete (XA_RDONLY).
    ReadOnly,
}

/// The result of a queue query.
#[derive(Clone, PartialEq, Debug)]
pub struct QueueFacts {
    /// Whether the queue exists. If not, the other fields describe the queue that would be auto-created.
    pub exists: bool,
    /// Its name.
    pub name: Arc<str>,
    /// Its address.
    pub address: Arc<str>,
    /// Its routing type.
    pub routing: RoutingType,
    /// Its filter; empty if it has none.
    pub filter: Arc<str>,
    /// Survives a restart.
    pub durable: bool,
    /// Is deleted when its connection closes.
    pub temporary: bool,
    /// Was auto-created.
    pub auto_created: bool,
    /// Is defined in the configuration.
    pub configured: bool,
    /// The number of consumers.
    pub consumers: u64,
    /// The number of messages, paged ones included.
    pub messages: u64,
    /// Its effective options.
    pub options: QueueOptions,
    /// The settings of its address.
    pub settings: Arc<AddressSettings>,
}

/// The result of an address query.
#[derive(Clone, PartialEq, Debug)]
pub struct AddressFacts {
    /// Whether it exists.
    pub exists: bool,
    /// Its routing types; none if it does not exist.
    pub routing: Vec<RoutingType>,
    /// Names of its queues, oldest first; with wildcards in its name, those of all addresses that match.
    pub queues: Vec<Arc<str>>,
    /// Its settings, whether it exists or not.
    pub settings: Arc<AddressSettings>,
}

/// One message for one consumer.
#[derive(Clone, Debug)]
pub struct Delivery {
    /// The consumer that receives it.
    pub consumer: ConsumerId,
    /// Identifies the delivery in a `Settle`; 0 if it is settled in another way
    /// ([`Settling`](crate::command::Settling)).
    pub delivery: DeliveryId,
    /// The MQTT packet id, if the delivery is settled by that.
    pub packet: Option<Packet>,
    /// The message, shared with all its other deliveries.
    pub message: Arc<Message>,
    /// How often it was delivered before without success; 0 the first time.
    pub attempts: u32,
}

/// The MQTT packet id of a delivery.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Packet {
    /// The id.
    pub id: PacketId,
    /// The QoS of the delivery, 1 or 2.
    pub qos: Qos,
    /// DUP: an earlier connection has sent the message with this id.
    pub again: bool,
}

/// The state of the client session that a connection has attached to.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Attached {
    /// Session Present: an existing session was resumed.
    pub present: bool,
    /// The session's subscriptions, oldest first. The connection must reopen them with the same queue names and with
    /// `retained` off.
    pub subscriptions: Vec<ClientSubscription>,
    /// Packet ids for which PUBREL is to be sent again, in the order of their PUBRECs.
    pub received: Vec<PacketId>,
}

/// The reason why producers are blocked.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Block {
    /// `max-disk-usage` or `min-disk-free` is reached (`disk-full-policy` BLOCK).
    DiskFull,
    /// The address, or the broker as a whole, has reached its memory limit (`address-full-policy` BLOCK).
    AddressFull(Arc<str>),
    /// Many sends wait for a replica that is not in sync (`min-in-sync` 2).
    #[doc(hidden)]
    NoReplica,
}

/// Why a command was refused. `Display` gives the text Artemis's clients see, with its AMQ number where it has one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// The login modules rejected the credentials.
    NotAuthenticated {
        /// The user name, if the client gave one.
        user: Option<String>,
        /// The subject DN of the client's certificate.
        subject: Option<String>,
    },
    /// No role of the user has the permission.
    NotAuthorized {
        /// The user name.
        user: Arc<str>,
        /// The missing permission.
        permission: Permission,
        /// The address that it was checked on.
        address: Arc<str>,
        /// Named in the text when the check was about a queue.
        queue: Option<Arc<str>>,
    },
    /// The user has reached `max-sessions`.
    SessionLimit {
        /// The user name.
        user: Arc<str>,
        /// The limit.
        allowed: u32,
    },
    /// The user has reached `max-queues`.
    QueueLimit {
        /// The user name.
        user: Arc<str>,
        /// The limit.
        allowed: u32,
    },
    /// The message has no validated user (`reject-empty-validated-user`).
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
    /// The selector cannot be parsed; holds the reason and the column.
    InvalidSelector(String),
    /// The message carries a duplicate id already seen on the address, inside a transaction.
    DuplicateId(Arc<str>),
    /// The address, its pages or the disk is full (policy FAIL).
    AddressFull(Arc<str>),
    /// The name is not valid for an address or a queue; holds the reason.
    InvalidName(String),
    /// The client id is already connected, and the acceptor does not allow link stealing.
    ClientIdInUse(Arc<str>),
    /// Another link of the same name has attached to the terminus.
    LinkStolen,
    /// Beginning a transaction with the id of one that is open.
    TransactionOpen,
    /// A queue of that name exists.
    QueueExists(Arc<str>),
    /// Another session has the same unique metadata; holds the value.
    MetadataInUse(Arc<str>),
    /// An XA operation failed.
    Xa(XaError),
    /// A message of the transaction was refused, so it cannot be committed.
    Incomplete,
    /// The session, consumer, transaction or delivery named does not exist.
    Unknown(&'static str),
    /// A limit is reached; holds its description.
    LimitReached(&'static str),
    /// The broker is stopping.
    Stopping,
    /// The disk failed; the broker stops.
    StorageFailure,
    /// The options of a stream consumer are invalid; holds the reason.
    #[doc(hidden)]
    InvalidStream(String),
    /// A stream consumer names an address that keeps no history.
    #[doc(hidden)]
    NoHistory(Arc<str>),
    /// Another stream consumer of the address has this name.
    #[doc(hidden)]
    StreamConsumerInUse(Arc<str>),
    /// The credentials were not checked, and the client may try again; holds the reason.
    #[doc(hidden)]
    LoginUnavailable(&'static str),
    /// What the client asks for belongs to another user, or its client id is not allowed; holds the reason.
    #[doc(hidden)]
    NotOwner(String),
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
                queue,
            } => match queue {
                None => write!(
                    f,
                    "AMQ229032: User: {user} does not have permission='{permission}' on address {address}"
                ),
                Some(queue) => write!(
                    f,
                    "AMQ229213: User: {user} does not have permission='{permission}' for queue {queue} on address {address}"
                ),
            },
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
            Self::Incomplete => {
                f.write_str("the transaction cannot be committed: one of its messages was refused")
            }
            Self::AddressFull(address) => write!(f, "AMQ229102: Address \"{address}\" is full."),
            Self::InvalidName(why) => write!(f, "AMQ229216: Invalid queue name: {why}"),
            Self::ClientIdInUse(client_id) => write!(
                f,
                "the client id {client_id} is in use, and allowLinkStealing is off"
            ),
            Self::LinkStolen => f.write_str("the link was stolen by another link of the same name"),
            Self::QueueExists(queue) => write!(f, "AMQ229019: Queue {queue} already exists"),
            Self::MetadataInUse(value) => write!(
                f,
                "AMQ229038: Metadata value {value} is in use by another session"
            ),
            Self::Xa(error) => error.fmt(f),
            Self::TransactionOpen => f.write_str("a transaction with this id is already open"),
            Self::Unknown(what) => write!(f, "no such {what}"),
            Self::LimitReached(limit) => write!(f, "limit reached: {limit}"),
            Self::InvalidStream(why) => write!(f, "Invalid stream option: {why}"),
            Self::NoHistory(address) => write!(
                f,
                "Address {address} keeps no history, so it cannot be read as a stream; set history-enabled for it"
            ),
            Self::StreamConsumerInUse(name) => write!(f, "Stream consumer {name} is in use"),
            Self::LoginUnavailable(why) => write!(f, "Cannot check the login now: {why}"),
            Self::NotOwner(why) => f.write_str(why),
            Self::Stopping => f.write_str("the broker is stopping"),
            Self::StorageFailure => f.write_str("the broker's storage has failed"),
        }
    }
}
