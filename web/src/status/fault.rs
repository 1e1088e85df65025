// SPDX-License-Identifier: Apache-2.0
//! What is wrong with a broker, derived from its [`Status`].

use std::time::Duration;

use hind_model::finding::{Cause, HostFault, HostFindings};
use hind_model::settings::{CREDENTIALS_REMEDY, NO_CREDENTIALS};

use super::{AcceptorState, DiskStall, Monitor, Pair, Replica, Role, Status};

/// A turn or a sync is meant to take milliseconds. Clients have waited noticeably after this long.
const STUCK_AFTER: Duration = Duration::from_millis(1_500);
/// A turn that has run for this long will not end.
const HUNG_AFTER: Duration = Duration::from_secs(30);

/// A condition that an operator should know of, with its explanation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// The condition.
    pub condition: Condition,
    /// How bad it is.
    pub severity: Severity,
    /// The consequence in whole sentences, of which the last says what to do.
    pub text: String,
}

/// The cause of a [`Fault`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Condition {
    /// A turn does not end.
    TurnStuck,
    /// A write or sync of the journal does not end.
    JournalStuck,
    /// The broker does not serve yet.
    Starting,
    /// The broker stops.
    Stopping,
    /// The broker is the passive one of a pair.
    Passive,
    /// The active broker's lease has expired.
    NoLease,
    /// An acceptor takes no clients.
    AcceptorDown,
    /// `disk-full-policy` applies.
    DiskFull,
    /// The active broker has no replica.
    ReplicaMissing,
    /// Acknowledgements wait for the replica.
    ReplicaStuck,
    /// The replica cannot take over yet.
    ReplicaSynchronizing,
    /// The passive broker knows of no active one.
    PeerMissing,
    /// The arbiter does not answer.
    ArbiterUnreachable,
    /// Acknowledgements wait until a replica is in sync.
    #[doc(hidden)]
    MinInSync,
    /// The passive broker is a spare.
    #[doc(hidden)]
    Spare,
    /// The cluster connection is not used, for lack of credentials.
    #[doc(hidden)]
    ClusterCredentials,
    /// Pages or large bodies cannot be read.
    #[doc(hidden)]
    FilesUnavailable,
    /// An operation on a data directory does not end, or the broker has withdrawn for that reason.
    #[doc(hidden)]
    DiskStalled,
    /// A witness or voter cannot store votes.
    #[doc(hidden)]
    ArbiterCannotStore,
}

/// How bad a [`Fault`] is, in rising order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Severity {
    /// No client is served here, as intended: the broker is the passive one of a pair.
    Standby,
    /// It needs attention, but is no reason to send clients elsewhere.
    Degraded,
    /// No client is served here.
    Unavailable,
    /// No client is served here until the process is restarted.
    Fatal,
}

impl Condition {
    /// The conditions of a broker without spares or `min-in-sync`.
    pub const ALL: [Self; 13] = [
        Self::TurnStuck,
        Self::JournalStuck,
        Self::Starting,
        Self::Stopping,
        Self::Passive,
        Self::NoLease,
        Self::AcceptorDown,
        Self::DiskFull,
        Self::ReplicaMissing,
        Self::ReplicaStuck,
        Self::ReplicaSynchronizing,
        Self::PeerMissing,
        Self::ArbiterUnreachable,
    ];

    /// All conditions.
    pub(crate) fn every() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain([
            Self::MinInSync,
            Self::Spare,
            Self::ClusterCredentials,
            Self::FilesUnavailable,
            Self::DiskStalled,
            Self::ArbiterCannotStore,
        ])
    }

    /// The name in metrics and health reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::TurnStuck => "turn-stuck",
            Self::JournalStuck => "journal-stuck",
            Self::Starting => "starting",
            Self::Stopping => "stopping",
            Self::Passive => "passive",
            Self::NoLease => "no-lease",
            Self::AcceptorDown => "acceptor-down",
            Self::DiskFull => "disk-full",
            Self::ReplicaMissing => "replica-missing",
            Self::ReplicaStuck => "replica-stuck",
            Self::ReplicaSynchronizing => "replica-synchronizing",
            Self::PeerMissing => "peer-missing",
            Self::ArbiterUnreachable => "arbiter-unreachable",
            Self::ArbiterCannotStore => "arbiter-cannot-store",
            Self::MinInSync => "min-in-sync",
            Self::Spare => "spare",
            Self::ClusterCredentials => "cluster-credentials",
            Self::FilesUnavailable => "files-unavailable",
            Self::DiskStalled => "disk-stalled",
        }
    }

    /// Its cause in the list of findings. `None`: it is no fault, or one that passes by itself.
    const fn cause(self) -> Option<Cause> {
        Some(match self {
            Self::Starting | Self::Stopping | Self::Passive | Self::Spare => return None,
            Self::TurnStuck => Cause::TurnStuck,
            Self::JournalStuck => Cause::JournalStuck,
            Self::NoLease => Cause::NoLease,
            Self::AcceptorDown => Cause::AcceptorDown,
            Self::DiskFull => Cause::DiskFull,
            Self::ReplicaMissing => Cause::ReplicaMissing,
            Self::ReplicaStuck => Cause::ReplicaStuck,
            Self::ReplicaSynchronizing => Cause::ReplicaSynchronizing,
            Self::PeerMissing => Cause::PeerMissing,
            Self::ArbiterUnreachable => Cause::ArbiterUnreachable,
            Self::ArbiterCannotStore => Cause::ArbiterCannotStore,
            Self::MinInSync => Cause::MinInSync,
            Self::ClusterCredentials => Cause::ClusterCredentials,
            Self::FilesUnavailable => Cause::FilesUnavailable,
            Self::DiskStalled => Cause::DiskStalled,
        })
    }

    fn fault(self, severity: Severity, text: impl Into<String>) -> Fault {
        Fault {
            condition: self,
            severity,
            text: text.into(),
        }
    }
}

impl Fault {
    /// The same as a finding, whose remedy is the last sentence of the text.
    fn into_finding(self) -> Option<HostFault> {
        let cause = self
            .condition
            .cause()
            .filter(|_| self.severity != Severity::Standby)?;
        let end = self.text.rfind(". ").map_or(self.text.len(), |it| it + 1);
        let (text, remedy) = self.text.split_at(end);
        Some(HostFault {
            cause,
            text: text.to_owned(),
            remedy: remedy.trim_start().to_owned(),
        })
    }
}

impl Status {
    /// The findings that the host contributes to the broker's list.
    #[doc(hidden)]
    pub fn findings(&self, monitor: &dyn Monitor) -> HostFindings {
        let faults = self.all_faults(monitor).into_iter();
        HostFindings {
            faults: faults.filter_map(Fault::into_finding).collect(),
            warnings: monitor.warnings(),
        }
    }

    /// The current faults, the worst first.
    pub fn faults(&self) -> Vec<Fault> {
        let pair = self.pair.as_ref();
        let faults = [
            self.stuck_turn(),
            self.stuck_journal(),
            pair.and_then(|pair| pair.spare_fault(self.role)),
            self.role_fault(),
            pair.and_then(Pair::lease_fault),
            self.acceptor_fault(),
            self.disk_fault(),
            pair.and_then(|pair| pair.min_in_sync_fault(self.role)),
            pair.and_then(|pair| pair.replica_fault(self.role)),
            self.stuck_replica(),
            pair.and_then(Pair::arbiter_fault),
        ];
        let mut faults: Vec<Fault> = faults.into_iter().flatten().collect();
        faults.sort_by_key(|fault| std::cmp::Reverse(fault.severity));
        faults
    }

    /// The current faults with those that only the monitor knows, the worst first.
    pub(crate) fn all_faults(&self, monitor: &dyn Monitor) -> Vec<Fault> {
        let mut faults = self.faults();
        let mut add = |condition: Condition, text: String| {
            let place = faults.partition_point(|it| it.severity >= Severity::Degraded);
            faults.insert(place, condition.fault(Severity::Degraded, text));
        };
        if let Some(stall) = monitor.disk_stall() {
            let text = match stall {
                DiskStall::Waiting(place, waited) => format!(
                    "An operation on {place} has not finished in {:.1} s. Check the disk.",
                    waited.as_secs_f64()
                ),
                DiskStall::Withdrawn => "This broker has left its pair, because its disk had stalled. It returns by itself \
                    when the disk has worked for the time that HIND5014 states."
                    .to_owned(),
            };
            add(Condition::DiskStalled, text);
        }
        if let files @ 1.. = monitor.unavailable_files() {
            let text = format!(
                "Page or large message files cannot be read (files: {files}), so their messages wait. The log names the cause. \
                 Mount the volume, or restore the files; if they are lost, run `artemis data give-up`."
            );
            add(Condition::FilesUnavailable, text);
        }
        if let voters @ [_, ..] = &monitor.failing_voters()[..] {
            let text = format!(
                "These witnesses or voters cannot store votes: {}. Without a majority that can, the pair stops serving when one \
                 of its brokers stops. Check their disks; their logs name the cause.",
                voters.join(", ")
            );
            add(Condition::ArbiterCannotStore, text);
        }
        if monitor.lacks_cluster_credentials() {
            add(
                Condition::ClusterCredentials,
                format!("{NO_CREDENTIALS} {CREDENTIALS_REMEDY}"),
            );
        }
        faults
    }

    /// Whether the running turn is so late that a query would wait for it.
    pub fn is_turn_stuck(&self) -> bool {
        self.stuck_turn().is_some()
    }

    /// The steps of a recovery may take long, and a restart would only repeat them.
    fn stuck_turn(&self) -> Option<Fault> {
        let is_late = |busy: &Duration| *busy >= STUCK_AFTER && self.role != Role::Starting;
        let busy = self.turn_busy.filter(is_late)?;
        let severity = match busy >= HUNG_AFTER {
            true => Severity::Fatal,
            false => Severity::Unavailable,
        };
        let text = format!(
            "The broker has been busy with one batch of commands for {:.1} s, and all clients wait. Check the host for CPU \
             starvation or swapping; otherwise restart the broker.",
            busy.as_secs_f64()
        );
        Some(Condition::TurnStuck.fault(severity, text))
    }

    /// Never fatal: a restarted broker would wait for the same disk.
    fn stuck_journal(&self) -> Option<Fault> {
        let is_late = |busy: &Duration| *busy >= STUCK_AFTER && self.role != Role::Starting;
        let busy = self.journal_busy.filter(is_late)?;
        let text = format!(
            "The journal has been waiting for the disk for {:.1} s, and no durable message is acknowledged. Check the disk \
             under the journal directory.",
            busy.as_secs_f64()
        );
        Some(Condition::JournalStuck.fault(Severity::Unavailable, text))
    }

    /// The broker stays ready: no other serves in its place, and a slow link must not make it flap.
    fn stuck_replica(&self) -> Option<Fault> {
        let busy = self.replica_busy.filter(|busy| *busy >= STUCK_AFTER)?;
        let text = format!(
            "Acknowledgements have waited for the replica for {:.1} s. Check its disk and the connection to it; if it is \
             stopped, this broker continues alone, unless min-in-sync is 2.",
            busy.as_secs_f64()
        );
        Some(Condition::ReplicaStuck.fault(Severity::Degraded, text))
    }

    fn role_fault(&self) -> Option<Fault> {
        Some(match self.role {
            Role::Active => return None,
            Role::Starting => Condition::Starting.fault(
                Severity::Unavailable,
                "The broker is starting, and takes no clients yet.",
            ),
            Role::Stopping => Condition::Stopping.fault(
                Severity::Unavailable,
                "The broker is stopping or handing over, and takes no more clients.",
            ),
            Role::Passive => Condition::Passive.fault(
                Severity::Standby,
                "This broker is the passive one of its pair, and serves no clients.",
            ),
        })
    }

    fn acceptor_fault(&self) -> Option<Fault> {
        let having = |state| self.acceptors.iter().filter(move |it| it.state == state);
        let names = |state| Vec::from_iter(having(state).map(|it| &*it.name)).join(", ");
        let down = names(AcceptorState::Down);
        let is_any_open = having(AcceptorState::Open).next().is_some();
        if self.role != Role::Active || down.is_empty() && is_any_open {
            return None;
        }
        if down.is_empty() {
            let text = "No acceptor is open. An acceptor with a lock coordinator opens when that has its lock.";
            return Some(Condition::AcceptorDown.fault(Severity::Standby, text));
        }
        let severity = match is_any_open {
            true => Severity::Degraded,
            false => Severity::Unavailable,
        };
        let text = format!(
            "These acceptors take no clients: {down}. They were stopped by management or could not bind their ports; see the log."
        );
        Some(Condition::AcceptorDown.fault(severity, text))
    }

    /// Consumers are served, and are what frees the disk.
    fn disk_fault(&self) -> Option<Fault> {
        let disk = self.disk.filter(|disk| disk.is_full)?;
        let text = format!(
            "The disk has reached its limit, with {} of {} MiB free, so producers are blocked or refused. Consume messages, \
             free space, or change max-disk-usage or min-disk-free.",
            disk.free >> 20,
            disk.total >> 20
        );
        Some(Condition::DiskFull.fault(Severity::Degraded, text))
    }
}

impl Pair {
    fn lease_fault(&self) -> Option<Fault> {
        let text = "The lease has expired: neither the arbiter nor the replica renewed it. Client traffic is suspended until \
                    one does; check the connection to both.";
        let fault = || Condition::NoLease.fault(Severity::Unavailable, text);
        self.is_suspended.then(fault)
    }

    fn spare_fault(&self, role: Role) -> Option<Fault> {
        let text = "This broker is a spare: another one is the replica. It cannot take over, and becomes the replica when \
                    that place is free.";
        let fault = || Condition::Spare.fault(Severity::Standby, text);
        (role == Role::Passive && self.replica == Replica::Spare).then(fault)
    }

    /// The broker stays ready: no other serves in its place, consumers are served, and the replica must reach it.
    fn min_in_sync_fault(&self, role: Role) -> Option<Fault> {
        let text = "No replica is in sync, and min-in-sync is 2: durable sends and commits are not confirmed until one is. \
                    To serve from one disk, set min-in-sync to 1 and restart.";
        let fault = || Condition::MinInSync.fault(Severity::Degraded, text);
        (role == Role::Active && self.replica.is_awaited()).then(fault)
    }

    fn replica_fault(&self, role: Role) -> Option<Fault> {
        let peer = self.peer_address.as_ref();
        let at = peer.map_or_else(String::new, |peer| format!(" at {peer}"));
        let (condition, text) = match (role, self.replica) {
            (Role::Starting | Role::Stopping, _) | (_, Replica::InSync | Replica::Spare) => {
                return None;
            }
            (Role::Active, Replica::Absent | Replica::AwaitedAbsent) => (
                Condition::ReplicaMissing,
                format!(
                    "The replica{at} is missing, so no broker can take over from this one. Start it, or check the connection."
                ),
            ),
            (Role::Passive, Replica::Absent | Replica::AwaitedAbsent) => (
                Condition::PeerMissing,
                format!(
                    "The peer{at} is not known to be active, and this broker has not taken over. Start the peer, or check the \
                     connection; the log says what this broker waits for."
                ),
            ),
            (_, Replica::Synchronizing | Replica::AwaitedSynchronizing) => (
                Condition::ReplicaSynchronizing,
                "The replica is catching up, and cannot take over yet. Keep the active broker running until the replica is in sync.".to_owned(),
            ),
        };
        Some(condition.fault(Severity::Degraded, text))
    }

    fn arbiter_fault(&self) -> Option<Fault> {
        let arbiter = self.arbiter.filter(|it| it.is_reachable == Some(false))?;
        let text = format!(
            "The arbiter ({}) does not answer, so the pair cannot fail over. Check it and the connection to it.",
            arbiter.kind
        );
        Some(Condition::ArbiterUnreachable.fault(Severity::Degraded, text))
    }
}
