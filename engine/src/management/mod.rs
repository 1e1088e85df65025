// SPDX-License-Identifier: Apache-2.0
//! The management API, reached by messages to the management address (manual, chapter Management).
//!
//! A request names a resource and one of its operations or attributes. They are declared in
//! `model/src/management/members.txt`; their handlers are in the modules `broker`, `address`, `queue` and so on.
//! [`request`] decodes requests and encodes replies; `view` has
//! the filtered, sorted and paginated lists; `bulk_operation` has the operations that take several turns; [`query`] serves
//! the web server from the same tables.

mod acceptor;
mod access;
mod address;
#[cfg(test)]
mod agreement;
mod amqp_body;
#[doc(hidden)]
pub mod archive;
mod audit;
mod bridge;
mod broadcast_group;
mod broker;
mod broker_connection;
mod bulk_operation;
#[doc(hidden)]
pub mod client_events;
mod cluster_connection;
#[doc(hidden)]
pub mod connection_router;
pub(crate) mod details;
mod divert;
#[doc(hidden)]
pub mod drift;
mod explain;
pub mod facts;
mod handler;
mod history;
pub mod host;
mod html;
mod message;
mod metrics;
pub mod operation;
mod pending_reply;
pub mod query;
mod queue;
mod rates;
mod relocate;
mod reply;
pub mod request;
mod resource;
mod route;
mod runtime_settings;
mod sampler;
mod send;
pub mod stored;
mod view;

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, PageId, SessionId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::security::permissions::Permission;
use hind_model::selector::Selector;
use hind_model::settings::{AcceptorFacts, BrokerFacts};
use hind_model::topology::Topology;

use crate::bindings::delete_address::AddressDeletions;
use crate::failure::Failure;
use crate::history::streams::Streams;
use crate::keys::ConsumerKey;
use crate::links::bridge::Bridges;
use crate::links::federation::Sites;
use crate::queue_operation::Purges;
use crate::queue_operation::packet_id::{is_duplicate_packet, record_packet};
use crate::routing::Router;
use crate::routing::deploy::Deployment;
use crate::settings::ClusteredSettings;
use crate::transaction::Transactions;
use crate::turn::{Turn, Unit};
use audit::{End, audit_end, audit_request};
use bulk_operation::{BulkOperation, Pending};
use facts::{Backup, LockState, NodeRequest};
use operation::Outcome;
use pending_reply::{Content, PendingReply};
use reply::{reply_waits, send_reply};
use request::{Ask, Reply, Request};
use sampler::Sampler;

pub(crate) use broker::bridge_deployments;
pub use hind_model::json;

const NO_REQUEST: &str =
    "Invalid management request: set the property _AMQ_OperationName or _AMQ_Attribute";

/// The volatile state of the management API.
#[derive(Debug, Default)]
pub(crate) struct Management {
    /// When the broker started, if it does not serve yet; ms since 1970.
    started: u64,
    /// Connections since then.
    connections: u64,
    /// Sessions since then.
    sessions: u64,
    /// The topology that was last announced to clients.
    topology: Topology,
    /// The nodes that another broker has named to this passive one.
    pub(crate) seen_members: Arc<[hind_model::topology::Member]>,
    /// The other broker of the pair.
    backup: Backup,
    /// Acceptors that an operator has stopped.
    stopped_acceptors: OrderedSet<Arc<str>>,
    /// Broadcast groups that an operator has stopped.
    stopped_broadcasts: OrderedSet<Arc<str>>,
    /// Whom the host's rate limits have affected.
    pub(crate) throttling: hind_model::security::rates::Throttling,
    pub(crate) host_findings: hind_model::finding::HostFindings,
    pub(crate) client_events: client_events::ClientEvents,
    /// Those of the acceptors and the web server.
    pub(crate) certificates: Vec<hind_model::security::certificate::ServerCertificate>,
    /// The connection routers, as the host has reported them.
    connection_routers: Vec<connection_router::RouterFacts>,
    /// The state of each lock coordinator.
    locks: OrderedMap<Arc<str>, LockState>,
    /// The epoch of a replicated pair.
    pub epoch: Option<u64>,
    /// What an operator has set in place of `failover-on-shutdown`.
    failover_on_shutdown: Option<bool>,
    pub sampler: Sampler,
    host: host::Host,
    pub(crate) drift: drift::Drift,
    /// Requests that the node has not taken yet.
    node_requests: Vec<NodeRequest>,
    /// The size of the disk and its free space, in bytes.
    disk: (u64, u64),
    /// Bulk operations that can continue, in the order of their turns.
    bulk_operations: VecDeque<Pending>,
    pending_replies: VecDeque<PendingReply>,
    /// The questions of other nodes that are still to be answered.
    questions: explain::Questions,
    rates: rates::Rates,
    queries: query::Queries,
    /// Bulk operations that wait for a page read, by page and offset.
    awaiting_read: OrderedMap<(PageId, u64), Vec<Pending>>,
    body_reads: bulk_operation::BodyReads,
    pub history_jobs: history::HistoryJobs,
}

impl Management {
    pub(crate) fn new(facts: &BrokerFacts) -> Self {
        Self {
            sampler: Sampler::new(facts),
            ..Self::default()
        }
    }

    /// Whether a bulk operation can continue at once.
    pub(crate) fn has_bulk_operations(&self) -> bool {
        !self.bulk_operations.is_empty()
    }

    /// How many bulk operations have started and not ended.
    fn bulk_operations_in_progress(&self) -> usize {
        let awaiting_read = self.awaiting_read.values().map(Vec::len).sum::<usize>();
        self.bulk_operations.len() + awaiting_read + self.body_reads.in_progress()
    }
}

/// The subsystems that operations act on.
#[derive(Debug)]
pub(crate) struct Managed<'a> {
    pub router: Router<'a>,
    pub purges: &'a mut Purges,
    pub deployment: &'a mut Deployment,
    pub deletions: &'a mut AddressDeletions,
    pub transactions: &'a mut Transactions,
    pub bridges: &'a mut Bridges,
    pub sites: &'a Sites,
    pub streams: &'a Streams,
}

/// A request that has run and has not been answered yet.
#[derive(Debug)]
pub(crate) struct Executed {
    /// What the engine must close before [`Management::conclude`].
    pub closes: Vec<Close>,
    /// `None`: the message was malformed.
    request: Option<Request>,
    reply: Option<Reply>,
    outcome: Outcome,
    is_truncated: bool,
    deferred: Option<BulkOperation>,
    later: Option<Content>,
    history_task: Option<history::Task>,
}

/// What an operation wants closed. Only the engine can do that, since it involves several subsystems.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Close {
    Consumer(ConsumerKey),
    Session(ConnectionId, SessionId),
}

impl Management {
    /// Records the topology that is announced to clients.
    pub(crate) fn set_topology(&mut self, topology: &Topology) {
        self.topology = topology.clone();
    }

    /// The topology, once it has been set.
    pub(crate) fn topology(&self) -> Option<&Topology> {
        let topology = &self.topology;
        (!topology.node_id.is_empty()).then_some(topology)
    }

    /// Records the state of the backup.
    pub(crate) fn set_backup_state(&mut self, backup: Backup) {
        self.backup = backup;
    }

    /// The state of the backup.
    pub(crate) fn backup_state(&self) -> Backup {
        self.backup
    }

    /// Takes the requests that the node must carry out.
    pub(crate) fn take_node_requests(&mut self) -> Vec<NodeRequest> {
        std::mem::take(&mut self.node_requests)
    }

    /// Queues a request for the node.
    pub(crate) fn request_of_node(&mut self, request: NodeRequest) {
        self.node_requests.push(request);
    }

    /// Records the size of the disk and its free space, in bytes.
    pub(crate) fn record_disk_usage(&mut self, total: u64, free: u64) {
        self.disk = (total, free);
    }

    /// Counts a new connection.
    pub(crate) fn count_connection(&mut self) {
        self.connections += 1;
    }

    /// A counted connection has turned out to be outgoing.
    pub(crate) fn uncount_connection(&mut self) {
        self.connections -= 1;
    }

    /// Counts a new session.
    pub(crate) fn count_session(&mut self) {
        self.sessions += 1;
    }

    /// After a reload: an acceptor whose configuration has changed is a new one, and is not stopped.
    pub(crate) fn reopen_changed_acceptors(
        &mut self,
        settings: &ClusteredSettings,
        before: &[AcceptorFacts],
    ) {
        let now = &settings.management.acceptors;
        let is_unchanged = |name: &Arc<str>| {
            let mut same = before.iter().filter(|it| it.name == *name);
            same.any(|it| now.contains(it))
        };
        self.stopped_acceptors.retain(is_unchanged);
    }

    /// How many page reads are under way for bulk operations and for the jobs on histories.
    #[inline]
    pub(crate) fn bulk_reads(&self) -> usize {
        self.awaiting_read.len() + self.history_jobs.reads()
    }

    /// Authorises a request and runs it. `None`: an MQTT client has sent this packet before, or the node replies.
    ///
    /// # Errors
    /// The user lacks the `manage` permission.
    pub(crate) fn execute(
        &mut self,
        managed: Managed<'_>,
        from: ConnectionId,
        session: SessionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Executed>, Refusal> {
        managed.router.clients.authorize(
            managed.router.store,
            from,
            session,
            Permission::Manage,
            &send.message.address,
        )?;
        if let Some(packet) = send.packet {
            if is_duplicate_packet(
                managed.router.store,
                managed.router.clients,
                from,
                packet,
                turn,
            )? {
                return Ok(None);
            }
            let mut unit = Unit::new();
            record_packet(
                managed.router.store,
                managed.router.clients,
                from,
                packet,
                &mut unit,
            );
            managed.router.store.write(Some(from), &unit, true, turn);
        }
        let reply = Reply::to(&send.message, &managed.router.store.settings().wildcard);
        let request = Request::read(&send.message).unwrap_or_else(|| Err(NO_REQUEST.to_owned()));
        let request = match request {
            Ok(request) => request,
            Err(why) => {
                let (request, outcome, deferred, closes) =
                    (None, Err(Failure::new(why)), None, Vec::new());
                return Ok(Some(Executed {
                    request,
                    reply,
                    outcome,
                    is_truncated: false,
                    deferred,
                    later: None,
                    history_task: None,
                    closes,
                }));
            }
        };
        if request.resource == archive::RESOURCE {
            let mut call = self.call(managed, from, session, turn);
            let failure = call.request_archive(&request, reply.as_ref()).err();
            let failure = failure.and_then(|it| call.fail_archive(it, reply.as_ref()));
            return Ok(failure.map(|it| call.executed(request, reply, Err(it))));
        }
        if managed.router.store.settings().audit.base
            || managed.router.store.settings().audit.resource
        {
            audit_request(
                managed.router.store,
                managed.router.clients,
                from,
                &request,
                turn,
            );
        }
        let mut call = self.call(managed, from, session, turn);
        let outcome = call.answer(&request);
        Ok(Some(call.executed(request, reply, outcome)))
    }

    /// The context for one request of a session or a query.
    pub(crate) fn call<'a, 't>(
        &'a mut self,
        managed: Managed<'a>,
        from: ConnectionId,
        session: SessionId,
        turn: &'a mut Turn<'t>,
    ) -> operation::Call<'a, 't> {
        operation::Call {
            management: self,
            router: managed.router,
            purges: managed.purges,
            deployment: managed.deployment,
            deletions: managed.deletions,
            transactions: managed.transactions,
            bridges: managed.bridges,
            sites: managed.sites,
            streams: managed.streams,
            turn,
            from,
            session,
            deferred: None,
            history_task: None,
            later: None,
            bodies: None,
            closes: Vec::new(),
            is_truncated: false,
        }
    }

    /// Replies to an executed request, or queues its bulk operation.
    ///
    /// # Errors
    /// The user may not send to the reply address.
    pub(crate) fn conclude(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        session: SessionId,
        executed: Executed,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let Executed {
            request,
            reply,
            outcome,
            is_truncated,
            deferred,
            later,
            history_task,
            ..
        } = executed;
        let is_change = request.as_ref().is_some_and(query::may_change);
        if let Some(request) = &request {
            if router.store.settings().audit.base || router.store.settings().audit.resource {
                let end = if outcome.is_ok() {
                    End::Done
                } else {
                    End::Failed
                };
                audit_end(router.store, router.clients, from, request, end, turn);
            }
            if matches!(request.ask, Ask::Operation(..))
                && reply_waits(router.store.gate(), is_change)
            {
                router.store.wait_for_everything(from, turn);
            }
        }
        if let Some(bulk) = deferred {
            self.bulk_operations.push_back(Pending {
                session,
                reply,
                is_change,
                bulk,
            });
            return Ok(());
        }
        if let Some(task) = history_task {
            let waiter = history::Waiter {
                from,
                session,
                reply,
            };
            self.history_jobs.add(task, Some(waiter));
            return Ok(());
        }
        if later.is_none() && router.clients.jobs_of(from) == 0 {
            return send_reply(router, from, session, reply, (outcome, is_truncated), turn);
        }
        router.clients.begin_job(Some(from));
        self.pending_replies.push_back(PendingReply {
            from,
            session,
            reply,
            is_change,
            is_truncated,
            content: later.unwrap_or(Content::Known(outcome)),
        });
        Ok(())
    }
}

impl operation::Call<'_, '_> {
    fn executed(self, request: Request, reply: Option<Reply>, outcome: Outcome) -> Executed {
        Executed {
            request: Some(request),
            reply,
            is_truncated: self.is_truncated,
            outcome,
            deferred: self.deferred,
            later: self.later,
            history_task: self.history_task,
            closes: self.closes,
        }
    }
}

/// Parses a filter parameter; `None` if it is blank.
fn filter(text: Option<&str>) -> Result<Option<Selector>, Failure> {
    let text = text.unwrap_or_default();
    Selector::parse(text).map_err(|error| Refusal::InvalidSelector(error.to_string()).into())
}
