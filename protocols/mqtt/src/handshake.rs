// SPDX-License-Identifier: Apache-2.0
//! The handshake: CONNECT, enhanced authentication, login, session attachment and CONNACK; also re-authentication.

mod request;

use std::mem;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::command::{ClientSessionCommand, Command, SessionCommand};
use hind_model::event::Attached;
use hind_model::id::{ConnectionId, Ticket};
use hind_model::protocol::{Close, Login, Outbound};
use hind_model::security::exchange::{End, Step};
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::Now;
use hind_model::uuid::Uuid;

use crate::authentication::Authentication;
use crate::codec::{self, Answer, Auth, Connect, Frame, Packet, Reason, Version};
use crate::connection::{Connection, State};
use crate::fault::Fault;
use crate::keep_alive::KeepAlive;
use crate::session::{SESSION, Session};
use crate::token;
use request::Rejection;
pub(crate) use request::{ClientLimits, ConnectRequest};

/// The ticket of the login, and then of the session attachment. The session's own tickets start after both are answered.
const FIRST: Ticket = Ticket(0);

impl Connection {
    pub(crate) fn connect(
        &mut self,
        now: Now,
        frame: Frame,
        body: &[u8],
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        let read = Connect::read(frame.flags, body);
        let repaired = read.err().and_then(|_| codec::repaired(frame, body));
        let read = repaired
            .as_ref()
            .map_or(read, |it| Connect::read(frame.flags, &it.1));
        let connect = read.map_err(|refused| {
            reject_malformed(refused.answer, out.bytes.head());
            Fault::from(refused.malformed)
        })?;
        let generate_id = || generate_id(self.seed, self.id, now);
        let request = ConnectRequest::read(&connect, &self.options, now, generate_id)
            .map_err(|rejection| reject(&connect, rejection, out.bytes.head()))?;
        let mut request = Box::new(request);
        request.is_bridge = connect.version < Version::V5 && Connect::has_bridge_flag(body);
        if let Err(fault) = self.check_active() {
            self.state = State::AwaitingLogin(request);
            return Err(fault);
        }
        let data = connect
            .properties
            .iter()
            .find_map(|property| match property {
                codec::Property::AuthenticationData(data) => Some(data),
                _ => None,
            });
        let Some(authentication) = &mut request.authentication else {
            return self.request_login(request, data, out);
        };
        let step = authentication.step(data);
        self.state = State::AwaitingAuth(request);
        self.handle_auth_step(step, out)
    }

    /// Passes the password to the host, or the token in the Authentication Data.
    fn request_login(
        &mut self,
        mut request: Box<ConnectRequest>,
        data: Option<&[u8]>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        let sent = mem::take(&mut request.credentials);
        let credentials = match &request.token {
            Some(login) => token::credentials(login.method, data, sent),
            None => Ok(sent),
        };
        let takes_over = Some(Arc::clone(&request.client_id));
        self.state = State::AwaitingLogin(request);
        out.login = Some(Login {
            credentials: credentials.map_err(|why| Fault::refused(Reason::NotAuthorized, why))?,
            exchanged: None,
            takes_over,
            ticket: FIRST,
        });
        Ok(())
    }

    /// Before CONNACK a client may only continue the authentication or disconnect.
    pub(crate) fn packet_before_connack(
        &mut self,
        packet: &Packet<'_>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        let State::AwaitingAuth(request) = &mut self.state else {
            return Ok(());
        };
        match packet {
            Packet::Auth(auth) => {
                let authentication = request.authentication.as_mut();
                let step = match authentication {
                    Some(authentication) => {
                        step(authentication, *auth, Reason::ContinueAuthentication)?
                    }
                    None => None,
                };
                self.handle_auth_step(step, out)
            }
            Packet::Disconnect(_) => {
                self.state = State::Closed;
                out.close = Some(Close::Orderly);
                Ok(())
            }
            _ => Err(Fault::violation(
                Reason::ProtocolError,
                "MQTT-3.1.2-30",
                "unexpected packet during enhanced authentication; expected AUTH or DISCONNECT",
            )),
        }
    }

    fn handle_auth_step(&mut self, step: Option<Step>, out: &mut Outbound) -> Result<(), Fault> {
        match step {
            Some(Step::Continue(data)) => {
                if let State::AwaitingAuth(request) = &self.state {
                    request.challenge(&data, out.bytes.head());
                }
                Ok(())
            }
            Some(Step::Accept { identity, data }) => {
                self.finish_exchange(End::Proven(identity), data, out);
                Ok(())
            }
            Some(Step::Refuse) | None => {
                self.finish_exchange(End::Refuted, None, out);
                Ok(())
            }
        }
    }

    /// Passes the result of the exchange to the host, which decides on the login as it does for a password.
    fn finish_exchange(&mut self, end: End, final_auth_data: Option<Bytes>, out: &mut Outbound) {
        match mem::replace(&mut self.state, State::Closed) {
            State::AwaitingAuth(mut request) => {
                request.final_auth_data = final_auth_data;
                if let Some(user) = request
                    .authentication
                    .as_mut()
                    .and_then(|it| it.user.take())
                {
                    request.credentials.user = Some(user);
                }
                out.login = Some(Login {
                    credentials: mem::take(&mut request.credentials),
                    exchanged: Some(end),
                    takes_over: Some(Arc::clone(&request.client_id)),
                    ticket: FIRST,
                });
                self.state = State::AwaitingLogin(request);
            }
            other => self.state = other,
        }
    }

    pub(crate) fn logged_in(&mut self, identity: Identity, out: &mut Outbound) {
        match mem::replace(&mut self.state, State::Closed) {
            State::AwaitingLogin(mut request) => {
                if let Some(token) = &mut request.token {
                    token.logged_in(&identity);
                }
                let open = SessionCommand::Open {
                    identity,
                    client_id: Some(Arc::clone(&request.client_id)),
                };
                out.commands.push(Command::Session(SESSION, open));
                let attach = Box::new(request.attach(&self.options, FIRST));
                let attach = ClientSessionCommand::Attach(attach);
                out.commands.push(Command::ClientSession(SESSION, attach));
                self.state = State::AwaitingSession(request);
            }
            other => self.state = other,
        }
    }

    pub(crate) fn attached(&mut self, now: Now, attached: &Attached, out: &mut Outbound) {
        match mem::replace(&mut self.state, State::Closed) {
            State::AwaitingSession(request) => {
                let (keep_alive, server_keep_alive) =
                    KeepAlive::negotiate(request.keep_alive, request.version, &self.options, now);
                let head = out.bytes.head();
                let present = attached.present;
                if !request.accept(&self.options, present, server_keep_alive, head) {
                    let what = "the client's Maximum Packet Size is too small for the CONNACK";
                    out.close = Some(Fault::refused(Reason::PacketTooLarge, what).close());
                    return;
                }
                self.keep_alive = Some(keep_alive);
                let options = Arc::clone(&self.options);
                let session = Session::begin(*request, options, attached, out);
                self.state = State::Connected(Box::new(session));
            }
            other => self.state = other,
        }
    }

    /// Handles an AUTH after CONNACK. A client that used enhanced authentication may repeat it, and keeps its user
    /// [MQTT 5.0 §4.12.1].
    pub(crate) fn reauthenticate(
        &mut self,
        auth: Auth<'_>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        let State::Connected(session) = &mut self.state else {
            return Ok(());
        };
        if let Some(token) = &mut session.token {
            return token.renew(auth, &session.client_id, out);
        }
        let Some(authentication) = &mut session.authentication else {
            return Err(Fault::violation(
                Reason::ProtocolError,
                "MQTT-4.12.0-6",
                "AUTH received, but CONNECT had no Authentication Method",
            ));
        };
        let expected = match authentication.exchange {
            Some(_) => Reason::ContinueAuthentication,
            None => {
                authentication.exchange = Some(authentication.method.begin());
                Reason::ReAuthenticate
            }
        };
        let mut step = step(authentication, auth, expected)?;
        if let (Some(user), Some(guard)) = (authentication.user.take(), &self.password_guard) {
            let (user, password) = (Some(user), None);
            let is_proven = matches!(step, Some(Step::Accept { .. }));
            step = step.filter(|_| guard.admits(&Credentials { user, password }, is_proven));
        }
        let (reason, data) = match step {
            Some(Step::Continue(data)) => (Reason::ContinueAuthentication, Some(data)),
            Some(Step::Accept { data, .. }) => (Reason::Success, data),
            Some(Step::Refuse) | None => {
                let what = "enhanced authentication failed";
                return Err(Fault::refused(Reason::NotAuthorized, what));
            }
        };
        let name = authentication.method.name();
        codec::auth(reason, name, data.as_deref(), out.bytes.head());
        Ok(())
    }

    /// Handles the verdict of the login modules on a new token.
    pub(crate) fn renewed(&mut self, identity: Option<&Identity>, out: &mut Outbound) {
        if let State::Connected(session) = &mut self.state
            && let Some(token) = &mut session.token
        {
            match token.renewed(identity, out) {
                Ok(()) => self.login_expiry = token.next_expiry.take(),
                Err(fault) => self.fail(&fault, out),
            }
        }
    }
}

/// Passes the data of a valid AUTH to the exchange.
fn step(
    authentication: &mut Authentication,
    auth: Auth<'_>,
    expected: Reason,
) -> Result<Option<Step>, Fault> {
    check_auth(auth, expected, authentication.method.name())?;
    Ok(authentication.step(auth.data))
}

/// Checks that an AUTH has the expected reason code and method [MQTT-4.12.0-5].
pub(crate) fn check_auth(auth: Auth<'_>, expected: Reason, method: &str) -> Result<(), Fault> {
    if auth.reason != expected {
        let what = "AUTH has the wrong reason code for this step of the authentication";
        return Err(Fault::violation(
            Reason::ProtocolError,
            "MQTT-4.12.0-3",
            what,
        ));
    }
    if auth.method != Some(method) {
        let what = "AUTH has a different Authentication Method than CONNECT";
        return Err(Fault::violation(
            Reason::ProtocolError,
            "MQTT-4.12.0-5",
            what,
        ));
    }
    Ok(())
}

/// Answers a malformed CONNECT.
fn reject_malformed(answer: Answer, out: &mut BytesMut) {
    match answer {
        Answer::Nothing => {}
        Answer::ReturnCode(code) => out.put_slice(&[0x20, 2, 0, code]),
        Answer::Reason(reason) => out.put_slice(&[0x20, 3, 0, reason.code(), 0]),
    }
}

/// Answers a well-formed CONNECT that is not accepted.
fn reject(connect: &Connect<'_>, rejection: Rejection, out: &mut BytesMut) -> Fault {
    let Rejection {
        reason,
        clause,
        detail,
    } = rejection;
    codec::ConnAck::default().write(connect.version, reason, usize::MAX, out);
    Fault {
        clause,
        reason: Some(reason),
        detail: detail.to_owned(),
    }
}

/// Generates a unique client id from the unpredictable seed, the connection id and the time.
fn generate_id(seed: u64, connection: ConnectionId, now: Now) -> String {
    let low = connection.0 ^ now.wall.rotate_left(32);
    // The version is set, but not the variant, so that every bit of the connection id counts.
    let high = seed & !0xf000 | 0x4000;
    Uuid((u128::from(high) << 64 | u128::from(low)).to_be_bytes()).to_string()
}
