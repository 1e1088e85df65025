// SPDX-License-Identifier: Apache-2.0
//! A client of an acceptor that has a router: its protocol machine, and the router's decision between login and session.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_connections::connection::routing::{Routing, Source};
use hind_core::outgoing::readiness::CLIENT_ID_PREFIX;
use hind_logging::catalogue::Entry;
use hind_logging::catalogue::connection_routers::{NOT_FOUND, NOT_ROUTED, ROUTED};
use hind_model::event::Event;
use hind_model::protocol::routing::{Arrival, Verdict};
use hind_model::protocol::{Close, Connection, Outbound, PeerViolation};
use hind_model::security::login::{LoginExpiry, LoginStage, Proof};
use hind_model::text::shortened;
use hind_model::time::{Instant, Now};

use crate::deployment::{ConnectionRouters, RETRY_PERIOD};
use crate::key::Client;

/// How long a redirected client may take to close its connection.
const LINGER: Duration = Duration::from_secs(5);
/// The limit of log lines a minute for each router and kind of verdict.
const LINES_PER_MINUTE: u32 = 100;

impl ConnectionRouters {
    /// Makes the acceptors that have a `router` parameter ask these routers.
    pub fn attach(self: &Arc<Self>) {
        // The context must not keep its own holder alive.
        let routers = Arc::downgrade(self);
        let wrap = move |name: &str,
                         source: Source,
                         mut machine: Box<dyn Connection>|
              -> Box<dyn Connection> {
            let (Some(routers), Some(routable)) = (routers.upgrade(), machine.routable()) else {
                return machine;
            };
            routable.enable_routing();
            let client = RoutedClient {
                routers,
                router: name.to_owned(),
                source,
                accepted: None,
            };
            Box::new(Routed {
                machine,
                client,
                state: State::Idle,
            })
        };
        // It is called once for each broker.
        let _ = self.context.routing.set(Routing(Box::new(wrap)));
    }
}

/// A protocol machine that asks a router after each login. It passes everything else through.
#[derive(Debug)]
struct Routed {
    machine: Box<dyn Connection>,
    client: RoutedClient,
    state: State,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// Ended by a login.
    Idle,
    /// Ended by a verdict, for which the router is asked again at `retry`.
    Waiting { arrived: Instant, retry: Instant },
    /// Ended by the client's close, or at this time.
    Redirected(Instant),
}

#[derive(Debug)]
struct RoutedClient {
    routers: Arc<ConnectionRouters>,
    router: String,
    source: Source,
    /// The key with which it was last accepted. Core logs in for each session, and round robin must not move the second one.
    accepted: Option<String>,
}

impl RoutedClient {
    /// `None`: it has to wait.
    fn verdict(&mut self, arrival: Arrival<'_>, arrived: Instant, now: Instant) -> Option<Verdict> {
        if arrival
            .client_id
            .is_some_and(|id| id.starts_with(CLIENT_ID_PREFIX))
        {
            return Some(Verdict::Local);
        }
        let client = Client {
            arrival,
            address: self.source.address.ip(),
            sni_host: self.source.sni_host.as_deref(),
        };
        let decided = self.routers.with(&self.router, |router| {
            let key = client.key(
                router.settings.key_type,
                router.settings.key_filter.as_ref(),
            );
            let is_new = self.accepted.as_ref() != Some(&key);
            is_new.then(|| (router.route(&key, arrived, now), key))
        });
        let (verdict, key) = match decided {
            Some(Some((verdict, key))) => (verdict?, key),
            Some(None) => return Some(Verdict::Local),
            None if self.routers.is_configured(&self.router) => return Some(Verdict::NotReady),
            None => {
                let (name, address) = (&self.router, self.source.address);
                self.log(NOT_FOUND, "no router", format!(
                    "ConnectionRouter {name} not found. The client {address} is refused; correct the acceptor's router parameter."
                ));
                return Some(Verdict::Rejected);
            }
        };
        self.log_verdict(&verdict, &key);
        if verdict == Verdict::Local {
            self.accepted = Some(key);
        }
        Some(verdict)
    }

    fn log_verdict(&self, verdict: &Verdict, key: &str) {
        const KEY_SHOWN: usize = 100;
        let key = shortened(key, KEY_SHOWN);
        let (address, name) = (self.source.address, &self.router);
        let client = format!("{address} (connection router {name}, key {key:?})");
        let route =
            |target: &str| self.log(ROUTED, "routed", format!("Route {client} to {target}"));
        let refuse = |why: &str| {
            self.log(
                NOT_ROUTED,
                "not routed",
                format!("Cannot route {client}: {why}"),
            )
        };
        match verdict {
            Verdict::Local => route("this broker"),
            Verdict::Redirect(it) => route(&format!("{}, node {}", it.address(), it.node_id)),
            Verdict::Rejected => refuse("the key is not local, and the router has no pool"),
            Verdict::NotReady => refuse("too few targets of the pool are ready"),
        }
    }

    fn log(&self, entry: Entry, kind: &'static str, mut text: String) {
        let quota = &self.routers.context.quota;
        if let Some(suppressed) = quota.admits(&self.router, kind, LINES_PER_MINUTE) {
            if suppressed > 0 {
                text += &format!(" ({suppressed} similar lines were suppressed)");
            }
            entry.log(text);
        }
    }
}

impl Routed {
    /// Follows each call of the machine.
    fn route(&mut self, now: Now, out: &mut Outbound) {
        let arrived = match self.state {
            State::Idle => now.monotonic,
            State::Waiting { retry, .. } if now.monotonic < retry => return,
            State::Waiting { arrived, .. } => arrived,
            State::Redirected(until) => return end_redirected(until <= now.monotonic, out),
        };
        self.state = State::Idle;
        let Some(machine) = self.machine.routable() else {
            return;
        };
        let Some(arrival) = machine.arrival() else {
            return;
        };
        let Some(verdict) = self.client.verdict(arrival, arrived, now.monotonic) else {
            let retry = now.monotonic.after(RETRY_PERIOD);
            self.state = State::Waiting { arrived, retry };
            return;
        };
        machine.routed(now, &self.client.router, &verdict, out);
        if matches!(verdict, Verdict::Redirect(_)) {
            self.state = State::Redirected(now.monotonic.after(LINGER));
            end_redirected(false, out);
        }
    }
}

/// The close after a redirect is not a failure for the log.
fn end_redirected(is_overdue: bool, out: &mut Outbound) {
    if is_overdue || out.close.is_some() {
        out.close = Some(Close::Orderly);
    }
}

impl Connection for Routed {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        self.machine.receive(now, input, out)?;
        self.route(now, out);
        Ok(())
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        self.machine.event(now, event, out);
        self.route(now, out);
    }

    fn deadline(&self) -> Option<Instant> {
        let own = match self.state {
            State::Idle => None,
            State::Waiting { retry: due, .. } | State::Redirected(due) => Some(due),
        };
        own.into_iter().chain(self.machine.deadline()).min()
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        if self
            .machine
            .deadline()
            .is_some_and(|it| it <= now.monotonic)
        {
            self.machine.expire(now, out);
        }
        self.route(now, out);
    }

    fn limit_credit(&mut self, messages: Option<u32>) {
        self.machine.limit_credit(messages);
    }

    fn keep_alive(&mut self, now: Now, out: &mut Outbound) {
        self.machine.keep_alive(now, out);
    }

    fn paused(&self) -> bool {
        self.machine.paused()
    }

    fn disconnected(&mut self, now: Now, out: &mut Outbound) -> bool {
        self.machine.disconnected(now, out)
    }

    fn reconnected(&mut self, now: Now, out: &mut Outbound) {
        self.machine.reconnected(now, out);
    }

    fn unknown(&mut self, now: Now, out: &mut Outbound) {
        self.machine.unknown(now, out);
    }

    fn login_stage(&self) -> LoginStage {
        self.machine.login_stage()
    }

    fn login_proof(&self) -> Proof {
        self.machine.login_proof()
    }

    fn login_client_id(&self) -> Option<&str> {
        self.machine.login_client_id()
    }

    fn close_reason(&self) -> Option<&str> {
        self.machine.close_reason()
    }

    fn limit_login(&mut self, expiry: Option<Box<LoginExpiry>>) {
        self.machine.limit_login(expiry);
    }
}
