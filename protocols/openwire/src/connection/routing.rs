// SPDX-License-Identifier: Apache-2.0
//! The verdict of a connection router on a `ConnectionInfo`.

use hind_model::protocol::routing::{Arrival, Routable, Routing, Verdict};
use hind_model::protocol::{Close, Outbound};
use hind_model::time::Now;

use super::{Connection, State, refuse};
use crate::codec::ConnectionControl;
use crate::refusal::{IO, throwable};

impl Routable for Connection {
    fn enable_routing(&mut self) {
        self.routing = Routing::AwaitingLogin;
    }

    fn arrival(&self) -> Option<Arrival<'_>> {
        let State::AwaitingLogin(info) = &self.state else {
            return None;
        };
        Some(Arrival {
            identity: self.routing.waiting()?,
            client_id: info.client_id.as_deref(),
        })
    }

    fn routed(&mut self, now: Now, router: &str, verdict: &Verdict, out: &mut Outbound) {
        let (State::AwaitingLogin(info), Some(identity)) = (&self.state, self.routing.take())
        else {
            return;
        };
        let (header, has_failover) = (info.header, info.fault_tolerant);
        if let Some(inactivity) = &mut self.inactivity {
            // The socket was not read during the wait.
            inactivity.received(now);
        }
        if *verdict == Verdict::Local {
            return self.logged_in(now, Ok(identity), out);
        }
        let mut text = verdict.text(router);
        let (state, mut cx) = self.split(now, out);
        if !has_failover {
            if matches!(verdict, Verdict::Redirect(_)) {
                text.push_str(", but only a client with a failover: URL follows a redirect");
            }
            *state = refuse(header, throwable(IO, text), &mut cx);
            return;
        }
        if let Verdict::Redirect(target) = verdict {
            let scheme = match target.connector.parameter("sslEnabled") {
                Some("true") => "ssl",
                _ => "tcp",
            };
            cx.send(&ConnectionControl {
                connected_brokers: Some(format!("{scheme}://{}", target.address()).into()),
                rebalance_connection: true,
                ..ConnectionControl::default()
            });
        }
        // Without a response, the client repeats its `ConnectionInfo` at the next broker.
        self.close(Close::Refused(text), out);
    }
}
