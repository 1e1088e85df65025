// SPDX-License-Identifier: Apache-2.0
//! Readiness, status text and watchdog of a systemd service of `Type=notify`.

use std::time::{Duration, Instant};

use hind_system::systemd::{self, NotifyState};
use hind_web::health::Probe;
use hind_web::status::{Role, Status};

use super::Shared;
use super::readiness::{PERIOD_UNTIL_READY, Readiness};

const PERIOD: Duration = Duration::from_secs(1);
/// A recovery or import has no time limit: a restart would only repeat it.
const EXTENSION_MICROS: u32 = 60_000_000;

/// Reports until the process ends.
pub(super) fn run(shared: &Shared) {
    let watchdog = systemd::watchdog_period();
    let mut service = Service {
        period: watchdog.map_or(PERIOD, |period| period.min(PERIOD)),
        has_watchdog: watchdog.is_some(),
        ..Service::default()
    };
    loop {
        let status = shared.status();
        let states = service.report(status.as_ref(), Instant::now());
        if !states.is_empty() {
            systemd::notify(&states);
        }
        if !shared.pause(service.pause()) {
            break;
        }
    }
    // Not earlier: a broker also stops to hand over and start again, and systemd would kill it for not exiting.
    systemd::notify(&[NotifyState::Stopping]);
}

#[derive(Default)]
struct Service {
    period: Duration,
    has_watchdog: bool,
    is_ready: bool,
    readiness: Readiness,
    /// When the watchdog was last fed, or the time limit of the start extended.
    renewed: Option<Instant>,
    text: String,
}

impl Service {
    fn pause(&self) -> Duration {
        if self.is_ready {
            self.period
        } else {
            PERIOD_UNTIL_READY
        }
    }

    /// What to send now. Without a `status`, the process waits for the network.
    fn report(&mut self, status: Option<&Status>, now: Instant) -> Vec<NotifyState<'_>> {
        let mut states = Vec::new();
        let faults = status.map(Status::faults).unwrap_or_default();
        if !self.is_ready && self.readiness.observe(status, now) {
            self.is_ready = true;
            states.push(NotifyState::Ready);
        }
        if self.is_ready || self.renewed.is_none_or(|at| now >= at + self.period) {
            self.renewed = Some(now);
            if self.has_watchdog && Probe::Live.passes(&faults) {
                states.push(NotifyState::Watchdog);
            }
            if !self.is_ready && status.is_some_and(|it| it.role == Role::Starting) {
                states.push(NotifyState::ExtendTimeoutUsec(EXTENSION_MICROS));
            }
        }
        let text = match (status, faults.first()) {
            (None, _) => "The broker waits for its network check to pass.",
            (Some(_), Some(worst)) => &worst.text,
            (Some(_), None) => "The broker serves clients.",
        };
        // The text may contain configured names, and a line break would begin another notification.
        let text = text.replace(char::is_control, " ");
        if text != self.text {
            self.text = text;
            states.push(NotifyState::Status(&self.text));
        }
        states
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(role: Role) -> Status {
        Status {
            role,
            ..Status::default()
        }
    }

    /// The names of the notifications for each status, one second apart.
    fn reports<const N: usize>(statuses: [Option<Status>; N]) -> [String; N] {
        let mut service = Service {
            period: PERIOD,
            has_watchdog: true,
            ..Service::default()
        };
        let mut now = Instant::now();
        statuses.map(|status| {
            now += PERIOD;
            let states = service.report(status.as_ref(), now);
            let names = states.iter().map(ToString::to_string);
            Vec::from_iter(names.map(|it| it.split('=').next().unwrap_or_default().to_owned()))
                .join(" ")
        })
    }

    #[test]
    fn a_recovery_extends_the_time_limit_and_a_wait_for_the_network_does_not() {
        let [starting, active] = [Role::Starting, Role::Active].map(|it| Some(status(it)));
        assert_eq!(
            reports([None, starting.clone(), active, starting]),
            [
                "WATCHDOG STATUS",
                "WATCHDOG EXTEND_TIMEOUT_USEC STATUS",
                "READY WATCHDOG STATUS",
                "WATCHDOG STATUS"
            ]
        );
    }

    #[test]
    fn a_passive_broker_without_a_peer_is_ready_after_a_second() {
        let passive = || Some(status(Role::Passive));
        assert_eq!(
            reports([passive(), passive()]),
            ["WATCHDOG STATUS", "READY WATCHDOG"]
        );
    }

    #[test]
    fn only_a_turn_that_does_not_end_starves_the_watchdog() {
        let busy = |seconds| {
            Some(Status {
                turn_busy: Some(Duration::from_secs(seconds)),
                ..status(Role::Active)
            })
        };
        assert_eq!(
            reports([busy(29), busy(30)]),
            ["READY WATCHDOG STATUS", "STATUS"]
        );
    }
}
