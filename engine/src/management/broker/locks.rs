// SPDX-License-Identifier: Apache-2.0
//! Lock coordinators: the broker that holds a lock opens the acceptors that are bound to it. The host acquires the locks; the
//! engine records their state.

use std::sync::Arc;

use hind_model::json::Json;

use crate::failure::Failure;
use crate::management::Management;
use crate::management::facts::{LockState, NodeRequest};
use crate::management::handler::{Handler, operation};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::settings::ClusteredSettings;

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("listLockCoordinatorsAsJSON", |call, (), _| {
        let locks = &call.router.store.settings().management.locks;
        let shown = locks.iter().map(|lock| {
            Json::object([
                ("name", Json::from(&lock.name)),
                ("lockId", Json::from(&lock.id)),
                (
                    "status",
                    call.management.lock_state(&lock.name).word().into(),
                ),
            ])
        });
        Ok(Json::List(shown.collect()).to_string().into())
    }),
    operation("startLockCoordinator", |call, (), with| {
        call.lock(with, NodeRequest::StartLock)
    }),
    operation("stopLockCoordinator", |call, (), with| {
        call.lock(with, NodeRequest::StopLock)
    }),
];

impl Call<'_, '_> {
    fn lock(&mut self, with: Arguments<'_>, request: fn(Arc<str>) -> NodeRequest) -> Outcome {
        let name = with.name(0)?;
        let locks = &self.router.store.settings().management.locks;
        if !locks.iter().any(|lock| lock.name == name) {
            let why = format!("Lock coordinator {name} does not exist");
            return Err(Failure::new(why));
        }
        self.management.node_requests.push(request(name));
        Ok(Json::Null)
    }
}

impl Management {
    /// Records the state of a lock. Its acceptors follow the lock, even if an operator had stopped them.
    pub(crate) fn set_lock_state(
        &mut self,
        settings: &ClusteredSettings,
        name: Arc<str>,
        state: LockState,
    ) {
        let acceptors = settings.management.acceptors.iter();
        for acceptor in acceptors.filter(|it| it.lock.as_ref() == Some(&name)) {
            self.stopped_acceptors.remove(&acceptor.name);
        }
        self.locks.insert(name, state);
    }

    /// Whether this broker holds a lock.
    pub(crate) fn holds_lock(&self, name: &Arc<str>) -> bool {
        self.lock_state(name) == LockState::Locked
    }

    /// The last reported state of a lock.
    pub(in crate::management) fn lock_state(&self, name: &Arc<str>) -> LockState {
        let locks = &self.locks;
        locks.get(name).copied().unwrap_or_default()
    }
}
