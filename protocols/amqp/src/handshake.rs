// SPDX-License-Identifier: Apache-2.0
//! The handshake of a connection: protocol headers, SASL, login and the exchange of open frames [AMQP 2.2, 2.4.1, 5.3].

use std::mem;
use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use hind_model::command::{Command, Metadata, SessionCommand};
use hind_model::event::Refusal;
use hind_model::id::SessionId;
use hind_model::protocol::{Close as Closing, Login, Outbound, PeerViolation};
use hind_model::run::RunReport;
use hind_model::security::login::{LoginExpiry, Proof};
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::Now;

use crate::channels::Channels;
use crate::codec::{self, ErrorCondition, ProtocolHeader, ProtocolId, SaslPerformative, Symbol};
use crate::connection::{Connection, State, report_run};
use crate::failover;
use crate::fault::{Fault, Scope, condition};
use crate::idle_timeout::IdleTimeout;
use crate::open::{self, RemoteOpen};
use crate::sasl::{self, LoginKind, NextStep};
use crate::ticket::Request;

/// The engine session of the connection itself. The session on channel `n` has the id `n + 1`.
const CONNECTION_SESSION: SessionId = SessionId(0);
/// The metadata key by which the engine detects two connections of one container.
const CONTAINER: &str = "amqp-container-id";

impl Connection {
    pub(crate) fn refuse_header(&mut self, out: &mut Outbound) -> Result<(), PeerViolation> {
        out.bytes
            .head()
            .put_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
        self.state = State::Closed;
        Err(PeerViolation {
            clause: "AMQP 2.2",
            detail: "the client did not send the expected AMQP 1.0 protocol header; check its protocol version and TLS setting".to_owned(),
        })
    }

    pub(crate) fn header(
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

    pub(crate) fn sasl(&mut self, body: &[u8], out: &mut Outbound) -> Result<(), PeerViolation> {
        let wrong = |detail: &str| PeerViolation {
            clause: "AMQP 5.3.2",
            detail: detail.to_owned(),
        };
        let State::AwaitingSasl(chosen) = mem::replace(&mut self.state, State::Closed) else {
            return Ok(());
        };
        let (performative, rest) = SaslPerformative::read(body).map_err(|it| wrong(it.detail))?;
        if !rest.is_empty() {
            return Err(wrong("a SASL frame has bytes after its performative"));
        }
        let bytes = out.bytes.head();
        let next = sasl::step(&performative, chosen, &self.options, bytes);
        let next = next.ok_or_else(|| {
            wrong("a SASL frame is out of sequence, or one that only a server sends")
        })?;
        self.state = match next {
            NextStep::Response(chosen) => State::AwaitingSasl(Some(chosen)),
            NextStep::Login(..) if self.is_passive() => {
                // The client is only going to be redirected, so it needs no login.
                sasl::write_outcome(0, None, out.bytes.head());
                State::AwaitingSecondHeader(None)
            }
            NextStep::Login(login, proof, additional_data) => {
                out.login = Some(*login);
                State::AwaitingLogin(LoginKind::Sasl(proof, additional_data))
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

    pub(crate) fn logged_in(&mut self, now: Now, identity: Identity, out: &mut Outbound) {
        let State::AwaitingLogin(kind) = mem::replace(&mut self.state, State::Closed) else {
            return;
        };
        // The host's handshake timeout ends here. A pooled client may send its open frame much later.
        self.idle = Some(IdleTimeout::new(self.options.idle_time_out, None, now));
        self.state = match kind {
            LoginKind::Sasl(_, additional_data) => {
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

    pub(crate) fn login_refused(&mut self, refusal: &Refusal, out: &mut Outbound) {
        let State::AwaitingLogin(kind) = mem::replace(&mut self.state, State::Closed) else {
            return;
        };
        match kind {
            LoginKind::Sasl(..) => {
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

    /// Closes the connection because its token or ticket has expired. The client's close frame is not awaited, so that its
    /// consumers end at once.
    pub(crate) fn end_login(&mut self, expiry: &LoginExpiry, now: Now, out: &mut Outbound) {
        let (text, close) = match self.proof {
            Proof::Kerberos => (
                "The Kerberos ticket has expired. Connect again with a new one.",
                Closing::Refused(format!(
                    "the Kerberos ticket of user {} has expired, so the connection is closed; the client must connect with a new ticket",
                    expiry.user
                )),
            ),
            _ => (LoginExpiry::TEXT, expiry.close()),
        };
        match self.state {
            State::Closed | State::CloseSent { .. } => return,
            // No frame may precede the protocol header [AMQP 2.2].
            State::AwaitingSecondHeader(_) => {}
            _ => {
                // The client can get a new token or ticket by itself, but Qpid JMS does not reconnect after `unauthorized-access`.
                let fault = Fault::refused(Scope::Connection, condition::FORCED, text);
                self.fail(now, &fault, out);
            }
        }
        self.state = State::Closed;
        out.close = Some(close);
    }

    pub(crate) fn open(
        &mut self,
        open: &codec::Open<'_>,
        now: Now,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        let mut remote_open = RemoteOpen::read(open)?;
        let State::AwaitingOpen(identity) = mem::replace(&mut self.state, State::Closed) else {
            return Ok(());
        };
        self.idle = Some(IdleTimeout::new(
            self.options.idle_time_out,
            remote_open.idle_time_out,
            now,
        ));
        let Some(identity) = identity.filter(|_| !self.is_passive()) else {
            if remote_open.follows_redirects() {
                self.send_open(Some(&remote_open), true, out);
                self.redirect(now, out);
            } else {
                self.drop_client(out);
            }
            return Ok(());
        };
        if let Some(run) = remote_open.run.take() {
            let user = (!identity.is_member).then(|| identity.user.clone());
            report_run(RunReport::States(*run, user), out);
        } else if let Some(identity) = self.routing.admit(identity.clone()) {
            open_session(identity, &remote_open, out);
        }
        let options = Arc::clone(&self.options);
        let node_id = Arc::clone(&self.node_id);
        let mut channels = Channels::new(
            options,
            node_id,
            identity,
            remote_open,
            open.channel_max,
            self.seed,
        );
        channels.tunnel = self.tunnel;
        self.state = State::AwaitingContainer(Box::new(channels));
        Ok(())
    }

    pub(crate) fn send_open(
        &mut self,
        remote_open: Option<&RemoteOpen>,
        failed: bool,
        out: &mut Outbound,
    ) {
        self.has_opened = true;
        let others = self.other_brokers.take().unwrap_or_default();
        let servers = failover::servers(self.topology.as_deref(), &others);
        let bytes = out.bytes.head();
        open::write(
            &self.options,
            &self.node_id,
            &servers,
            remote_open,
            failed,
            bytes,
        );
    }

    /// Sends the open frame once the engine has checked the container id, and a close frame if the id is refused.
    pub(crate) fn container_checked(
        &mut self,
        now: Now,
        refusal: Option<&Refusal>,
        out: &mut Outbound,
    ) {
        let State::AwaitingContainer(channels) = mem::replace(&mut self.state, State::Closed)
        else {
            return;
        };
        self.send_open(Some(&channels.remote_open), refusal.is_some(), out);
        let Some(refusal) = refusal else {
            self.state = State::Open(channels);
            return;
        };
        let mut info = BytesMut::new();
        let info = failover::pairs(
            &[("invalid-field", codec::Value::Symbol("container-id"))],
            &mut info,
        );
        let error = ErrorCondition {
            condition: Symbol(condition::INVALID_FIELD),
            description: Some(
                "another connection uses this container id, and sole-connection-for-container was requested",
            ),
            info: Some(info),
        };
        self.close(now, error, refusal.to_string(), out);
    }
}

/// Opens the connection's own session in the engine, and has its container id checked.
pub(crate) fn open_session(identity: Identity, remote_open: &RemoteOpen, out: &mut Outbound) {
    let session = SessionCommand::Open {
        identity,
        client_id: Some(Arc::clone(&remote_open.container_id)),
    };
    out.commands
        .push(Command::Session(CONNECTION_SESSION, session));
    let metadata = Metadata {
        key: CONTAINER.into(),
        value: Arc::clone(&remote_open.container_id),
        unique: remote_open.is_sole,
        ticket: Some(Request::Container.ticket()),
    };
    let metadata = SessionCommand::Metadata(Box::new(metadata));
    out.commands
        .push(Command::Session(CONNECTION_SESSION, metadata));
}
