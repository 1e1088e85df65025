// SPDX-License-Identifier: Apache-2.0
//! The handshake of a connection: protocol headers, SASL, login and the exchange of open frames [AMQP 2.2, 2.4.1, 5.3].

use std::mem;

use bytes::BufMut;
use hind_model::event::Refusal;
use hind_model::protocol::{Close as Closing, Login, Outbound, PeerViolation};
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::Now;

use super::{Connection, LoginKind, State};
use crate::codec::{ProtocolHeader, ProtocolId, SaslPerformative};
use crate::idle::IdleTimeout;
use crate::sasl::{self, NextStep};
use crate::ticket::Request;

impl Connection {
    pub(super) fn refuse_header(&mut self, out: &mut Outbound) -> Result<(), PeerViolation> {
        out.bytes
            .head()
            .put_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
        self.state = State::Closed;
        Err(PeerViolation {
            clause: "AMQP 2.2",
            detail: "the client did not send the expected AMQP 1.0 protocol header; check its protocol version and TLS setting".to_owned(),
        })
    }

    pub(super) fn header(
        &mut self,
        header: Option<ProtocolHeader>,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        let state = mem::replace(&mut self.state, State::Closed);
        match (header.map(|header| header.0), state) {
            (Some(ProtocolId::Sasl), State::AwaitingHeader) => {
                let bytes = out.bytes.head();
                bytes.put_slice(&ProtocolHeader(ProtocolId::Sasl).bytes());
                sasl::write_mechanisms(&self.options, bytes);
                self.state = State::AwaitingSasl(None);
                Ok(())
            }
            (Some(ProtocolId::Amqp), State::AwaitingHeader) if !self.is_passive() => {
                out.login = Some(Login {
                    credentials: Credentials::default(),
                    exchanged: None,
                    takes_over: None,
                    ticket: Request::Login.ticket(),
                });
                self.state = State::AwaitingLogin(LoginKind::WithoutSasl);
                Ok(())
            }
            (Some(ProtocolId::Amqp), state) => {
                out.bytes
                    .head()
                    .put_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
                self.state = State::AwaitingOpen(match state {
                    State::AwaitingSecondHeader(identity) => identity,
                    _ => None,
                });
                Ok(())
            }
            (Some(ProtocolId::Tls), _) => {
                // TLS is negotiated by the acceptor, before any AMQP header.
                let why = "the client asked for AMQP's TLS upgrade, which is not supported; connect with amqps";
                self.require_sasl(why.to_owned(), out);
                Ok(())
            }
            _ => self.refuse_header(out),
        }
    }

    /// Refuses the client with the SASL header, which tells it to reconnect with SASL [AMQP 2.2].
    fn require_sasl(&mut self, why: String, out: &mut Outbound) {
        out.bytes
            .head()
            .put_slice(&ProtocolHeader(ProtocolId::Sasl).bytes());
        self.state = State::Closed;
        out.close = Some(Closing::Refused(why));
    }

    pub(super) fn sasl(&mut self, body: &[u8], out: &mut Outbound) -> Result<(), PeerViolation> {
        let wrong = |detail: &str| PeerViolation {
            clause: "AMQP 5.3.2",
            detail: detail.to_owned(),
        };
        let State::AwaitingSasl(exchange) = mem::replace(&mut self.state, State::Closed) else {
            return Ok(());
        };
        let (performative, rest) = SaslPerformative::read(body).map_err(|it| wrong(it.detail))?;
        if !rest.is_empty() {
            return Err(wrong("a SASL frame has bytes after its performative"));
        }
        let bytes = out.bytes.head();
        let next = sasl::step(&performative, exchange, &self.options, bytes);
        let next = next.ok_or_else(|| {
            wrong("a SASL frame is out of sequence, or one that only a server sends")
        })?;
        self.state = match next {
            NextStep::Response(exchange) => State::AwaitingSasl(Some(exchange)),
            NextStep::Login(..) if self.is_passive() => {
                // The client is only going to be redirected, so it needs no login.
                sasl::write_outcome(0, None, out.bytes.head());
                State::AwaitingSecondHeader(None)
            }
            NextStep::Login(login, additional_data) => {
                out.login = Some(*login);
                State::AwaitingLogin(LoginKind::Sasl(additional_data))
            }
            NextStep::Refuse(reason) => {
                sasl::write_outcome(1, None, out.bytes.head());
                let why = format!("SASL authentication failed: {reason}");
                out.close = Some(Closing::Refused(why));
                State::Closed
            }
        };
        Ok(())
    }

    pub(super) fn logged_in(&mut self, now: Now, identity: Identity, out: &mut Outbound) {
        let State::AwaitingLogin(kind) = mem::replace(&mut self.state, State::Closed) else {
            return;
        };
        // The host's handshake timeout ends here. A pooled client may send its open frame much later.
        self.idle = Some(IdleTimeout::new(self.options.idle_time_out, None, now));
        self.state = match kind {
            LoginKind::Sasl(additional_data) => {
                sasl::write_outcome(0, additional_data.as_deref(), out.bytes.head());
                State::AwaitingSecondHeader(Some(identity))
            }
            LoginKind::WithoutSasl => {
                out.bytes
                    .head()
                    .put_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
                State::AwaitingOpen(Some(identity))
            }
        };
    }

    pub(super) fn login_refused(&mut self, refusal: &Refusal, out: &mut Outbound) {
        let State::AwaitingLogin(kind) = mem::replace(&mut self.state, State::Closed) else {
            return;
        };
        match kind {
            LoginKind::Sasl(_) => {
                // `auth` for wrong credentials, otherwise `sys-temp` [AMQP 5.3.3.6].
                let code = match refusal {
                    Refusal::NotAuthenticated { .. } => 1,
                    _ => 4,
                };
                sasl::write_outcome(code, None, out.bytes.head());
                out.close = Some(Closing::Refused(refusal.to_string()));
            }
            LoginKind::WithoutSasl => {
                let why =
                    format!("a client without SASL was refused; give it credentials: {refusal}");
                self.require_sasl(why, out);
            }
        }
    }
}
