// SPDX-License-Identifier: Apache-2.0
//! SASL GSSAPI with Kerberos 5 (RFC 4752), for a service whose keys are in a keytab.
//!
//! Only the accepting side is here, which never contacts a KDC. A step costs a few symmetric operations, so it runs in the
//! connection's task. No security layer is offered; TLS encrypts.
//!
//! The replay cache is in memory. With mutual authentication the client must also prove a new key, so a recorded login fails
//! at another broker and after a restart too.

mod context;
mod crypto;
mod fields;
mod keytab;
mod messages;
mod principal;
mod replay_cache;
#[cfg(test)]
mod tests;
mod wrap;

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use hind_config::security::kerberos::KerberosService;
use hind_logging::catalogue::security;
use hind_logging::quota::Quota;
use hind_model::security::exchange::{Exchange, Method, Step, Validity};
use hind_model::security::user::Identity;
use hind_tls::FileStamp;
use parking_lot::Mutex;

use context::{Acceptor, Context};
use keytab::Entry;
use replay_cache::ReplayCache;

use crate::reloading::{Reloading, STEP_WAIT};

/// The bit of the security layer "none" [RFC 4752 3.3].
const NO_LAYER: u8 = 1;
const LINES_PER_MINUTE: u32 = 10;

/// One for the process, because its acceptors and colocated brokers may share a key.
static REPLAYS: Mutex<ReplayCache> = Mutex::new(ReplayCache::new());

/// The mechanism for a service. Its keytab is read at the first login, and again whenever it has changed.
pub fn method(settings: KerberosService) -> Arc<dyn Method> {
    Arc::new(Gssapi(Arc::new(Service::new(settings))))
}

/// Reads the keytab as a login does.
///
/// # Errors
/// Why no client could log in now.
pub fn check_keytab(settings: &KerberosService) -> Result<(), String> {
    let read = read_keys(settings);
    read.map(drop)
        .map_err(|why| format!("{why}; GSSAPI logins fail until that is corrected"))
}

fn read_keys(settings: &KerberosService) -> Result<Vec<Entry>, String> {
    let path = settings.keytab.display();
    let read = keytab::read(&settings.keytab);
    let mut keys = read.map_err(|why| format!("cannot read the keytab {path}: {why}"))?;
    let principal = settings.principal.as_deref();
    keys.retain(|it| principal.is_none_or(|name| it.principal.is_named(name)));
    match keys.is_empty() {
        true => Err(format!(
            "the keytab {path} has no AES key of {}",
            principal.unwrap_or("any principal")
        )),
        false => Ok(keys),
    }
}

#[derive(Debug)]
struct Service {
    settings: KerberosService,
    keys: Reloading<Vec<Entry>>,
    quota: Quota,
}

impl Service {
    fn new(settings: KerberosService) -> Self {
        let (own, quota, mut loaded) = (settings.clone(), Quota::default(), None);
        // A file that cannot be used may be half written, so the previous keys stay and it is read again.
        let reload = move |_: &Vec<Entry>| {
            let stamp = FileStamp::of(&own.keytab);
            let read = (stamp.is_none() || stamp != loaded).then(|| read_keys(&own))?;
            match &read {
                Ok(_) => loaded = stamp,
                Err(why) if quota.admits("", "keytab", 1).is_some() => {
                    security::KEYTAB_UNUSABLE.log(format!(
                        "Cannot load the Kerberos keys of {}: {why}. The previous keys, if any, stay in force; correct the file.",
                        own.scope
                    ));
                }
                Err(_) => {}
            }
            read.ok()
        };
        Self {
            keys: Reloading::new(Vec::new(), std::slice::from_ref(&settings.keytab), reload),
            settings,
            quota: Quota::default(),
        }
    }

    /// The keys in force.
    fn keys(&self) -> Arc<Vec<Entry>> {
        self.keys.current(STEP_WAIT)
    }

    fn accept(&self, token: &[u8]) -> Result<(Context, Option<Vec<u8>>), String> {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let acceptor = Acceptor {
            keys: &self.keys(),
            is_bound: self.settings.principal.is_some(),
            now: now.unwrap_or_default().as_secs(),
            skew: self.settings.clock_skew.as_secs(),
            replays: &REPLAYS,
        };
        acceptor.accept(token)
    }

    fn log_refusal(&self, why: &str) {
        if self.quota.admits("", "refusal", LINES_PER_MINUTE).is_some() {
            let scope = &self.settings.scope;
            security::KERBEROS_REFUSED.log(format!("Refused a Kerberos login for {scope}: {why}."));
        }
    }
}

#[derive(Debug)]
struct Gssapi(Arc<Service>);

impl Method for Gssapi {
    fn name(&self) -> &str {
        "GSSAPI"
    }

    fn begin(&self) -> Box<dyn Exchange> {
        Box::new(GssapiExchange {
            service: Arc::clone(&self.0),
            awaited: Some(Awaited::Ticket),
            validity: Validity::Unlimited,
        })
    }
}

#[derive(Debug)]
struct GssapiExchange {
    service: Arc<Service>,
    /// `None` after the last step.
    awaited: Option<Awaited>,
    validity: Validity,
}

/// The client's next response.
#[derive(Debug)]
enum Awaited {
    /// The token with its ticket.
    Ticket,
    /// An empty one, after the reply of a mutual authentication.
    Acknowledgement(Context),
    /// Its choice of a security layer, and its authorization identity.
    Choice(Context),
}

impl GssapiExchange {
    fn next(&mut self, data: Option<&[u8]>) -> Result<Step, String> {
        let offer = |context: Context| {
            let offer = context.protection.wrap(&[NO_LAYER, 0, 0, 0]);
            (Awaited::Choice(context), offer)
        };
        let (awaited, challenge) = match (self.awaited.take(), data) {
            (Some(Awaited::Ticket), None) => (Awaited::Ticket, Vec::new()),
            (Some(Awaited::Ticket), Some(token)) => match self.service.accept(token)? {
                (context, Some(reply)) => (Awaited::Acknowledgement(context), reply),
                (context, None) => offer(context),
            },
            (Some(Awaited::Acknowledgement(context)), Some([])) => offer(context),
            (Some(Awaited::Choice(context)), Some(token)) => {
                let user = context.client.to_string();
                check_choice(&context, &user, token)
                    .map_err(|why| format!("client {user}: {why}"))?;
                if !self.service.settings.outlives_ticket {
                    self.validity = Validity::Until(Duration::from_secs(context.end));
                }
                let identity = Identity {
                    user: user.into(),
                    ..Identity::default()
                };
                return Ok(Step::Accept {
                    identity,
                    data: None,
                });
            }
            _ => return Err("the client's response is out of sequence".to_owned()),
        };
        self.awaited = Some(awaited);
        Ok(Step::Continue(Bytes::from(challenge)))
    }
}

fn check_choice(context: &Context, user: &str, token: &[u8]) -> Result<(), &'static str> {
    match context.protection.unwrap(token).as_deref() {
        // As in Artemis, a client can act only as itself.
        Some([NO_LAYER, _, _, _, name @ ..]) if name.is_empty() || name == user.as_bytes() => {
            Ok(())
        }
        Some([NO_LAYER, _, _, _, ..]) => Err("it asks to act as another user"),
        Some(_) => Err("it asks for a security layer. Use TLS instead"),
        None => Err("its last message does not belong to this exchange"),
    }
}

impl Exchange for GssapiExchange {
    fn step(&mut self, data: Option<&[u8]>) -> Step {
        self.next(data).unwrap_or_else(|why| {
            self.service.log_refusal(&why);
            Step::Refuse
        })
    }

    fn validity(&self) -> Validity {
        self.validity
    }
}
