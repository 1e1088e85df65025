// SPDX-License-Identifier: Apache-2.0
//! A connection before its open frame: protocol headers, SASL and the result of the login [AMQP 2.2, 5.3].

use std::mem;

use bytes::BufMut;
use hind_model::event::Refusal;
use hind_model::protocol::{Close as Closing, Login, Outbound, PeerViolation};
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::Now;

use super::{Connection, Entrance, State};
use crate::codec::{ProtocolHeader, ProtocolId, SaslPerformative};
use crate::idle::Idle;
use crate::sasl::{self, Next};
use crate::ticket::Asked;

impl Connection {
    pub(super) fn no_header(&mut self, out: &mut Outbound) -> Result<(), PeerViolation> {
        out.bytes
            .head()
            .put_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
        self.state = State::Closed;
        Err(PeerViolation {
            clause: "AMQP 2.2",
            detail: "the first bytes are no protocol header of AMQP 1.0".to_owned(),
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
            (Some(ProtocolId::Amqp), State::AwaitingHeader) if !self.is_elsewhere() => {
                out.login = Some(Login {
                    credentials: Credentials::default(),
                    exchanged: None,
                    takes_over: None,
                    ticket: Asked::Login.ticket(),
                });
                self.state = State::AwaitingLogin(Entrance::Bare);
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
                // TLS begins before anything is said here, or not at all.
                self.point_to_sasl(out);
                Ok(())
            }
            _ => self.no_header(out),
        }
    }

    /// The client is not let in as it is, and may try again by SASL [AMQP 2.2].
    fn point_to_sasl(&mut self, out: &mut Outbound) {
        out.bytes
            .head()
            .put_slice(&ProtocolHeader(ProtocolId::Sasl).bytes());
        self.state = State::Closed;
        let why = "the client has to log in by SASL".to_owned();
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
        let (said, rest) = SaslPerformative::read(body).map_err(|it| wrong(it.detail))?;
        if !rest.is_empty() {
            return Err(wrong("a SASL frame has bytes after its performative"));
        }
        let bytes = out.bytes.head();
        let next = sasl::step(&said, exchange, &self.options, bytes);
        let next = next.ok_or_else(|| {
            wrong("a SASL frame is out of sequence, or one that only a server sends")
        })?;
        self.state = match next {
            Next::Response(exchange) => State::AwaitingSasl(Some(exchange)),
            Next::Login(..) if self.is_elsewhere() => {
                // It will only be told where to go.
                sasl::write_outcome(0, None, out.bytes.head());
                State::AwaitingSecondHeader(None)
            }
            Next::Login(login, last_word) => {
                out.login = Some(*login);
                State::AwaitingLogin(Entrance::Sasl(last_word))
            }
            Next::Refuse => {
                sasl::write_outcome(1, None, out.bytes.head());
                let why = "the client could not log in: its mechanism or its response is none";
                out.close = Some(Closing::Refused(why.to_owned()));
                State::Closed
            }
        };
        Ok(())
    }

    pub(super) fn logged_in(&mut self, now: Now, identity: Identity, out: &mut Outbound) {
        let State::AwaitingLogin(entrance) = mem::replace(&mut self.state, State::Closed) else {
            return;
        };
        // The host's handshake timeout ends here. A pooled client may send its open frame much later.
        self.idle = Some(Idle::new(self.options.idle_time_out, None, now));
        self.state = match entrance {
            Entrance::Sasl(last_word) => {
                sasl::write_outcome(0, last_word.as_deref(), out.bytes.head());
                State::AwaitingSecondHeader(Some(identity))
            }
            Entrance::Bare => {
                out.bytes
                    .head()
                    .put_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
                State::AwaitingOpen(Some(identity))
            }
        };
    }

    pub(super) fn not_logged_in(&mut self, refusal: &Refusal, out: &mut Outbound) {
        let State::AwaitingLogin(entrance) = mem::replace(&mut self.state, State::Closed) else {
            return;
        };
        match entrance {
            Entrance::Sasl(_) => {
                // Not that user, or something that may pass [AMQP 5.3.3.6].
                let code = match refusal {
                    Refusal::NotAuthenticated { .. } => 1,
                    _ => 4,
                };
                sasl::write_outcome(code, None, out.bytes.head());
                out.close = Some(Closing::Refused(refusal.to_string()));
            }
            Entrance::Bare => self.point_to_sasl(out),
        }
    }
}
