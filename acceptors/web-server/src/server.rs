// SPDX-License-Identifier: Apache-2.0
//! The web server's main task: it opens and closes the bindings, and logs their addresses.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hind_config::security::bootstrap::web::AppKind;
use hind_logging::catalogue::web;
use hind_startup::options::WebRequest;
use hind_web::broker::Pending;
use hind_web::console::SAMPLE_PERIOD;
use hind_web::site::Site;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::attached::Attached;
use super::connection::Shared;
use super::control::{Command, Control};
use super::listener::Listener;
use super::request_log::RequestLogger;
use super::{WebOptions, body};

/// How often a binding that has failed is tried again.
const RETRY_PERIOD: Duration = Duration::from_secs(5);

pub(super) struct Server {
    options: WebOptions,
    shared: Arc<Shared>,
    control: Arc<Control>,
    /// One place for each binding, empty while it has failed. No places while the server is stopped.
    listeners: Vec<Option<Listener>>,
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
            site: Site::new(options.site.clone(), broker.clone(), broker),
            logins: Arc::clone(&control.logins),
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
            is_announced: false,
        }
    }

    pub async fn run(mut self, mut commands: mpsc::UnboundedReceiver<Command>) {
        tokio::spawn(tick(Arc::clone(&self.shared)));
        // The failures are logged, and no caller waits for them.
        let _ = self.start();
        let mut announcement: Option<Pending<'static, bool>> = None;
        loop {
            tokio::select! {
                command = commands.recv() => match command {
                    Some(Command::Announce(due)) => announcement = Some(due).filter(|_| !self.is_announced),
                    Some(Command::Operate(request, result)) => drop(result.send(self.operate(request).await)),
                    Some(Command::End) | None => return,
                },
                Some(is_due) = async { Some(announcement.as_mut()?.await) } => {
                    announcement = None;
                    self.is_announced = is_due;
                    self.announce();
                }
                () = sleep(RETRY_PERIOD), if self.listeners.iter().any(Option::is_none) => drop(self.open()),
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
            WebRequest::Start | WebRequest::Restart => self.start(),
            WebRequest::Stop => Ok(()),
        }
    }

    /// Opens the bindings, and logs those that fail. The error describes them too.
    fn start(&mut self) -> Result<(), String> {
        if self.listeners.is_empty() && self.is_announced {
            web::STARTING.log("Starting embedded web server");
        }
        self.listeners
            .resize_with(self.options.web.bindings.len(), || None);
        let failures = self.open();
        for failure in &failures {
            web::BINDING_FAILED.log(format!(
                "{failure} The broker continues without this binding and keeps trying; free the port, or correct <web> in \
                 bootstrap.xml."
            ));
        }
        if failures.is_empty() {
            Ok(())
        } else {
            Err(failures.join(" "))
        }
    }

    /// Opens the bindings that are not open, and returns the failures.
    fn open(&mut self) -> Vec<String> {
        let (mut has_opened, mut failures) = (false, Vec::new());
        let places = self.options.web.bindings.iter().zip(&mut self.listeners);
        for (binding, place) in places.filter(|(_, place)| place.is_none()) {
            match Listener::open(binding, &self.options, &self.shared) {
                Ok(listener) => (*place, has_opened) = (Some(listener), true),
                Err(error) => failures.push(format!(
                    "Cannot start the web server at {}:{}: {error}.",
                    binding.host, binding.port
                )),
            }
        }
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

async fn tick(shared: Arc<Shared>) {
    let mut period = interval(SAMPLE_PERIOD);
    period.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        period.tick().await;
        shared.site.tick(Instant::now()).await;
    }
}
