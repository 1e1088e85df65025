// SPDX-License-Identifier: Apache-2.0
//! The web server's main task: it opens and closes the bindings, and logs their addresses.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hind_config::security::bootstrap::web::AppKind;
use hind_logging::catalogue::web;
use hind_logging::line::Line;
use hind_startup::options::WebRequest;
use hind_web::broker::Pending;
use hind_web::console::SAMPLE_PERIOD;
use hind_web::site::Site;
use hind_web::status::{Monitor, Role};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::attached::Attached;
use super::connection::Shared;
use super::control::{Command, Control};
use super::listener::Listener;
use super::request_log::RequestLogger;
use super::throttle::Throttle;
use super::{WebOptions, body};

/// How often a binding that has failed is tried again.
const RETRY_PERIOD: Duration = Duration::from_secs(5);
/// How often the broker's role is checked while a binding depends on it.
const ROLE_PERIOD: Duration = Duration::from_millis(250);

pub(super) struct Server {
    options: WebOptions,
    shared: Arc<Shared>,
    control: Arc<Control>,
    /// One place for each binding, empty while it has failed. No places while the server is stopped.
    listeners: Vec<Option<Listener>>,
    /// The bindings, by index, whose address a broker of a pair has found unavailable. The peer may have the same, so they
    /// are open only while this broker is active.
    contended: BTreeSet<usize>,
    /// The rounds for which such a binding has failed although the broker is active.
    failed_rounds: u128,
    broker: Arc<Attached>,
    is_announced: bool,
}

impl Server {
    pub fn new(options: WebOptions, broker: Arc<Attached>, control: Arc<Control>) -> Self {
        if let Some(reason) = options.site.access.why_closed() {
            web::ACCESS_CLOSED.log(format!(
                "Cannot read the access rules: {reason}. Jolokia and the console deny every request; correct the file and \
                 restart the broker."
            ));
        }
        let shared = Shared {
            site: Site::new(options.site.clone(), broker.clone(), broker.clone()),
            logins: Arc::clone(&control.logins),
            throttle: Arc::new(Throttle::new(Arc::clone(&control.throttle))),
            connections: Arc::default(),
            body_budget: Semaphore::new(body::BUDGET_BYTES),
            header_bytes_max: options.web.header_bytes_max,
            request_log: options
                .web
                .request_log
                .clone()
                .and_then(RequestLogger::start),
            quota: Default::default(),
        };
        Self {
            options,
            shared: Arc::new(shared),
            control,
            listeners: Vec::new(),
            contended: BTreeSet::new(),
            failed_rounds: 0,
            broker,
            is_announced: false,
        }
    }

    pub async fn run(mut self, mut commands: mpsc::UnboundedReceiver<Command>) {
        tokio::spawn(tick(Arc::clone(&self.shared)));
        // The failures are logged, and no caller waits for them.
        let _ = self.start().await;
        let mut announcement: Option<Pending<'static, bool>> = None;
        loop {
            tokio::select! {
                command = commands.recv() => match command {
                    Some(Command::Announce(due)) => announcement = (!self.is_announced).then_some(due),
                    Some(Command::Operate(request, result)) => drop(result.send(self.operate(request).await)),
                    Some(Command::End) | None => return,
                },
                Some(is_due) = async { Some(announcement.as_mut()?.await) } => {
                    announcement = None;
                    self.is_announced = is_due;
                    self.announce();
                }
                () = sleep(ROLE_PERIOD), if !self.contended.is_empty() => self.follow_role().await,
                () = sleep(RETRY_PERIOD), if self.listeners.iter().any(Option::is_none) => drop(self.open().await),
            }
        }
    }

    async fn operate(&mut self, request: WebRequest) -> Result<(), String> {
        if request != WebRequest::Start && !self.listeners.is_empty() {
            web::STOPPING.log("Stopping embedded web server");
            for listener in self.listeners.drain(..).flatten() {
                listener.close().await;
            }
            self.control.is_started.store(false, Ordering::Relaxed);
            web::STOPPED.log("Stopped embedded web server");
        }
        match request {
            WebRequest::Start | WebRequest::Restart => self.start().await,
            WebRequest::Stop => Ok(()),
        }
    }

    /// Opens the bindings, and logs those that fail. The error describes them too.
    async fn start(&mut self) -> Result<(), String> {
        if self.listeners.is_empty() && self.is_announced {
            web::STARTING.log("Starting embedded web server");
        }
        self.listeners
            .resize_with(self.options.web.bindings.len(), || None);
        let failures = self.open().await;
        log_failures(&failures);
        if failures.is_empty() {
            Ok(())
        } else {
            Err(failures.join(" "))
        }
    }

    /// Opens the contended bindings on an active broker, and closes them on any other.
    async fn follow_role(&mut self) {
        let is_active = self.is_active();
        for index in self.contended.iter().filter(|_| !is_active) {
            if let Some(listener) = self.listeners.get_mut(*index).and_then(Option::take) {
                listener.close().await;
            }
        }
        let failures = self.open().await;
        self.failed_rounds = match is_active && !failures.is_empty() {
            true => self.failed_rounds + 1,
            false => 0,
        };
        // The former active broker has had the time to close its port.
        if self.failed_rounds == RETRY_PERIOD.as_millis() / ROLE_PERIOD.as_millis() {
            log_failures(&failures);
        }
    }

    fn is_active(&self) -> bool {
        self.broker.status().role == Role::Active
    }

    /// Opens the bindings that are not open and are due, and returns the failures.
    async fn open(&mut self) -> Vec<String> {
        let (mut has_opened, mut failures) = (false, Vec::new());
        let waits = self.options.may_be_passive && !self.is_active();
        let places = self.options.web.bindings.iter().zip(&mut self.listeners);
        for (index, (binding, place)) in places.enumerate() {
            if place.is_some() || waits && self.contended.contains(&index) {
                continue;
            }
            match Listener::open(binding, &self.options, &self.shared).await {
                Ok(listener) => (*place, has_opened) = (Some(listener), true),
                Err(error) if waits && is_unavailable(&error) => {
                    self.contended.insert(index);
                    Line::server_info(format!(
                        "Cannot bind the web server to {}:{}: {error}. The broker binds it when it becomes active.",
                        binding.host, binding.port
                    ))
                    .log();
                }
                Err(error) => failures.push(format!(
                    "Cannot start the web server at {}:{}: {error}.",
                    binding.host, binding.port
                )),
            }
        }
        let open = self.listeners.iter().flatten();
        *self.control.keys.lock() =
            Vec::from_iter(open.filter_map(|it| Some((it.url.clone(), it.keys.clone()?))));
        let is_started = self.listeners.iter().any(Option::is_some);
        self.control.is_started.store(is_started, Ordering::Relaxed);
        if has_opened {
            self.announce();
        }
        failures
    }

    fn announce(&self) {
        if !self.is_announced {
            return;
        }
        let (mut servers, mut agents, mut consoles) = (Vec::new(), Vec::new(), Vec::new());
        for (binding, listener) in self.options.web.bindings.iter().zip(&self.listeners) {
            let Some(Listener { url, .. }) = listener else {
                continue;
            };
            servers.push(url.clone());
            for app in &binding.apps {
                let url = format!("{url}{}", app.path);
                match app.kind {
                    AppKind::Console => {
                        agents.push(format!("{url}/jolokia"));
                        consoles.push(url);
                    }
                    AppKind::Jolokia => agents.push(url),
                    AppKind::Metrics => {}
                }
            }
        }
        for (entry, text, urls) in [
            (web::STARTED, "HTTP Server started at", servers),
            (
                web::JOLOKIA_AVAILABLE,
                "Artemis Jolokia REST API available at",
                agents,
            ),
            (
                web::CONSOLE_AVAILABLE,
                "Artemis Console available at",
                consoles,
            ),
        ] {
            if !urls.is_empty() {
                entry.log(format!("{text} {}", urls.join(", ")));
            }
        }
    }
}

fn is_unavailable(error: &io::Error) -> bool {
    use io::ErrorKind::{AddrInUse, AddrNotAvailable};
    matches!(error.kind(), AddrInUse | AddrNotAvailable)
}

fn log_failures(failures: &[String]) {
    for failure in failures {
        web::BINDING_FAILED.log(format!(
            "{failure} The broker continues without this binding and keeps trying; free the port, or correct <web> in \
             bootstrap.xml."
        ));
    }
}

async fn tick(shared: Arc<Shared>) {
    let mut period = interval(SAMPLE_PERIOD);
    period.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        period.tick().await;
        shared.site.tick(Instant::now()).await;
    }
}
