// SPDX-License-Identifier: Apache-2.0
//! The model's bookkeeping when a broker crashes or stops.

use super::{ConnectionNumber, Fate, Model};

impl Model {
    /// The broker has crashed or stopped: whatever was not durable is in doubt. The connections in `elsewhere`
    /// continue, because their broker may be active by the time it reads them.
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

    /// One of two active brokers has ended, and these connections with it.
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
