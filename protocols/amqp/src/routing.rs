// SPDX-License-Identifier: Apache-2.0
//! The verdict of a connection router on an open frame [AMQP 2.8.16 redirect].

use bytes::BytesMut;
use hind_model::protocol::Outbound;
use hind_model::protocol::routing::{Arrival, Routable, Routing, Verdict};
use hind_model::time::Now;

use crate::codec::{ErrorCondition, Symbol, Value};
use crate::connection::{Connection, State};
use crate::failover;
use crate::fault::condition;
use crate::handshake;

impl Routable for Connection {
    fn enable_routing(&mut self) {
        self.routing = Routing::AwaitingLogin;
    }

    fn arrival(&self) -> Option<Arrival<'_>> {
        let State::AwaitingContainer(channels) = &self.state else {
            return None;
        };
        Some(Arrival {
            identity: self.routing.waiting()?,
            client_id: Some(&channels.remote_open.container_id),
        })
    }

    fn routed(&mut self, now: Now, router: &str, verdict: &Verdict, out: &mut Outbound) {
        let (State::AwaitingContainer(channels), Some(identity)) =
            (&self.state, self.routing.take())
        else {
            return;
        };
        let mut info = BytesMut::new();
        let (condition, info) = match verdict {
            Verdict::Local => return handshake::open_session(identity, &channels.remote_open, out),
            Verdict::Redirect(target) => {
                // Without a scheme, the client keeps its own, which may be that of WebSocket.
                let server = [
                    ("network-host", Value::String(&target.connector.host)),
                    ("port", Value::Int(target.connector.port.into())),
                ];
                let info = failover::pairs(&server, &mut info);
                (condition::REDIRECT, Some(info))
            }
            Verdict::Rejected | Verdict::NotReady => (condition::FORCED, None),
        };
        let (remote_open, text) = (channels.remote_open.clone(), verdict.text(router));
        self.send_open(Some(&remote_open), true, out);
        let error = ErrorCondition {
            condition: Symbol(condition),
            description: Some(&text),
            info,
        };
        self.close(now, error, text.clone(), out);
    }
}
