// SPDX-License-Identifier: Apache-2.0
//! What the engine and the machine of a [scale-down connection](crate::outgoing::Task::ScaleDown) exchange.
//!
//! The engine decides what is handed over, and orders one [`Step`] at a time. The machine reports
//! [`StepDone`](crate::outgoing::Report::StepDone) when the target has confirmed all of it, and closes if the target refuses any of it.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::command::CreateQueue;
use crate::ha::NodeId;
use crate::id::Xid;
use crate::message::Message;

/// The work of a connection that hands queues over to another node, the target.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HandOver {
    /// This node. It is part of each duplicate id.
    pub node_id: NodeId,
    /// The target must announce this scale-down group.
    pub group_name: Option<Arc<str>>,
    /// `management-address`, which all members share.
    pub management_address: Arc<str>,
    /// The most messages that may be sent and not yet durably acknowledged here. The target must remember that many ids.
    pub in_flight_max: u32,
}

/// One part of a hand-over.
#[derive(Clone, PartialEq, Debug)]
pub enum Step {
    /// Create these queues at the target, unless they exist.
    Create(Vec<Arc<CreateQueue>>),
    /// Send the messages of this local queue until [`Order::Finish`](crate::outgoing::Order::Finish), which here ends only the step.
    Drain(Arc<str>, Destination),
    /// Prepare this XA branch at the target.
    Prepare(Xid, Vec<BranchMessage>),
    /// Put these ids into a duplicate cache of the target.
    Remember(DuplicateIds),
    /// Tell the target that this node has scaled down to it.
    Announce,
}

/// Where the messages of a local queue go.
#[derive(Clone, PartialEq, Debug)]
pub enum Destination {
    /// To this queue of the target.
    Queue(Arc<CreateQueue>),
    /// The same for a queue on a wildcard address, whose messages keep their own addresses.
    WildcardQueue(Arc<CreateQueue>),
    /// From the store-and-forward queue for the target: to the target's queues that each message names.
    Target,
    /// From the store-and-forward queue for a third node: through the target to that node's queues.
    ThirdNode,
    /// From the store-and-forward queue for a node that has scaled down: to the target's queues that replace those with these ids.
    Replaced(Arc<BTreeMap<u64, Arc<CreateQueue>>>),
}

/// A message that a prepared branch sends or acknowledges.
#[derive(Clone, PartialEq, Debug)]
pub struct BranchMessage {
    /// The message.
    pub message: Arc<Message>,
    /// The queue that it returns to at a rollback, if the branch acknowledges it.
    pub acknowledged_on: Option<Arc<CreateQueue>>,
}

/// Ids of one duplicate cache, oldest first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DuplicateIds {
    /// The address that the messages were sent to, or the name of a bridge's cache.
    pub cache: Arc<str>,
    /// The ids.
    pub ids: Vec<Bytes>,
}
