// SPDX-License-Identifier: Apache-2.0
//! Lock managers: each keeps a register and a lock for every name.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use hind_ha::arbiter::identity::{Identity, IdentityQuestion};
use hind_ha::arbiter::{Answer, Asked, Question};
use hind_ha::identity::{BrokerId, NodeId};
use hind_ha::policy::{Etcd, TlsParameters, ZooKeeper};
use hind_logging::catalogue::arbiters;
use hind_model::ha::kubernetes::KubernetesLease;
use hind_tls::Pem;

use super::{etcd, file, lease, zookeeper};

/// How long the answer to a holder is delayed if an Artemis broker has taken its lock.
const TAKEN_PAUSE: Duration = Duration::from_millis(250);

/// The kind and location of a lock manager.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LockOptions {
    /// Files in this folder, which must exist.
    Files(PathBuf),
    /// Nodes in ZooKeeper, in the clear unless there are certificates.
    ZooKeeper(ZooKeeper, Option<Pem>),
    /// Keys in etcd, with certificates for servers under `https`.
    Etcd(Etcd, Option<Pem>),
    /// A Lease object in Kubernetes.
    Kubernetes(KubernetesLease),
}

impl LockOptions {
    /// Opens the stores that it names. Relative names are looked for in the working directory, then in `folder`.
    ///
    /// # Errors
    /// A file cannot be used; the text says which and why.
    pub fn secure(&mut self, folder: &Path) -> Result<(), String> {
        let (tls, pem) = match self {
            Self::Files(_) | Self::Kubernetes(_) => return Ok(()),
            Self::ZooKeeper(options, pem) => (options.tls.as_ref(), pem),
            Self::Etcd(options, pem) => {
                let is_secure = |endpoint: &String| endpoint.starts_with("https:");
                let some = options.endpoints.iter().any(is_secure);
                (some.then_some(&options.tls), pem)
            }
        };
        let Some(TlsParameters(parameters)) = tls else {
            return Ok(());
        };
        let pairs = parameters.iter();
        let pairs = pairs.map(|(name, value)| (name.as_str(), value.as_str()));
        let options = hind_tls::Options::connector().parse(pairs);
        let options =
            options.map_err(|bad| format!("{} of the lock manager: {}", bad.key, bad.expected))?;
        *pem = Some(Pem::open(&options, folder).map_err(|error| error.to_string())?);
        Ok(())
    }
}

/// A request to a lock manager.
#[derive(Clone, Debug)]
pub(super) struct Request {
    /// The name of the lock.
    pub name: String,
    /// The broker that asks.
    pub broker: BrokerId,
    pub question: Question,
}

impl From<Asked> for Request {
    fn from(asked: Asked) -> Self {
        Self {
            name: asked.node.to_string(),
            broker: asked.broker,
            question: asked.question,
        }
    }
}

/// The answer to a write that holds the lock for `duration`, or frees it with zero. The clock that ends the lease may run 2 %
/// faster than this host's.
pub(super) fn granted(duration: Duration) -> Answer {
    let trusted = duration
        .mul_f64(0.98)
        .saturating_sub(Duration::from_millis(50));
    Answer::Done { trusted }
}

/// The client of one lock. It logs why requests fail.
pub(super) struct Manager {
    backend: Backend,
    failures: RecentFailures,
}

enum Backend {
    Files(file::Manager),
    ZooKeeper(Box<zookeeper::Manager>),
    Etcd(etcd::Manager),
    Kubernetes(lease::Manager),
}

impl Manager {
    pub fn new(options: &LockOptions) -> Self {
        let backend = match options {
            LockOptions::Files(folder) => Backend::Files(file::Manager::new(folder)),
            LockOptions::ZooKeeper(options, pem) => Backend::ZooKeeper(Box::new(
                zookeeper::Manager::new(options.clone(), pem.clone()),
            )),
            LockOptions::Etcd(options, pem) => {
                Backend::Etcd(etcd::Manager::new(options, pem.as_ref()))
            }
            LockOptions::Kubernetes(options) => Backend::Kubernetes(lease::Manager::new(options)),
        };
        Self {
            backend,
            failures: RecentFailures::default(),
        }
    }

    /// `None`: the request failed, and may or may not have taken effect.
    pub async fn ask(&mut self, request: Request) -> Option<Answer> {
        let (service, outcome) = match &mut self.backend {
            Backend::Files(manager) => ("the lock folder", manager.ask(request.clone()).await),
            Backend::ZooKeeper(manager) => ("ZooKeeper", manager.ask(&request).await),
            Backend::Etcd(manager) => ("etcd", manager.ask(request.clone()).await),
            Backend::Kubernetes(manager) => ("Kubernetes", manager.ask(request.clone()).await),
        };
        match outcome {
            Ok(answer) => {
                // Artemis leaves the register as it is, and a broker that finds itself there asks again at once.
                if let Answer::Stands {
                    register: Some(register),
                    leased: Some(_),
                } = &answer
                    && register.holder == request.broker
                    && matches!(request.question, Question::Set { .. })
                {
                    tokio::time::sleep(TAKEN_PAUSE).await;
                }
                Some(answer)
            }
            Err(cause) => {
                if self.failures.is_new(Instant::now(), &cause) {
                    arbiters::LOCK_REQUEST_FAILED.log(format!(
                        "Request to {service} failed: {}. The lock {:?} cannot be taken or renewed until a retry succeeds.",
                        hind_logging::escape::line(&cause),
                        request.name
                    ));
                }
                None
            }
        }
    }

    /// Reads or stores the node id of a pair.
    pub async fn identify(&mut self, question: IdentityQuestion) -> Identity {
        let (service, outcome) = match &mut self.backend {
            Backend::Files(manager) => ("the lock folder", manager.identify(question).await),
            Backend::ZooKeeper(manager) => ("ZooKeeper", manager.identify(question).await),
            Backend::Etcd(manager) => ("etcd", manager.identify(question).await),
            Backend::Kubernetes(manager) => ("Kubernetes", manager.identify(question).await),
        };
        let cause = match outcome {
            Ok(node) => return node.map_or(Identity::New, Identity::Node),
            Err(cause) => cause,
        };
        if self.failures.is_new(Instant::now(), &cause) {
            let consequence = match question.store {
                Some(_) => {
                    "The pair's node id is not stored there, so a primary that loses its data could serve beside its backup"
                }
                None => "This empty primary cannot learn whether its pair exists",
            };
            let cause = hind_logging::escape::line(&cause);
            arbiters::LOCK_REQUEST_FAILED.log(format!(
                "Request to {service} failed: {cause}. {consequence}, until a retry succeeds."
            ));
        }
        Identity::Unknown
    }
}

/// The node id in the record of a pair, which is at `place`.
pub(super) fn node_id(record: &[u8], place: impl std::fmt::Display) -> Result<NodeId, String> {
    let id = record.try_into().map(NodeId);
    id.map_err(|_| format!("{place} is damaged or was not written by Hind"))
}

/// The failures that were logged in the last minute. A failed request is repeated four times a second.
#[derive(Default)]
struct RecentFailures(Vec<(Instant, String)>);

impl RecentFailures {
    const KEPT_FOR: Duration = Duration::from_secs(60);
    const COUNT_MAX: usize = 5;

    /// Whether to log this failure.
    fn is_new(&mut self, now: Instant, cause: &str) -> bool {
        self.0
            .retain(|(at, _)| now.duration_since(*at) < Self::KEPT_FOR);
        let is_new = self.0.len() < Self::COUNT_MAX && self.0.iter().all(|it| it.1 != cause);
        if is_new {
            self.0.push((now, cause.to_owned()));
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_is_logged_once_a_minute_and_at_most_five_are() {
        let (mut failures, start) = (RecentFailures::default(), Instant::now());
        let logged = ["a", "b", "a", "c", "d", "e", "f"].map(|it| failures.is_new(start, it));
        assert_eq!(logged, [true, true, false, true, true, true, false]);
        assert!(failures.is_new(start + Duration::from_secs(60), "a"));
    }
}
