// SPDX-License-Identifier: Apache-2.0
//! Enhanced authentication: an exchange of AUTH packets by a method that client and broker share [MQTT 5.0 §4.12].

use std::sync::Arc;

use hind_model::security::exchange::{Exchange, Method, Step};

/// A connection's authentication method, and the exchange in progress.
#[derive(Debug)]
pub(crate) struct Authentication {
    /// The method, which stays the same for the life of the connection [MQTT-4.12.1-1].
    pub method: Arc<dyn Method>,
    /// The exchange in progress; `None` between exchanges.
    pub exchange: Option<Box<dyn Exchange>>,
    /// The user that the last finished exchange was for.
    pub user: Option<String>,
}

impl Authentication {
    /// Starts an exchange, or returns `None` if no method has that name.
    pub fn begin(methods: &[Arc<dyn Method>], name: &str) -> Option<Self> {
        let method = methods.iter().find(|method| method.name() == name)?;
        Some(Self {
            method: Arc::clone(method),
            exchange: Some(method.begin()),
            user: None,
        })
    }

    /// Handles the client's authentication data. Returns `None` if no exchange is in progress.
    pub fn step(&mut self, data: Option<&[u8]>) -> Option<Step> {
        let step = self.exchange.as_mut()?.step(data);
        if !matches!(step, Step::Continue(_)) {
            self.user = self.exchange.take().and_then(|it| it.user());
        }
        Some(step)
    }
}
