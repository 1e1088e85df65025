// SPDX-License-Identifier: Apache-2.0
//! Logging in before anything else is said [AMQP 5.3].

use bytes::{Bytes, BytesMut};
use hind_model::protocol::Login;
use hind_model::security::exchange::{End, Exchange, Step};
use hind_model::security::user::Credentials;

use crate::codec::{
    Composite, Encoder, Frame, FrameKind, SaslChallenge, SaslMechanisms, SaslOutcome,
    SaslPerformative, Symbols,
};
use crate::options::Options;
use crate::ticket::Asked;

/// What follows on what a client has said.
#[derive(Debug)]
pub(crate) enum Next {
    /// It is to say more, in this exchange.
    Response(Option<Box<dyn Exchange>>),
    /// The login modules are to say whether it is let in, and this is the last word to it if it is.
    Login(Box<Login>, Option<Bytes>),
    /// It is not.
    Refuse,
}

/// The mechanisms offered here, in the configured order. Those that need an exchange are known only if the users have what it
/// takes.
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

/// Appends the mechanisms.
pub(crate) fn write_mechanisms(options: &Options, out: &mut BytesMut) {
    let mechanisms = SaslMechanisms {
        sasl_server_mechanisms: Symbols(offered(options)),
    };
    say(&mechanisms, out);
}

/// Appends how it has ended.
pub(crate) fn write_outcome(code: u8, last_word: Option<&[u8]>, out: &mut BytesMut) {
    let outcome = SaslOutcome {
        code,
        additional_data: last_word,
    };
    say(&outcome, out);
}

fn say<'p>(performative: &impl Composite<'p>, out: &mut BytesMut) {
    Frame::write(FrameKind::Sasl, 0, out, |out| {
        performative.write(&mut Encoder::new(out));
    });
}

/// The client has chosen a mechanism, or answered a challenge in the exchange that is going on. `None`: it may not say that
/// now.
pub(crate) fn step(
    said: &SaslPerformative<'_>,
    exchange: Option<Option<Box<dyn Exchange>>>,
    options: &Options,
    out: &mut BytesMut,
) -> Option<Next> {
    Some(match (said, exchange) {
        (SaslPerformative::SaslInit(init), None) => {
            let name = init.mechanism.0;
            if !offered(options).contains(&name) {
                return Some(Next::Refuse);
            }
            match name {
                "ANONYMOUS" => login(Credentials::default(), None, None),
                // Whoever wants to be somebody else than the certificate says is nobody.
                "EXTERNAL" => match init.initial_response {
                    None | Some([]) => {
                        login(Credentials::default(), Some(End::ByCertificate), None)
                    }
                    Some(_) => Next::Refuse,
                },
                "PLAIN" => match init.initial_response {
                    Some(response) => plain(response),
                    None => challenge(&[], None, out),
                },
                _ => match options.methods.iter().find(|method| method.name() == name) {
                    Some(method) => go_on(method.begin(), init.initial_response, out),
                    None => Next::Refuse,
                },
            }
        }
        (SaslPerformative::SaslResponse(response), Some(Some(exchange))) => {
            go_on(exchange, Some(response.response), out)
        }
        (SaslPerformative::SaslResponse(response), Some(None)) => plain(response.response),
        _ => return None,
    })
}

fn challenge(data: &[u8], exchange: Option<Box<dyn Exchange>>, out: &mut BytesMut) -> Next {
    say(&SaslChallenge { challenge: data }, out);
    Next::Response(exchange)
}

fn go_on(mut exchange: Box<dyn Exchange>, data: Option<&[u8]>, out: &mut BytesMut) -> Next {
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
        // Said by the login modules, which make whoever guesses wait.
        Step::Refuse => login(Credentials::default(), Some(End::Refuted), None),
    }
}

/// Whom it wants to act as, which is ignored, the user and the password, with NUL between them (RFC 4616).
fn plain(response: &[u8]) -> Next {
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
        _ => Next::Refuse,
    }
}

fn login(credentials: Credentials, exchanged: Option<End>, last_word: Option<Bytes>) -> Next {
    let login = Login {
        credentials,
        exchanged,
        takes_over: None,
        ticket: Asked::Login.ticket(),
    };
    Next::Login(Box::new(login), last_word)
}
