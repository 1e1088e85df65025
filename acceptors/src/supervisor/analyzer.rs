// SPDX-License-Identifier: Apache-2.0
//! The critical analyzer: what is done about a broker that has been busy with one thing for minutes (`critical-analyzer`).
//!
//! It has a thread of its own, because whatever it looks for may keep all workers.

use std::io;
use std::process;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use hind_config::broker::core::{CriticalAnalyzer, CriticalAnalyzerPolicy};
use tokio::sync::{mpsc, watch};

use crate::logging::lines::Line;
use crate::runtime::turn::Turn;
use crate::startup::disks::Disks;

/// How a process ends that halts itself, as Artemis does.
const HALTED: i32 = 70;

/// What it looks at, and whom it tells.
#[derive(Debug)]
pub struct Ward {
    pub turn: Weak<Turn>,
    pub disks: Weak<Disks>,
    /// Whether clients are served. A broker that only begins to may read its journal for long.
    pub serves: watch::Receiver<bool>,
    /// Stops the broker in order.
    pub stop: mpsc::UnboundedSender<()>,
}

/// Looks on until the broker is gone.
///
/// # Errors
/// The thread cannot be started.
pub fn start(settings: &CriticalAnalyzer, ward: Ward) -> io::Result<()> {
    let CriticalAnalyzer {
        check_period,
        policy,
        ..
    } = *settings;
    let mut suspicion = Suspicion::new(settings.timeout);
    let look_on = move || {
        let mut said = false;
        loop {
            thread::sleep(check_period);
            let Some(busy) = ward.busy() else { return };
            let Some(part) = suspicion.look(busy) else {
                said = false;
                continue;
            };
            match policy {
                CriticalAnalyzerPolicy::Log if said => {}
                CriticalAnalyzerPolicy::Log => {
                    say(format!("AMQ224081: The component {part} is not responsive"));
                }
                CriticalAnalyzerPolicy::Shutdown if !said => {
                    say(format!(
                        "AMQ224080: The broker is stopped, as the component {part} is not responsive"
                    ));
                    // Whoever would hear it may be gone.
                    let _ = ward.stop.send(());
                }
                // Also if an orderly stop has come to nothing.
                CriticalAnalyzerPolicy::Halt | CriticalAnalyzerPolicy::Shutdown => {
                    say(format!(
                        "AMQ224079: The process is killed, as the component {part} is not responsive"
                    ));
                    process::exit(HALTED);
                }
            }
            said = true;
        }
    };
    let thread = thread::Builder::new().name("hind-analyzer".to_owned());
    thread.stack_size(128 * 1024).spawn(look_on).map(drop)
}

fn say(text: String) {
    Line::server_error(text).say();
}

type Busy = [(&'static str, Option<Duration>); 2];

impl Ward {
    /// For how long each part has been busy with one thing; `None` when the broker is gone.
    fn busy(&self) -> Option<Busy> {
        let (turn, disks): (Arc<Turn>, Arc<Disks>) = (self.turn.upgrade()?, self.disks.upgrade()?);
        Some(match *self.serves.borrow() {
            true => [("node", turn.running_for()), ("journal", disks.busy_for())],
            false => [("node", None), ("journal", None)],
        })
    }
}

/// A part is stuck that is found late twice in a row: after a machine has slept, everything is late once.
struct Suspicion {
    timeout: Duration,
    late: Option<&'static str>,
}

impl Suspicion {
    fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            late: None,
        }
    }

    fn look(&mut self, busy: Busy) -> Option<&'static str> {
        let is_late = |time: Option<Duration>| time.is_some_and(|time| time >= self.timeout);
        let late = busy.into_iter().find(|(_, time)| is_late(*time));
        let late = late.map(|(part, _)| part);
        let before = std::mem::replace(&mut self.late, late);
        late.filter(|_| late == before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_stuck_that_is_late_twice_in_a_row() {
        let mut suspicion = Suspicion::new(Duration::from_secs(2));
        let mut look = |node, journal| {
            let seconds = |time: Option<u64>| time.map(Duration::from_secs);
            suspicion.look([("node", seconds(node)), ("journal", seconds(journal))])
        };
        assert_eq!(look(None, Some(1)), None);
        assert_eq!(look(None, Some(9)), None);
        assert_eq!(look(None, None), None);
        assert_eq!(look(None, Some(2)), None);
        assert_eq!(look(None, Some(3)), Some("journal"));
        assert_eq!(look(Some(2), Some(4)), None);
        assert_eq!(look(Some(3), None), Some("node"));
    }
}
