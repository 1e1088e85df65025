// SPDX-License-Identifier: Apache-2.0
//! The connection of a scale-down to its target. It carries out the engine's [steps](hind_model::scale_down), one at a time.
//!
//! ```text
//! topology, cluster login ─▶ three sessions ─▶ the target's node id ─▶ steps
//! ```
//!
//! The sessions are for management, for the messages of queues, and for XA branches. Messages move as in a bridge: each has a
//! duplicate id, and is acknowledged here after the target has confirmed it.

mod branch;
pub(super) mod management;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use hind_model::command::CreateQueue;
use hind_model::event::Event;
use hind_model::json::Json;
use hind_model::message::properties::{ROUTE_TO, SCALE_DOWN_TO};
use hind_model::outgoing::{Dial, Forward, Order, Report};
use hind_model::protocol::Embedding;
use hind_model::random::Random;
use hind_model::scale_down::{self, Destination, HandOver};
use hind_model::security::user::Credentials;
use hind_model::settings::DivertRouting;
use hind_model::time::Instant;

use super::Options;
use super::forward::{Routes, Transfer};
use super::link::{Context, Job, JobResult, failed, refusal_text, unique_names};
use crate::client::{Incoming, SessionChannel, SessionOptions};
use crate::cluster::scale_down_group;
use crate::codec::Packet;
use crate::codec::packet::cluster::ScaleDownAnnouncement;
use crate::forwarded::Encoder;
use branch::Branch;
use management::{Management, Purpose, drop_fault, may_drop};

/// The most management requests without a reply.
const REQUESTS_MAX: usize = 128;
/// The most nodes of the target's topology that are remembered.
const NODES_MAX: usize = 10_000;
/// Messages from this size are sent to Artemis in parts, as by its own scale-down.
const LARGE_MESSAGE_SIZE_MIN: u64 = 100 * 1024;
const PRODUCER_WINDOW: u64 = 4 * 1024 * 1024;

/// The job of [`Task::ScaleDown`](hind_model::outgoing::Task::ScaleDown).
#[derive(Debug)]
pub(super) struct ScaleDown {
    task: HandOver,
    credentials: Credentials,
    embedding: Option<Arc<dyn Embedding>>,
    names: Random,
    /// The nodes that announce the wanted scale-down group.
    in_group: Vec<Arc<str>>,
    is_member: bool,
    /// `None` until the initial topology is complete and the login is accepted.
    sessions: Option<Sessions>,
    /// The target's node id.
    target: Option<Arc<str>>,
    /// The ids of the target's queues that were needed so far.
    ids: BTreeMap<Arc<str>, u64>,
    /// The target's queues that cannot take messages, each with the first reason.
    unusable: BTreeMap<Arc<str>, String>,
    /// The queues that are still to be created, and whether their id is needed.
    uncreated: VecDeque<(Arc<CreateQueue>, bool)>,
    work: Work,
    transfer: Transfer,
}

#[derive(Debug)]
struct Sessions {
    messages: SessionChannel,
    branches: SessionChannel,
    management: Management,
}

/// What the current step waits for.
#[derive(Debug)]
enum Work {
    /// There is none.
    Idle,
    /// The replies to management requests. Then the step itself begins.
    Management {
        step: scale_down::Step,
        /// [`Order::Finish`] has come meanwhile.
        is_finished: bool,
    },
    /// The transfer to finish.
    Transfer,
    Branch(Box<Branch>),
}

impl ScaleDown {
    pub fn start(dial: &Dial, task: HandOver, options: &Options, cx: &mut Context<'_>) -> Self {
        cx.client
            .cluster_login(&dial.credentials, cx.now.monotonic, &mut cx.out.bytes);
        Self {
            credentials: dial.credentials.clone(),
            embedding: options.embedding.clone(),
            names: unique_names(task.node_id, dial.id, cx.now),
            in_group: Vec::new(),
            is_member: false,
            sessions: None,
            target: None,
            ids: BTreeMap::new(),
            unusable: BTreeMap::new(),
            uncreated: VecDeque::new(),
            work: Work::Idle,
            transfer: Transfer::new(
                forward(&task, Arc::default()),
                options,
                dial.timeouts.call_timeout,
            ),
            task,
        }
    }

    fn create_sessions(&mut self, cx: &mut Context<'_>) {
        let mut create = |is_xa: bool| {
            let options = SessionOptions {
                name: self.names.uuid(),
                credentials: self.credentials.clone(),
                pre_acknowledge: !is_xa,
                // Only management replies are delivered, and they are wanted whole.
                large_message_size_min: u64::MAX,
                ..SessionOptions::default()
            };
            cx.client
                .create_session_of_kind(options, is_xa, cx.now.monotonic, &mut cx.out.bytes)
        };
        let (messages, branches, management) = (create(false), create(true), create(false));
        let address = Arc::clone(&self.task.management_address);
        self.sessions = Some(Sessions {
            messages,
            branches,
            management: Management::new(management, address, &self.names.uuid()),
        });
    }

    fn result(&mut self, purpose: Purpose, result: &Json, cx: &mut Context<'_>) -> JobResult {
        match purpose {
            Purpose::NodeId => {
                return self.establish(result.as_text().unwrap_or_default().into(), cx);
            }
            Purpose::Address(it) if result.as_text() != Some(&it.address) => {
                let (queue, address) = (&it.queue, &it.address);
                let reason = format!(
                    "the target's queue {queue} is not on address {address}; delete or move one of the two"
                );
                self.refuse(&it, reason, cx);
            }
            Purpose::Enabled(it) if result.as_flag() == Some(false) => {
                self.refuse(
                    &it,
                    format!("the target's queue {} is disabled; enable it", it.queue),
                    cx,
                );
            }
            Purpose::FullPolicy(it) if may_drop(result) => match cx.client.hind_node_id() {
                Some(_) => self.sessions().management.find_release(it, cx),
                None => self.refuse(&it, drop_fault(&it), cx),
            },
            Purpose::Failed(it, reason) => self.refuse(&it, reason, cx),
            Purpose::QueueId(it) => {
                let id = result
                    .as_number()
                    .ok_or_else(|| failed("a queue's id is not a number"))?;
                self.ids.insert(Arc::clone(&it.queue), id.cast_unsigned());
            }
            _ => {}
        }
        Ok(())
    }

    /// Notes that a queue of the target cannot take messages.
    fn refuse(&mut self, queue: &CreateQueue, reason: String, cx: &mut Context<'_>) {
        let queue = Arc::clone(&queue.queue);
        let reason = self
            .unusable
            .entry(Arc::clone(&queue))
            .or_insert(reason)
            .clone();
        let is_final = true;
        cx.report(Report::QueueRefused {
            queue,
            reason,
            is_final,
        });
    }

    fn establish(&mut self, node_id: Arc<str>, cx: &mut Context<'_>) -> JobResult {
        if let Some(group) = self
            .task
            .group_name
            .as_ref()
            .filter(|_| !self.in_group.contains(&node_id))
        {
            return Err(failed(format!(
                "the broker there is not in scale-down group {group}"
            )));
        }
        self.target = Some(Arc::clone(&node_id));
        cx.name_transfers();
        let (node_id, is_hind) = (Some(node_id), cx.client.hind_node_id().is_some());
        cx.report(Report::Established { node_id, is_hind });
        Ok(())
    }

    /// Requests what a step needs from management.
    fn prepare(&mut self, step: scale_down::Step, cx: &mut Context<'_>) {
        let needed: Vec<&Arc<CreateQueue>> = match &step {
            scale_down::Step::Create(queues) => {
                self.uncreated
                    .extend(queues.iter().map(|it| (Arc::clone(it), false)));
                Vec::new()
            }
            scale_down::Step::Drain(_, Destination::Queue(it) | Destination::WildcardQueue(it)) => {
                if !self.ids.contains_key(&it.queue) {
                    self.sessions().management.find_policy(it, cx);
                }
                vec![it]
            }
            scale_down::Step::Drain(_, Destination::Replaced(all)) => all.values().collect(),
            scale_down::Step::Prepare(_, messages) => messages
                .iter()
                .filter_map(|it| it.acknowledged_on.as_ref())
                .collect(),
            scale_down::Step::Remember(ids) => {
                self.sessions().management.remember(ids, cx);
                Vec::new()
            }
            scale_down::Step::Drain(..) | scale_down::Step::Announce => Vec::new(),
        };
        let unknown = needed
            .into_iter()
            .filter(|it| !self.ids.contains_key(&it.queue));
        let unknown = BTreeMap::from_iter(unknown.map(|it| (&it.queue, it)));
        self.uncreated
            .extend(unknown.into_values().map(|it| (Arc::clone(it), true)));
        let is_finished = false;
        self.work = Work::Management { step, is_finished };
    }

    /// A branch moves whole, so it needs every queue that it acknowledges a message of.
    fn check_branch(&self, step: &scale_down::Step) -> JobResult {
        let scale_down::Step::Prepare(_, messages) = step else {
            return Ok(());
        };
        let mut queues = messages.iter().filter_map(|it| it.acknowledged_on.as_ref());
        let reason = queues.find_map(|it| self.unusable.get(&it.queue));
        reason.map_or(Ok(()), |it| Err(failed(it)))
    }

    /// Begins a step whose queues are known. Returns [`Work::Idle`] if that completes it.
    fn begin(&mut self, step: scale_down::Step, cx: &mut Context<'_>) -> Work {
        match step {
            scale_down::Step::Drain(queue, _) if self.unusable.contains_key(&queue) => Work::Idle,
            scale_down::Step::Drain(queue, destination) => {
                let routes = self.routes(&queue, &destination);
                let mut forward = forward(&self.task, queue);
                if let Destination::Queue(queue) = destination {
                    forward.forwarding_address = Some(Arc::clone(&queue.address));
                }
                let session = self.sessions().messages;
                self.transfer.begin_queue(session, forward, routes, cx);
                Work::Transfer
            }
            scale_down::Step::Prepare(xid, messages) => {
                let forward = Forward {
                    duplicate_detection: false,
                    ..forward(&self.task, Arc::default())
                };
                let encoder = Encoder::for_target(&forward, cx.client, self.embedding.clone());
                let session = self.sessions().branches;
                Work::Branch(Box::new(Branch::begin(session, xid, messages, encoder, cx)))
            }
            scale_down::Step::Announce => {
                let announcement = Packet::ScaleDownAnnouncement(ScaleDownAnnouncement {
                    target_node_id: self.target.as_deref().unwrap_or_default().into(),
                    scaled_down_node_id: self.task.node_id.to_string().as_str().into(),
                });
                cx.client.send_to_cluster(&announcement, &mut cx.out.bytes);
                Work::Idle
            }
            scale_down::Step::Create(_) | scale_down::Step::Remember(_) => Work::Idle,
        }
    }

    fn routes(&self, queue: &str, destination: &Destination) -> Routes {
        let property = format!("{ROUTE_TO}{queue}");
        let id = |queue: &CreateQueue| self.ids[&queue.queue];
        match destination {
            Destination::Queue(it) | Destination::WildcardQueue(it) => Routes::Fixed(id(it)),
            Destination::Target => Routes::Passed {
                property,
                header: ROUTE_TO,
            },
            Destination::ThirdNode => Routes::Passed {
                property,
                header: SCALE_DOWN_TO,
            },
            Destination::Replaced(all) => {
                let usable = |it: &CreateQueue| match self.unusable.get(&it.queue) {
                    Some(reason) => Err(reason.clone()),
                    None => Ok(id(it)),
                };
                let ids = all
                    .iter()
                    .map(|(former, it)| (*former, usable(it)))
                    .collect();
                Routes::Replaced { property, ids }
            }
        }
    }

    /// Sends the next requests for queues, and returns whether all requests are answered.
    fn create_queues(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(Sessions { management, .. }) = &mut self.sessions else {
            return false;
        };
        while management.unanswered() < REQUESTS_MAX
            && let Some((queue, needs_id)) = self.uncreated.pop_front()
        {
            management.create_queue(&queue, cx);
            if needs_id {
                management.find_queue(&queue, cx);
            }
        }
        management.unanswered() == 0
    }

    fn sessions(&mut self) -> &mut Sessions {
        self.sessions.as_mut().expect("steps follow `Established`")
    }

    fn in_session(&mut self, incoming: Incoming, cx: &mut Context<'_>) -> JobResult {
        let Some(sessions) = &mut self.sessions else {
            return Ok(());
        };
        match (incoming, &mut self.work) {
            (Incoming::Outcome(session, sequence, outcome), _) if session == sessions.messages => {
                self.transfer.outcome(sequence, outcome.err(), cx);
            }
            (
                Incoming::Session(_, Err(it))
                | Incoming::Reply(_, Err(it))
                | Incoming::Outcome(.., Err(it)),
                _,
            ) => {
                return Err(failed(format!(
                    "the target refused a request: {}",
                    refusal_text(&it)
                )));
            }
            // It was requested last.
            (Incoming::Session(session, Ok(())), _) if session == sessions.management.session => {
                sessions.management.open(cx);
            }
            (Incoming::Delivery(_, packet, size), _) => {
                let (purpose, result) = sessions.management.receive(&packet, size, cx)?;
                self.result(purpose, &result, cx)?;
            }
            (Incoming::Reply(session, Ok(reply)), Work::Branch(it))
                if session == sessions.branches =>
            {
                it.reply(&reply, cx)?;
            }
            (Incoming::Outcome(session, ..), Work::Branch(it)) if session == sessions.branches => {
                it.confirmed()
            }
            _ => {}
        }
        Ok(())
    }
}

impl Job for ScaleDown {
    fn incoming(&mut self, incoming: Incoming, cx: &mut Context<'_>) -> JobResult {
        match incoming {
            Incoming::Topology(update) => {
                let group = scale_down_group(&update);
                let is_in_group = group.is_some() && group == self.task.group_name;
                if is_in_group && self.in_group.len() < NODES_MAX {
                    self.in_group.push(update.node_id.as_str().into());
                }
            }
            Incoming::ClusterLogin(true) => self.is_member = true,
            Incoming::ClusterLogin(false) => return Err(failed("wrong cluster credentials")),
            Incoming::Disconnect(_) => {
                return Err(failed("the broker there is stopping, or is not active"));
            }
            Incoming::ConsumerClosed => {
                return Err(failed("the target closed the consumer of its replies"));
            }
            other => return self.in_session(other, cx),
        }
        if self.sessions.is_none() && self.is_member && cx.client.has_topology() {
            self.create_sessions(cx);
        }
        Ok(())
    }

    fn event(&mut self, event: Event, cx: &mut Context<'_>) -> JobResult {
        match (event, &mut self.work) {
            (Event::Outgoing(order), work) => match (*order, work) {
                (Order::Step(step), Work::Idle) if self.target.is_some() => self.prepare(step, cx),
                (Order::Finish, Work::Management { is_finished, .. }) => *is_finished = true,
                (Order::Finish, Work::Transfer) => self.transfer.finish(),
                _ => {}
            },
            (event, Work::Branch(branch)) => branch.event(event)?,
            (event, _) => self.transfer.event(event, cx)?,
        }
        Ok(())
    }

    fn proceed(&mut self, cx: &mut Context<'_>) -> JobResult {
        if matches!(self.work, Work::Idle) || !self.create_queues(cx) {
            return Ok(());
        }
        self.work = match std::mem::replace(&mut self.work, Work::Idle) {
            Work::Management {
                is_finished: true, ..
            } => Work::Idle,
            Work::Management { step, .. } => {
                self.check_branch(&step)?;
                self.begin(step, cx)
            }
            other => other,
        };
        let is_done = match &mut self.work {
            Work::Transfer => {
                self.transfer.proceed(cx)?;
                self.transfer.is_finished()
            }
            Work::Branch(branch) => {
                branch.proceed(&self.ids, cx);
                branch.is_done()
            }
            Work::Idle | Work::Management { .. } => true,
        };
        if is_done {
            self.work = Work::Idle;
            cx.report(Report::StepDone);
        }
        Ok(())
    }

    fn deadline(&self) -> Option<Instant> {
        self.transfer.deadline()
    }

    fn end(&mut self, cx: &mut Context<'_>) {
        if let Some(reason) = self.transfer.refusal() {
            cx.report(Report::QueueRefused {
                queue: Arc::clone(&self.transfer.forward().queue),
                reason: reason.to_owned(),
                is_final: false,
            });
        }
        self.transfer.end(cx);
        cx.client.close_sessions(&mut cx.out.bytes);
    }
}

/// The forwarding of a local queue, with the same duplicate ids as a bridge of that queue.
fn forward(task: &HandOver, queue: Arc<str>) -> Forward {
    Forward {
        name: "scale-down".into(),
        node_id: task.node_id,
        client_id: None,
        queue,
        filter: String::new(),
        forwarding_address: None,
        routing: DivertRouting::Pass,
        headers: Vec::new(),
        duplicate_detection: true,
        in_flight_max: task.in_flight_max,
        confirmation_window: PRODUCER_WINDOW,
        producer_window: Some(PRODUCER_WINDOW),
        min_large_message_size: LARGE_MESSAGE_SIZE_MIN,
        cluster: None,
    }
}
