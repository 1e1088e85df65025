// SPDX-License-Identifier: Apache-2.0
//! The verdict of a connection router on a CONNECT [MQTT 5.0 §4.11].

use hind_model::protocol::routing::{Arrival, Routable, Routing, Verdict};
use hind_model::protocol::{Close, Outbound};
use hind_model::time::Now;

use crate::codec::Reason;
use crate::connection::{Connection, State};

impl Routable for Connection {
    fn enable_routing(&mut self) {
        self.routing = Routing::AwaitingLogin;
    }

    fn arrival(&self) -> Option<Arrival<'_>> {
        let State::AwaitingLogin(request) = &self.state else {
            return None;
        };
        Some(Arrival {
            identity: self.routing.waiting()?,
            // Each broker would assign another id, and so send the client on for ever.
            client_id: (!request.is_assigned).then_some(&*request.client_id),
        })
    }

    fn routed(&mut self, _: Now, router: &str, verdict: &Verdict, out: &mut Outbound) {
        let (State::AwaitingLogin(request), Some(identity)) = (&self.state, self.routing.take())
        else {
            return;
        };
        let (reason, server) = match verdict {
            Verdict::Local => return self.logged_in(identity, out),
            Verdict::Redirect(target) => (Reason::UseAnotherServer, Some(target.address())),
            Verdict::Rejected => (Reason::UseAnotherServer, None),
            Verdict::NotReady => (Reason::ServerUnavailable, None),
        };
        let text = verdict.text(router);
        request.reject(reason, Some(&text), server.as_deref(), out.bytes.head());
        self.state = State::Closed;
        out.close = Some(Close::Refused(text));
    }
}
