// SPDX-License-Identifier: Apache-2.0
//! Lock coordinators: whoever holds a lock opens the acceptors that are bound to it. The host asks for the locks; here is
//! remembered how it stands with them.

use std::sync::Arc;

use super::operation;
use crate::engine::Engine;
use crate::management::facts::{LockState, NodeRequest};
use crate::management::json::Json;
use crate::management::operation::{Arguments, Call, Failure, Operation, Outcome, Type::Text};

pub(super) const OPERATIONS: &[Operation<()>] = &[
    operation("listLockCoordinatorsAsJSON", &[], |call, (), _| {
        let locks = &call.engine.settings.management.locks;
        let shown = locks.iter().map(|lock| {
            Json::object([
                ("name", Json::from(&lock.name)),
                ("lockId", Json::from(&lock.id)),
                ("status", call.engine.lock_state(&lock.name).word().into()),
            ])
        });
        Ok(Json::List(shown.collect()).to_string().into())
    }),
    operation("startLockCoordinator", &[Text], |call, (), with| {
        call.lock(with, NodeRequest::StartLock)
    }),
    operation("stopLockCoordinator", &[Text], |call, (), with| {
        call.lock(with, NodeRequest::StopLock)
    }),
];

impl Call<'_, '_> {
    fn lock(&mut self, with: Arguments<'_>, errand: fn(Arc<str>) -> NodeRequest) -> Outcome {
        let name = with.name(0)?;
        let locks = &self.engine.settings.management.locks;
        if !locks.iter().any(|lock| lock.name == name) {
            let why = format!("there is no lock coordinator {name}");
            return Err(Failure::new(why));
        }
        self.engine.management.errands.push(errand(name));
        Ok(Json::Null)
    }
}

impl Engine {
    /// Tells the engine how it stands with a lock. Acceptors open with it, also if an operator had stopped them before.
    pub fn hear_of_lock(&mut self, name: Arc<str>, state: LockState) {
        let acceptors = self.settings.management.acceptors.iter();
        for acceptor in acceptors.filter(|it| it.lock.as_ref() == Some(&name)) {
            self.management.stopped_acceptors.remove(&acceptor.name);
        }
        self.management.locks.insert(name, state);
    }

    /// How it stands with a lock.
    pub(in crate::management) fn lock_state(&self, name: &Arc<str>) -> LockState {
        let locks = &self.management.locks;
        locks.get(name).copied().unwrap_or_default()
    }
}
