// SPDX-License-Identifier: Apache-2.0
//! `OIDCLoginModule`: the password is a JWT, verified with the published keys of an OpenID Connect provider.

mod claims;
pub(crate) mod jwt;
mod key_cache;
mod key_set;
#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;
use std::time::SystemTime;

use hind_config::security::authentication::Answer;
use hind_config::security::provider_logins::OidcLogin;
use hind_connections::login::Applicant;
use hind_connections::login_verdict::{Pending, Reply, Resume};
use hind_connections::token;

use self::jwt::Jwt;
use self::key_cache::KeyCache;
use self::key_set::Signature;
use crate::login_modules::Surroundings;
use crate::provider::{self, ProviderClient};

/// How much of a text from a token or a provider is logged.
const QUOTED_CHARS_MAX: usize = 200;

#[derive(Debug)]
pub(crate) struct OidcModule {
    options: OidcLogin,
    cache: Arc<KeyCache>,
}

impl OidcModule {
    pub(crate) fn open(
        options: &OidcLogin,
        surroundings: &Surroundings<'_>,
    ) -> io::Result<Arc<Self>> {
        let client = ProviderClient::open(&options.provider, surroundings)?;
        Ok(Arc::new(Self {
            options: options.clone(),
            cache: KeyCache::start(options, client),
        }))
    }

    /// The claims are checked first, so that another provider's token causes no fetch and no wait.
    pub(crate) fn ask(self: &Arc<Self>, applicant: &Applicant) -> Result<Reply, Pending> {
        let Some(password) = &applicant.credentials.password else {
            return Ok(Answer::Ignored.into());
        };
        let token = match Jwt::parse(password) {
            Ok(token) => token,
            Err(problem) => return Ok(refusal(problem)),
        };
        let reply = match self.check_claims(&token, applicant) {
            Ok(reply) => reply,
            Err(problem) => return Ok(refusal(&problem)),
        };
        match token.algorithm() {
            "none" if self.options.allows_unsigned && token.signature.is_empty() => {
                return Ok(reply);
            }
            "none" => return Ok(refusal("it is not signed")),
            name if key_set::key_kind(name).is_none() => {
                return Ok(refusal("its algorithm is not one of RSA, ECDSA or Ed25519"));
            }
            _ => {}
        }
        let signature = self.cache.keys().verify(&token);
        let fetched = match signature {
            Signature::Valid => self
                .cache
                .refresh()
                .map(|limit| self.cache.fetched(Some(limit))),
            Signature::UnknownKey => self.cache.fetch().map(|_| self.cache.fetched(None)),
            // It is probably forged, but a provider may also give a new key an old id.
            Signature::Invalid => self.cache.fetch().and(None),
        };
        let Some(fetched) = fetched else {
            return Ok(self.conclude(signature, reply));
        };
        let (module, applicant) = (Arc::clone(self), applicant.clone());
        Err(Box::pin(async move {
            fetched.await;
            // The token may have expired meanwhile.
            Box::new(move || match module.check_claims(&token, &applicant) {
                Ok(reply) => module.conclude(module.cache.keys().verify(&token), reply),
                Err(problem) => refusal(&problem),
            }) as Resume
        }))
    }

    fn check_claims(&self, token: &Jwt, applicant: &Applicant) -> Result<Reply, String> {
        let certificate = applicant.certificate.as_ref().map(|it| it.der());
        claims::check(&self.options, token, certificate, SystemTime::now())
    }

    fn conclude(&self, signature: Signature, reply: Reply) -> Reply {
        match signature {
            Signature::Valid => reply,
            Signature::Invalid => refusal("its signature is wrong"),
            Signature::UnknownKey if self.cache.has_failed() => {
                refusal("its key is unknown, and the provider's keys cannot be fetched")
            }
            Signature::UnknownKey => refusal("it is signed with none of the provider's keys"),
        }
    }
}

fn refusal(problem: &str) -> Reply {
    let problem = Some(problem.to_owned());
    Reply {
        problem,
        ..provider::refusal()
    }
}

/// A text from outside as a log may show it.
fn quoted(text: &str) -> String {
    let text: String = token::redacted(text)
        .chars()
        .take(QUOTED_CHARS_MAX)
        .collect();
    format!("{text:?}")
}
