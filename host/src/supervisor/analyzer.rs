// SPDX-License-Identifier: Apache-2.0
//! The critical analyzer: logs, stops or halts a broker whose node, journal or data directory is stuck (`critical-analyzer`).
//!
//! It has a thread of its own, because a stuck component may block all workers.

use std::io;
use std::process;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use hind_config::broker::core::{CriticalAnalyzer, CriticalAnalyzerPolicy};
use hind_connections::runtime::turn::Turn;
use hind_ha::input::Input;
use hind_logging::catalogue::server;
use hind_logging::log;
use hind_startup::disks::Disks;
use hind_system::descriptors;
use tokio::sync::{mpsc, watch};

use super::Ending;

#[doc(hidden)]
pub use crate::compat::analyzer::*;

/// The exit status of a halt, as in Artemis.
const HALT_STATUS: i32 = 70;

/// The components that the analyzer monitors, and its means to stop the broker.
#[derive(Debug)]
pub struct Monitored {
    pub turn: Weak<Turn>,
    pub disks: Weak<Disks>,
    /// Whether clients are served. Until then, loading the journal may legitimately take long.
    pub serves: watch::Receiver<bool>,
    /// Stops the broker in order.
    pub stop: mpsc::UnboundedSender<()>,
}

/// Starts the analyzer's thread, which runs until the broker is dropped.
///
/// # Errors
/// The thread cannot be started.
pub fn start(settings: &CriticalAnalyzer, monitored: Monitored) -> io::Result<()> {
    let CriticalAnalyzer {
        check_period,
        policy,
        ..
    } = *settings;
    let mut detector = StallDetector::new(settings.timeout);
    let monitor = move || {
        let mut has_reported = false;
        loop {
            thread::sleep(check_period);
            let Some(busy) = monitored.busy() else { return };
            let Some(component) = detector.check(busy) else {
                has_reported = false;
                continue;
            };
            match policy {
                CriticalAnalyzerPolicy::Log if has_reported => {}
                CriticalAnalyzerPolicy::Log => {
                    server::UNRESPONSIVE
                        .log(format!("The component {component} is not responsive"));
                }
                CriticalAnalyzerPolicy::Shutdown if !has_reported => {
                    server::STOPPING_UNRESPONSIVE.log(format!(
                        "The broker is stopped, as the component {component} is not responsive"
                    ));
                    // The supervisor may have ended already.
                    let _ = monitored.stop.send(());
                }
                // Also if the orderly stop has not completed by the next check.
                CriticalAnalyzerPolicy::Halt | CriticalAnalyzerPolicy::Shutdown => {
                    server::HALTED.log(format!(
                        "The process is killed, as the component {component} is not responsive"
                    ));
                    halt();
                }
            }
            has_reported = true;
        }
    };
    let thread = thread::Builder::new().name("hind-analyzer".to_owned());
    thread.stack_size(128 * 1024).spawn(monitor).map(drop)
}

/// Ends the process, also for the peer and the clients if a thread hangs on the disk.
fn halt() -> ! {
    /// The failover waits for this.
    const LOG_WAIT: Duration = Duration::from_millis(250);
    log::flush(LOG_WAIT);
    descriptors::shut_down_sockets();
    process::exit(HALT_STATUS)
}

/// Runs a supervisor. If the analyzer asks for a stop meanwhile, passes that on to `stop`, and makes the ending a failure: a
/// service manager then starts the broker again, and a shared store is not reserved for the primary.
pub(crate) async fn fail_after_stall(
    supervisor: impl Future<Output = Ending>,
    mut stalls: mpsc::UnboundedReceiver<()>,
    stop: mpsc::UnboundedSender<()>,
    turn: Arc<Turn>,
) -> Ending {
    let mut supervisor = std::pin::pin!(supervisor);
    tokio::select! {
        biased;
        Some(()) = stalls.recv() => {}
        ending = &mut supervisor => return ending,
    }
    turn.submit(Input::FailoverOnShutdown);
    // The supervisor has the receiver until it ends.
    let _ = stop.send(());
    match supervisor.await {
        Ending::Killed => Ending::Killed,
        _ => Ending::Failed,
    }
}

type Busy = [(&'static str, Option<Duration>); 3];

impl Monitored {
    /// How long each component has been busy with one operation; `None` when the broker is gone.
    fn busy(&self) -> Option<Busy> {
        let (turn, disks): (Arc<Turn>, Arc<Disks>) = (self.turn.upgrade()?, self.disks.upgrade()?);
        let (node, journal) = match *self.serves.borrow() {
            true => (turn.running_for(), disks.busy_for()),
            false => (None, None),
        };
        // A single call to the disk is short during a recovery too.
        let disk = disks.activity.oldest().map(|wait| wait.age);
        Some([("node", node), ("journal", journal), ("disk", disk)])
    }
}

/// Reports a component that exceeds the timeout at two checks in a row. One is not enough: after the machine was suspended,
/// every component is late once.
struct StallDetector {
    timeout: Duration,
    late: Option<&'static str>,
}

impl StallDetector {
    fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            late: None,
        }
    }

    fn check(&mut self, busy: Busy) -> Option<&'static str> {
        let is_late = |time: Option<Duration>| time.is_some_and(|time| time >= self.timeout);
        let late = busy.into_iter().find(|(_, time)| is_late(*time));
        let late = late.map(|(component, _)| component);
        let before = std::mem::replace(&mut self.late, late);
        late.filter(|_| late == before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_component_that_is_late_twice_in_a_row_is_stuck() {
        let mut detector = StallDetector::new(Duration::from_secs(2));
        let mut check = |node, journal| {
            let seconds = |time: Option<u64>| time.map(Duration::from_secs);
            detector.check([
                ("node", seconds(node)),
                ("journal", seconds(journal)),
                ("disk", None),
            ])
        };
        assert_eq!(check(None, Some(1)), None);
        assert_eq!(check(None, Some(9)), None);
        assert_eq!(check(None, None), None);
        assert_eq!(check(None, Some(2)), None);
        assert_eq!(check(None, Some(3)), Some("journal"));
        assert_eq!(check(Some(2), Some(4)), None);
        assert_eq!(check(Some(3), None), Some("node"));
    }
}
