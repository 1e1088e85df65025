// SPDX-License-Identifier: Apache-2.0
//! What the model expects when a client closes its connection in order.

use super::{AckMode, ConnectionNumber, Model};

impl Model {
    /// STOMP's DISCONNECT is about to be sent: it counts as an attempt for the oldest unacknowledged delivery of each
    /// subscription, which the client may not have read yet.
    pub fn leaving_with_attempt(&mut self, connection: ConnectionNumber) {
        for subscription in &self.connections[connection.0].subscriptions {
            let subscription = &self.subscriptions[subscription.0];
            let counts = subscription.live && subscription.mode != AckMode::Auto;
            self.places[subscription.place.0].breaks += u32::from(counts);
        }
        self.leaving(connection);
    }

    /// DISCONNECT is about to be sent: what is not acknowledged goes back, what is not committed never happened.
    pub fn leaving(&mut self, connection: ConnectionNumber) {
        if !self.is_live(connection) {
            return;
        }
        for number in self.connections[connection.0].transactions.clone() {
            self.aborting(number);
        }
        for subscription in self.connections[connection.0].subscriptions.clone() {
            if self.subscriptions[subscription.0].live {
                self.unsubscribing(subscription, false);
            }
        }
    }
}
