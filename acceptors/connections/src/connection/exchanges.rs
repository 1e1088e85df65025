// SPDX-License-Identifier: Apache-2.0
//! The challenge-response mechanisms of one connection.
//!
//! A machine runs their exchanges by itself, and an MQTT client can repeat one without a new login. So the mechanisms that a
//! machine gets also report each success to its connection.

use std::sync::Arc;

use hind_model::security::exchange::{Exchange, Method, Step, Validity};
use hind_model::security::user::Identity;
use parking_lot::Mutex;

use crate::login::LoginChecker;

/// Where the exchanges of a connection report to.
#[derive(Debug)]
pub(crate) struct Exchanges {
    /// The realm of SCRAM logins.
    pub(super) checker: Arc<LoginChecker>,
    proven: Mutex<Option<(Identity, Validity)>>,
}

impl Exchanges {
    pub fn new(checker: &Arc<LoginChecker>) -> Arc<Self> {
        Arc::new(Self {
            checker: Arc::clone(checker),
            proven: Mutex::default(),
        })
    }

    /// The same mechanism, which reports here.
    pub fn observe(self: &Arc<Self>, method: &Arc<dyn Method>) -> Arc<dyn Method> {
        Arc::new(Observed(Arc::clone(method), Arc::clone(self)))
    }

    /// The last success since the previous call.
    pub(super) fn take_proven(&self) -> Option<(Identity, Validity)> {
        self.proven.lock().take()
    }
}

#[derive(Debug)]
struct Observed<T>(T, Arc<Exchanges>);

impl Method for Observed<Arc<dyn Method>> {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn begin(&self) -> Box<dyn Exchange> {
        Box::new(Observed(self.0.begin(), Arc::clone(&self.1)))
    }
}

impl Exchange for Observed<Box<dyn Exchange>> {
    fn step(&mut self, data: Option<&[u8]>) -> Step {
        let step = self.0.step(data);
        if let Step::Accept { identity, .. } = &step {
            *self.1.proven.lock() = Some((identity.clone(), self.0.validity()));
        }
        step
    }

    fn user(&self) -> Option<String> {
        self.0.user()
    }
}
