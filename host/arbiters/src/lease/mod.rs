// SPDX-License-Identifier: Apache-2.0
//! Locks and registers in Kubernetes Lease objects.
//!
//! Every change and renewal replaces the whole object, on the condition that its resource version is still the one that was
//! read. The API server does not expire a Lease; see [`Expiry`].

mod expiry;
mod object;

use std::sync::Arc;
use std::time::{Duration, Instant};

use hind_ha::arbiter::identity::IdentityQuestion;
use hind_ha::arbiter::{Answer, Question};
use hind_ha::identity::NodeId;
use hind_model::ha::kubernetes::KubernetesLease;
use hind_system::blocking::CallQueue;
use jiff::Timestamp;
use tokio::sync::Mutex;
use ureq::http::Method;

use super::lock::{Request, granted};
use crate::kubernetes::{Client, Object, Reply};
use expiry::Expiry;
use object::Lease;

/// When to look again at a lock that another broker holds, at the latest.
const AGAIN: Duration = Duration::from_millis(500);
/// How often one request reads and writes. A write also fails if only a label of the object has changed.
const ROUNDS: usize = 3;

/// The client of one Lease.
pub(super) struct Manager {
    session: Arc<Mutex<Session>>,
    calls: CallQueue,
}

struct Session {
    client: Client,
    name: Option<String>,
    hostname: String,
    duration: Duration,
    expiry: Expiry,
}

impl Manager {
    pub fn new(options: &KubernetesLease) -> Self {
        // A renewal begins after a third of the lease, so a request that times out leaves time for another.
        let timeout =
            (options.timeout / 4).clamp(Duration::from_millis(700), Duration::from_secs(3));
        let system = rustix::system::uname();
        let hostname = options.hostname.clone().or(std::env::var("HOSTNAME").ok());
        let session = Arc::new(Mutex::new(Session {
            client: Client::new(&options.server, options.namespace.as_deref(), timeout),
            name: options.name.clone(),
            hostname: hostname.unwrap_or_else(|| system.nodename().to_string_lossy().into_owned()),
            duration: options.timeout,
            expiry: Expiry::default(),
        }));
        let calls = CallQueue::new(
            "the Kubernetes API server".to_owned(),
            "The Lease can be neither taken nor renewed meanwhile.",
        );
        Self { session, calls }
    }

    /// After an error, the request may or may not have taken effect.
    pub async fn ask(&mut self, request: Request) -> Result<Answer, String> {
        self.run(move |session| session.answer(&request)).await
    }

    pub async fn identify(&mut self, question: IdentityQuestion) -> Result<Option<NodeId>, String> {
        self.run(move |session| session.identify(question)).await
    }

    async fn run<T: Send + 'static>(
        &mut self,
        call: impl FnOnce(&mut Session) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let mut session = Arc::clone(&self.session).lock_owned().await;
        session.client.resolve().await;
        let asking = move || (call(&mut session), session.pause());
        let outcome = self.calls.run(asking).await;
        let (answer, pause) = outcome.map_err(|error| error.to_string())?;
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        answer
    }
}

impl Session {
    /// The pause that the server has asked for, cut so that a holder still has several attempts before its lease ends.
    fn pause(&self) -> Duration {
        self.client.retry_after().min(self.duration / 6)
    }

    /// A Lease with a configured name belongs to one pair, and states its node id already. Its Role may allow no other.
    fn identify(&mut self, question: IdentityQuestion) -> Result<Option<NodeId>, String> {
        if self.name.is_some() && question.store.is_some() {
            return Ok(question.store);
        }
        let name = (self.name.clone()).unwrap_or_else(|| format!("hind-pair-{}", question.key));
        let object = Object::Lease(&name);
        let changing = || format!("the Lease {name} keeps changing");
        let mut lease = match self.client.send(Method::GET, object, None)? {
            Reply::Object(value) => Lease::from(value),
            Reply::NotFound => Lease::named(&name),
            Reply::Conflict => return Err(changing()),
        };
        let Some(node) = question.store else {
            return Ok(lease.node_id());
        };
        lease.set_node_id(node);
        match self.client.send(Method::PUT, object, Some(lease.value()))? {
            Reply::Object(_) => Ok(Some(node)),
            _ => Err(changing()),
        }
    }

    fn answer(&mut self, request: &Request) -> Result<Answer, String> {
        let name = self.name.as_ref().unwrap_or(&request.name).clone();
        let object = Object::Lease(&name);
        for _ in 0..ROUNDS {
            let mut lease = match self.client.send(Method::GET, object, None)? {
                Reply::Object(value) => Lease::from(value),
                Reply::NotFound => Lease::named(&name),
                Reply::Conflict => continue,
            };
            let register = lease.register(&request.name)?;
            let lock = lease.lock(request.broker, self.duration);
            let remaining = self.expiry.remaining(lock, Instant::now());
            let value = match &request.question {
                Question::Set { expected, value }
                    if remaining.is_none() && *expected == register =>
                {
                    value
                }
                _ => {
                    let leased = remaining.map(|remaining| remaining.min(AGAIN));
                    return Ok(Answer::Stands { register, leased });
                }
            };
            let keeps = value.holder == request.broker;
            lease.set_register(&request.name, value);
            match keeps {
                true => lease.hold(
                    &self.hostname,
                    request.broker,
                    self.duration,
                    Timestamp::now(),
                ),
                false => lease.release(Timestamp::now()),
            }
            if let Reply::Object(_) = self.client.send(Method::PUT, object, Some(lease.value()))? {
                self.expiry = Expiry::default();
                return Ok(granted(if keeps { self.duration } else { Duration::ZERO }));
            }
        }
        Err(format!("the Lease {name} keeps changing"))
    }
}
