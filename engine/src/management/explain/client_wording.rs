// SPDX-License-Identifier: Apache-2.0
//! The cause, text and remedy of each refusal or disconnection.

use hind_model::finding::Cause;
use hind_model::json::Json;

use super::Scene;
use super::wording::{duration, excerpt};
use crate::management::client_events::{ClientEvent, ClientFacts, Reason};
use crate::wall_time::WallTime;

pub(super) const WHY_LOGINS_END: &str =
    "Its password has changed, its user was removed, or its token has expired.";
pub(super) const RENEW_LOGIN: &str =
    "Give the client its user's current password or a new token, and let it connect again.";

/// When the survey lists an event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Listed {
    Always,
    /// A single one is only a note, because it happens on every network.
    Repeated,
    /// It is routine, or another check reports it.
    Never,
}

pub(super) struct Wording {
    pub cause: Cause,
    pub listed: Listed,
    /// What has happened, to follow "the client".
    pub what: &'static str,
    pub remedy: &'static str,
}

impl Wording {
    #[rustfmt::skip]
    pub const fn of(reason: Reason) -> Self {
        use Listed::{Always, Never, Repeated};
        let (cause, listed, what, remedy) = match reason {
            Reason::AcceptorLimit => (Cause::ConnectionLimit, Always, "met the acceptor's connectionsAllowed",
                "Close the connections that their holder does not need, or raise connectionsAllowed."),
            Reason::ProcessLimit => (Cause::ConnectionLimit, Always, "met a limit of the broker's process",
                "Close the connections that their holder does not need, or raise the limit of open files."),
            Reason::AttemptLimit => (Cause::ConnectionsRefused, Never, "connected too often",
                "Let that client keep its connection or retry less often, or raise the acceptor's limit."),
            Reason::SessionLimit => (Cause::SessionLimit, Always, "met its user's max-sessions",
                "Close the sessions that their holder does not need, or raise max-sessions in the user's resource-limit-setting."),
            Reason::Tls => (Cause::TlsFailed, Repeated, "failed the TLS handshake",
                "Check that the client uses TLS, that each side trusts the other's certificate, and that neither has expired."),
            Reason::WrongProtocol => (Cause::WrongProtocol, Repeated, "did not speak what its acceptor expects",
                "Correct the client's port or TLS setting, or the acceptor's parameters."),
            Reason::HandshakeTimeout => (Cause::HandshakeTimeout, Repeated, "did not log in within the handshake-timeout",
                "Check the client's port and its network, or raise the acceptor's handshake-timeout."),
            Reason::LoginRefused => (Cause::LoginRefused, Always, "was refused its login",
                "Give the client its user's current password, token or certificate. `hind user list` shows the users of the instance's files."),
            Reason::LoginUnavailable => (Cause::LoginUnavailable, Always, "could not have its login checked",
                "Check the login service, which the log names, or wait until the throttle of wrong passwords ends."),
            Reason::LoginEnded => (Cause::LoginEnded, Always, "lost its login",
                RENEW_LOGIN),
            Reason::ClientIdInUse => (Cause::ClientIdConflict, Always, "was refused a client id that is in use",
                "Give each device or instance its own client id, or close the connection that holds it."),
            Reason::TakenOver => (Cause::ClientIdConflict, Repeated, "was disconnected by another connection with the same client id",
                "Give each device or instance its own client id. If there is only one, it has reconnected before the broker noticed its loss."),
            Reason::NotOwner => (Cause::NotOwner, Always, "asked for a client id or another resource that is not its user's",
                "Let the client use its own user and client id."),
            Reason::Denied => (Cause::PermissionDenied, Never, "was denied a permission",
                "Check the client's user and destination against the security-settings of broker.xml."),
            Reason::DestinationRefused => (Cause::DestinationRefused, Never, "could not use a destination",
                "Check the destination's name and routing type. `hind why` with that name explains its state."),
            Reason::RequestRefused => (Cause::RequestRefused, Always, "had a request refused",
                "Correct the request in the client, or change the setting that the error names."),
            Reason::Violation => (Cause::ProtocolError, Repeated, "was disconnected for a protocol error",
                "Correct or update the client. If the error names a size, send less or raise the acceptor's limit."),
            Reason::TimedOut => (Cause::ClientTimeout, Repeated, "was disconnected for its silence",
                "Check the network and the client for pauses. Let it send heartbeats, or raise its keep-alive or connection TTL."),
            Reason::SlowConsumer => (Cause::SlowConsumer, Always, "was disconnected by the slow-consumer-policy KILL",
                "Speed up the consumer, lower slow-consumer-threshold, or set slow-consumer-policy to NOTIFY."),
            Reason::Dismissed => (Cause::ClosedByBroker, Never, "was disconnected by the broker",
                "Let the client reconnect. The audit log shows what operators have done."),
            Reason::Failed => (Cause::ClientError, Repeated, "was disconnected with an error",
                "Correct what the error names, and let the client reconnect."),
            Reason::Lost => (Cause::ConnectionLost, Never, "lost its socket without a disconnect",
                "The broker did not close it. Check the client's process, and the idle timeouts of proxies and firewalls."),
            Reason::Left => (Cause::Disconnected, Never, "disconnected of its own accord",
                "Start the client again."),
        };
        Self { cause, listed, what, remedy }
    }
}

/// "client pump (MQTT, user ann, from 192.0.2.1:50000)".
pub(super) fn client(facts: &ClientFacts) -> String {
    let id = facts
        .client_id
        .as_deref()
        .map(|it| format!(" {}", excerpt(it)));
    let parts = [
        (!facts.protocol.is_empty()).then(|| facts.protocol.to_owned()),
        facts
            .user
            .as_deref()
            .map(|it| format!("user {}", excerpt(it))),
        facts
            .remote
            .map(|it| format!("from {it} to port {}", facts.port)),
    ];
    let parts = Vec::from_iter(parts.into_iter().flatten());
    format!("client{} ({})", id.unwrap_or_default(), parts.join(", "))
}

/// "The user ann", to begin a sentence.
pub(super) fn holder(user: Option<&str>) -> String {
    user.map_or("A client without a user".to_owned(), |it| {
        format!("The user {}", excerpt(it))
    })
}

pub(super) fn sentence(of: Scene<'_>, event: &ClientEvent) -> String {
    let ago = duration(of.age(event.at.monotonic));
    let times = match event.count {
        1 => String::new(),
        count => format!(" {count} times, last"),
    };
    let detail = event.detail.trim_end_matches('.');
    let colon = if detail.is_empty() { "" } else { ": " };
    let (who, what) = (client(&event.client), Wording::of(event.reason).what);
    format!("The {who} {what}{times} {ago} ago{colon}{detail}.")
}

/// An item of `events` in the result of `explainClient`.
pub(super) fn to_json(event: &ClientEvent) -> Json {
    let (client, wording) = (&event.client, Wording::of(event.reason));
    Json::object([
        ("time", WallTime::of(event.at).stamp().into()),
        ("cause", wording.cause.name().into()),
        ("count", event.count.into()),
        ("clientID", client.client_id.as_ref().into()),
        ("user", client.user.as_ref().into()),
        (
            "remoteAddress",
            client.remote.map(|it| it.to_string()).into(),
        ),
        ("port", u64::from(client.port).into()),
        ("protocol", client.protocol.into()),
        (
            "reason",
            match event.detail.as_str() {
                "" => format!("The client {}.", wording.what).into(),
                detail => detail.into(),
            },
        ),
    ])
}
