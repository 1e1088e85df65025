// SPDX-License-Identifier: Apache-2.0
//! Locks and registers in etcd.
//!
//! ```text
//! <prefix>/<node id>/register   the epoch, the holder and the in-sync set
//! <prefix>/<node id>/holder     the broker that holds the lock; attached to its etcd lease
//! <prefix>/pairs/<pair key>     the node id of a pair
//! ```
//! Every change is one transaction over both keys. A renewal writes nothing, because etcd keeps every revision until an
//! operator compacts it.

mod gateway;

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hind_ha::arbiter::codec::{register_from_bytes, register_to_bytes};
use hind_ha::arbiter::identity::IdentityQuestion;
use hind_ha::arbiter::{Answer, Question, Register};
use hind_ha::identity::NodeId;
use hind_ha::policy::Etcd;
use hind_http_client::agent as http_agent;
use hind_system::blocking::CallQueue;
use hind_system::resolver::Resolver;
use hind_tls::Pem;
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::lock::{Request, granted, node_id};
use gateway::Gateway;

/// When to look again at a lock that another broker holds.
const AGAIN: Duration = Duration::from_millis(250);
/// How often one request reads the keys: before its write, after a write with an unknown outcome, and after a change of leader.
const ROUNDS: usize = 3;

/// The etcd client of one lock.
pub(super) struct Manager {
    resolver: Resolver,
    /// `host:port` of each endpoint.
    servers: Vec<String>,
    session: Arc<Mutex<Session>>,
    calls: CallQueue,
}

struct Session {
    gateway: Gateway,
    prefix: String,
    lease_ttl: Duration,
    /// The id of the last lease granted to this process.
    lease_id: Option<String>,
}

/// A lease that was granted or renewed during the current request.
struct Lease {
    id: String,
    ttl: Duration,
    /// The Raft term of the server that granted or renewed it.
    term: Value,
}

/// Both keys, from one linearizable read.
struct Snapshot {
    register: Key,
    holder: Key,
    term: Value,
}

struct Key {
    name: String,
    value: Option<Vec<u8>>,
    /// "0" for a missing key.
    revision: String,
    lease_id: Option<String>,
}

impl Manager {
    pub fn new(options: &Etcd, pem: Option<&Pem>) -> Self {
        let resolver = Resolver::default();
        let endpoints = options.endpoints.iter();
        let servers: Vec<_> = endpoints.filter_map(|it| http_agent::server(it)).collect();
        for server in &servers {
            resolver.prefetch(server);
        }
        let session = Session {
            gateway: Gateway::new(options, pem, &resolver),
            prefix: options.prefix.trim_end_matches('/').to_owned(),
            lease_ttl: options.lease_ttl,
            lease_id: None,
        };
        Self {
            calls: CallQueue::new(
                format!("etcd at {}", servers.join(", ")),
                "Its lock can be neither taken nor renewed meanwhile.",
            ),
            resolver,
            servers,
            session: Arc::new(Mutex::new(session)),
        }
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
        self.resolver.resolve_some(&self.servers, 1).await;
        let session = Arc::clone(&self.session);
        let answer = self.calls.run(move || call(&mut session.lock())).await;
        answer.map_err(|error| error.to_string())?
    }
}

impl Session {
    fn answer(&mut self, request: &Request) -> Result<Answer, String> {
        let me = request.broker.to_string();
        let Question::Set { expected, value } = &request.question else {
            return self.read(&request.name)?.stands(&me);
        };
        let keeps = value.holder == request.broker;
        let mut has_written = false;
        let mut failure = "the keys or etcd's leader keep changing".to_owned();
        for _ in 0..ROUNDS {
            let mut lease = if keeps { self.keep_alive()? } else { None };
            let found = self.read(&request.name)?;
            // A deposed leader still answers keep-alives. The read, which needs a quorum, shows whether it was the leader.
            if lease.as_ref().is_some_and(|lease| lease.term != found.term) {
                continue;
            }
            let register = found.register()?;
            let is_expected = register == *expected;
            let is_holder_set = match &lease {
                Some(lease) => found.is_held(&me, lease),
                None => !keeps && found.holder.value.is_none(),
            };
            if (is_expected || has_written) && is_holder_set && register.as_ref() == Some(value) {
                return Ok(done(lease.as_ref()));
            }
            if !is_expected || found.is_taken(&me) {
                return found.stands(&me);
            }
            if keeps && lease.is_none() {
                lease = Some(self.grant()?);
            }
            has_written = true;
            let transaction = found.transaction(value, &me, lease.as_ref());
            match self.gateway.post("kv/txn", &transaction) {
                Ok(reply) if reply["succeeded"] == true => return Ok(done(lease.as_ref())),
                // The comparison also fails against this broker's own write, if its answer was lost: read back.
                Ok(_) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    fn identify(&mut self, question: IdentityQuestion) -> Result<Option<NodeId>, String> {
        let name = format!("{}/pairs/{}", self.prefix, question.key);
        let put = question
            .store
            .map(|node| json!({"requestPut": {"key": base64(&name), "value": base64(node.0)}}));
        let mut steps = Vec::from_iter(put);
        let place = steps.len();
        steps.push(json!({"requestRange": {"key": base64(&name)}}));
        let reply = self.gateway.post("kv/txn", &json!({"success": steps}))?;
        let key = Key::parse(name, &reply["responses"][place])?;
        let node = key
            .value
            .map(|it| node_id(&it, format_args!("the key {}", key.name)));
        node.transpose()
    }

    /// Renews this process's lease; `None`: it has none, or it has expired.
    fn keep_alive(&mut self) -> Result<Option<Lease>, String> {
        let Some(id) = &self.lease_id else {
            return Ok(None);
        };
        let reply = self.gateway.post("lease/keepalive", &json!({"ID": id}))?;
        let lease = Lease::parse(&reply["result"]);
        if lease.is_none() {
            self.lease_id = None;
        }
        Ok(lease)
    }

    fn grant(&mut self) -> Result<Lease, String> {
        let seconds = self.lease_ttl.as_secs().max(1).to_string();
        let reply = self.gateway.post("lease/grant", &json!({"TTL": seconds}))?;
        let lease = Lease::parse(&reply).ok_or("the reply to lease/grant contains no lease")?;
        self.lease_id = Some(lease.id.clone());
        Ok(lease)
    }

    fn read(&mut self, lock: &str) -> Result<Snapshot, String> {
        let names = ["register", "holder"].map(|key| format!("{}/{lock}/{key}", self.prefix));
        let range = |name| json!({"requestRange": {"key": base64(name)}});
        let ranges = json!({"success": names.each_ref().map(range)});
        let reply = self.gateway.post("kv/txn", &ranges)?;
        let [register, holder] = names;
        Ok(Snapshot {
            register: Key::parse(register, &reply["responses"][0])?,
            holder: Key::parse(holder, &reply["responses"][1])?,
            term: reply["header"]["raft_term"].clone(),
        })
    }
}

impl Lease {
    fn parse(reply: &Value) -> Option<Self> {
        let seconds = reply["TTL"].as_str()?.parse().ok().filter(|it| *it > 0)?;
        Some(Self {
            id: reply["ID"].as_str()?.to_owned(),
            ttl: Duration::from_secs(seconds),
            term: reply["header"]["raft_term"].clone(),
        })
    }
}

impl Key {
    fn parse(name: String, response: &Value) -> Result<Self, String> {
        let Some(range) = response.get("response_range") else {
            return Err(format!("the reply contains no result for the key {name}"));
        };
        let found = &range["kvs"][0];
        let revision = found["mod_revision"].as_str();
        // The gateway omits an empty value.
        let value = revision.map(|_| STANDARD.decode(found["value"].as_str().unwrap_or_default()));
        let value = value.transpose();
        Ok(Self {
            value: value.map_err(|error| format!("cannot decode the key {name}: {error}"))?,
            revision: revision.unwrap_or("0").to_owned(),
            lease_id: found["lease"].as_str().map(str::to_owned),
            name,
        })
    }

    fn is_unchanged(&self) -> Value {
        json!({"key": base64(&self.name), "target": "MOD", "result": "EQUAL", "modRevision": self.revision})
    }
}

impl Snapshot {
    fn register(&self) -> Result<Option<Register>, String> {
        let damaged = || {
            format!(
                "the key {} is damaged or was not written by Hind",
                self.register.name
            )
        };
        let bytes = self.register.value.as_ref();
        bytes
            .map(|it| register_from_bytes(it).ok_or_else(damaged))
            .transpose()
    }

    fn is_taken(&self, me: &str) -> bool {
        self.holder
            .value
            .as_ref()
            .is_some_and(|it| it != me.as_bytes())
    }

    fn is_held(&self, me: &str, lease: &Lease) -> bool {
        !self.is_taken(me) && self.holder.lease_id.as_ref() == Some(&lease.id)
    }

    fn stands(&self, me: &str) -> Result<Answer, String> {
        Ok(Answer::Stands {
            register: self.register()?,
            leased: self.is_taken(me).then_some(AGAIN),
        })
    }

    /// Writes `value` if neither key has changed, and takes the lock under `lease` or, without one, frees it.
    fn transaction(&self, value: &Register, me: &str, lease: Option<&Lease>) -> Value {
        let (register, holder) = (base64(&self.register.name), base64(&self.holder.name));
        let write =
            json!({"requestPut": {"key": register, "value": base64(register_to_bytes(value))}});
        let lock = match lease {
            Some(lease) => {
                json!({"requestPut": {"key": holder, "value": base64(me), "lease": lease.id}})
            }
            None => json!({"requestDeleteRange": {"key": holder}}),
        };
        json!({
            "compare": [self.register.is_unchanged(), self.holder.is_unchanged()],
            "success": [write, lock],
        })
    }
}

fn done(lease: Option<&Lease>) -> Answer {
    granted(lease.map_or(Duration::ZERO, |lease| lease.ttl))
}

fn base64(bytes: impl AsRef<[u8]>) -> String {
    STANDARD.encode(bytes)
}
