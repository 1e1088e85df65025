// SPDX-License-Identifier: Apache-2.0
//! A connection that this broker has made to another one.
//!
//! It differs from an accepted one in that it reads whatever the state of its output and of the node's backlog. Its input is
//! confirmations and credit, which are bounded by what it has sent. If it waited for its output to drain, it could wait for a
//! broker that does not read until its own confirmations have been taken.

use std::future::poll_fn;
use std::sync::Arc;

use bytes::BytesMut;
use hind_engine::management::facts::ConnectionFacts;
use hind_model::protocol::{self, Outbound};

use super::wire::Wire;
use super::{Connection, End, Entrance, SharedContext};

impl Connection {
    /// Joins the node. `first` is what the machine has appended when it was made.
    pub(crate) fn dialled(
        context: Arc<SharedContext>,
        wire: Wire,
        machine: Box<dyn protocol::Connection>,
        mut first: Outbound,
    ) -> Box<Self> {
        let facts = ConnectionFacts {
            protocol: ConnectionFacts::OUTGOING,
            remote: wire.socket().and_then(|it| it.tcp().peer_addr().ok()),
            local: wire.socket().and_then(|it| it.tcp().local_addr().ok()),
            proxy: None,
        };
        let entrance = Entrance {
            desk: Arc::clone(&context.login),
            certificate: None,
            handshake: None,
        };
        let id = context.connection_id();
        let mut connection =
            Self::begin(context, id, wire, machine, BytesMut::new(), facts, entrance);
        connection.is_dialled = true;
        connection.admission = None;
        connection.outbox.take(&mut first.bytes);
        connection.queue_commands(&mut first.commands);
        connection
    }

    /// Runs the connection until it is over or `hung_up` completes, which gives no [`End`], and leaves the node. The returned
    /// future sends its last bytes.
    pub(crate) async fn serve_dialled(
        mut self: Box<Self>,
        hung_up: impl Future,
    ) -> (Option<End>, impl Future<Output = End>) {
        let end = tokio::select! {
            biased;
            _ = hung_up => None,
            end = poll_fn(|cx| self.poll_to_end(cx, false)) => Some(end),
        };
        if !matches!(end, Some(End::Panicked)) {
            let now = self.now();
            // The connection ends, whatever the machine answers.
            let _ = self.drive(|machine, out| machine.disconnected(now, out));
        }
        self.submit();
        let may_write = !matches!(end, None | Some(End::Gone(Some(_))));
        (end, self.close(may_write, End::Orderly))
    }
}
