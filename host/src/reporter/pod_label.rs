// SPDX-License-Identifier: Apache-2.0
//! Keeps the label `hind/role` of the broker's pod, by which a Service selects the active broker.
//!
//! Readiness cannot do that: a rolling update waits until every pod is ready, the passive one included.

use std::io;
use std::time::{Duration, Instant};

use hind_arbiters::kubernetes::{Client, Object, Reply};
use hind_logging::catalogue::arbiters;
use hind_logging::escape;
use hind_model::ha::kubernetes::{ApiServer, OBJECT_NAME, is_object_name};
use hind_web::health::Probe;
use serde_json::json;
use tokio::runtime::{self, Runtime};
use ureq::http::Method;

use super::Shared;

const PERIOD: Duration = Duration::from_millis(100);
/// How often an unchanged label is written again, in case a delayed request of the peer has overwritten it.
const REFRESH: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(2);
const LOG_PERIOD: Duration = Duration::from_secs(60);

pub(super) struct PodLabel {
    pod: String,
    /// The pods that cannot be active while this one is. A dead or isolated broker cannot correct its own label.
    peers: Vec<String>,
    client: Client,
    /// For name lookups.
    runtime: Runtime,
}

impl PodLabel {
    /// `None` without `HIND_POD_NAME`.
    pub fn from_variables(variables: &dyn Fn(&str) -> Option<String>) -> io::Result<Option<Self>> {
        let variable = |name| variables(name).filter(|value| !value.is_empty());
        let Some(pod) = variable("HIND_POD_NAME") else {
            return Ok(None);
        };
        let namespace = variable("HIND_POD_NAMESPACE");
        let peers = variable("HIND_POD_PEERS").unwrap_or_default();
        let peers = peers.split(',').map(str::trim);
        let peers = peers.filter(|peer| !peer.is_empty() && *peer != pod);
        let peers = Vec::from_iter(peers.map(str::to_owned));
        let names = || peers.iter().chain(&namespace).chain([&pod]);
        if let Some(name) = names().find(|name| !is_object_name(name)) {
            return Err(io::Error::other(format!(
                "{name:?} in HIND_POD_NAME, HIND_POD_NAMESPACE or HIND_POD_PEERS is not {OBJECT_NAME}"
            )));
        }
        let runtime = runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let server = ApiServer::from_variables(variables);
        let client =
            runtime.block_on(async { Client::new(&server, namespace.as_deref(), TIMEOUT) });
        Ok(Some(Self {
            pod,
            peers,
            client,
            runtime,
        }))
    }

    /// Keeps the label until the process ends.
    pub fn run(mut self, shared: &Shared) {
        let serves = || {
            shared
                .status()
                .is_some_and(|it| Probe::Ready.passes(&it.faults()))
        };
        let (mut written, mut logged) = (None::<(bool, Instant)>, None::<Instant>);
        // The role of the last request, and the end of the pause that the server's answer asked for.
        let mut throttled = None::<(bool, Instant)>;
        let mut pause = Duration::ZERO;
        while shared.pause(pause) {
            pause = PERIOD;
            let is_active = serves();
            // A new role gets one attempt at once, because clients wait for its label.
            if throttled.is_some_and(|(role, until)| role == is_active && Instant::now() < until) {
                continue;
            }
            let unchanged = written.filter(|(was_active, _)| *was_active == is_active);
            if unchanged.is_some_and(|(_, at)| at.elapsed() < REFRESH) {
                continue;
            }
            let mut outcome = self.label_own(is_active);
            // Asked again, because the request may have taken long enough for the peer to take over.
            if is_active && unchanged.is_none() && serves() {
                outcome = outcome.and_then(|()| self.label_peers());
            }
            written = outcome.is_ok().then(|| (is_active, Instant::now()));
            throttled = Some((is_active, Instant::now() + self.client.retry_after()));
            if let Err(cause) = outcome {
                pause = RETRY;
                if logged.is_none_or(|at| at.elapsed() >= LOG_PERIOD) {
                    logged = Some(Instant::now());
                    arbiters::POD_LABEL_FAILED.log(format!(
                        "Cannot set the pod label hind/role: {}. The Service may lead clients to the wrong broker until a \
                         retry succeeds.",
                        escape::line(&cause)
                    ));
                }
            }
        }
    }

    fn label_own(&mut self, is_active: bool) -> Result<(), String> {
        self.runtime.block_on(self.client.resolve());
        match patch(&mut self.client, &self.pod, is_active)? {
            Reply::Object(_) => Ok(()),
            Reply::NotFound => Err(format!(
                "the pod {} does not exist (check HIND_POD_NAME)",
                self.pod
            )),
            Reply::Conflict => Err(format!("the pod {} keeps changing", self.pod)),
        }
    }

    fn label_peers(&mut self) -> Result<(), String> {
        for peer in &self.peers {
            // A missing pod comes back without the label.
            if let Reply::Conflict = patch(&mut self.client, peer, false)? {
                return Err(format!("the pod {peer} keeps changing"));
            }
        }
        Ok(())
    }
}

fn patch(client: &mut Client, pod: &str, is_active: bool) -> Result<Reply, String> {
    let role = if is_active { "active" } else { "passive" };
    let patch = json!({"metadata": {"labels": {"hind/role": role}}});
    client.send(Method::PATCH, Object::Pod(pod), Some(&patch))
}
