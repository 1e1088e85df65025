// SPDX-License-Identifier: Apache-2.0
//! The handshake: CONNECT, version and heart-beat negotiation, the login, and CONNECTED [1.2 §Connecting].

use bytes::{BufMut, BytesMut};
use hind_model::id::Ticket;
use hind_model::protocol::{Login, Outbound};
use hind_model::security::user::Credentials;
use hind_model::text::shortened;
use hind_model::time::Now;

use crate::codec::{ClientCommand, FRAME_END, Frame, HeadWriter, ServerCommand, Version};
use crate::fault::Fault;
use crate::heart_beat::{HeartBeat, RequestedHeartBeat};
use crate::options::Options;

/// The ticket of the login. The session's own tickets start after it is answered.
const LOGIN: Ticket = Ticket(0);

/// A client's CONNECT, kept until the login has been checked.
#[derive(Debug)]
pub(crate) struct ConnectRequest {
    /// The highest version that both sides support.
    pub version: Version,
    /// For the login modules.
    pub credentials: Credentials,
    /// For durable subscriptions and `no-local`.
    pub client_id: Option<String>,
    has_accept_version: bool,
    requested: Option<RequestedHeartBeat>,
    request_id: Option<String>,
}

impl ConnectRequest {
    /// Reads a CONNECT or STOMP frame. The virtual host is ignored: there is only one.
    pub fn read(frame: &Frame<'_>) -> Result<Self, Fault> {
        let accepted = frame.header("accept-version");
        let version = match accepted {
            // A client without `accept-version` uses 1.0 [1.2 §Protocol Negotiation].
            None => Version::V1_0,
            Some(list) => negotiate(list)?,
        };
        // Clients of 1.0 pad values, as its examples do.
        let text = |name: &str| {
            frame.header(name).map(|value| match version {
                Version::V1_0 => value.trim_start_matches(' ').to_owned(),
                _ => value.to_owned(),
            })
        };
        Ok(Self {
            version,
            credentials: Credentials {
                user: text("login"),
                password: text("passcode"),
            },
            client_id: text("client-id"),
            has_accept_version: accepted.is_some(),
            requested: match frame.header("heart-beat") {
                Some(header) if version >= Version::V1_1 => {
                    Some(RequestedHeartBeat::parse(header)?)
                }
                _ => None,
            },
            request_id: text("request-id"),
        })
    }

    /// Writes CONNECTED and starts the heart-beats it promises.
    pub fn accept(
        &self,
        options: &Options,
        session: &str,
        now: Now,
        out: &mut BytesMut,
    ) -> HeartBeat {
        let (heart_beat, announced) =
            HeartBeat::negotiate(options, self.version, self.requested, now);
        let mut head = HeadWriter::new(out, ServerCommand::Connected, self.version);
        if self.has_accept_version {
            head.text("version", self.version.name());
        }
        head.text("session", session);
        if self.version >= Version::V1_1 && !options.server_header_disabled {
            head.text("server", &options.server);
        }
        if let Some(id) = &self.request_id {
            head.text("response-id", id);
        }
        if let Some((sends, expects)) = announced {
            head.pair("heart-beat", sends, expects);
        }
        head.finish();
        out.put_slice(FRAME_END);
        heart_beat
    }
}

/// Reads the first frame and requests the login.
pub(crate) fn begin(frame: &Frame<'_>, out: &mut Outbound) -> Result<ConnectRequest, Fault> {
    if !matches!(frame.command, ClientCommand::Connect | ClientCommand::Stomp) {
        return Err(Fault::violation(
            "STOMP 1.2 §Connecting",
            "AMQ339008: Connection has not been established.",
            format!(
                "The first frame must be CONNECT or STOMP, not {}.",
                frame.command.name()
            ),
        ));
    }
    let request = ConnectRequest::read(frame)?;
    out.login = Some(Login {
        credentials: request.credentials.clone(),
        exchanged: None,
        takes_over: None,
        ticket: LOGIN,
    });
    Ok(request)
}

fn negotiate(accepted: &str) -> Result<Version, Fault> {
    accepted
        .split(',')
        .filter_map(|name| Version::named(name.trim()))
        .max()
        .ok_or_else(|| {
            let shown = shortened(accepted, 64);
            Fault {
                versions: Some("1.0,1.1,1.2"),
                ..Fault::violation(
                    "STOMP 1.2 §Protocol Negotiation",
                    format!("AMQ339002: Stomp versions not supported: {shown}"),
                    "Supported protocol versions are v1.0 v1.1 v1.2",
                )
            }
        })
}
