// SPDX-License-Identifier: Apache-2.0
//! MQTT sessions, which belong to a client id and may outlive a connection. Their durable state is in
//! [`mqtt_state`](crate::mqtt_state).

pub(crate) mod acknowledge;
pub(crate) mod attach;
pub(crate) mod ending;
pub(crate) mod roaming;
pub(crate) mod takeover;
pub(crate) mod unsubscribe;
pub(crate) mod will;

use hind_model::id::ClientSessionId;
use hind_model::time::Instant;

use takeover::{Takeovers, WaitingConnect};

/// Connects MQTT clients to their sessions, and holds the CONNECTs that wait for one.
#[derive(Debug, Default)]
pub(crate) struct MqttSessions {
    waiting: Takeovers,
    /// The CONNECTs that wait for the end of a session.
    after_end: Vec<(ClientSessionId, WaitingConnect)>,
}

impl MqttSessions {
    /// When the next takeover times out.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.waiting.deadline()
    }
}
