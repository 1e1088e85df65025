// SPDX-License-Identifier: Apache-2.0
//! A hosted backup: a second broker in this process, and the thread that starts it again whenever it ends.

use std::fmt;
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hind_config::Settings;
use hind_config::broker::colocated::Placement;
use hind_connections::runtime::turn::Turn;
use hind_ha::status::Phase;
use hind_logging::catalogue::colocation;
use hind_logging::line;
use hind_startup::network::wait_for_network_unless;
use hind_startup::options::{BrokerOptions, News, Watch};
use hind_startup::{assembly, hosted, pairing};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::SettingsSource;
use super::protocol::Condition;
use crate::broker::{Broker, Ending};

/// The pause after a failure. A backup counts as failing until it has run for as long again.
const PAUSE: Duration = Duration::from_secs(5);
/// A suspension ends after this time unless it is renewed, because the primary may have failed and need this backup.
const SUSPENSION: Duration = Duration::from_secs(20);
/// How often the backup looks whether its host has reloaded the configuration.
const RELOAD_PERIOD: Duration = Duration::from_secs(5);

/// A backup that runs until this is dropped, which waits for its orderly stop.
pub(super) struct Hosted {
    /// The address that it announces.
    pub address: String,
    runner: Arc<Runner>,
    thread: Option<JoinHandle<()>>,
}

/// What the host wants of the backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Wanted {
    Running,
    SuspendedUntil(Instant),
    Ended,
}

impl Wanted {
    /// The time that the backup must still stay stopped.
    fn pause(self) -> Duration {
        match self {
            Self::Running => Duration::ZERO,
            Self::SuspendedUntil(until) => until.saturating_duration_since(Instant::now()),
            Self::Ended => Duration::MAX,
        }
    }
}

/// What the thread shares with the host.
struct Runner {
    source: SettingsSource,
    host: Arc<BrokerOptions>,
    placement: Placement,
    wanted: watch::Sender<Wanted>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    is_running: bool,
    failed_at: Option<Instant>,
    turn: Weak<Turn>,
    /// The settings that the running broker was given last.
    settings: Option<Settings>,
}

impl Hosted {
    /// Starts the backup; the error is the reason for a refusal.
    pub fn start(
        source: &SettingsSource,
        host: &Arc<BrokerOptions>,
        placement: Placement,
    ) -> Result<Self, String> {
        let settings = source().hosted_backup(placement.clone())?;
        let runner = Arc::new(Runner {
            source: Arc::clone(source),
            host: Arc::clone(host),
            placement,
            wanted: watch::Sender::new(Wanted::Running),
            state: Mutex::default(),
        });
        let own = Arc::clone(&runner);
        let thread = thread::Builder::new().name("hind-colocated".to_owned());
        let thread = thread.spawn(move || own.run());
        Ok(Self {
            address: pairing::own_address(&settings).map_or_else(String::new, |it| it.to_string()),
            runner,
            thread: Some(thread.map_err(|error| format!("it cannot start a thread: {error}"))?),
        })
    }

    pub fn condition(&self) -> Condition {
        let state = self.runner.state.lock();
        let is_suspended = !self.runner.wanted.borrow().pause().is_zero();
        let has_failed = state.failed_at.is_some_and(|at| at.elapsed() < 2 * PAUSE);
        let has_panicked = self.thread.as_ref().is_none_or(JoinHandle::is_finished);
        match is_suspended {
            true if !state.is_running => Condition::Suspended,
            false if !has_failed && !has_panicked => Condition::Running,
            _ => Condition::Failing,
        }
    }

    /// Stops the backup for [`SUSPENSION`], unless it is active.
    pub fn suspend(&self) {
        let turn = self.runner.state.lock().turn.upgrade();
        if turn.is_none_or(|turn| turn.snapshot.node().phase != Phase::Active) {
            self.want(Wanted::SuspendedUntil(Instant::now() + SUSPENSION));
        }
    }

    pub fn resume(&self) {
        self.want(Wanted::Running);
    }

    /// Begins the stop that a drop waits for.
    pub fn request_stop(&self) {
        self.want(Wanted::Ended);
    }

    fn want(&self, wanted: Wanted) {
        self.runner.wanted.send_replace(wanted);
        self.thread.iter().for_each(|it| it.thread().unpark());
    }
}

impl Drop for Hosted {
    fn drop(&mut self) {
        self.request_stop();
        // A panic is on standard error already.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Runner {
    fn run(self: Arc<Self>) {
        line::label_thread(Some(self.placement.name.as_str().into()));
        let mut cut_off = false;
        while self.wait_until_due() {
            let outcome = self.run_once(cut_off);
            cut_off = outcome == Ok(Ending::CutOff);
            let mut state = self.state.lock();
            state.is_running = false;
            if let Err(cause) = outcome {
                state.failed_at = Some(Instant::now());
                colocation::BACKUP_FAILED.log(format!(
                    "The colocated backup of {} has failed: {cause}. It is started again in {PAUSE:?}; remove the cause.",
                    self.placement.primary
                ));
            }
        }
    }

    /// Waits for the end of a suspension and of the pause after a failure. Returns `false` if the backup is to end.
    fn wait_until_due(&self) -> bool {
        loop {
            let mut state = self.state.lock();
            let wanted = *self.wanted.borrow();
            let since_failure = state.failed_at.map_or(PAUSE, |at| at.elapsed());
            let pause = wanted.pause().max(PAUSE.saturating_sub(since_failure));
            state.is_running = pause.is_zero();
            if wanted == Wanted::Ended || state.is_running {
                return state.is_running;
            }
            drop(state);
            thread::park_timeout(pause);
        }
    }

    async fn until_unwanted(&self) {
        let mut wanted = self.wanted.subscribe();
        // The sender lives as long as `self`.
        let _ = wanted.wait_for(|it| !it.pause().is_zero()).await;
    }

    /// One run of the broker; the error is the cause of its failure.
    fn run_once(self: &Arc<Self>, cut_off: bool) -> Result<Ending, String> {
        let settings = (self.source)().hosted_backup(self.placement.clone())?;
        let mut options = hosted::options(&settings, &self.host).map_err(|it| it.to_string())?;
        options.watches.push(Arc::<Self>::clone(self));
        let may_start = wait_for_network_unless(&options, cut_off, self.until_unwanted());
        if !may_start.map_err(|it| it.to_string())? {
            return Ok(Ending::Stopped);
        }
        let node = assembly::node(&settings).map_err(|it| it.to_string())?;
        let scales_down = settings.acceptors.is_empty();
        self.state.lock().settings = Some(settings.clone());
        let broker =
            Broker::start_with(options, node, Some(&settings)).map_err(|it| it.to_string())?;
        self.state.lock().turn = Arc::downgrade(broker.turn());
        let mut serves = broker.context().serves.subscribe();
        let mut is_stranded = false;
        let stop = async {
            tokio::select! {
                () = self.until_unwanted() => {}
                // Another backup would serve its messages now, but this one has no acceptors.
                Ok(_) = serves.wait_for(|it| *it), if scales_down => is_stranded = true,
            }
        };
        match broker.serve_until(stop, |_| {}) {
            (Ending::Failed | Ending::Killed, cause) => {
                Err(cause.unwrap_or_else(|| "see the lines before this one".to_owned()))
            }
            _ if is_stranded => Err("its scale-down is incomplete".to_owned()),
            (ending, _) => Ok(ending),
        }
    }
}

/// Passes the host's reloaded configuration on to the backup.
impl Watch for Runner {
    fn period(&self) -> Duration {
        RELOAD_PERIOD
    }

    fn look(&self) -> Option<News> {
        let settings = (self.source)().hosted_backup(self.placement.clone()).ok()?;
        let known = &mut self.state.lock().settings;
        let is_new = known.as_ref() != Some(&settings);
        is_new.then(|| assembly::configuration_input(known.insert(settings)).into())
    }
}

impl fmt::Debug for Runner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Runner");
        fields.field("placement", &self.placement);
        fields.finish_non_exhaustive()
    }
}
