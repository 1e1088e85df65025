// SPDX-License-Identifier: Apache-2.0
//! The commands that a protocol connection sends to the engine.
//!
//! The commands of one connection are executed in order. A command with a [`Ticket`] gets exactly one reply with that
//! ticket (`Done`, `Refused` or `Answer`), once everything that it changed is durable. A command without a ticket gets
//! a reply only if it is refused.

use std::sync::Arc;

use bytes::Bytes;

use crate::address::queue_options::QueueOptionsOverrides;
use crate::address::routing_type::RoutingType;
use crate::advisory::AdvisoryCommand;
use crate::client_session::{ClientSubscription, SessionExpiry, Will};
use crate::event::Refusal;
use crate::id::Xid;
use crate::id::{
    ConsumerId, DeliveryId, DownloadId, MessageId, PacketId, SessionId, Ticket, TransactionId,
    UploadId,
};
use crate::message::{LargeBody, Message, Qos};
use crate::outgoing::{OutgoingId, Report};
use crate::security::rights::{PeerRole, Rights};
use crate::security::user::Identity;
use crate::site::SiteCommand;
use crate::terminus::TerminusCommand;
use crate::topology::Member;

/// A request from a protocol connection to the engine.
#[derive(Clone, PartialEq, Debug)]
pub enum Command {
    /// Open or close a session.
    Session(SessionId, SessionCommand),
    /// Attach to, use or leave the MQTT session of a client id.
    ClientSession(SessionId, ClientSessionCommand),
    /// Send a message.
    Send(SessionId, Send),
    /// Upload the body of a large message before it is sent.
    Upload(UploadId, UploadCommand),
    /// Read the body of a large message that was delivered.
    Download(DownloadId, DownloadCommand),
    /// Open or close a consumer, give it credit, or settle its deliveries.
    Consumer(ConsumerId, ConsumerCommand),
    /// Attach to, use or detach from an AMQP terminus that outlives its link.
    Terminus(ConsumerId, TerminusCommand),
    /// Begin or end a transaction.
    Transaction(TransactionId, TransactionCommand),
    /// Operate on a branch of an XA transaction.
    Xa(SessionId, XaCommand, Ticket),
    /// Create, delete or query an address or a queue.
    Resource(SessionId, ResourceCommand, Ticket),
    /// Another node of the cluster announces its connectors.
    Meet(Member),
    /// The same for a node that names its scale-down group.
    MeetInGroup(Box<Member>, Arc<str>),
    /// Announce the connection or a consumer, or watch temporary destinations.
    Advisory(AdvisoryCommand),
    /// The machine of an outgoing connection reports to the node.
    Outgoing(OutgoingId, Box<Report>),
    /// A report about a link to another site.
    #[doc(hidden)]
    Site(SiteCommand),
    /// The host has checked a login again, with another result.
    #[doc(hidden)]
    Rights(Box<Rights>),
    /// An open session is another broker's. It follows the session's handshake, and precedes its work.
    #[doc(hidden)]
    Peer(SessionId, PeerRole),
    /// The name that the client gave in its latest login, if the login modules made another user of it.
    #[doc(hidden)]
    GivenName(Option<Arc<str>>),
    /// The common name in the client's verified certificate. It precedes the sessions.
    #[doc(hidden)]
    CommonName(Arc<str>),
    /// A report about the broker at the other end. The node takes it, and not the engine.
    #[doc(hidden)]
    Run(Box<crate::run::RunReport>),
}

/// A command for a session, which has one user and owns consumers and transactions.
#[derive(Clone, PartialEq, Debug)]
pub enum SessionCommand {
    /// Opens the session; must precede its other commands. There is no reply, as the login has already succeeded.
    Open {
        /// The authenticated user.
        identity: Identity,
        /// The client id, if the client gave one.
        client_id: Option<Arc<str>>,
    },
    /// Resumes delivery to the session's consumers. A new session is started.
    Start,
    /// Stops delivery to the session's consumers until `Start`. No delivery follows the reply.
    Stop(Option<Ticket>),
    /// Stores a key and a value until the session closes. Management shows them.
    Metadata(Box<Metadata>),
    /// Requests producer credit for an address. The reply is `Done` or [`Answer::AmpleRoom`](crate::event::Answer) once
    /// the address is not full, which may be much later (`address-full-policy` BLOCK), or a refusal (FAIL).
    Room {
        /// The address that the producer sends to.
        address: Arc<str>,
        /// The request also waits under the policy FAIL, so that only messages are refused.
        patient: bool,
        /// Returned with the reply.
        ticket: Ticket,
    },
    /// Ends the session: its consumers close and its open transactions roll back. Temporary queues stay until the
    /// connection closes.
    Close(Option<Ticket>),
    /// Fails the session as if its connection had broken, while the connection's other sessions continue. Its unsettled
    /// deliveries count as failed attempts, and the XA branches that it has worked on roll back.
    Lose,
    /// Names the connection. Another connection of the same user with this name is the client's former one: it is closed as
    /// lost before the next command, which frees its client id, subscriptions, deliveries and temporary queues.
    Supersede(Arc<str>),
    /// Lists a producer in management until it is removed or the session closes. It does not affect sends.
    AddProducer(Box<Producer>),
    /// Removes the producer with this [`Producer::id`].
    RemoveProducer(u64),
    /// Has no effect. Like every reply, its `Done` comes when the connection's earlier commands are durable.
    #[doc(hidden)]
    Barrier(Ticket),
}

/// A producer that a client has declared.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Producer {
    /// Unique within its session.
    pub id: u64,
    /// The name that its client uses.
    pub name: Arc<str>,
    /// Its destination; `None` if each message names its own.
    pub address: Option<Arc<str>>,
}

/// A key and a value that a client attaches to its session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Metadata {
    /// The key; `jms-client-id` sets the client id.
    pub key: Arc<str>,
    /// The value.
    pub value: Arc<str>,
    /// Refuse with [`MetadataInUse`](crate::event::Refusal::MetadataInUse) if another session of the broker has the
    /// same key and value.
    pub unique: bool,
    /// Returned with the reply.
    pub ticket: Option<Ticket>,
}

/// A command for the session of a client id (MQTT's Session State): its subscriptions, the packet ids in use in both
/// directions, and its will. The session outlives the connection for as long as the client requested. State that
/// outlives the connection is journalled, so it also survives a restart.
///
/// The engine assigns the packet ids of deliveries (see [`Settling::ByPacket`]). An assigned id is in one of two
/// states: the message is in flight, or (QoS 2) the client has sent PUBREC.
#[derive(Clone, PartialEq, Debug)]
pub enum ClientSessionCommand {
    /// Resumes or creates the session of a client id. Must come first, and once per connection. The reply is
    /// [`Attached`](crate::event::Event::Attached) or a refusal.
    Attach(Box<Attach>),
    /// PUBACK, or a PUBREC with an error code: removes the message from its queue and frees the id. Refused as unknown
    /// if no message is in flight with this id.
    Acknowledge(PacketId, Option<Ticket>),
    /// PUBREC: removes the message from its queue; the id stays in use until `Complete`. `Done` follows when that is
    /// durable and PUBREL may be sent, also for a repeated PUBREC. Refused as unknown if the id is free.
    Received(PacketId, Ticket),
    /// PUBCOMP: frees the id. Refused as unknown (without a ticket) if no `Received` preceded it.
    Complete(PacketId),
    /// PUBREL: frees an incoming packet id, so the next message with that id is a new one. Refused as unknown if no
    /// message was sent with it.
    Release(PacketId, Ticket),
    /// UNSUBSCRIBE: closes the consumer and deletes the subscription queue, unless other clients share it. Messages in
    /// flight can still be acknowledged.
    Unsubscribe(ConsumerId, Ticket),
    /// DISCONNECT: sets what happens to the will and the session when the connection closes. A connection that closes
    /// without it counts as lost.
    Leave {
        /// Publish the will as if the connection were lost, instead of discarding it.
        will: bool,
        /// A new expiry, if the client has given one.
        expiry: Option<SessionExpiry>,
    },
}

/// The arguments of [`ClientSessionCommand::Attach`].
#[derive(Clone, PartialEq, Debug)]
pub struct Attach {
    /// Never empty: the protocol assigns an id to a client that has none.
    pub client_id: Arc<str>,
    /// Clean Start: an existing session ends first.
    pub clean: bool,
    /// How long the session outlives the connection.
    pub expiry: SessionExpiry,
    /// Receive Maximum: the most QoS 1 and 2 messages in flight, over all subscriptions; not 0.
    pub window: u16,
    /// Published if the connection is lost.
    pub will: Option<Box<Will>>,
    /// The session's subscriptions need the permission for durable queues, even if they end with the connection.
    pub durable_leave: bool,
    /// What happens if the client id is already connected. If set, the other connection receives
    /// [`TakenOver`](crate::event::Event::TakenOver), and the reply waits until it has closed. Otherwise this command
    /// is refused with [`ClientIdInUse`](crate::event::Refusal::ClientIdInUse).
    pub take_over: bool,
    /// Returned with the reply.
    pub ticket: Ticket,
}

/// A message from a producer, with the options for routing it.
#[derive(Clone, PartialEq, Debug)]
pub struct Send {
    /// The message. `message.address` is the destination, and may be an FQQN. Queues share this allocation, so the
    /// message is not moved again.
    pub message: Arc<Message>,
    /// The message replaces the retained message of its address; an empty body deletes that. This becomes durable
    /// atomically with the message. Not allowed in a transaction.
    pub retain: bool,
    /// The packet id of a QoS 2 message in a client session. If a message was sent with this id and not released, this
    /// one is ignored and gets the same reply. The id is stored atomically with the message. Not allowed in a
    /// transaction.
    pub packet: Option<PacketId>,
    /// Requested by destination type or prefix; `None` lets the address decide, then its settings.
    pub routing: Option<RoutingType>,
    /// Held back until this transaction commits.
    pub transaction: Option<TransactionId>,
    /// The completed upload that holds the body. Sending consumes the upload, and the message's own body is ignored.
    pub upload: Option<UploadId>,
    /// For a confirmation that the message is durable.
    pub ticket: Option<Ticket>,
}

/// A step in uploading the body of a large message. An upload that is never sent is discarded with its connection.
#[derive(Clone, PartialEq, Debug)]
pub enum UploadCommand {
    /// Must come first. Refused if the send is already known to fail; otherwise there is no reply.
    Begin(Box<UploadBegin>),
    /// Appends a chunk. [`Uploaded`](crate::event::Event::Uploaded) confirms bytes as they reach the disk. A sender
    /// that limits its unconfirmed bytes cannot stall, provided that the limit is at least [`UploadCommand::WINDOW`].
    Append(Bytes),
    /// Ends the body. `Done` follows when it is written and, if `durable`, synced.
    End {
        /// Whether the body must survive a crash: its message is durable, or is sent in a transaction. A prepared
        /// branch and a large commit store non-durable messages, too.
        durable: bool,
        /// Returned with the reply.
        ticket: Ticket,
    },
    /// Discards the upload.
    Abort,
}

impl UploadCommand {
    /// Bytes that a connection may append before it waits for confirmations.
    pub const WINDOW: u64 = 512 * 1024;
}

/// The fields of a large message that are known before its body arrives.
#[derive(Clone, PartialEq, Debug)]
pub struct UploadBegin {
    /// The session that will send it.
    pub session: SessionId,
    /// The destination, as in the message.
    pub address: Arc<str>,
    /// As [`Send::routing`].
    pub routing: Option<RoutingType>,
    /// Returned with a refusal. The following send may carry the same ticket.
    pub ticket: Option<Ticket>,
}

/// A step in reading the body of a large message. The body is read in windows, each only on request.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum DownloadCommand {
    /// Must come first. The download continues until its last window or `Close`, even if the message is removed.
    Open(DownloadOpen),
    /// Requests the next [`Window`](crate::event::Event::Window). Several requests may be outstanding. Nothing follows
    /// the last window.
    Next,
    /// Ends the download early. Not needed after the last window.
    Close,
    /// Asks for an empty window, with or without an open download. It schedules the next step of a conversion that has
    /// input left.
    Resume,
    /// Reports for the log that a compressed message is delivered as it is stored.
    NotInflated {
        /// The consumer that receives it.
        consumer: ConsumerId,
        /// The message.
        message: MessageId,
        /// The reason.
        why: crate::protocol::InflationFailure,
    },
}

/// The body to download, and the delivery that it belongs to.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct DownloadOpen {
    /// The message's reference to its body.
    pub body: LargeBody,
    /// The consumer it was delivered to.
    pub consumer: ConsumerId,
    /// The delivery.
    pub delivery: DeliveryId,
}

/// A command for a consumer.
#[derive(Clone, PartialEq, Debug)]
pub enum ConsumerCommand {
    /// Starts consuming. Answered by `Done` before the first delivery.
    Open(Box<ConsumerOpen>),
    /// Changes `settling`, `no_local` and `kept` of an open consumer; the arguments must name its queue. If `retained`
    /// is set, retained messages are copied to the queue (again). The other arguments are ignored. No message is lost
    /// or delivered twice. Answered by `Done`.
    Reopen(Box<ConsumerOpen>),
    /// Adds credit.
    Credit(Credit),
    /// Replaces the credit.
    SetCredit(Credit),
    /// `Done` follows once the consumer has received all messages that are available now, as far as its credit allows.
    Flush(Ticket),
    /// Reports the outcome of deliveries.
    Settle(Settle),
    /// Settles deliveries as [`Outcome::Rejected`], and stores the reason in their dead-lettered copies.
    Reject(Box<Reject>),
    /// Requests all messages of the queue for this consumer. Of several such consumers the oldest with the highest priority
    /// is served. Ignored for a browser.
    Exclusive,
    /// The client redelivers by itself after a rollback. Deliveries that were settled in a transaction return to this consumer
    /// when a client's command rolls it back, and [`Concluded`](crate::event::Event::Concluded) reports the end of each.
    KeepOnRollback,
    /// Counts a failed attempt of an unsettled delivery, which stays with the consumer.
    CountAttempt(DeliveryId),
    /// Prevents the redelivery of this message to this consumer, whatever its outcome. Must precede the `Settle`.
    Decline(DeliveryId),
    /// Deliveries from now on are settled [by delivery](Settling::ByDelivery).
    SettleByDelivery,
    /// Stops consuming; unsettled messages return to the queue.
    Close(Option<Ticket>),
}

/// The arguments of [`ConsumerCommand::Reject`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reject {
    /// The deliveries to settle.
    pub deliveries: Deliveries,
    /// The value of [`DELIVERY_FAILURE_CAUSE`](crate::message::properties::DELIVERY_FAILURE_CAUSE).
    pub cause: String,
    /// For a confirmation that the outcome is durable.
    pub ticket: Option<Ticket>,
}

/// The arguments of [`ConsumerCommand::Open`].
#[derive(Clone, PartialEq, Debug)]
pub struct ConsumerOpen {
    /// The session it belongs to.
    pub session: SessionId,
    /// What to consume from: an address or an FQQN (`address::queue`), without prefix.
    pub address: Arc<str>,
    /// Requested by subscription type or prefix; `None` lets the address decide, then its settings.
    pub routing: Option<RoutingType>,
    /// On a multicast address: which subscription queue. Ignored where the address is anycast or, except for
    /// [`Subscription::Qualified`], the name an FQQN.
    pub subscription: Subscription,
    /// A JMS selector over the queue's messages; empty for all.
    pub selector: String,
    /// Browse: deliver the queue's messages in order without removing them. Other consumers still receive them, and
    /// nothing is settled.
    pub browse: bool,
    /// Do not deliver what this session's connection sent.
    pub no_local: bool,
    /// Consumers with a higher priority are served first.
    pub priority: i8,
    /// The initial credit.
    pub credit: Credit,
    /// How deliveries are settled.
    pub settling: Settling,
    /// Copies of the retained messages of all addresses that `address` matches are put on the queue, marked as
    /// [`Published::stored`](crate::message::Published::stored).
    pub retained: bool,
    /// The subscription to store in a client session that outlives the connection;
    /// [`Attached`](crate::event::Event::Attached) returns it. Needs a client session.
    pub kept: Option<Box<ClientSubscription>>,
    /// Returned with the reply.
    pub ticket: Ticket,
}

/// The acknowledgement mode of a consumer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Settling {
    /// The client reports the outcome of each delivery ([`ConsumerCommand::Settle`]).
    #[default]
    ByDelivery,
    /// Pre-settled: a message leaves its queue when it is delivered. Deliveries have the id 0.
    BySending,
    /// By packet id, in the client session. The lower of this QoS and the message's applies. QoS 0 is pre-settled.
    /// Otherwise the [`Delivery`](crate::event::Delivery) has a packet id, which is made durable first if the session
    /// outlives the connection. Both the credit and [`Attach::window`] limit the messages in flight.
    ByPacket(Qos),
}

/// Which queue of a multicast address a subscription reads.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Subscription {
    /// `address` is the name of a queue, or an FQQN; it must exist, whatever its routing type is.
    Existing,
    /// A temporary queue of this consumer alone, deleted when it closes.
    Temporary,
    /// A queue of this name, created when missing.
    Named {
        /// The queue's name, for example `client-id.subscription-name`.
        queue: Arc<str>,
        /// Survives the consumer and a restart.
        durable: bool,
        /// Several consumers may share it.
        shared: bool,
    },
    /// `address` is an FQQN, whose queue is auto-created when missing. An existing queue may have any filter.
    Qualified {
        /// A new multicast queue gets the selector as its filter. Otherwise the selector applies only to this consumer.
        filtered: bool,
    },
}

/// The flow-control credit of a consumer. Both counters must be above zero for a delivery. Each delivery takes one
/// message and its size in bytes, so the byte credit may become negative.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Credit {
    /// Messages.
    pub messages: i64,
    /// Bytes, as [`Message::whole_size`] counts them.
    pub bytes: i64,
}

impl Credit {
    /// A counter that never runs out.
    pub const UNLIMITED: i64 = i64::MAX;

    /// Credit in messages only.
    pub const fn messages(messages: i64) -> Self {
        Self {
            messages,
            bytes: Self::UNLIMITED,
        }
    }

    /// Credit in bytes only.
    pub const fn bytes(bytes: i64) -> Self {
        Self {
            messages: Self::UNLIMITED,
            bytes,
        }
    }

    /// Whether another message may be delivered.
    pub fn is_left(&self) -> bool {
        self.messages > 0 && self.bytes > 0
    }

    /// Adds credit; unlimited stays unlimited.
    pub fn add(&mut self, more: Self) {
        self.messages = add(self.messages, more.messages);
        self.bytes = add(self.bytes, more.bytes);
    }

    /// Subtracts the cost of one message.
    #[inline]
    pub fn charge(&mut self, message: &Message) {
        if self.messages != Self::UNLIMITED {
            self.messages -= 1;
        }
        if self.bytes != Self::UNLIMITED {
            self.bytes -= i64::try_from(message.whole_size()).unwrap_or(i64::MAX / 2);
        }
    }
}

fn add(have: i64, more: i64) -> i64 {
    if have == Credit::UNLIMITED || more == Credit::UNLIMITED {
        Credit::UNLIMITED
    } else {
        have.saturating_add(more)
    }
}

/// The outcome of one or more deliveries of a consumer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settle {
    /// The deliveries to settle.
    pub deliveries: Deliveries,
    /// The outcome of all of them.
    pub outcome: Outcome,
    /// Takes effect when this transaction commits.
    pub transaction: Option<TransactionId>,
    /// For a confirmation that the outcome is durable.
    pub ticket: Option<Ticket>,
}

/// One delivery, or a cumulative range of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Deliveries {
    /// Only this delivery.
    One(DeliveryId),
    /// This delivery and all unsettled ones before it.
    UpTo(DeliveryId),
}

/// The outcome that a consumer reports for a delivery.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// Acknowledged: the message leaves the queue.
    Accepted,
    /// Failed: delivered again after the redelivery delay, or dead-lettered after the last attempt.
    Failed,
    /// Not processed: the message returns to its place, and this does not count as an attempt.
    Released,
    /// Never to be redelivered: the message goes to the dead letter address at once.
    Rejected,
    /// The client found the message expired: it goes to the expiry address, regardless of the broker's clock.
    Expired,
}

/// A command for a local transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TransactionCommand {
    /// Starts the transaction in a session.
    Begin(SessionId),
    /// Like `Begin`, but without a timeout: in Core, `transaction-timeout` applies only to XA branches.
    BeginUntimed(SessionId),
    /// Marks the transaction rollback-only, because the protocol refused a part of it. A commit fails with this reason.
    Fail(Refusal),
    /// Removes the settlement of these deliveries from the transaction. They return to their consumers, if those are
    /// still open.
    Withdraw(Vec<(ConsumerId, DeliveryId, MessageId)>),
    /// Makes all of its work durable and visible or, if refused, none of it.
    Commit(Option<Ticket>),
    /// Discards its work. Deliveries settled in it count as failed attempts and return to their queue.
    ///
    /// With the id of a session's association with an XA branch, it also ends the association. The branch stays as rollback-only.
    Rollback(Option<Ticket>),
}

/// A command for a branch of a distributed transaction (X/Open XA). The reply is `Done` unless a variant names another.
/// What XA forbids is refused as [`Xa`](crate::event::Refusal::Xa).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum XaCommand {
    /// Begins the branch. While the session is associated with it, sends and settlements refer to it by this
    /// transaction id.
    Start(Xid, TransactionId),
    /// Associates the session with a branch that another session has begun.
    Join(Xid, TransactionId),
    /// Resumes a suspended association.
    Resume(Xid, TransactionId),
    /// Suspends the session's association with the branch.
    Suspend(TransactionId),
    /// Ends the session's association with the branch.
    End {
        /// The branch.
        xid: Xid,
        /// TMFAIL: the client's work failed, and the branch can only be rolled back.
        failed: bool,
    },
    /// Makes the branch durable without applying it. Answered by [`Answer::Xa`](crate::event::Answer::Xa).
    Prepare(Xid),
    /// Commits the branch.
    Commit {
        /// The branch.
        xid: Xid,
        /// Commit without a preceding `Prepare`.
        one_phase: bool,
    },
    /// Rolls the branch back.
    Rollback(Xid),
    /// Forgets a heuristically completed branch.
    Forget(Xid),
    /// Lists the prepared and the heuristically completed branches. Answered by
    /// [`Answer::Branches`](crate::event::Answer::Branches).
    Recover,
    /// Sets how long this session's branches may stay open before they are prepared; `None`: `transaction-timeout`.
    SetTimeout(Option<std::time::Duration>),
}

/// A command that creates, deletes or queries an address or a queue.
#[derive(Clone, PartialEq, Debug)]
pub enum ResourceCommand {
    /// Creates an address, or adds these routing types to an existing one.
    CreateAddress {
        /// Its name.
        address: Arc<str>,
        /// Its routing types; if empty, the address settings decide.
        routing: Vec<RoutingType>,
        /// The address may be auto-deleted once it is unused.
        auto_created: bool,
    },
    /// Creates a queue.
    CreateQueue(Box<CreateQueue>),
    /// Checks that messages can be sent to an address, and auto-creates it if settings and permissions allow. An
    /// anycast address must then have a queue or a divert.
    Target {
        /// Its name, or an FQQN.
        address: Arc<str>,
        /// The routing type of the messages that will be sent.
        routing: Option<RoutingType>,
    },
    /// Deletes a queue, refused while it has consumers. Deleting a missing queue is refused.
    DeleteQueue {
        /// Its name.
        queue: Arc<str>,
    },
    /// Deletes an address with its queues, whose consumers are detached. Deleting a missing address is refused.
    DeleteAddress {
        /// Its name.
        address: Arc<str>,
    },
    /// Describes a queue, or the one that would be auto-created. Answered by
    /// [`Answer::Queue`](crate::event::Answer::Queue).
    QueryQueue {
        /// Its name, or an FQQN.
        queue: Arc<str>,
    },
    /// Describes an address, or the one that would be auto-created. Answered by
    /// [`Answer::Address`](crate::event::Answer::Address).
    QueryAddress {
        /// Its name.
        address: Arc<str>,
    },
}

/// The arguments of [`ResourceCommand::CreateQueue`].
#[derive(Clone, PartialEq, Debug)]
pub struct CreateQueue {
    /// Its name.
    pub queue: Arc<str>,
    /// Its address, which is auto-created if settings and permissions allow.
    pub address: Arc<str>,
    /// Its routing type; `None`: the address decides, then its settings.
    pub routing: Option<RoutingType>,
    /// A JMS selector for the messages routed to it; empty for all.
    pub filter: String,
    /// Survives a restart, with its durable messages.
    pub durable: bool,
    /// Deleted when the connection closes.
    pub temporary: bool,
    /// The queue may be auto-deleted once it is unused.
    pub auto_created: bool,
    /// Succeed without a change if the queue exists with this address and filter. Otherwise an existing queue is
    /// refused.
    pub shared: bool,
    /// The options that are set explicitly; the address settings decide the rest.
    pub options: QueueOptionsOverrides,
}
