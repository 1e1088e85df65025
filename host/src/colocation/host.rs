// SPDX-License-Identifier: Apache-2.0
//! The host of colocated backups: answers requests, and keeps the assignments and their running backups.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hind_config::broker::colocated::{BACKUPS_MAX, Colocated};
use hind_connections::acceptor::binding;
use hind_connections::connection::SharedContext;
use hind_connections::socket::Socket;
use hind_ha::peer::codec::Greeting;
use hind_ha::policy::HaPolicy;
use hind_logging::catalogue::colocation;
use hind_logging::line::Line;
use hind_startup::options::BrokerOptions;
use hind_startup::pairing;
use hind_system::blocking::{CallQueue, DEADLINE};
use parking_lot::Mutex;
use tokio::io::AsyncReadExt;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::SettingsSource;
use super::assignment::{self, Assignment};
use super::hosted::Hosted;
use super::protocol::{self, Ask, Condition, Primary, Reply, Request};

/// The time limit for a request to arrive, and for its reply to leave.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The most connections that are served at once. Further ones are closed.
const CONNECTIONS_MAX: usize = 256;

/// The colocation state of this process.
pub(super) struct Host {
    pub colocated: Colocated,
    /// The options of the process's own broker.
    pub options: Arc<BrokerOptions>,
    pub member: Greeting,
    /// The address and the `group-name` of the process's own broker.
    pub address: String,
    pub group: String,
    /// The last request for this broker's own backup has failed.
    pub lacks_backup: AtomicBool,
    source: SettingsSource,
    /// `None` once the process stops.
    backups: Mutex<Option<Vec<Backup>>>,
    /// Carries out the requests.
    answering: CallQueue,
}

struct Backup {
    assignment: Assignment,
    /// `None` if it is released, or could not be started.
    hosted: Option<Hosted>,
}

impl Backup {
    /// Whether this is the backup of `primary` as it is now. Another node id at the same address is a primary that has lost its
    /// data, which the pair resolves.
    fn is_of(&self, primary: &Primary) -> bool {
        let known = &self.assignment.primary;
        self.assignment.slot.is_some()
            && (&known.address, &known.store) == (&primary.address, &primary.store)
    }

    fn condition(&self) -> Condition {
        let hosted = self.hosted.as_ref();
        hosted.map_or(Condition::Suspended, Hosted::condition)
    }
}

impl Host {
    pub fn start(source: SettingsSource, options: &BrokerOptions) -> Option<Self> {
        let settings = source();
        let host = Self {
            colocated: settings.colocated()?.clone(),
            options: Arc::new(options.clone()),
            member: pairing::cluster_greeting(&settings)?,
            address: pairing::own_address(&settings)?.to_string(),
            group: group(&settings.ha_policy).to_owned(),
            lacks_backup: AtomicBool::new(false),
            source,
            backups: Mutex::default(),
            answering: CallQueue::new(
                "the directories of the colocated backups".to_owned(),
                "Requests for a backup fail meanwhile.",
            ),
        };
        let assignments = Assignment::load_all(&options.directories).into_iter();
        let backups = assignments.map(|assignment| {
            let hosted = host.run(&assignment).unwrap_or_else(|cause| {
                colocation::BACKUP_FAILED.log(format!(
                    "The colocated backup {} of {} is not started: {cause}. Correct the configuration and restart the broker.",
                    assignment.name(),
                    assignment.primary.address
                ));
                None
            });
            Backup { assignment, hosted }
        });
        *host.backups.lock() = Some(backups.collect());
        Some(host)
    }

    /// Stops all backups at the same time, and waits for them. If a request hangs, they end with the process instead.
    pub fn stop(&self) {
        let backups = self.backups.try_lock_for(DEADLINE);
        let backups = backups.and_then(|mut it| it.take()).unwrap_or_default();
        let hosted = backups.iter().filter_map(|it| it.hosted.as_ref());
        hosted.for_each(Hosted::request_stop);
    }

    /// Serves the requests that reach the acceptors of this broker.
    pub async fn serve(self: Arc<Self>, context: Arc<SharedContext>) {
        let mut connections = context.peers.backup_requests();
        let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        while let Some((socket, read)) = connections.recv().await {
            if let Ok(permit) = Arc::clone(&permits).try_acquire_owned() {
                let (host, context) = (Arc::clone(&self), Arc::clone(&context));
                tokio::spawn(async move {
                    host.admit(socket, &read, &context).await;
                    drop(permit);
                });
            }
        }
    }

    /// Serves one connection; `read` holds the bytes received so far.
    async fn admit(
        self: Arc<Self>,
        mut socket: Socket,
        read: &[u8],
        context: &SharedContext,
    ) -> Option<()> {
        let fields = timeout(TIMEOUT, protocol::read(read.chain(&mut socket))).await;
        let request = Request::decode(&fields.ok()??)?;
        let sent = (&*request.member.user, &*request.member.password);
        let is_right = socket.is_proved() || request.member == self.member;
        let reply = if context
            .throttle
            .admits_broker(socket.peer_ip(), sent, is_right)
        {
            let (host, own_id) = (Arc::clone(&self), context.node_id.get().cloned());
            let answer = move || host.answer(&request, own_id.as_deref());
            self.answering.call(DEADLINE, answer).await.ok()??
        } else {
            if context.quota.admits("", "colocation", 1).is_some() {
                colocation::CREDENTIALS_WRONG.log(format!(
                    "Refused a backup request from {} as user {:?}: wrong cluster credentials. Set the same cluster-user \
                     and cluster-password on all brokers.",
                    socket.remote(),
                    request.member.user
                ));
            }
            Reply {
                refusal: "it has other cluster credentials".to_owned(),
                ..Reply::default()
            }
        };
        let frame = reply.encode();
        timeout(TIMEOUT, protocol::write(&mut socket, &frame))
            .await
            .ok()?
    }

    /// Carries out a request. `None` once the process stops.
    fn answer(&self, request: &Request, own_id: Option<&str>) -> Option<Reply> {
        let mut backups = self.backups.lock();
        let (backups, primary) = (backups.as_mut()?, &request.primary);
        let mut refusal = self.check(request, own_id, backups).err();
        let known = backups.iter_mut().find(|it| it.is_of(primary));
        match (request.ask, known) {
            (
                Ask::Host,
                Some(Backup {
                    hosted: Some(hosted),
                    ..
                }),
            ) => hosted.resume(),
            (Ask::Host, _) if refusal.is_none() => refusal = self.assign(primary, backups).err(),
            (Ask::Suspend, Some(backup)) => backup.hosted.iter().for_each(Hosted::suspend),
            (Ask::Release, Some(backup)) => refusal = self.release(backup).err(),
            _ => {}
        }
        let known = backups.iter().find(|it| it.is_of(primary));
        let hosted = known.and_then(|it| it.hosted.as_ref());
        Some(Reply {
            count: slots(backups).count().try_into().unwrap_or(u32::MAX),
            lacks_backup: self.lacks_backup.load(Ordering::Relaxed),
            condition: known.map_or(Condition::None, Backup::condition),
            address: hosted.map(|it| it.address.clone()).unwrap_or_default(),
            refusal: refusal.unwrap_or_default(),
        })
    }

    /// Whether this broker would take on the backup, without regard to its disks; the error is the reason for a refusal.
    fn check(
        &self,
        request: &Request,
        own_id: Option<&str>,
        backups: &[Backup],
    ) -> Result<(), String> {
        let (primary, policy) = (&request.primary, self.colocated.backup_policy());
        if primary.address == self.address || own_id == Some(&primary.node_id) {
            return Err("it is this node itself".to_owned());
        }
        if primary.store.is_some() != matches!(policy, HaPolicy::SharedStore(_)) {
            return Err("one broker uses replication and the other a shared store".to_owned());
        }
        if request.group != group(policy) {
            return Err(format!(
                "its backups have the group-name {:?}",
                group(policy)
            ));
        }
        // A primary that has moved keeps its place.
        let has_moved =
            |it: &Backup| it.assignment.primary.node_id == primary.node_id && !it.is_of(primary);
        let taken = backups.iter().filter(|it| !has_moved(it));
        match taken.filter_map(|it| it.assignment.slot).count() {
            count if count < self.colocated.max_backups.into() => Ok(()),
            count => Err(format!(
                "it hosts {count} backups, which is its max-backups"
            )),
        }
    }

    /// Records and starts a backup, in the directories that its node had here before if there are any.
    fn assign(&self, primary: &Primary, backups: &mut Vec<Backup>) -> Result<(), String> {
        if let Some(store) = &primary.store {
            assignment::check_store(store, &primary.node_id)?;
        }
        let directories = &self.options.directories;
        let is_former = |it: &Backup| it.assignment.primary.node_id == primary.node_id;
        let former = backups.iter().position(is_former);
        let mut assignment = match former {
            Some(at) => backups[at].assignment.clone(),
            None => Assignment::unused(directories, primary.clone()).ok_or(
                "it has no unused directory name; delete the directories of released backups",
            )?,
        };
        let free = (1..=BACKUPS_MAX).find(|slot| slots(backups).all(|it| it != *slot));
        let is_new = assignment.slot.is_none();
        assignment.slot = assignment.slot.or(free);
        assignment.primary = primary.clone();
        let placement = assignment
            .placement(directories)
            .ok_or("it has no free port offset")?;
        let settings = (self.source)().hosted_backup(placement)?;
        // A passive broker would wait for the port, and fail only when it is needed.
        for acceptor in settings
            .acceptors
            .iter()
            .filter(|it| is_new && it.auto_start)
        {
            let port = acceptor.port;
            if acceptor
                .hosts
                .iter()
                .any(|it| binding::is_unavailable(it, port))
            {
                return Err(format!(
                    "the backup's port {port} is in use; change backup-port-offset"
                ));
            }
        }
        self.store(&assignment)?;
        drop(former.map(|at| backups.remove(at)));
        let started = self.run(&assignment);
        let refusal = started.as_ref().err().cloned();
        let hosted = started.ok().flatten();
        backups.push(Backup { assignment, hosted });
        refusal.map_or(Ok(()), Err)
    }

    /// Frees the place of a suspended backup. Its directories stay with its node.
    fn release(&self, backup: &mut Backup) -> Result<(), String> {
        if backup.condition() != Condition::Suspended {
            return Ok(());
        }
        let mut assignment = backup.assignment.clone();
        assignment.slot = None;
        self.store(&assignment)?;
        Line::server_info(format!(
            "Released the colocated backup {} of {}, which has another backup now. Its directories are kept for that node, \
             and may be deleted.",
            assignment.name(),
            assignment.primary.address
        ))
        .log();
        (backup.assignment, backup.hosted) = (assignment, None);
        Ok(())
    }

    fn store(&self, assignment: &Assignment) -> Result<(), String> {
        let stored = assignment.store(&self.options.directories);
        stored.map_err(|error| format!("it cannot record {}: {error}", assignment.name()))
    }

    /// Starts a backup, unless it is released.
    fn run(&self, assignment: &Assignment) -> Result<Option<Hosted>, String> {
        let Some(placement) = assignment.placement(&self.options.directories) else {
            return Ok(None);
        };
        let Primary {
            node_id, address, ..
        } = &assignment.primary;
        Line::server_info(format!(
            "Hosting the colocated backup {} of node {node_id} at {address}, with the journal {}",
            placement.name, placement.paths.journal
        ))
        .log();
        Hosted::start(&self.source, &self.options, placement).map(Some)
    }
}

fn slots(backups: &[Backup]) -> impl Iterator<Item = u16> {
    backups.iter().filter_map(|it| it.assignment.slot)
}

fn group(policy: &HaPolicy) -> &str {
    match policy {
        HaPolicy::Replication(pair) => pair.group_name.as_deref().unwrap_or_default(),
        HaPolicy::SharedStore(_) | HaPolicy::PrimaryOnly => "",
    }
}
