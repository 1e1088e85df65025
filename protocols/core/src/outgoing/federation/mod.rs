// SPDX-License-Identifier: Apache-2.0
//! One connection of a Core federation (manual, chapter Federation).
//!
//! ```text
//! topology ─▶ session ─┬─ upstream:    a consumer there and a producer here for each link that the engine orders
//!                      └─ downstream:  one packet, which asks the other broker to do that
//! ```
//!
//! To the other broker this is an ordinary client, which it recognises by the metadata of its session.

mod consumer;
mod queue;
mod stamp;
mod window;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use hind_model::command::{Command, SessionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::ha::NodeId;
use hind_model::id::{SessionId, Ticket};
use hind_model::outgoing::{Dial, Order, Report};
use hind_model::protocol::Close;
use hind_model::security::user::Identity;
use hind_model::site::{
    CoreStream, FEDERATION_NAME, LinkId, REACH, Scope, SiteCommand, SiteOrder, SiteTask,
};
use hind_model::time::Now;

use super::forward::Identification;
use super::link::session_refused;
use super::link::{Context, Job, JobResult, failed, refusal_text, unique_names};
use crate::client::{Incoming, SessionChannel, SessionOptions};
use crate::cluster::node_from_topology;
use crate::codec::Packet;
use crate::codec::packet::connection::Exception;
use crate::codec::packet::session::AddMetadataConfirmed;
use crate::codec::packet::topology::ClusterTopology;
use crate::downstream;
use crate::greeting;
use consumer::{Consumer, End};

/// The local session, in which the messages are sent.
const SESSION: SessionId = SessionId(1);
/// The default of the connector's `minLargeMessageSize`: the size of the parts in which large messages arrive, in bytes.
const PART: u64 = 100 * 1024;

/// The job of a [`Task::Site`](hind_model::outgoing::Task::Site) whose connection speaks Core.
#[derive(Debug)]
pub(super) struct Federation {
    address: Arc<str>,
    /// Taken when the initial topology is complete.
    options: Option<SessionOptions>,
    identification: Identification,
    task: SiteTask,
    stream: Arc<CoreStream>,
    /// The connector's `consumerWindowSize`.
    window_size: Option<i64>,
    /// Set once the other broker has created the session.
    upstream: Option<Upstream>,
    /// By their ids at the other broker. An id is never used again, so late messages and replies are recognised.
    consumers: BTreeMap<u32, Consumer>,
    numbers: BTreeMap<LinkId, u32>,
    last_number: u32,
    /// The consumers that have had input since the last [`Job::proceed`].
    touched: Vec<u32>,
    /// The consumer whose large message must reach the disk before more is read.
    uploading: Option<u32>,
    is_finishing: bool,
}

/// What all consumers of a connection share.
#[derive(Debug)]
struct Upstream {
    session: SessionChannel,
    task: SiteTask,
    stream: Arc<CoreStream>,
    /// The other broker's node id.
    node: Option<Arc<str>>,
    /// The consumer of each request that awaits its reply; 0 for those of the session itself.
    requests: VecDeque<u32>,
}

impl Upstream {
    fn request(&mut self, consumer: u32, packet: &Packet, cx: &mut Context<'_>) {
        self.requests.push_back(consumer);
        (cx.client).request(self.session, packet, cx.now.monotonic, &mut cx.out.bytes);
    }

    fn send_reach(&self, reach: &str, cx: &mut Context<'_>) {
        self.send(&greeting::session_metadata(REACH, reach.to_owned()), cx);
    }

    fn send(&self, packet: &Packet, cx: &mut Context<'_>) {
        (cx.client).send_packet(self.session, packet, &mut cx.out.bytes);
    }
}

impl Federation {
    pub fn new(dial: &Dial, task: &SiteTask, stream: &Arc<CoreStream>, now: Now) -> Self {
        let parameter = |name: &str| {
            let found = dial.parameters.iter().rfind(|(key, _)| key == name);
            found.and_then(|(_, value)| value.parse::<i64>().ok())
        };
        let part = parameter("minLargeMessageSize").and_then(|it| u64::try_from(it).ok());
        let node_id = NodeId::named(&task.node_id).unwrap_or(NodeId::NONE);
        Self {
            address: Arc::clone(&dial.address),
            options: Some(SessionOptions {
                name: unique_names(node_id, dial.id, now).uuid(),
                credentials: dial.credentials.clone(),
                // A Hind upstream does not count this site's consumers as demand for this site's messages.
                client_id: Some(task.node_id.to_string()),
                is_transacted: false,
                pre_acknowledge: false,
                large_message_size_min: part.filter(|it| *it > 0).unwrap_or(PART),
            }),
            identification: Identification::default(),
            task: task.clone(),
            stream: Arc::clone(stream),
            window_size: parameter("consumerWindowSize"),
            upstream: None,
            consumers: BTreeMap::new(),
            numbers: BTreeMap::new(),
            last_number: 0,
            touched: Vec::new(),
            uploading: None,
            is_finishing: false,
        }
    }

    fn topology(&mut self, update: ClusterTopology, cx: &mut Context<'_>) {
        let is_there = update.member.is_some();
        let node = node_from_topology(update);
        if is_there && self.options.is_some() {
            self.identification.add(&node, &self.address);
        }
        cx.report(Report::Topology(node));
        if let Some(options) = self.options.take_if(|_| cx.client.has_topology()) {
            (cx.client).create_session(options, cx.now.monotonic, &mut cx.out.bytes);
        }
    }

    /// Names the session. The other broker knows the federation's consumers by that.
    fn session_created(&mut self, session: SessionChannel, cx: &mut Context<'_>) {
        let stated = cx.client.hind_node_id().map(Arc::from);
        let upstream = self.upstream.insert(Upstream {
            session,
            task: self.task.clone(),
            stream: Arc::clone(&self.stream),
            node: stated.or_else(|| self.identification.node_id()),
            requests: VecDeque::new(),
        });
        let mut policies = self.task.connection.policies.iter();
        if cx.client.hind_node_id().is_some() && policies.any(|it| it.scope == Scope::Address) {
            // An answer precedes the replies to the requests below.
            upstream.send_reach("", cx);
        }
        let role = match self.stream.downstream {
            None => "federation-upstream-name",
            Some(_) => "federation-downstream-name",
        };
        for (key, data) in [
            (FEDERATION_NAME, &self.stream.federation),
            (role, &self.stream.name),
        ] {
            let metadata = Packet::AddMetadataConfirmed(AddMetadataConfirmed {
                key: key.to_owned(),
                data: data.to_string(),
                requires_confirmation: true,
            });
            upstream.request(0, &metadata, cx);
        }
        if cx.client.names_transfers() {
            upstream.send(
                &greeting::session_metadata(greeting::TRANSFERS, self.task.node_id.to_string()),
                cx,
            );
        }
        upstream.send(&Packet::StartSession(()), cx);
    }

    fn reply(&mut self, reply: Result<Packet, Exception>, cx: &mut Context<'_>) -> JobResult {
        let upstream = self.upstream.as_mut();
        let number = upstream.and_then(|it| it.requests.pop_front());
        match (number, reply) {
            (Some(number @ 1..), reply) => {
                self.with(number, cx, |it, upstream, cx| it.reply(reply, upstream, cx));
            }
            (_, Err(exception)) => {
                let text = refusal_text(&exception);
                return Err(failed(format!(
                    "the other broker refused a request: {text}"
                )));
            }
            (_, Ok(_)) => self.establish(cx),
        }
        Ok(())
    }

    fn establish(&mut self, cx: &mut Context<'_>) {
        let Some(upstream) = self.upstream.as_ref().filter(|it| it.requests.is_empty()) else {
            return;
        };
        if let Some(wanted) = &self.stream.downstream {
            let request = downstream::request(&self.task.connection, &self.stream, wanted);
            let request = Packet::FederationDownstreamConnect(Box::new(request));
            cx.client.send_to_federation(&request, &mut cx.out.bytes);
        } else {
            let identity = Identity {
                user: Arc::clone(&self.task.connection.name),
                ..Identity::default()
            };
            let client_id = None;
            let open = SessionCommand::Open {
                identity,
                client_id,
            };
            cx.out.commands.push(Command::Session(SESSION, open));
            if cx.client.takes_reach {
                cx.out.commands.push(Command::Site(SiteCommand::TakesReach));
            }
        }
        cx.name_transfers();
        let (node_id, is_hind) = (upstream.node.clone(), cx.client.hind_node_id().is_some());
        cx.report(Report::Established { node_id, is_hind });
    }

    /// Calls `act` with a consumer, unless it has ended.
    fn with(
        &mut self,
        number: u32,
        cx: &mut Context<'_>,
        act: impl FnOnce(&mut Consumer, &mut Upstream, &mut Context<'_>),
    ) {
        let (Some(consumer), Some(upstream)) =
            (self.consumers.get_mut(&number), &mut self.upstream)
        else {
            return;
        };
        act(consumer, upstream, cx);
        if consumer.must_wait() {
            self.uploading = Some(number);
        }
        if self.touched.last() != Some(&number) {
            self.touched.push(number);
        }
    }

    fn delivery(&mut self, packet: Packet, cost: usize, cx: &mut Context<'_>) -> JobResult {
        let id = match &packet {
            Packet::Receive(it) => it.consumer_id,
            Packet::ReceiveLarge(it) => it.consumer_id,
            Packet::ReceiveContinuation(it) => it.consumer_id,
            _ => return Ok(()),
        };
        let mut step = Ok(());
        self.with(u32::try_from(id).unwrap_or(0), cx, |it, upstream, cx| {
            step = it.delivery(packet, cost, upstream, cx);
        });
        step
    }

    fn order(&mut self, order: SiteOrder, cx: &mut Context<'_>) -> JobResult {
        let number = |id| self.numbers.get(&id).copied().unwrap_or(0);
        match order {
            SiteOrder::Attach(link) => {
                let Some(upstream) = self.upstream.as_mut().filter(|_| !self.is_finishing) else {
                    return Ok(());
                };
                let number = self.last_number.checked_add(1);
                let number = number.ok_or_else(|| failed("the consumer ids are used up"))?;
                self.last_number = number;
                self.numbers.insert(link.id, number);
                let consumer = Consumer::attach(number, link, self.window_size, upstream, cx);
                self.consumers.insert(number, consumer);
            }
            SiteOrder::Pause(id, is_paused) => {
                self.with(number(id), cx, |it, _, _| it.window.pause(is_paused));
            }
            SiteOrder::Pull(id) => self.with(number(id), cx, |it, _, _| it.window.pull()),
            SiteOrder::Close(id) => self.with(number(id), cx, |it, _, cx| it.close(None, cx)),
            SiteOrder::Receipts(bytes) => {
                if let Some(upstream) = &self.upstream {
                    let data = bytes.iter().copied().map(char::from).collect();
                    upstream.send(&greeting::session_metadata(greeting::RECEIPTS, data), cx);
                }
            }
            SiteOrder::Reach(reach) => {
                if let Some(upstream) = &self.upstream {
                    upstream.send_reach(&reach, cx);
                }
            }
            SiteOrder::Added(_) | SiteOrder::MirrorReply(_) | SiteOrder::MirrorStatus(_) => {}
        }
        Ok(())
    }

    fn answer(&mut self, ticket: Ticket, refusal: Option<Refusal>, cx: &mut Context<'_>) {
        self.with(consumer::number_of(ticket.0), cx, |it, upstream, cx| {
            it.answer(ticket, refusal, upstream, cx);
        });
    }

    fn finish(&mut self, cx: &mut Context<'_>) {
        self.is_finishing = true;
        for number in Vec::from_iter(self.consumers.keys().copied()) {
            self.with(number, cx, |it, _, cx| it.close(None, cx));
        }
    }

    fn departure(&self, cx: &mut Context<'_>) -> Close {
        if self.upstream.is_none() {
            return failed("the other broker is not active");
        }
        if self.stream.downstream.is_some() {
            return failed(
                "the other broker is stopping, or has refused the downstream; see its log, and its downstream-authorization",
            );
        }
        let scale_down_to = None;
        cx.report(Report::Leaving { scale_down_to });
        failed("the other broker is stopping")
    }
}

impl Job for Federation {
    fn incoming(&mut self, incoming: Incoming, cx: &mut Context<'_>) -> JobResult {
        match incoming {
            Incoming::Delivery(_, packet, cost) => self.delivery(packet, cost, cx)?,
            Incoming::Topology(update) => self.topology(*update, cx),
            Incoming::Session(session, Ok(())) => self.session_created(session, cx),
            Incoming::Session(_, Err(exception)) => return Err(session_refused(&exception, cx)),
            Incoming::Reply(_, reply) => self.reply(reply, cx)?,
            Incoming::ConsumerClosed => {
                let id = cx.client.closed_consumer();
                let id = id.ok_or_else(|| failed("the other broker found a consumer too slow"))?;
                let why =
                    "the other broker has closed the consumer; its queue may have been deleted";
                self.with(u32::try_from(id).unwrap_or(0), cx, |it, _, cx| {
                    it.close(Some(why.to_owned()), cx);
                });
            }
            Incoming::Disconnect(_) => return Err(self.departure(cx)),
            Incoming::Outcome(..)
            | Incoming::Credit(_)
            | Incoming::Cluster(_)
            | Incoming::Connected(_)
            | Incoming::ClusterLogin(_) => {}
        }
        Ok(())
    }

    fn event(&mut self, event: Event, cx: &mut Context<'_>) -> JobResult {
        match event {
            Event::Done(ticket) | Event::Answer(ticket, _) => self.answer(ticket, None, cx),
            Event::Refused(Some(ticket), refusal) => self.answer(ticket, Some(refusal), cx),
            Event::Uploaded(id, bytes) => {
                self.with(consumer::number_of(id.0), cx, |it, _, _| {
                    it.written(id, bytes);
                });
            }
            Event::Outgoing(order) => match *order {
                Order::Site(order) => self.order(order, cx)?,
                Order::Finish => self.finish(cx),
                Order::Pause(_) | Order::Send(_) | Order::Step(_) => {}
            },
            _ => {}
        }
        Ok(())
    }

    fn proceed(&mut self, cx: &mut Context<'_>) -> JobResult {
        for number in self.touched.drain(..) {
            let consumer = self.consumers.get_mut(&number);
            let Some((consumer, upstream)) = consumer.zip(self.upstream.as_mut()) else {
                continue;
            };
            let (id, Some(End(failure))) = (consumer.link.id, consumer.proceed(upstream, cx))
            else {
                continue;
            };
            self.consumers.remove(&number);
            self.numbers.remove(&id);
            if !self.is_finishing {
                cx.out.commands.push(Command::Site(match failure {
                    Some(why) => SiteCommand::Failed(id, why.into()),
                    None => SiteCommand::Closed(id),
                }));
            }
        }
        match self.is_finishing && self.consumers.is_empty() {
            true => Err(Close::Orderly),
            false => Ok(()),
        }
    }

    fn must_wait(&self) -> bool {
        let consumer = self.uploading.and_then(|it| self.consumers.get(&it));
        consumer.is_some_and(Consumer::must_wait)
    }

    fn end(&mut self, cx: &mut Context<'_>) {
        if let Some(upstream) = &self.upstream {
            for consumer in self.consumers.values_mut() {
                consumer.acknowledge(upstream, cx);
            }
        }
        // Artemis warns of a connection that closes with open sessions, and counts a failed delivery for their messages.
        cx.client.close_sessions(&mut cx.out.bytes);
    }
}
