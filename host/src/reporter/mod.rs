// SPDX-License-Identifier: Apache-2.0
//! Reports the broker's state to what manages its process: to systemd, to the service script, and to Kubernetes as a label of its pod.
//!
//! Each report has a thread that reads the [`Status`], so it goes on while the broker is stuck or restarts. The threads exist
//! only if the environment asks for them.

mod pod_label;
mod readiness;
mod service_state;
mod start_marker;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hind_system::systemd;
use hind_web::status::{Monitor, Status};
use parking_lot::{Condvar, Mutex};

use pod_label::PodLabel;

/// What the process does.
#[derive(Clone, Default)]
pub enum Stage {
    /// It imports data, or opens its journal.
    #[default]
    Starting,
    /// It waits for its network check to pass.
    AwaitsNetwork,
    /// It runs this broker.
    Running(Arc<dyn Monitor>),
}

/// The reports of one process. Dropping it tells systemd that the process ends.
pub struct Reporter {
    shared: Arc<Shared>,
    service_state: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    stage: Mutex<Stage>,
    has_ended: Mutex<bool>,
    ended: Condvar,
}

impl Reporter {
    /// Starts the reports that `NOTIFY_SOCKET` and the variable `HIND_POD_NAME` ask for.
    ///
    /// # Errors
    /// A variable is invalid, or the system refuses a thread.
    pub fn start(variables: &dyn Fn(&str) -> Option<String>) -> io::Result<Self> {
        let shared = Arc::new(Shared::default());
        let named = |name: &str| thread::Builder::new().name(name.to_owned());
        if let Some(label) = PodLabel::from_variables(variables)? {
            // Not joined: the exit must not wait for a request.
            let shared = Arc::clone(&shared);
            named("hind-pod-label").spawn(move || label.run(&shared))?;
        }
        let service_state = systemd::is_listening().then(|| {
            let shared = Arc::clone(&shared);
            named("hind-notify").spawn(move || service_state::run(&shared))
        });
        Ok(Self {
            service_state: service_state.transpose()?,
            shared,
        })
    }

    /// Deletes the file `marker`, if it exists, when the broker serves clients or stands by.
    ///
    /// # Errors
    /// The system refuses a thread.
    #[doc(hidden)]
    pub fn delete_when_ready(&self, marker: PathBuf) -> io::Result<()> {
        if marker.exists() {
            // Not joined: the exit must not wait for a disk.
            let shared = Arc::clone(&self.shared);
            let thread = thread::Builder::new().name("hind-started".to_owned());
            thread.spawn(move || start_marker::run(&shared, &marker))?;
        }
        Ok(())
    }

    /// The process has reached this stage.
    pub fn enter(&self, stage: Stage) {
        *self.shared.stage.lock() = stage;
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        *self.shared.has_ended.lock() = true;
        self.shared.ended.notify_all();
        if let Some(thread) = self.service_state.take() {
            // A panic has been printed already.
            let _ = thread.join();
        }
    }
}

impl Shared {
    /// `None` while the process waits for the network.
    fn status(&self) -> Option<Status> {
        let stage = self.stage.lock().clone();
        match stage {
            Stage::Starting => Some(Status::default()),
            Stage::AwaitsNetwork => None,
            Stage::Running(monitor) => Some(monitor.status()),
        }
    }

    /// Waits for `period`; false as soon as the process ends.
    fn pause(&self, period: Duration) -> bool {
        let mut has_ended = self.has_ended.lock();
        self.ended.wait_while_for(&mut has_ended, |it| !*it, period);
        !*has_ended
    }
}

impl std::fmt::Debug for Stage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Starting => "Starting",
            Self::AwaitsNetwork => "AwaitsNetwork",
            Self::Running(_) => "Running",
        })
    }
}

impl std::fmt::Debug for Reporter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reporter").finish_non_exhaustive()
    }
}
