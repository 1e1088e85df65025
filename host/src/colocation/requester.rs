// SPDX-License-Identifier: Apache-2.0
//! Keeps exactly one hosted backup for this broker while it is active.
//!
//! Each round asks the members what they host, and then takes one [`BackupAction`]. A surplus backup is first suspended, and is released only
//! when the remaining one can take over: until then this broker may need it to become active after a crash.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hind_connections::connection::SharedContext;
use hind_connections::connector::dialer::Dialer;
use hind_engine::management::facts::Backup;
use hind_ha::status::Phase;
use hind_logging::catalogue::colocation;
use hind_logging::line::Line;
use hind_model::topology::Topology;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::assignment::shared_paths;
use super::host::Host;
use super::protocol::{self, Ask, Condition, Primary, Reply, Request};

/// The bounds on the time between rounds, which is otherwise `backup-request-retry-interval`.
const PERIOD_MIN: Duration = Duration::from_millis(100);
const PERIOD_MAX: Duration = Duration::from_secs(5);
/// The time limit for one request.
const TIMEOUT: Duration = Duration::from_secs(3);
/// A backup that runs, but has not connected for this long, counts as none.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// While this broker has a backup, a member that does not know the protocol is asked only this often: it logs each attempt.
const SILENT_PAUSE: Duration = Duration::from_secs(60);
/// How often an unchanged failure is logged.
const LOG_PERIOD: Duration = Duration::from_secs(300);

/// The replies of a round, by the address of the host.
type Replies = BTreeMap<String, Reply>;

/// Why a request has no reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum NoReply {
    Unreachable,
    /// The broker closed the connection.
    Silent,
}

/// This broker's view of its own pair.
#[derive(Clone, Copy, Debug)]
struct Own<'a> {
    address: &'a str,
    replica: Backup,
    /// The backup that the topology names.
    backup: Option<&'a str>,
    /// The host that accepted last.
    chosen: Option<&'a str>,
    /// No backup has connected for [`CONNECT_TIMEOUT`].
    is_overdue: bool,
}

/// What follows from the replies of a round.
#[derive(PartialEq, Eq, Debug)]
enum BackupAction {
    /// Nothing: this broker has a backup.
    Keep,
    /// It has none: ask these hosts in turn.
    Request(Vec<String>),
    /// It has several: send these requests.
    Retire(Vec<(String, Ask)>),
    /// Another node has no backup, and could have this broker's place at its host: move to that node. Without this, two brokers
    /// that start before a third would host each other's backups and leave no place for it.
    Move(String),
}

fn next_step(own: Own<'_>, replies: &Replies) -> BackupAction {
    let running = replies.iter();
    let running = running.filter(|(_, it)| it.condition == Condition::Running && !own.is_overdue);
    let is_named = |reply: &Reply| own.backup == Some(&reply.address);
    let kept = running.max_by_key(|(host, it)| (own.chosen == Some(host), is_named(it)));
    let Some((kept, at_kept)) = kept else {
        return match own.replica {
            Backup::Absent => BackupAction::Request(candidates(own.address, replies)),
            _ => BackupAction::Keep,
        };
    };
    let is_protected = matches!(own.replica, Backup::InSync | Backup::Waiting) && is_named(at_kept);
    let others = replies.iter().filter(|(host, _)| *host != kept);
    let surplus = others.clone().filter_map(|(host, it)| match it.condition {
        Condition::None => None,
        Condition::Suspended if is_protected => Some((host.clone(), Ask::Release)),
        _ => Some((host.clone(), Ask::Suspend)),
    });
    let surplus: Vec<_> = surplus.collect();
    if !surplus.is_empty() {
        return BackupAction::Retire(surplus);
    }
    let frees_a_place = is_protected && !at_kept.refusal.is_empty() && !at_kept.lacks_backup;
    let mut needy = others.filter(|(_, it)| it.lacks_backup && it.refusal.is_empty());
    match needy.next().filter(|_| frees_a_place) {
        Some((host, _)) => BackupAction::Move(host.clone()),
        None => BackupAction::Keep,
    }
}

/// The hosts to ask: one that has the data, then those with the fewest backups. Among equals the next address after this broker's
/// comes first, so that brokers that ask at the same moment form a ring.
fn candidates(own: &str, replies: &Replies) -> Vec<String> {
    let willing = replies.iter().filter(|(_, it)| match it.condition {
        Condition::None => it.refusal.is_empty(),
        Condition::Suspended => true,
        Condition::Running | Condition::Failing => false,
    });
    let ranked = willing.map(|(host, it)| {
        let is_new = it.condition == Condition::None;
        (is_new, it.count, host.as_str() < own, host)
    });
    let ranked: BTreeSet<_> = ranked.collect();
    ranked.into_iter().map(|(.., host)| host.clone()).collect()
}

struct Requester {
    host: Arc<Host>,
    context: Arc<SharedContext>,
    /// The hosts that had a backup of this broker in the last round, whether or not the topology still names them.
    hosts: BTreeSet<String>,
    /// When each silent member was asked last.
    silent: BTreeMap<String, Instant>,
    chosen: Option<String>,
    /// When a backup was last connected or accepted.
    connected_at: Instant,
    /// When this broker last had a backup or asked for one, and when it last tried to move it.
    requested_at: Instant,
    moved_at: Instant,
    /// The requests that have failed in a row.
    failures: u32,
    logged: Option<(Instant, String)>,
}

/// Runs until the broker ends.
pub(super) async fn run(host: Arc<Host>, context: Arc<SharedContext>) {
    let period = host.colocated.request_retry_interval;
    let now = Instant::now();
    let mut requester = Requester {
        host,
        context,
        hosts: BTreeSet::new(),
        silent: BTreeMap::new(),
        chosen: None,
        connected_at: now,
        requested_at: now,
        moved_at: now,
        failures: 0,
        logged: None,
    };
    loop {
        sleep(period.clamp(PERIOD_MIN, PERIOD_MAX)).await;
        if requester.round().await.is_none() {
            requester.has_backup();
            requester.connected_at = Instant::now();
        }
    }
}

impl Requester {
    /// The topology and the state of the backup, while this broker is active.
    fn active(&self) -> Option<(Arc<Topology>, Backup)> {
        let status = self.context.turn.snapshot.node();
        let topology = self.context.turn.topology().filter(|it| it.is_here)?;
        let pair = status.pair.filter(|_| status.phase == Phase::Active)?;
        let replica = match pair.replica {
            Backup::AwaitedAbsent => Backup::Absent,
            other => other,
        };
        Some((topology, replica))
    }

    /// `None` if this broker is not active.
    async fn round(&mut self) -> Option<()> {
        let (topology, replica) = self.active()?;
        let options = &self.host.options;
        let request = Request {
            member: self.host.member.clone(),
            ask: Ask::Look,
            group: self.host.group.clone(),
            primary: Primary {
                node_id: topology.node_id.to_string(),
                address: self.host.address.clone(),
                store: (options.store.as_ref()).map(|_| shared_paths(&options.directories)),
            },
        };
        let members = self.members(&topology, replica);
        let (mut replies, unanswered) = self.look(members, &request).await;
        // Read after the replies: a backup that they call suspended is no longer the replica.
        let (topology, replica) = self.active()?;
        if replica != Backup::Absent {
            self.connected_at = Instant::now();
        }
        let own = Own {
            address: &self.host.address,
            replica,
            backup: topology.backup.as_deref(),
            chosen: self.chosen.as_deref(),
            is_overdue: self.connected_at.elapsed() > CONNECT_TIMEOUT,
        };
        match next_step(own, &replies) {
            BackupAction::Keep => self.has_backup(),
            BackupAction::Request(hosts) if self.is_request_due() => {
                self.requested_at = Instant::now();
                if !self.ask_in_turn(hosts, &request, &mut replies).await {
                    self.log_failure(reasons(&topology, &replies, &unanswered));
                }
            }
            BackupAction::Request(_) => {}
            BackupAction::Retire(requests) => self.retire(requests, &request).await,
            BackupAction::Move(host) => self.move_to(host, &request, &mut replies).await,
        }
        Some(())
    }

    /// The addresses to ask. A member's primary, which is the host, may be passive.
    fn members(&mut self, topology: &Topology, replica: Backup) -> BTreeSet<String> {
        self.silent
            .retain(|_, at| replica != Backup::Absent && at.elapsed() < SILENT_PAUSE);
        let members = topology.members.iter();
        let members = members.flat_map(|it| [&it.active, &it.backup]).flatten();
        let members = members.map(ToString::to_string);
        let members =
            members.filter(|it| *it != self.host.address && !self.silent.contains_key(it));
        members.chain(self.hosts.iter().cloned()).collect()
    }

    async fn look(
        &mut self,
        members: BTreeSet<String>,
        request: &Request,
    ) -> (Replies, BTreeMap<String, NoReply>) {
        let mut asked = JoinSet::new();
        for address in members {
            let (dialer, request) = (self.context.peers.dialer().clone(), request.clone());
            asked.spawn(async move { (exchange(&dialer, &address, request).await, address) });
        }
        let (mut replies, mut unanswered) = (Replies::new(), BTreeMap::new());
        for (outcome, address) in asked.join_all().await {
            match outcome {
                Ok(reply) => drop(replies.insert(address, reply)),
                Err(why) => drop(unanswered.insert(address, why)),
            }
        }
        let silent = unanswered
            .iter()
            .filter(|(_, why)| **why == NoReply::Silent);
        self.silent
            .extend(silent.map(|(address, _)| (address.clone(), Instant::now())));
        let hosts = replies
            .iter()
            .filter(|(_, it)| it.condition != Condition::None);
        self.hosts = hosts.map(|(address, _)| address.clone()).collect();
        (replies, unanswered)
    }

    async fn ask(&self, host: &str, ask: Ask, request: &Request) -> Result<Reply, NoReply> {
        let request = Request {
            ask,
            ..request.clone()
        };
        exchange(self.context.peers.dialer(), host, request).await
    }

    fn has_backup(&mut self) {
        self.host.lacks_backup.store(false, Ordering::Relaxed);
        (self.requested_at, self.failures, self.logged) = (Instant::now(), 0, None);
    }

    fn has_given_up(&self) -> bool {
        let retries = self.host.colocated.request_retries;
        retries.is_some_and(|retries| self.failures > retries)
    }

    fn is_request_due(&self) -> bool {
        let interval = self.host.colocated.request_retry_interval;
        self.requested_at.elapsed() >= interval && !self.has_given_up()
    }

    /// Asks until a host accepts, and returns whether one has. Their replies replace those in `replies`.
    async fn ask_in_turn(
        &mut self,
        hosts: Vec<String>,
        request: &Request,
        replies: &mut Replies,
    ) -> bool {
        for host in hosts {
            let Ok(reply) = self.ask(&host, Ask::Host, request).await else {
                continue;
            };
            if reply.condition == Condition::Running {
                Line::server_info(format!(
                    "The broker at {host} hosts this node's colocated backup, which has the address {}",
                    reply.address
                ))
                .log();
                self.hosts.insert(host.clone());
                (self.chosen, self.connected_at) = (Some(host), Instant::now());
                self.has_backup();
                return true;
            }
            replies.insert(host, reply);
        }
        false
    }

    async fn retire(&mut self, requests: Vec<(String, Ask)>, request: &Request) {
        self.has_backup();
        for (host, ask) in requests {
            // The next round repeats a request that has failed.
            let _ = self.ask(&host, ask, request).await;
        }
    }

    async fn move_to(&mut self, host: String, request: &Request, replies: &mut Replies) {
        self.has_backup();
        if self.moved_at.elapsed() >= self.host.colocated.request_retry_interval {
            self.moved_at = Instant::now();
            self.ask_in_turn(vec![host], request, replies).await;
        }
    }

    fn log_failure(&mut self, reasons: String) {
        self.failures = self.failures.saturating_add(1);
        let has_given_up = self.has_given_up();
        self.host
            .lacks_backup
            .store(!has_given_up, Ordering::Relaxed);
        if has_given_up {
            colocation::REQUESTS_ENDED.log(format!(
                "No broker hosts a backup of this node after {} requests ({reasons}). This broker serves without one and \
                 asks no more; remove the cause and restart it, or set backup-request-retries to -1.",
                self.failures
            ));
            return;
        }
        let logged = self.logged.as_ref();
        if logged.is_none_or(|(at, logged)| *logged != reasons || at.elapsed() >= LOG_PERIOD) {
            colocation::NO_HOST.log(format!(
                "No broker accepts this node's colocated backup ({reasons}). This broker serves without one and asks again \
                 every {:?}; start another Hind broker with <colocated>, or raise max-backups.",
                self.host.colocated.request_retry_interval
            ));
            self.logged = Some((Instant::now(), reasons));
        }
    }
}

/// Why each member hosts no backup, for the log.
fn reasons(
    topology: &Topology,
    replies: &Replies,
    unanswered: &BTreeMap<String, NoReply>,
) -> String {
    const SHOWN_MAX: usize = 8;
    let replied = replies.iter().map(|(host, reply)| match reply.condition {
        Condition::Running => (
            host,
            "the backup there does not connect; see that broker's log",
        ),
        Condition::Failing => (host, "the backup there fails; see that broker's log"),
        _ if reply.refusal.is_empty() => (host, "it did not answer the request"),
        _ => (host, reply.refusal.as_str()),
    });
    let is_backup = |address: &str| {
        let mut members = topology.members.iter();
        members.any(|it| it.backup.as_deref() == Some(address))
    };
    let unanswered = unanswered
        .iter()
        .filter(|(host, why)| **why == NoReply::Unreachable || !is_backup(host));
    let unanswered = unanswered.map(|(host, why)| match why {
        NoReply::Unreachable => (host, "it is not reachable"),
        NoReply::Silent => (host, "it is not a Hind primary with <colocated>"),
    });
    let mut hosts = replied.chain(unanswered);
    let shown = hosts.by_ref().take(SHOWN_MAX);
    let mut all = Vec::from_iter(shown.map(|(host, why)| format!("{host}: {why}")));
    all.extend(
        hosts
            .next()
            .map(|_| format!("and {} more", 1 + hosts.count())),
    );
    match all.is_empty() {
        true => "the cluster has no other member".to_owned(),
        false => all.join("; "),
    }
}

async fn exchange(dialer: &Dialer, address: &str, mut request: Request) -> Result<Reply, NoReply> {
    let exchange = async {
        let dialled = dialer.connect_as(address, &request.member).await;
        let dialled = dialled.map_err(|error| match error.kind() {
            std::io::ErrorKind::PermissionDenied => NoReply::Silent,
            _ => NoReply::Unreachable,
        })?;
        request.member = dialled.greeting(&request.member);
        let mut socket = dialled.socket;
        let written = protocol::write(&mut socket, &request.encode()).await;
        written.ok_or(NoReply::Silent)?;
        let fields = protocol::read(&mut socket).await;
        fields
            .and_then(|it| Reply::decode(&it))
            .ok_or(NoReply::Silent)
    };
    let outcome = timeout(TIMEOUT, exchange).await;
    outcome.unwrap_or(Err(NoReply::Unreachable))
}

#[cfg(test)]
mod tests;
