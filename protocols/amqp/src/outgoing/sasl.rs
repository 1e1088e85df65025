// SPDX-License-Identifier: Apache-2.0
//! The client's side of the SASL exchange [AMQP 5.3].

use bytes::BytesMut;
use hind_model::security::exchange::ClientExchange;
use hind_model::security::user::Credentials;

use crate::codec::{SaslInit, SaslPerformative, SaslResponse, Symbol};
use crate::sasl::write_frame;
use crate::site::excerpt;

/// The ways to log in that the host provides, beside PLAIN and ANONYMOUS.
#[derive(Debug, Default)]
pub struct Sasl {
    /// Challenge-response mechanisms for the connection's user, the best first.
    pub exchanges: Vec<Box<dyn ClientExchange>>,
    /// The TLS connection has a client certificate, so EXTERNAL can be used.
    pub has_certificate: bool,
    /// `saslMechanisms`: no other mechanism is used. `None`: any is.
    pub allowed: Option<Vec<String>>,
}

/// One login.
#[derive(Debug)]
pub(super) struct Login {
    sasl: Sasl,
    credentials: Credentials,
    /// Set once a mechanism is chosen: its state, if it has any.
    chosen: Option<Option<Box<dyn ClientExchange>>>,
}

/// Whether the server has accepted the login.
pub(super) enum Progress {
    Pending,
    Done,
}

impl Login {
    pub fn new(sasl: Sasl, credentials: Credentials) -> Self {
        Self {
            sasl,
            credentials,
            chosen: None,
        }
    }

    /// Handles the body of a SASL frame.
    ///
    /// # Errors
    /// Why the login has failed.
    pub fn step(
        &mut self,
        body: &[u8],
        host: &str,
        out: &mut BytesMut,
    ) -> Result<Progress, String> {
        let (performative, _) = SaslPerformative::read(body).map_err(|it| it.detail)?;
        match (performative, &mut self.chosen) {
            (SaslPerformative::SaslMechanisms(offered), None) => {
                let (name, response) = self.choose(&offered.sasl_server_mechanisms.0)?;
                let init = SaslInit {
                    mechanism: Symbol(&name),
                    initial_response: Some(&response),
                    hostname: Some(host),
                };
                write_frame(&init, out);
            }
            (SaslPerformative::SaslChallenge(challenge), Some(Some(exchange))) => {
                let response = &exchange.respond(Some(challenge.challenge))?;
                write_frame(&SaslResponse { response }, out);
            }
            (SaslPerformative::SaslOutcome(outcome), Some(exchange)) => {
                return match (outcome.code, exchange) {
                    (0, None) => Ok(Progress::Done),
                    (0, Some(exchange)) => verify(&mut **exchange, outcome.additional_data),
                    (1, _) => Err("the server does not accept the credentials".to_owned()),
                    (code, _) => Err(format!("the server reports the SASL error {code}")),
                };
            }
            _ => return Err("the server sent a SASL frame out of sequence".to_owned()),
        }
        Ok(Progress::Pending)
    }

    /// The mechanism, by Artemis's preference, and its initial response.
    fn choose(&mut self, all: &[&str]) -> Result<(String, Vec<u8>), String> {
        let allowed = self.sasl.allowed.as_ref();
        let is_allowed = |name: &&str| allowed.is_none_or(|list| list.iter().any(|it| it == name));
        let offered = Vec::from_iter(all.iter().copied().filter(is_allowed));
        self.chosen = Some(None);
        if self.sasl.has_certificate && offered.contains(&"EXTERNAL") {
            return Ok(("EXTERNAL".to_owned(), Vec::new()));
        }
        if let Credentials {
            user: Some(user),
            password: Some(password),
        } = &self.credentials
        {
            let mut exchanges = self.sasl.exchanges.drain(..);
            if let Some(mut exchange) = exchanges.find(|it| offered.contains(&it.name())) {
                let first = (exchange.name().to_owned(), exchange.respond(None)?);
                self.chosen = Some(Some(exchange));
                return Ok(first);
            }
            let responses = [
                ("PLAIN", format!("\0{user}\0{password}")),
                (
                    "XOAUTH2",
                    format!("user={user}\x01auth=Bearer {password}\x01\x01"),
                ),
            ];
            if let Some((name, response)) = responses.into_iter().find(|it| offered.contains(&it.0))
            {
                return Ok((name.to_owned(), response.into_bytes()));
            }
        }
        match offered.contains(&"ANONYMOUS") {
            true => Ok(("ANONYMOUS".to_owned(), Vec::new())),
            false => Err(format!(
                "none of the server's SASL mechanisms ({}) fits; check user, password, saslMechanisms and the client certificate",
                excerpt(&all.join(", "))
            )),
        }
    }
}

/// A server that reports success must also have proved that it knows the password.
fn verify(exchange: &mut dyn ClientExchange, data: Option<&[u8]>) -> Result<Progress, String> {
    if !exchange.is_complete() && data.is_some() {
        exchange.respond(data)?;
    }
    match exchange.is_complete() {
        true => Ok(Progress::Done),
        false => Err(format!("the server did not complete {}", exchange.name())),
    }
}
