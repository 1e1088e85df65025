// SPDX-License-Identifier: Apache-2.0
//! One outgoing connection, from the name lookup to the report of its end.

use std::io;
use std::sync::Arc;

use hind_core::outgoing::{self, Options};
use hind_ha::input::Input;
use hind_model::outgoing::{Dial, Task};
use hind_model::protocol::Outbound;
use hind_model::site::Wire;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::AmqpMachine;
use crate::connection::websocket::{self, WebSocket};
use crate::connection::wire::Wire as Transport;
use crate::connection::{Connection, End, SharedContext};
use crate::connector::cluster_login::Dialled;

const HUNG_UP: &str = "closed by this broker";

/// Runs the attempt until it ends by itself or `hung_up` completes, and reports its end to the node.
pub(super) async fn run(
    context: Arc<SharedContext>,
    mut dial: Dial,
    options: Options,
    amqp: AmqpMachine,
    mut hung_up: oneshot::Receiver<()>,
) {
    let id = dial.id;
    let report = |reason| context.turn.submit(Input::OutgoingEnded(id, reason));
    let connected = tokio::select! {
        biased;
        _ = &mut hung_up => return report(HUNG_UP.to_owned()),
        connected = connect(&context, &dial) => connected,
    };
    let (now, mut out) = (context.clock.now(), Outbound::default());
    let opened = connected.and_then(|(dialled, has_certificate)| {
        dial.credentials = dialled.credentials(std::mem::take(&mut dial.credentials));
        let machine = match &dial.task {
            Task::Site(site) if site.connection.wire == Wire::Amqp => {
                amqp(&dial, has_certificate, now, &mut out)?
            }
            Task::Mqtt(_) => amqp(&dial, has_certificate, now, &mut out)?,
            _ if dialled.is_proved => outgoing::connection(&dial, &options, now, &mut out),
            _ => outgoing::connection_with_login(&dial, &options, now, &mut out),
        };
        Ok((dialled.socket, machine))
    });
    let (socket, machine) = match opened {
        Ok(opened) => opened,
        Err(error) => return report(error.to_string()),
    };
    let wire = match web_socket_path(&dial) {
        Some(_) => Transport::WebSocket(Box::new(WebSocket::of_mqtt_client(socket).await)),
        None => Transport::Plain(socket),
    };
    let connection = Connection::dialled(Arc::clone(&context), wire, machine, out);
    let (end, closing) = connection.serve_dialled(hung_up).await;
    report(end.map_or_else(|| HUNG_UP.to_owned(), |end| reason(&end)));
    closing.await;
}

/// Connects, and tells whether an AMQP connection has a certificate to log in with.
async fn connect(context: &SharedContext, dial: &Dial) -> io::Result<(Dialled, bool)> {
    // The dialer finds a connector's TLS client by its parameters.
    let mut bare = dial.clone();
    bare.set_run(None);
    let (dialer, address, parameters) = (context.peers.dialer(), &dial.address, &bare.parameters);
    let connecting = async {
        let is_cluster = match &dial.task {
            Task::Site(site) if site.connection.wire == Wire::Amqp => {
                let (socket, has_certificate) = dialer.connect_site(address, parameters).await?;
                let is_proved = false;
                return Ok((Dialled { socket, is_proved }, has_certificate));
            }
            Task::Mqtt(task) => {
                let mut socket = dialer
                    .connect_mqtt(address, parameters, task.bridge.alpn.as_deref())
                    .await?;
                if let Some(path) = web_socket_path(dial) {
                    websocket::open_for_mqtt(&mut socket, address, path).await?;
                }
                return Ok((
                    Dialled {
                        socket,
                        is_proved: false,
                    },
                    false,
                ));
            }
            Task::Site(_) => false,
            Task::Forward(forward) => forward.cluster.is_some(),
            Task::Membership | Task::ScaleDown(_) => true,
        };
        let connect = move || async move {
            match is_cluster {
                true => dialer.connect_member(address, parameters).await,
                false => dialer.connect_with(address, parameters).await,
            }
        };
        Ok((
            dialer
                .connect_core(address, &dial.credentials, connect)
                .await?,
            false,
        ))
    };
    let limit = dial.timeouts.call_timeout;
    timeout(limit, connecting).await.unwrap_or_else(|_| {
        let problem = format!("no connection within {limit:?}");
        Err(io::Error::new(io::ErrorKind::TimedOut, problem))
    })
}

fn web_socket_path(dial: &Dial) -> Option<&str> {
    match &dial.task {
        Task::Mqtt(task) => task.bridge.web_socket_path.as_deref(),
        _ => None,
    }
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
