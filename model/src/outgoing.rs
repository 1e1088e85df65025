// SPDX-License-Identifier: Apache-2.0
//! Connections that the broker makes to other brokers: for cluster membership, bridges and scale-down.
//!
//! The node asks for one with [`Request::Dial`]. The host connects and runs a protocol machine in the client role. For the engine
//! that machine is an ordinary connection: it consumes from a local queue with the usual commands, and sends [`Report`]s.
//! A [`Dial`] is one attempt; the node decides when and where to try again.

use std::sync::Arc;
use std::time::Duration;

use crate::address::settings::Factor;
use crate::ha::NodeId;
use crate::message::{Message, Properties};
use crate::scale_down::{HandOver, Step};
use crate::security::user::Credentials;
use crate::settings::DivertRouting;
use crate::site::{SiteOrder, SiteTask};
use crate::topology::Member;

/// Identifies one connection attempt. The node and its engine number theirs independently.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum OutgoingId {
    /// An attempt of the node, for [`Task::Membership`].
    Node(u64),
    /// An attempt of the engine, for any other task.
    Engine(u64),
}

/// What the node asks of its host about outgoing connections.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Connect and run the task. The host reports the end of every attempt once, after all of its commands.
    Dial(Box<Dial>),
    /// End the attempt at once, whatever its state.
    HangUp(OutgoingId),
}

/// One connection attempt.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Dial {
    /// Names the attempt in reports.
    pub id: OutgoingId,
    /// The other broker (`host:port`).
    pub address: Arc<str>,
    /// The connector's other parameters, such as those for TLS.
    pub parameters: Arc<[(String, String)]>,
    /// The user and password to log in with.
    pub credentials: Credentials,
    /// The time limits.
    pub timeouts: Timeouts,
    /// What the connection is for.
    pub task: Task,
}

/// The time limits of an outgoing connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timeouts {
    /// How often a ping is sent (`check-period`).
    pub check_period: Duration,
    /// A connection that receives nothing for this long is closed (`connection-ttl`); `None`: never.
    pub connection_ttl: Option<Duration>,
    /// The limit for connecting, and for the reply to a request (`call-timeout`).
    pub call_timeout: Duration,
}

/// What an outgoing connection is for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Task {
    /// Log in as a member of the cluster, announce this node and receive the topology.
    Membership,
    /// Forward the messages of a local queue.
    Forward(Box<Forward>),
    /// Hand queues over to the other broker, step by step.
    ScaleDown(Box<HandOver>),
    /// Carry the links to another site.
    #[doc(hidden)]
    Site(Box<SiteTask>),
    /// Exchange topics with an MQTT broker.
    #[doc(hidden)]
    Mqtt(Box<crate::site::MqttTask>),
}

/// The work of one connection of a Core bridge or a cluster bridge.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Forward {
    /// The bridge's name.
    pub name: Arc<str>,
    /// This node. It is part of each duplicate id.
    pub node_id: NodeId,
    /// The client id that the other broker shows.
    pub client_id: Option<Arc<str>>,
    /// The local queue.
    pub queue: Arc<str>,
    /// Only matching messages are forwarded; empty for all.
    pub filter: String,
    /// The address at the other broker; `None`: each message's own.
    pub forwarding_address: Option<Arc<str>>,
    /// The routing type of the forwarded messages.
    pub routing: DivertRouting,
    /// Properties that are set on each message.
    pub headers: Vec<(Arc<str>, Arc<str>)>,
    /// Whether messages carry a duplicate id.
    pub duplicate_detection: bool,
    /// The most messages that may be sent and not yet durably acknowledged here. The other broker must remember that many ids.
    pub in_flight_max: u32,
    /// `confirmation-window-size`, in bytes.
    pub confirmation_window: u64,
    /// `producer-window-size`, in bytes; `None`: no flow control.
    pub producer_window: Option<u64>,
    /// Messages from this size are sent in parts.
    pub min_large_message_size: u64,
    /// Set for a cluster bridge, whose queue is a store-and-forward queue.
    pub cluster: Option<ClusterLink>,
}

/// What a cluster bridge does beside forwarding: it subscribes to the other node's bindings and consumers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterLink {
    /// The node that the queue belongs to. Nothing is sent to a broker with another node id.
    pub target: Arc<str>,
    /// The cluster connection's address filter.
    pub address: Arc<str>,
    /// `max-hops`.
    pub max_hops: u32,
    /// `management-address`, which all members share.
    pub management_address: Arc<str>,
    /// `management-notification-address`, which all members share.
    pub notification_address: Arc<str>,
    /// `internal-naming-prefix`, which all members share.
    pub internal_prefix: Arc<str>,
}

/// What the machine of an outgoing connection tells the node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Report {
    /// The machine's first command. It ties the connection to its attempt.
    Opened,
    /// The other broker has accepted the login, and the task has begun.
    Established {
        /// The other broker's node id, if it has named one.
        node_id: Option<Arc<str>>,
        /// The other broker is Hind, and understands the extensions to Artemis's protocol.
        is_hind: bool,
    },
    /// A topology update from the other broker.
    Topology(Member),
    /// The same from a membership link, about a node with a scale-down group.
    TopologyInGroup(Member, Arc<str>),
    /// A notification about the other node's bindings, consumers or message groups, in the order of its sending.
    Notification(Properties),
    /// The other broker is stopping in order.
    Leaving {
        /// The node that takes its messages, if it scales down.
        scale_down_to: Option<Arc<str>>,
    },
    /// The other broker has refused the login. The machine closes.
    LoginRefused(String),
    /// The target of a scale-down has confirmed the last [`Step`].
    StepDone,
    /// The target of a scale-down does not take the messages of a queue.
    #[doc(hidden)]
    QueueRefused {
        /// The local queue.
        queue: Arc<str>,
        /// Why, and what to do.
        reason: String,
        /// Another attempt would fail too. Otherwise the connection ends.
        is_final: bool,
    },
    /// A Core bridge forwards with a weaker guarantee than usual.
    Caveat(Caveat),
}

/// What an operator should know about the target of a Core bridge.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Caveat {
    /// It runs Hind 0.1.0, which ignores a bridge's duplicate ids and cannot decode embedded AMQP messages.
    FirstRelease,
    /// Its forwarding address has no queue, and it does not tell whether a divert takes the messages.
    NoQueue,
}

/// What the engine tells the machine of an outgoing connection.
#[derive(Clone, PartialEq, Debug)]
pub enum Order {
    /// Take no more messages (`true`), or continue.
    Pause(bool),
    /// Take no more messages, wait for the confirmation of those in flight, and close.
    Finish,
    /// Send this message as it is, without a duplicate id or a confirmation, such as a management request.
    Send(Arc<Message>),
    /// The next step of a scale-down.
    Step(Step),
    /// An order about a link to another site. An accepted connection gets these too.
    #[doc(hidden)]
    Site(SiteOrder),
}

/// When a connection is tried again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Retry {
    /// The first pause (`retry-interval`).
    pub interval: Duration,
    /// By which the pause grows each time (`retry-interval-multiplier`).
    pub multiplier: Factor,
    /// The longest pause (`max-retry-interval`).
    pub max_interval: Duration,
    /// How often the first connection is tried; `None`: without end.
    pub initial_attempts: Option<u32>,
    /// How often a lost connection is tried; `None`: without end.
    pub reconnect_attempts: Option<u32>,
}
