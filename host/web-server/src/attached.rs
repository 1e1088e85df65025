// SPDX-License-Identifier: Apache-2.0
//! The broker behind the web server, which is replaced when the broker starts again in the same process.

use std::fmt;
use std::sync::Arc;

use hind_connections::runtime::turn::Turn;
use hind_engine::audit::AuditLogger;
use hind_logging::line::Line;
use hind_logging::log::recent::{self, RecentLine};
use hind_model::management::{Answer, Caller, Cause, Fault, Query};
use hind_model::security::certificate::ServerCertificate;
use hind_model::security::rates::Throttling;
use hind_web::broker::{Broker, LogLine, Pending};
use hind_web::status::{DiskStall, Measurements, Monitor, Status};
use parking_lot::RwLock;

/// Passes queries to the current broker. There is none before the first start and between two starts.
#[derive(Default)]
pub(super) struct Attached {
    turn: RwLock<Option<Arc<Turn>>>,
    /// Stays between two starts, for the name of the broker.
    monitor: RwLock<Option<Arc<dyn Monitor>>>,
}

impl fmt::Debug for Attached {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Attached").finish_non_exhaustive()
    }
}

impl Attached {
    pub fn set(&self, turn: Arc<Turn>, monitor: Arc<dyn Monitor>) {
        *self.turn.write() = Some(turn);
        *self.monitor.write() = Some(monitor);
    }

    pub fn release(&self) {
        *self.turn.write() = None;
    }
}

impl Monitor for Attached {
    fn status(&self) -> Status {
        let monitor = self.monitor.read().clone();
        monitor.map(|it| it.status()).unwrap_or_default()
    }

    fn certificates(&self) -> Vec<ServerCertificate> {
        let monitor = self.monitor.read().clone();
        monitor.map(|it| it.certificates()).unwrap_or_default()
    }

    fn warnings(&self) -> Vec<hind_model::finding::Warning> {
        let monitor = self.monitor.read().clone();
        monitor.map(|it| it.warnings()).unwrap_or_default()
    }

    fn failing_voters(&self) -> Vec<String> {
        let monitor = self.monitor.read().clone();
        monitor.map(|it| it.failing_voters()).unwrap_or_default()
    }

    fn throttling(&self) -> Throttling {
        let monitor = self.monitor.read().clone();
        monitor.map(|it| it.throttling()).unwrap_or_default()
    }

    fn lacks_cluster_credentials(&self) -> bool {
        let monitor = self.monitor.read().clone();
        monitor.is_some_and(|it| it.lacks_cluster_credentials())
    }

    fn unavailable_files(&self) -> usize {
        let monitor = self.monitor.read().clone();
        monitor.map_or(0, |it| it.unavailable_files())
    }

    fn disk_stall(&self) -> Option<DiskStall> {
        let monitor = self.monitor.read().clone();
        monitor?.disk_stall()
    }

    fn measurements(&self) -> Measurements {
        let monitor = self.monitor.read().clone();
        monitor.map(|it| it.measurements()).unwrap_or_default()
    }
}

impl Broker for Attached {
    fn query<'a>(&'a self, caller: &'a Caller, query: Query) -> Pending<'a, Result<Answer, Fault>> {
        let turn = self.turn.read().clone();
        Box::pin(async move {
            let turn = turn.ok_or_else(|| Fault::new(Cause::Passive, "Broker is not started"))?;
            Broker::query(&*turn, caller, query).await
        })
    }

    fn process_load(&self) -> Option<hind_web::status::Load> {
        let monitor = self.monitor.read().clone();
        monitor?.load()
    }

    fn recent_log(&self) -> Vec<LogLine> {
        let line = |RecentLine { wall, level, text }| LogLine { wall, level, text };
        recent::lines().into_iter().map(line).collect()
    }

    fn audit_denial(&self, caller: &Caller, mbean: &str, operation: &str) {
        let roles: Vec<&str> = caller.identity.roles.iter().map(String::as_str).collect();
        let (user, roles, remote) = (&caller.identity.user, roles.join(","), caller.remote);
        let text = format!(
            "AMQ601718: User {user}({roles})@{remote} does not have correct role to access {mbean} on management object {operation}"
        );
        Line::audit(AuditLogger::Resource, text).log();
    }
}
