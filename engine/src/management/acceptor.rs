// SPDX-License-Identifier: Apache-2.0
//! The resource `acceptor.NAME`: Artemis's `AcceptorControl`. The host opens and closes the sockets; the engine only records
//! which acceptors an operator has stopped.

use std::sync::Arc;

use hind_model::json::Json;

use super::facts::{AcceptorFacts, LockState, NodeRequest};
use super::handler::{Handler, operation};
use super::host::HostRequest;
use super::operation::{Attribute, Call, Outcome};
use crate::failure::Failure;
use crate::routing::notification::FACTORY;

/// The attributes of an acceptor.
pub(super) const ATTRIBUTES: &[Attribute<AcceptorFacts>] = &[
    Attribute {
        getter: "getName",
        read: |of| (&of.at.name).into(),
    },
    Attribute {
        getter: "getFactoryClassName",
        read: |_| FACTORY.into(),
    },
    Attribute {
        getter: "getParameters",
        read: |of| parameters(of.at),
    },
    Attribute {
        getter: "isStarted",
        read: |of| {
            let stopped = &of.management.stopped_acceptors;
            let is_locked = |lock| of.management.lock_state(lock) == LockState::Locked;
            let is_open = of.at.lock.as_ref().is_none_or(is_locked);
            (is_open && !stopped.contains(&of.at.name)).into()
        },
    },
];

/// The operations of an acceptor.
pub(super) const OPERATIONS: &[&[Handler<usize>]] = &[&[
    operation("start", |call, place, _| call.start_acceptor(place)),
    operation("stop", |call, place, _| call.stop_acceptor(place)),
    operation("reload", |call, place, _| {
        call.ask_host(HostRequest::ReloadAcceptor(call.acceptor(place)?))
    }),
]];

/// The parameters of an acceptor, by name.
pub(super) fn parameters(acceptor: &AcceptorFacts) -> Json {
    let parameters = acceptor.parameters.iter();
    Json::object(parameters.map(|(name, value)| (name.as_str(), Json::from(value.as_str()))))
}

impl Call<'_, '_> {
    fn start_acceptor(&mut self, place: usize) -> Outcome {
        let name = self.acceptor(place)?;
        let acceptors = &self.router.store.settings().management.acceptors;
        let lock = acceptors[place].lock.as_ref();
        if let Some(lock) = lock.filter(|it| self.management.lock_state(it) != LockState::Locked) {
            let why = format!(
                "Cannot start acceptor {name}: this broker does not hold the lock of coordinator {lock}"
            );
            return Err(Failure::new(why));
        }
        let management = &mut self.management;
        // Also if the acceptor counts as started: the host may have failed to bind its socket.
        let request = NodeRequest::StartAcceptor(Arc::clone(&name));
        management.node_requests.push(request);
        if management.stopped_acceptors.remove(&name) {
            self.router.notify_of_acceptor(place, true, self.turn);
        }
        Ok(Json::Null)
    }

    fn stop_acceptor(&mut self, place: usize) -> Outcome {
        let name = self.acceptor(place)?;
        let management = &mut self.management;
        if management.stopped_acceptors.insert(Arc::clone(&name)) {
            management
                .node_requests
                .push(NodeRequest::StopAcceptor(name));
            self.router.notify_of_acceptor(place, false, self.turn);
        }
        Ok(Json::Null)
    }

    fn acceptor(&self, place: usize) -> Result<Arc<str>, Failure> {
        let acceptors = &self.router.store.settings().management.acceptors;
        let missing = || Failure::new("The acceptor is no longer configured");
        let acceptor = acceptors.get(place).ok_or_else(missing)?;
        Ok(Arc::clone(&acceptor.name))
    }
}
