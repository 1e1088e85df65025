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

use hind_config::security::authentication::{Answer, Reason};
use hind_config::security::provider_logins::OidcLogin;
use hind_connections::login::Applicant;
use hind_connections::login_verdict::{Pending, Reply, Resume};

use self::jwt::Jwt;
use self::key_cache::KeyCache;
use self::key_set::Signature;
use crate::login_modules::Surroundings;
use crate::provider::ProviderClient;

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
            // It may be the right password for another module.
            Err(problem) => return Ok(unaccepted(Reason::UnknownUser, problem)),
        };
        let reply = match self.check_claims(&token, applicant) {
            Ok(reply) => reply,
            // It may be a token of another module's provider.
            Err(problem) => return Ok(unaccepted(Reason::UnknownUser, &problem)),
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
            Signature::UnknownKey if self.cache.has_failed() => unaccepted(
                Reason::NoDirectory,
                "its key is unknown, and the provider's keys cannot be fetched",
            ),
            Signature::UnknownKey => refusal("it is signed with none of the provider's keys"),
        }
    }
}

fn refusal(problem: &str) -> Reply {
    unaccepted(Reason::WrongPassword, problem)
}

fn unaccepted(reason: Reason, problem: &str) -> Reply {
    Reply {
        problem: Some(problem.to_owned()),
        ..Answer::No(reason).into()
    }
}
