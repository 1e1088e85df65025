// SPDX-License-Identifier: Apache-2.0
//! The verdict of a connection router on a request for a session.

use hind_model::protocol::Outbound;
use hind_model::protocol::routing::{Arrival, Routable, Routing, Target, Verdict};
use hind_model::security::user::Identity;
use hind_model::time::Now;

use crate::cluster;
use crate::codec::channel;
use crate::codec::packet::connection::{DisconnectNotice, code, reason};
use crate::connection::Connection;
use crate::context::send_packet;
use crate::login::Pending;
use crate::session::Session;
use crate::topology::Subscription;

impl Connection {
    /// The pending login has succeeded. A cluster member is never routed, because its bridge is meant for this very node.
    pub(crate) fn route_or_open(&mut self, identity: Identity, out: &mut Outbound) {
        let admitted = match self.is_member_login {
            true => Some(identity),
            false => self.routing.admit(identity),
        };
        if let Some(identity) = admitted {
            self.logged_in(identity, out);
        }
    }

    /// Answers a request for a session at a passive broker, whose login has succeeded.
    pub(crate) fn send_to_active_broker(&mut self, out: &mut Outbound) {
        if self.subscription == Subscription::Member || self.version.disconnect_form() < 3 {
            self.send_topology(self.read_at, out);
            return self.disconnect_and_unblock(out);
        }
        self.disconnect(out);
        // With this code a client that is failing over follows the redirect, and logs no error.
        let text = "AMQ229237: This broker is passive, and has redirected the connection";
        self.refuse_session(code::ROUTING, text.to_owned(), out);
    }

    /// As Artemis does, this leaves the socket to the client, which would take a close for a failure.
    fn redirect(&mut self, router: &str, target: &Target, out: &mut Outbound) {
        let address = target.address();
        if self.version.disconnect_form() < 3 {
            let text = format!(
                "AMQ229010: Server and client versions incompatible: connection router {router} sends this client to \
                 {address}, and only clients from Artemis 2.18 on follow a redirect"
            );
            return self.refuse_session(code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS, text, out);
        }
        self.each_session(out, Session::confirm_all);
        let mut reach = target.connector.parameters.clone();
        reach.retain(|(name, _)| name != "host" && name != "port");
        let connector = cluster::connector(&address, &reach, self.version);
        let notice = DisconnectNotice {
            node_id: (&*self.node_id).into(),
            reason: reason::REDIRECT,
            target: connector.map(|it| ((&*target.node_id).into(), it)),
        };
        let notice = notice.packet(self.version);
        send_packet(&notice, channel::CONTROL, self.version, out);
        let text =
            format!("AMQ229237: Connection router {router} redirected the connection to {address}");
        self.refuse_session(code::ROUTING, text, out);
        // The client may repeat its request before it has seen the redirect. That must not be routed again.
        self.is_closed = true;
    }
}

impl Routable for Connection {
    fn enable_routing(&mut self) {
        self.routing = Routing::AwaitingLogin;
    }

    fn arrival(&self) -> Option<Arrival<'_>> {
        let identity = self.routing.waiting().filter(|_| !self.is_closed)?;
        let Some(Pending::Session(create)) = &self.login else {
            return None;
        };
        let client_id = create.client_id.0.as_ref();
        Some(Arrival {
            identity,
            client_id: client_id.and_then(Option::as_deref),
        })
    }

    fn routed(&mut self, _: Now, router: &str, verdict: &Verdict, out: &mut Outbound) {
        let Some(identity) = self.routing.take() else {
            return;
        };
        self.awaits_login = false;
        match verdict {
            Verdict::Local => self.logged_in(identity, out),
            Verdict::Redirect(target) => self.redirect(router, target, out),
            Verdict::Rejected => {
                let text = format!("AMQ229240: Connection router {router} rejected the connection");
                self.refuse_session(code::REMOTE_DISCONNECT, text, out);
            }
            Verdict::NotReady => {
                let text = format!("AMQ229238: Connection router {router} not ready");
                self.refuse_session(code::ROUTING, text, out);
            }
        }
        self.login = None;
    }
}
