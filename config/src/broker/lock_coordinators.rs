// SPDX-License-Identifier: Apache-2.0
//! `<lock-coordinators>`: locks that decide whether some acceptors are open and some broker connections run.

use std::time::Duration;

use hind_model::ha::kubernetes::{OBJECT_NAME, is_object_name};
use hind_model::ha::policy::LockService;

use crate::broker::acceptors::{Acceptor, named};
use crate::broker::lock_service::{self, LockContext};
use crate::error::{ConfigError, Findings, Position};
use crate::nearest::nearest;
use crate::xml::Element;
use crate::xml::check::shown;
use crate::xml::reader::Reader;

/// A lock for which several brokers compete; the holder opens the acceptors that are bound to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LockCoordinator {
    /// Its name here.
    pub name: String,
    /// The lock's id, the same on all competing brokers.
    pub lock_id: String,
    /// The lock manager.
    pub service: LockService,
    /// How often the lock is requested. Default 5 s.
    pub check_period: Duration,
    /// False: it is started only through management. Default true.
    pub auto_start: bool,
}

/// The lock coordinators of `<core>`, and whether every acceptor that names one names one of them.
pub(crate) fn read(
    core: &Element,
    acceptors: &[Acceptor],
    context: LockContext<'_>,
    findings: &mut Findings,
) -> Vec<LockCoordinator> {
    let elements = core.all("lock-coordinators");
    let elements = elements.flat_map(|all| all.all("lock-coordinator"));
    let locks: Vec<_> = elements
        .filter_map(|it| coordinator(it, context, findings))
        .collect();
    for (name, position) in acceptors.iter().flat_map(|it| &it.lock_coordinator) {
        require(name, position, &locks, findings);
    }
    locks
}

/// Reports a reference to a lock coordinator that does not exist.
pub(crate) fn require(
    name: &str,
    position: &Position,
    locks: &[LockCoordinator],
    findings: &mut Findings,
) {
    let names = || locks.iter().map(|lock| lock.name.as_str());
    if !names().any(|known| known == name) {
        let problem = format!("no <lock-coordinator> has the name {}", shown(name));
        let error = ConfigError::new(position, "lock-coordinator", problem);
        let near = nearest(name, names()).map(str::to_owned);
        findings.error(error.nearest(near));
    }
}

/// A lock id becomes the name of a file, a znode or a Lease.
fn violated_rule(lock_id: &str, service: Option<&LockService>) -> Option<&'static str> {
    if matches!(service, Some(LockService::Kubernetes(lease)) if lease.name.is_none()) {
        return (!is_object_name(lock_id)).then_some(OBJECT_NAME);
    }
    let is_invalid = lock_id.is_empty() || lock_id.starts_with('.') || lock_id.contains('/');
    is_invalid.then_some("a name without / that does not begin with a dot")
}

fn coordinator(
    element: &Element,
    context: LockContext<'_>,
    findings: &mut Findings,
) -> Option<LockCoordinator> {
    let name = named(element, None, findings)?;
    let prefix = format!("lock-coordinators/{name}/");
    let service = lock_service::read(element, &prefix, context, findings);
    let mut reader = Reader::new(Some(element), prefix, findings);
    let lock_id = reader.text("lock-id", &name);
    let check_period = reader.millis("check-period", Duration::from_secs(5));
    if let Some(expected) = violated_rule(&lock_id, service.as_ref()) {
        let position = element
            .child("lock-id")
            .map_or(&element.position, |it| &it.text_position);
        let problem = format!("{} is not a valid lock id", shown(&lock_id));
        let error = ConfigError::new(position, "lock-id", problem);
        findings.error(error.expected(expected));
        return None;
    }
    let auto_start = element.attribute("auto-start");
    Some(LockCoordinator {
        name,
        lock_id,
        service: service?,
        check_period,
        auto_start: auto_start.is_none_or(|it| it.value != "false"),
    })
}
