// SPDX-License-Identifier: Apache-2.0
//! The rate-limited log lines, and the reports to the node, about connections that an acceptor refuses or closes.

use std::net::SocketAddr;

use hind_engine::management::client_events::{ClientEvent, ClientFacts, Reason};
use hind_logging::catalogue::{acceptors, security};
use hind_logging::line::Line;

use super::{Acceptor, LINES_PER_MINUTE, detect};
use crate::connection::{End, Protocol};
use crate::socket::http::BadRequest;
use crate::socket::login_budget;

impl Acceptor {
    /// Records for `hind why` that a client was refused before it had a protocol machine.
    pub(super) fn report(&self, peer: SocketAddr, reason: Reason, detail: &str) {
        let client = ClientFacts {
            remote: Some(peer),
            port: self.options.port,
            ..ClientFacts::default()
        };
        self.context.report(ClientEvent::new(
            client,
            reason,
            detail,
            self.context.clock.now(),
        ));
    }

    /// Logs why a connection ended, unless the end is a normal one.
    pub(super) fn log_end(&self, peer: SocketAddr, end: &End) {
        let name = &self.options.name;
        let failed = |why: &str| {
            acceptors::CONNECTION_FAILED.line(format!(
                "Connection failure has been detected: {why} (client {peer}, acceptor {name})"
            ))
        };
        match end {
            End::Gone(Some(error)) if error.get_ref().is_some_and(|it| it.is::<BadRequest>()) => {
                self.log_limited("violation", LINES_PER_MINUTE, || failed(&error.to_string()));
            }
            End::Gone(_) | End::Orderly | End::Moved => {}
            End::Refused(why) => self.log_limited("refused", LINES_PER_MINUTE, || failed(why)),
            End::Violation(violation) => {
                self.log_limited("violation", LINES_PER_MINUTE, || failed(&violation.to_string()));
            }
            End::HandshakeTimeout(timeout) => self.log_limited("handshake", LINES_PER_MINUTE, || {
                acceptors::HANDSHAKE_TIMED_OUT.line(format!(
                    "Timeout ({} seconds) on acceptor \"{name}\" during protocol handshake with {peer} has \
                     occurred.",
                    timeout.as_secs_f32()
                ))
            }),
            End::Panicked => self.log_limited("panic", LINES_PER_MINUTE, || {
                acceptors::CONNECTION_PANICKED.line(format!(
                    "Closed the connection from {peer} on acceptor {name} after an internal error. Other clients are not \
                     affected; report the panic message on standard error as a bug."
                ))
            }),
        }
    }

    /// Logs a line that a client can provoke, at most `per_minute` times a minute for each `kind`.
    pub(super) fn log_limited(
        &self,
        kind: &'static str,
        per_minute: u32,
        line: impl FnOnce() -> Line,
    ) {
        if let Some(suppressed) = self
            .context
            .quota
            .admits(&self.options.name, kind, per_minute)
        {
            let mut line = line();
            if suppressed > 0 {
                line.text += &format!(" ({suppressed} similar lines were suppressed)");
            }
            line.log();
        }
    }

    /// The warning for an acceptor that lists GSSAPI but has no Kerberos service.
    pub(super) fn missing_gssapi_line(&self) -> Option<Line> {
        let scope = self
            .options
            .kerberos_scope()
            .filter(|_| self.gssapi.is_none())?;
        Some(security::GSSAPI_UNAVAILABLE.line(format!(
            "Acceptor {} does not offer GSSAPI: no Kerberos service was loaded from the entry {scope} of login.config. \
             Enable security, add the entry, and restart the broker.",
            self.options.name
        )))
    }

    pub(super) fn log_over_login_budget(&self, peer: SocketAddr) {
        self.report(
            peer,
            Reason::Failed,
            "the connections that have not logged in have used up their memory",
        );
        self.log_limited("login budget", LINES_PER_MINUTE, || {
            acceptors::LOGIN_BUDGET_EXHAUSTED.line(format!(
                "Closed the connection from {peer} on acceptor {}: connections that have not logged in have used up their \
                 shared budget of {} MiB. Clients that need at most {} KiB to log in are not affected. If this continues, \
                 restrict which hosts can reach the acceptor.",
                self.options.name,
                login_budget::LIMIT >> 20,
                login_budget::ALLOWANCE >> 10
            ))
        });
    }

    pub(super) fn log_not_implemented(&self, protocol: Protocol, peer: SocketAddr) {
        self.report(peer, Reason::WrongProtocol, protocol.word());
        self.log_limited(protocol.word(), 1, || {
            acceptors::PROTOCOL_NOT_IMPLEMENTED.line(format!(
                "Closed the connection from {peer} on acceptor {}: the client uses {}, for which the acceptor has no \
                 state machine. Use a client of another protocol.",
                self.options.name,
                protocol.word()
            ))
        });
    }

    pub(super) fn log_not_enabled(&self, read: &[u8], peer: SocketAddr) {
        let (kind, protocol) = match detect::guess(read) {
            Some(protocol) => (protocol.word(), protocol.word()),
            None => ("unknown", "an unknown protocol"),
        };
        let name = &self.options.name;
        let detail = match read {
            // A handshake record of TLS.
            [0x16, 0x03, ..] => format!("it uses TLS, and the acceptor {name} does not"),
            _ => format!(
                "it uses {protocol}, and the acceptor {name} has {}",
                self.protocol_names()
            ),
        };
        self.report(peer, Reason::WrongProtocol, &detail);
        self.log_limited(kind, 1, || {
            acceptors::PROTOCOL_NOT_ENABLED.line(format!(
                "Closed the connection from {peer} on acceptor {}: the client uses {protocol}, but the acceptor has the \
                 protocols [{}]. Check the client's port and TLS setting.",
                self.options.name,
                self.protocol_names()
            ))
        });
    }
}
