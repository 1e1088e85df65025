// SPDX-License-Identifier: Apache-2.0
//! The SASL exchange: PLAIN, ANONYMOUS, EXTERNAL and challenge-response mechanisms [AMQP 5.3].

use bytes::{Bytes, BytesMut};
use hind_model::protocol::Login;
use hind_model::security::exchange::{End, Exchange, Step};
use hind_model::security::user::Credentials;

use crate::codec::{
    Composite, Encoder, Frame, FrameKind, SaslChallenge, SaslMechanisms, SaslOutcome,
    SaslPerformative, Symbols,
};
use crate::options::Options;
use crate::ticket::Request;

const NOT_OFFERED: &str =
    "the client chose a mechanism that is not offered; see the acceptor's saslMechanisms";

/// What follows a SASL frame of the client.
#[derive(Debug)]
pub(crate) enum NextStep {
    /// A challenge was sent: wait for the response. `None` for PLAIN, which needs no state.
    Response(Option<Box<dyn Exchange>>),
    /// Pass the credentials to the login modules. The bytes are the `additional-data` for a successful outcome.
    Login(Box<Login>, Option<Bytes>),
    /// Authentication has failed, for this reason.
    Refuse(&'static str),
}

/// The offered mechanisms, in the configured order. SCRAM is offered only if the host provides it.
pub(crate) fn offered(options: &Options) -> Vec<&str> {
    let is_there = |name: &str| {
        !name.starts_with("SCRAM") || options.methods.iter().any(|method| method.name() == name)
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
    exchange: Option<Option<Box<dyn Exchange>>>,
    options: &Options,
    out: &mut BytesMut,
) -> Option<NextStep> {
    Some(match (performative, exchange) {
        (SaslPerformative::SaslInit(init), None) => {
            let name = init.mechanism.0;
            if !offered(options).contains(&name) {
                return Some(NextStep::Refuse(NOT_OFFERED));
            }
            match name {
                "ANONYMOUS" => login(Credentials::default(), None, None),
                // An authorization identity is refused: only the certificate names the user.
                "EXTERNAL" => match init.initial_response {
                    None | Some([]) => {
                        login(Credentials::default(), Some(End::ByCertificate), None)
                    }
                    Some(_) => {
                        NextStep::Refuse("EXTERNAL does not accept an authorization identity")
                    }
                },
                "PLAIN" => match init.initial_response {
                    Some(response) => plain(response),
                    None => challenge(&[], None, out),
                },
                _ => match options.methods.iter().find(|method| method.name() == name) {
                    Some(method) => advance(method.begin(), init.initial_response, out),
                    None => NextStep::Refuse(NOT_OFFERED),
                },
            }
        }
        (SaslPerformative::SaslResponse(response), Some(Some(exchange))) => {
            advance(exchange, Some(response.response), out)
        }
        (SaslPerformative::SaslResponse(response), Some(None)) => plain(response.response),
        _ => return None,
    })
}

fn challenge(data: &[u8], exchange: Option<Box<dyn Exchange>>, out: &mut BytesMut) -> NextStep {
    write_frame(&SaslChallenge { challenge: data }, out);
    NextStep::Response(exchange)
}

fn advance(mut exchange: Box<dyn Exchange>, data: Option<&[u8]>, out: &mut BytesMut) -> NextStep {
    match exchange.step(data) {
        Step::Continue(data) => challenge(&data, Some(exchange), out),
        Step::Accept { identity, data } => {
            let user = Some(identity.user.to_string());
            let credentials = Credentials {
                user,
                password: None,
            };
            login(credentials, Some(End::Proven(identity)), data)
        }
        // The login modules report the failure, because they delay repeated guesses.
        Step::Refuse => login(Credentials::default(), Some(End::Refuted), None),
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
            login(credentials, None, None)
        }
        _ => NextStep::Refuse("the PLAIN response is not a user and a password in UTF-8"),
    }
}

fn login(
    credentials: Credentials,
    exchanged: Option<End>,
    additional_data: Option<Bytes>,
) -> NextStep {
    let login = Login {
        credentials,
        exchanged,
        takes_over: None,
        ticket: Request::Login.ticket(),
    };
    NextStep::Login(Box::new(login), additional_data)
}
