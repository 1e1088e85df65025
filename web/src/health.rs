// SPDX-License-Identifier: Apache-2.0
//! The health probes `/livez`, `/readyz` and `/healthz`. They need no login, and read only the [`Status`].

use hind_model::json::Json;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, StatusCode};

use crate::Response;
use crate::status::{Condition, Fault, Severity, Status};

/// A question about the broker's health.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Probe {
    /// Fails only for what a restart mends.
    Live,
    /// Fails while clients are not served here.
    Ready,
    /// As [`Probe::Ready`], but a passive broker that can take over passes, and so does a spare.
    ReadyOrStandby,
    /// Fails while anything needs attention. A passive broker that can take over is healthy, and so is a spare.
    Health,
}

impl Probe {
    /// The probe at this path, if any.
    pub fn at(path: &str) -> Option<Self> {
        match path {
            "/livez" => Some(Self::Live),
            "/readyz" => Some(Self::Ready),
            "/healthz" => Some(Self::Health),
            _ => None,
        }
    }

    /// `/readyz?standby` also accepts a broker that stands by.
    #[must_use]
    pub fn with_query(self, query: Option<&str>) -> Self {
        let mut parameters = query.unwrap_or_default().split('&');
        let has_standby = parameters.any(|it| matches!(it, "standby" | "standby=true"));
        match self {
            Self::Ready if has_standby => Self::ReadyOrStandby,
            other => other,
        }
    }

    /// Whether a broker with these faults passes.
    pub fn passes(self, faults: &[Fault]) -> bool {
        let is_passive = faults.iter().any(|it| it.condition == Condition::Passive);
        !faults.iter().any(|fault| match self {
            Self::Live => fault.severity == Severity::Fatal,
            Self::Ready => fault.severity != Severity::Degraded,
            Self::ReadyOrStandby => match fault.condition {
                Condition::PeerMissing | Condition::ReplicaSynchronizing => is_passive,
                _ => fault.severity > Severity::Degraded,
            },
            Self::Health => fault.severity != Severity::Standby,
        })
    }
}

/// Answers a probe with 200 or 503. The body lists all faults, also those that do not fail this probe.
pub fn handle(probe: Probe, status: &Status) -> Response {
    report(probe, status, status.faults(), Vec::new())
}

/// As [`handle`], with the given faults. The `alarms` of bridges and other sites fail no probe, because their cause is in another broker.
pub(crate) fn report(
    probe: Probe,
    status: &Status,
    faults: Vec<Fault>,
    alarms: Vec<(&'static str, Json)>,
) -> Response {
    let passes = probe.passes(&faults);
    let shown = faults.into_iter().map(|fault| {
        Json::object([
            ("cause", fault.condition.name().into()),
            ("text", fault.text.into()),
        ])
    });
    let replica = status.pair.as_ref().map(|pair| pair.replica.name());
    let members = [
        ("ok", passes.into()),
        ("role", status.role.name().into()),
        ("replica", replica.into()),
        ("faults", Json::List(shown.collect())),
    ];
    let report = Json::object(members.into_iter().chain(alarms));
    let mut response = Response::new(format!("{report}\n").into());
    if !passes {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }
    let json = HeaderValue::from_static("application/json");
    response.headers_mut().insert(CONTENT_TYPE, json);
    response
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::status::{Acceptor, AcceptorState, Arbiter, Disk, Pair, Replica, Role};

    /// The causes, and the probes that fail, after a change to a healthy primary.
    fn outcome(change: impl FnOnce(&mut Status, &mut Pair)) -> String {
        let acceptors = ["core", "amqp"].map(|name| Acceptor {
            name: name.into(),
            state: AcceptorState::Open,
        });
        let mut status = Status {
            role: Role::Active,
            acceptors: acceptors.into(),
            ..Status::default()
        };
        let mut pair = Pair {
            replica: Replica::InSync,
            ..Pair::default()
        };
        change(&mut status, &mut pair);
        status.pair = Some(pair);
        let fails = |path: &&str| {
            let probe = Probe::at(path).expect("a probe");
            handle(probe, &status).status() != StatusCode::OK
        };
        let failing = ["/livez", "/readyz", "/healthz"].into_iter().filter(fails);
        let causes = status.faults().into_iter().map(|it| it.condition.name());
        Vec::from_iter(causes.chain(failing)).join(" ")
    }

    fn seconds(count: u64) -> Option<Duration> {
        Some(Duration::from_secs(count))
    }

    #[test]
    fn only_a_turn_that_does_not_end_asks_for_a_restart() {
        let turn = |busy| outcome(|status, _| status.turn_busy = seconds(busy));
        assert_eq!(turn(1), "");
        assert_eq!(turn(2), "turn-stuck /readyz /healthz");
        assert_eq!(turn(30), "turn-stuck /livez /readyz /healthz");
        let journal = outcome(|status, _| status.journal_busy = seconds(3_600));
        assert_eq!(journal, "journal-stuck /readyz /healthz");
    }

    #[test]
    fn a_long_recovery_is_alive_and_not_ready() {
        let recovering = outcome(|status, pair| {
            (status.role, pair.replica) = (Role::Starting, Replica::Absent);
            (status.turn_busy, status.journal_busy) = (seconds(99), seconds(99));
        });
        assert_eq!(recovering, "starting /readyz /healthz");
    }

    #[test]
    fn the_state_of_the_replica_affects_health_and_never_readiness() {
        let with =
            |role, replica| outcome(|status, pair| (status.role, pair.replica) = (role, replica));
        let (active, passive) = (Role::Active, Role::Passive);
        assert_eq!(with(active, Replica::Absent), "replica-missing /healthz");
        assert_eq!(
            with(active, Replica::Synchronizing),
            "replica-synchronizing /healthz"
        );
        assert_eq!(with(passive, Replica::InSync), "passive /readyz");
        assert_eq!(
            with(passive, Replica::Absent),
            "peer-missing passive /readyz /healthz"
        );
        assert_eq!(
            with(Role::Stopping, Replica::Absent),
            "stopping /readyz /healthz"
        );
    }

    #[test]
    fn a_wait_for_the_replica_is_named_beside_its_state_and_a_spare_is_healthy() {
        let with =
            |role, replica| outcome(|status, pair| (status.role, pair.replica) = (role, replica));
        assert_eq!(
            with(Role::Active, Replica::AwaitedAbsent),
            "min-in-sync replica-missing /healthz"
        );
        assert_eq!(
            with(Role::Active, Replica::AwaitedSynchronizing),
            "min-in-sync replica-synchronizing /healthz"
        );
        assert_eq!(with(Role::Passive, Replica::Spare), "spare passive /readyz");
    }

    #[test]
    fn with_standby_a_passive_broker_is_ready_once_it_can_take_over() {
        let passes = |query, role, replica| {
            let status = Status {
                role,
                pair: Some(Pair {
                    replica,
                    ..Pair::default()
                }),
                ..Status::default()
            };
            let probe = Probe::Ready.with_query(Some(query));
            probe.passes(&status.faults())
        };
        let by_replica = |role| Replica::ALL.map(|replica| passes("a&standby", role, replica));
        assert_eq!(by_replica(Role::Passive), [false, false, true]);
        assert_eq!(by_replica(Role::Active), [true; 3]);
        assert_eq!(by_replica(Role::Starting), [false; 3]);
        assert_eq!(by_replica(Role::Stopping), [false; 3]);
        assert!(passes("standby", Role::Passive, Replica::Spare));
        assert!(!passes("standby=false", Role::Passive, Replica::InSync));
    }

    #[test]
    fn a_lost_arbiter_fails_readiness_only_with_the_lease() {
        let lost = |is_suspended| {
            outcome(|_, pair| {
                let (kind, is_reachable) = ("etcd", Some(false));
                pair.arbiter = Some(Arbiter { kind, is_reachable });
                pair.is_suspended = is_suspended;
            })
        };
        assert_eq!(lost(false), "arbiter-unreachable /healthz");
        assert_eq!(lost(true), "no-lease arbiter-unreachable /readyz /healthz");
    }

    #[test]
    fn a_full_disk_stays_ready_for_the_consumers_that_drain_it() {
        let full = Disk {
            is_full: true,
            ..Disk::default()
        };
        assert_eq!(
            outcome(|status, _| status.disk = Some(full)),
            "disk-full /healthz"
        );
    }

    #[test]
    fn a_broker_is_ready_while_any_acceptor_is_open() {
        use AcceptorState::{Down, Inactive, Open};
        let with = |first, second| {
            outcome(|status, _| {
                (status.acceptors[0].state, status.acceptors[1].state) = (first, second)
            })
        };
        assert_eq!(with(Open, Inactive), "");
        assert_eq!(with(Open, Down), "acceptor-down /healthz");
        assert_eq!(with(Inactive, Down), "acceptor-down /readyz /healthz");
        assert_eq!(with(Inactive, Inactive), "acceptor-down /readyz");
    }
}
