// SPDX-License-Identifier: Apache-2.0
//! One outgoing connection, from the name lookup to the report of its end.

use std::io;
use std::sync::Arc;

use hind_core::outgoing::{self, Options};
use hind_ha::input::Input;
use hind_model::outgoing::{Dial, Task};
use hind_model::protocol::Outbound;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::connection::{Connection, End, SharedContext};
use crate::socket::Socket;

const HUNG_UP: &str = "closed by this broker";

/// Runs the attempt until it ends by itself or `hung_up` completes, and reports its end to the node.
pub(super) async fn run(
    context: Arc<SharedContext>,
    dial: Dial,
    options: Options,
    mut hung_up: oneshot::Receiver<()>,
) {
    let id = dial.id;
    let report = |reason| context.turn.submit(Input::OutgoingEnded(id, reason));
    let connected = tokio::select! {
        biased;
        _ = &mut hung_up => return report(HUNG_UP.to_owned()),
        connected = connect(&context, &dial) => connected,
    };
    let socket = match connected {
        Ok(socket) => socket,
        Err(error) => return report(error.to_string()),
    };
    let mut out = Outbound::default();
    let machine = outgoing::connection(&dial, &options, context.clock.now(), &mut out);
    let connection = Connection::dialled(Arc::clone(&context), socket, machine, out);
    let (end, closing) = connection.serve_dialled(hung_up).await;
    report(end.map_or_else(|| HUNG_UP.to_owned(), |end| reason(&end)));
    closing.await;
}

async fn connect(context: &SharedContext, dial: &Dial) -> io::Result<Socket> {
    let dialer = context.peers.dialer();
    let is_cluster = match &dial.task {
        Task::Forward(forward) => forward.cluster.is_some(),
        Task::Membership | Task::ScaleDown(_) => true,
        Task::Site(_) => false,
    };
    let connecting = async {
        match is_cluster {
            true => dialer.connect_member(&dial.address, &dial.parameters).await,
            false => dialer.connect_with(&dial.address, &dial.parameters).await,
        }
    };
    let limit = dial.timeouts.call_timeout;
    timeout(limit, connecting).await.unwrap_or_else(|_| {
        let problem = format!("no connection within {limit:?}");
        Err(io::Error::new(io::ErrorKind::TimedOut, problem))
    })
}

fn reason(end: &End) -> String {
    match end {
        End::Gone(None) => "the other broker closed the connection".to_owned(),
        End::Gone(Some(error)) => error.to_string(),
        End::Orderly | End::Moved => "the connection was closed in order".to_owned(),
        End::Refused(reason) => reason.clone(),
        End::Violation(violation) => format!("the other broker broke the protocol: {violation}"),
        End::HandshakeTimeout(limit) => format!("no handshake within {limit:?}"),
        End::Panicked => {
            "internal error; report the panic message on standard error as a bug".to_owned()
        }
    }
}
