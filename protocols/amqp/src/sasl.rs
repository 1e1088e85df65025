// SPDX-License-Identifier: Apache-2.0
//! The SASL exchange: PLAIN, ANONYMOUS, EXTERNAL, bearer tokens and challenge-response mechanisms [AMQP 5.3].

use bytes::{Bytes, BytesMut};
use hind_model::protocol::Login;
use hind_model::security::bearer::Bearer;
use hind_model::security::exchange::{End, Exchange, Step};
use hind_model::security::login::Proof;
use hind_model::security::user::Credentials;

use crate::codec::{
    Composite, Encoder, Frame, FrameKind, SaslChallenge, SaslMechanisms, SaslOutcome,
    SaslPerformative, Symbols,
};
use crate::options::Options;
use crate::ticket::Request;

const NOT_OFFERED: &str =
    "the client chose a mechanism that is not offered; see the acceptor's saslMechanisms";

const GSSAPI: &str = "GSSAPI";

/// How the login in progress was started.
#[derive(Debug)]
pub(crate) enum LoginKind {
    /// By SASL, with the `additional-data` for a successful outcome.
    Sasl(Proof, Option<Bytes>),
    /// By a plain AMQP header, without credentials.
    WithoutSasl,
}

/// The mechanism that a client has chosen, while its response is awaited.
#[derive(Debug)]
pub(crate) enum Chosen {
    Plain,
    Bearer(Bearer),
    Exchange(Box<dyn Exchange>, Proof),
}

/// What follows a SASL frame of the client.
#[derive(Debug)]
pub(crate) enum NextStep {
    /// A challenge was sent: wait for the response.
    Response(Chosen),
    /// Pass the credentials to the login modules. The bytes are the `additional-data` for a successful outcome.
    Login(Box<Login>, Proof, Option<Bytes>),
    /// Authentication has failed, for this reason.
    Refuse(&'static str),
}

/// The offered mechanisms, in the configured order. SCRAM and GSSAPI are offered only if the host provides them.
pub(crate) fn offered(options: &Options) -> Vec<&str> {
    let is_there = |name: &str| {
        let needs_host = name.starts_with("SCRAM") || name == GSSAPI;
        !needs_host || options.methods.iter().any(|method| method.name() == name)
    };
    let configured = options.mechanisms.iter().map(String::as_str);
    let mut offered: Vec<_> = configured.filter(|name| is_there(name)).collect();
    if offered.is_empty() {
        // The list must not be empty [AMQP 5.3.3.1].
        offered.push("ANONYMOUS");
    }
    offered
}

/// Appends the `sasl-mechanisms` frame.
pub(crate) fn write_mechanisms(options: &Options, out: &mut BytesMut) {
    let mechanisms = SaslMechanisms {
        sasl_server_mechanisms: Symbols(offered(options)),
    };
    write_frame(&mechanisms, out);
}

/// Appends the `sasl-outcome` frame.
pub(crate) fn write_outcome(code: u8, additional_data: Option<&[u8]>, out: &mut BytesMut) {
    let outcome = SaslOutcome {
        code,
        additional_data,
    };
    write_frame(&outcome, out);
}

pub(crate) fn write_frame<'p>(performative: &impl Composite<'p>, out: &mut BytesMut) {
    Frame::write(FrameKind::Sasl, 0, out, |out| {
        performative.write(&mut Encoder::new(out));
    });
}

/// Handles the client's `sasl-init` or `sasl-response`. `None`: the frame is not allowed in this state.
pub(crate) fn step(
    performative: &SaslPerformative<'_>,
    chosen: Option<Chosen>,
    options: &Options,
    out: &mut BytesMut,
) -> Option<NextStep> {
    Some(match (performative, chosen) {
        (SaslPerformative::SaslInit(init), None) => {
            let name = init.mechanism.0;
            if !offered(options).contains(&name) {
                return Some(NextStep::Refuse(NOT_OFFERED));
            }
            match name {
                "ANONYMOUS" => login(Credentials::default(), None, Proof::Ordinary, None),
                // An authorization identity is refused: only the certificate names the user.
                "EXTERNAL" => match init.initial_response {
                    None | Some([]) => login(
                        Credentials::default(),
                        Some(End::ByCertificate),
                        Proof::Ordinary,
                        None,
                    ),
                    Some(_) => {
                        NextStep::Refuse("EXTERNAL does not accept an authorization identity")
                    }
                },
                _ => match choose(name, options) {
                    Some(chosen) => respond(chosen, init.initial_response, out),
                    None => NextStep::Refuse(NOT_OFFERED),
                },
            }
        }
        (SaslPerformative::SaslResponse(response), Some(chosen)) => {
            respond(chosen, Some(response.response), out)
        }
        _ => return None,
    })
}

fn choose(name: &str, options: &Options) -> Option<Chosen> {
    if name == "PLAIN" {
        return Some(Chosen::Plain);
    }
    let Some(method) = options.methods.iter().find(|method| method.name() == name) else {
        return Bearer::named(name).map(Chosen::Bearer);
    };
    let proof = match name {
        GSSAPI => Proof::Kerberos,
        _ => Proof::Ordinary,
    };
    Some(Chosen::Exchange(method.begin(), proof))
}

/// Handles a response. `None`: `sasl-init` had none.
fn respond(chosen: Chosen, response: Option<&[u8]>, out: &mut BytesMut) -> NextStep {
    match (chosen, response) {
        (Chosen::Exchange(exchange, proof), _) => advance(exchange, proof, response, out),
        (chosen, None) => challenge(&[], chosen, out),
        (Chosen::Plain, Some(response)) => plain(response),
        (Chosen::Bearer(bearer), Some(response)) => match bearer.read(response) {
            Ok(credentials) => login(credentials, None, Proof::Bearer, None),
            Err(why) => NextStep::Refuse(why),
        },
    }
}

fn challenge(data: &[u8], chosen: Chosen, out: &mut BytesMut) -> NextStep {
    write_frame(&SaslChallenge { challenge: data }, out);
    NextStep::Response(chosen)
}

fn advance(
    mut exchange: Box<dyn Exchange>,
    proof: Proof,
    data: Option<&[u8]>,
    out: &mut BytesMut,
) -> NextStep {
    match exchange.step(data) {
        Step::Continue(data) => challenge(&data, Chosen::Exchange(exchange, proof), out),
        Step::Accept { identity, data } => {
            let user = Some(identity.user.to_string());
            let credentials = Credentials {
                user,
                password: None,
            };
            login(credentials, Some(End::Proven(identity)), proof, data)
        }
        // The login modules report the failure, because they delay repeated guesses.
        Step::Refuse => {
            let (user, password) = (exchange.user(), None);
            login(
                Credentials { user, password },
                Some(End::Refuted),
                proof,
                None,
            )
        }
    }
}

/// Parses a PLAIN response: authorization identity (ignored), user and password, separated by NUL (RFC 4616).
fn plain(response: &[u8]) -> NextStep {
    let mut parts = response.split(|byte| *byte == 0);
    let (_, user, password) = (parts.next(), parts.next(), parts.next());
    let text = |part: Option<&[u8]>| String::from_utf8(part?.to_vec()).ok();
    match (text(user), text(password), parts.next()) {
        (Some(user), Some(password), None) => {
            let credentials = Credentials {
                user: Some(user),
                password: Some(password),
            };
            login(credentials, None, Proof::Ordinary, None)
        }
        _ => NextStep::Refuse("the PLAIN response is not a user and a password in UTF-8"),
    }
}

fn login(
    credentials: Credentials,
    exchanged: Option<End>,
    proof: Proof,
    additional_data: Option<Bytes>,
) -> NextStep {
    let login = Login {
        credentials,
        exchanged,
        takes_over: None,
        ticket: Request::Login.ticket(),
    };
    NextStep::Login(Box::new(login), proof, additional_data)
}
