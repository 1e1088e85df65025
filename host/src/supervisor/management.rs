// SPDX-License-Identifier: Apache-2.0
//! The host's part of management: operations on files, logins and keys, reloads, and the state that attributes show.

use std::io;
use std::sync::{Arc, Weak};

use hind_connections::acceptor::tls;
use hind_connections::connection::SharedContext;
use hind_connections::deferred::{DeferredEffect, DeferredEffects};
use hind_connections::login::LoginChecker;
use hind_engine::management::host::{HostAnswer, HostRequest, HostState};
use hind_ha::input::Input;
use hind_model::id::Ticket;
use hind_model::json::Json;
use hind_startup::options::{BrokerOptions, InstanceFiles, News, Watch};
use hind_system::blocking::{CallQueue, DEADLINE};

use super::Supervisor;

/// The result of an operation, and the configuration that it has reloaded.
type Done = Result<(Json, Option<News>), String>;

impl Supervisor {
    /// Starts an operation. Its answer comes back as [`DeferredEffect::Managed`], after the effects of a reload.
    pub(super) fn manage(&mut self, ticket: Ticket, request: HostRequest) {
        let instance = self.options.instance.clone();
        let web = self.options.web_server.clone();
        match request {
            HostRequest::ClearLoginCache => {
                self.login_checkers().iter().for_each(|it| it.clear_cache());
                web.iter().for_each(|it| it.clear_login_cache());
                self.answer(ticket, Ok(Json::Null));
            }
            HostRequest::Broadcast(name, is_started) => {
                self.context.peers.broadcasts.switch(name, is_started);
                self.answer(ticket, Ok(Json::Null));
            }
            HostRequest::ConnectionRouter(name, request) => {
                let (routers, deferred) = (Arc::clone(&self.routers), Arc::clone(&self.deferred));
                tokio::spawn(async move {
                    let answer = routers.manage(&name, request).await;
                    deferred.put(DeferredEffect::Managed(ticket, answer));
                });
            }
            HostRequest::ReloadAcceptor(name) => {
                let Some(keys) = self.acceptors.keys_of(&name) else {
                    return self.answer(ticket, Ok(Json::Null));
                };
                self.in_queue(tls::calls(&name, &keys), ticket, move || {
                    tls::reload(&name, &keys).map(|()| (Json::Null, None))
                });
            }
            HostRequest::WebServer(request) => {
                let calls = CallQueue::shared(
                    "the web server".to_owned(),
                    "It can be neither started nor stopped meanwhile.",
                );
                self.in_queue(calls, ticket, move || {
                    let web = web.ok_or("AMQ229241: Embedded web server not found")?;
                    web.operate(request).map(|()| (Json::Null, None))
                });
            }
            HostRequest::Users(request) => {
                let checkers = self.login_checkers();
                self.in_background(ticket, move || {
                    let result = files(instance)?.users(request)?;
                    // The state that precedes the answer is to show the new files.
                    checkers.iter().for_each(|it| it.reload_users());
                    Ok((result, None))
                });
            }
            HostRequest::ExamineFiles => self.in_background(ticket, move || {
                files(instance)?.examine();
                Ok((Json::Null, None))
            }),
            HostRequest::ReloadConfiguration => {
                self.in_background(ticket, move || {
                    Ok((Json::Null, Some(files(instance)?.reload()?)))
                });
            }
            HostRequest::ExportConfiguration => {
                self.in_background(ticket, move || {
                    files(instance)?.export().map(|()| (Json::Null, None))
                });
            }
        }
    }

    /// Applies the rate limits and the connection routers of a reloaded configuration.
    pub(super) fn reload_own_settings(&self) {
        let instance = self.options.instance.as_ref();
        if let Some(rates) = instance.and_then(|it| it.rate_limits()) {
            self.context.configure_rates(&rates);
        }
        if let Some(is_strict) = instance.and_then(|it| it.is_login_throttle_strict()) {
            self.context.throttle.set_strict(is_strict);
        }
        if let Some(routers) = instance.and_then(|it| it.connection_routers()) {
            self.routers.configure(&routers);
        }
    }

    /// Passes an answer to the node, after the state that the operation has changed.
    pub(super) fn answer(&mut self, ticket: Ticket, answer: HostAnswer) {
        self.report_state();
        let answer = Box::new(answer);
        self.context.turn.submit(Input::Managed(ticket, answer));
    }

    /// Reports the host's state to the node, if it has changed.
    pub(super) fn report_state(&mut self) {
        let (checkers, instance) = (self.login_checkers(), self.options.instance.as_ref());
        let web = self.options.web_server.as_ref();
        let mut state = HostState {
            is_web_server_started: web.is_some_and(|it| it.is_started()),
            cached_logins: checkers.iter().map(|it| it.cached_logins()).sum(),
            properties_files: instance
                .map(|it| it.properties_status())
                .unwrap_or_default(),
            user_files: Vec::new(),
        };
        for file in checkers.iter().flat_map(|it| it.user_files()) {
            if state.user_files.iter().all(|(name, _)| *name != file.name) {
                let status = Json::object([
                    ("reloadTime", file.loaded.to_string().into()),
                    ("Alder32", file.checksum.to_string().into()),
                ]);
                state.user_files.push((file.name, status));
            }
        }
        if let Some(report) = instance.and_then(|it| it.report())
            && self
                .reported_files
                .as_ref()
                .is_none_or(|it| !Arc::ptr_eq(it, &report))
        {
            self.reported_files = Some(Arc::clone(&report));
            self.context.turn.submit(Input::Files(report));
        }
        if self.reported.as_ref() != Some(&state) {
            self.reported = Some(state.clone());
            self.context.turn.submit(Input::HostState(Box::new(state)));
        }
        self.report_certificates();
        let findings = self.monitor.findings();
        if self.reported_findings != findings {
            self.reported_findings.clone_from(&findings);
            self.context
                .turn
                .submit(Input::Findings(Box::new(findings)));
        }
        let throttling = self.context.throttling();
        if self.reported_throttling != throttling {
            self.reported_throttling.clone_from(&throttling);
            self.context
                .turn
                .submit(Input::Throttling(Box::new(throttling)));
        }
    }

    /// The broker's checker and those of the acceptors' security domains, each once.
    fn login_checkers(&self) -> Vec<Arc<LoginChecker>> {
        let mut all = vec![Arc::clone(&self.context.login)];
        for checker in self.acceptors.login_checkers() {
            if !all.iter().any(|known| Arc::ptr_eq(known, checker)) {
                all.push(Arc::clone(checker));
            }
        }
        all
    }

    fn in_background(&self, ticket: Ticket, work: impl FnOnce() -> Done + Send + 'static) {
        self.in_queue(self.context.files.clone(), ticket, work);
    }

    fn in_queue(
        &self,
        calls: CallQueue,
        ticket: Ticket,
        work: impl FnOnce() -> Done + Send + 'static,
    ) {
        let (context, deferred) = (Arc::downgrade(&self.context), Arc::clone(&self.deferred));
        let effects = Arc::clone(&deferred);
        // A reload that outlasts its caller is applied all the same.
        let work = move || {
            let (result, news) = work()?;
            apply(news, &context, &effects);
            Ok(result)
        };
        tokio::spawn(async move {
            let answer = calls.call(DEADLINE, work).await;
            let answer = answer.unwrap_or_else(|error| Err(failure(&error)));
            deferred.put(DeferredEffect::Managed(ticket, answer));
        });
    }
}

fn failure(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::TimedOut => {
            format!("The operation has timed out, and may still take effect: {error}")
        }
        _ => format!("The operation has failed: {error}"),
    }
}

fn files(instance: Option<Arc<dyn InstanceFiles>>) -> Result<Arc<dyn InstanceFiles>, String> {
    instance.ok_or_else(|| {
        "This broker is embedded in a program and has no configuration files".to_owned()
    })
}

/// The queue of the polls and of the operations on an instance's files, which must run one at a time.
pub(crate) fn configuration_calls(options: &BrokerOptions) -> CallQueue {
    let consequence = "The broker keeps its configuration. Reloads wait, and operations on those files fail meanwhile.";
    let subject = match &options.marker_directory {
        Some(etc) => format!("the configuration files in {}", etc.display()),
        None => format!("the configuration files of {}", options.name),
    };
    match options.instance {
        Some(_) => CallQueue::shared(subject, consequence),
        None => CallQueue::new(subject, consequence),
    }
}

/// Polls a resource for changes, and applies them. Never ends.
pub(crate) async fn poll_for_changes(
    watch: Arc<dyn Watch>,
    instance: Option<Arc<dyn InstanceFiles>>,
    context: Arc<SharedContext>,
    deferred: Arc<DeferredEffects>,
) {
    let (calls, context) = (context.files.clone(), Arc::downgrade(&context));
    let watched = Arc::clone(&watch);
    let poll = Arc::new(move || {
        let report = || instance.as_ref().and_then(|it| it.report());
        let before = report();
        apply(watched.look(), &context, &deferred);
        // `hind why` must know of a failed reload as soon as the log does, and not only after the supervisor's next round.
        if let (Some(before), Some(after), Some(context)) = (before, report(), context.upgrade())
            && !Arc::ptr_eq(&before, &after)
        {
            context.turn.submit(Input::Files(after));
        }
    });
    loop {
        tokio::time::sleep(watch.period()).await;
        let poll = Arc::clone(&poll);
        // A panic is reported by the panic hook, and changes nothing.
        let _ = calls.run(move || poll()).await;
    }
}

/// A call that hangs does not keep the broker in memory.
fn apply(news: Option<News>, context: &Weak<SharedContext>, deferred: &DeferredEffects) {
    if let (Some(news), Some(context)) = (news, context.upgrade()) {
        context.turn.submit(news.input);
        deferred.put(DeferredEffect::Rebuild(news.gone, news.come));
    }
}
