// SPDX-License-Identifier: Apache-2.0
//! What ends with a broker.

use super::{ConnectionNumber, Fate, Model};

impl Model {
    /// The broker has ended, in order or not: whatever was not durable is in doubt.
    /// Connections that lead `elsewhere` go on: the other broker may serve by the time that it hears them.
    pub fn crashed(&mut self, elsewhere: &[ConnectionNumber]) {
        let all = (0..self.connections.len()).map(ConnectionNumber);
        for connection in all.filter(|it| !elsewhere.contains(it)) {
            self.ended(connection, false);
            self.noticed(connection);
        }
        self.doubt(|_| true);
        self.lose_volatile();
        self.volatile.clear();
    }

    /// One of two brokers that served has ended, and these connections with it.
    pub fn one_crashed(&mut self, connections: impl Iterator<Item = ConnectionNumber>) {
        for connection in connections {
            self.ended(connection, false);
            self.noticed(connection);
        }
        self.lose_volatile();
    }

    fn lose_volatile(&mut self) {
        for uid in &self.volatile {
            let fate = &mut self.messages[uid.0].fate;
            if *fate != Fate::Never {
                *fate = Fate::Doubtful;
            }
        }
        self.crashes += 1;
    }
}
