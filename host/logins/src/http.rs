// SPDX-License-Identifier: Apache-2.0
//! `hind.HttpLoginModule`: a web service decides whether a client may enter, and with which roles.

use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use hind_config::security::authentication::Answer;
use hind_config::security::provider_logins::HttpLogin;
use hind_connections::login::Applicant;
use hind_connections::login_verdict::{Expiry, Pending, Reply};
use hind_connections::token;
use serde_json::{Value, json};

use crate::login_modules::Surroundings;
use crate::oidc::jwt;
use crate::provider::{self, ProviderClient, TOKEN_BYTES_MAX};
use crate::request_queue::RequestQueue;

#[derive(Debug)]
pub(crate) struct HttpModule {
    options: HttpLogin,
    domain: String,
    client: ProviderClient,
    queue: Arc<RequestQueue>,
}

impl HttpModule {
    pub(crate) fn open(
        options: &HttpLogin,
        domain: &str,
        surroundings: &Surroundings<'_>,
    ) -> io::Result<Arc<Self>> {
        let name = format!(
            "the login service {}",
            provider::shown(&options.provider.url)
        );
        Ok(Arc::new(Self {
            options: options.clone(),
            domain: domain.to_owned(),
            client: ProviderClient::open(&options.provider, surroundings)?,
            queue: RequestQueue::new(name, options.provider.timeout),
        }))
    }

    /// A client without any credentials is left to the other modules.
    pub(crate) fn ask(self: &Arc<Self>, applicant: &Applicant) -> Result<Reply, Pending> {
        let texts = [&applicant.credentials.user, &applicant.credentials.password];
        let length = texts
            .into_iter()
            .flatten()
            .map(String::len)
            .max()
            .unwrap_or(0);
        if length == 0 && applicant.certificate.is_none() {
            return Ok(Answer::Ignored.into());
        }
        if length > TOKEN_BYTES_MAX {
            return Ok(provider::refusal());
        }
        let (module, applicant) = (Arc::clone(self), applicant.clone());
        Err(self.queue.ask(async {}, move || module.request(&applicant)))
    }

    fn request(&self, applicant: &Applicant) -> Result<Reply, String> {
        let (credentials, certificate) = (&applicant.credentials, applicant.certificate.as_deref());
        let body = json!({
            "domain": self.domain,
            "user": credentials.user,
            "password": credentials.password,
            "certificate": certificate.map(|it| json!({
                "subject": it.subject(),
                "uris": it.uris(),
                "thumbprint": jwt::thumbprint(it.der()),
                "pem": provider::pem(it.der()),
            })),
        });
        let (url, authorization) = (
            &self.options.provider.url,
            self.options.authorization.as_deref(),
        );
        let (status, content) = self.client.send(url, authorization, Some(&body))?;
        let named = credentials.user.as_deref().filter(|it| !it.is_empty());
        let named = named.or(certificate.map(|it| it.subject()));
        reply(status, &content, named, self.options.closes_on_expiry)
    }
}

/// `named` is the user if the answer has none.
fn reply(status: u16, content: &Value, named: Option<&str>, closes: bool) -> Result<Reply, String> {
    match (status, content["allow"].as_bool()) {
        (200, Some(true)) => {}
        (200, Some(false)) | (401 | 403, _) => return Ok(provider::refusal()),
        (200, None) => return Err("the answer is no JSON object with a boolean 'allow'".to_owned()),
        _ => return Err(format!("HTTP {status}")),
    }
    let user = match &content["user"] {
        Value::Null => named,
        user => user.as_str(),
    };
    let user = user.filter(|it| !it.is_empty() && token::redacted(it) == *it);
    let user = user.ok_or("the answer needs a 'user' that is a name and no token")?;
    let roles = match &content["roles"] {
        Value::Null => Vec::new(),
        roles => provider::strings(roles).ok_or("the answer's 'roles' is no array of strings")?,
    };
    // With 0 the login has no expiry: it lasts for as long as the service confirms it.
    let is_cacheable = content["expiresIn"] != 0;
    let expiry = match &content["expiresIn"] {
        Value::Null => None,
        _ if !is_cacheable && !closes => None,
        seconds => {
            let seconds = seconds.as_u64().filter(|it| *it <= u64::from(u32::MAX));
            let seconds =
                seconds.ok_or("the answer's 'expiresIn' is no whole number of seconds")?;
            let at = SystemTime::now() + Duration::from_secs(seconds);
            Some(Expiry { at, closes })
        }
    };
    let answer = Answer::Yes {
        user: user.to_owned(),
        roles,
        guest: false,
    };
    Ok(Reply {
        expiry,
        is_cacheable,
        ..answer.into()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::mutants;

    fn outcome(status: u16, content: &[u8]) -> Result<Option<(String, Vec<String>)>, String> {
        let content = serde_json::from_slice(content).unwrap_or_default();
        Ok(match reply(status, &content, Some("ann"), false)?.answer {
            Answer::Yes { user, roles, .. } => Some((user, roles)),
            _ => None,
        })
    }

    #[test]
    fn only_a_complete_and_explicit_answer_admits() {
        assert_eq!(
            outcome(200, br#"{"allow":true}"#),
            Ok(Some(("ann".to_owned(), vec![])))
        );
        assert_eq!(outcome(200, br#"{"allow":false,"user":"ann"}"#), Ok(None));
        assert_eq!(outcome(403, br#"{"allow":true}"#), Ok(None));
        for status in [201, 204, 302, 404, 500] {
            assert_eq!(
                outcome(status, br#"{"allow":true}"#),
                Err(format!("HTTP {status}"))
            );
        }
        for content in ["", "true", "[]", r#"{"allow":"true"}"#] {
            assert!(outcome(200, content.as_bytes()).is_err(), "{content}");
        }
        let fields = [
            r#""user":"""#,
            r#""user":7"#,
            r#""user":"eyJhbGciOiJub25lIn0.e30.""#,
            r#""roles":"amq""#,
            r#""roles":[1]"#,
            r#""expiresIn":-1"#,
            r#""expiresIn":18446744073709551615"#,
        ];
        for field in fields {
            let content = format!(r#"{{"allow":true,{field}}}"#);
            assert!(outcome(200, content.as_bytes()).is_err(), "{content}");
        }
    }

    #[test]
    fn an_answer_that_forbids_caching_sets_no_expiry() {
        for (seconds, expected) in [(0, (false, false)), (60, (true, true))] {
            let content = json!({"allow": true, "expiresIn": seconds});
            let reply = reply(200, &content, Some("ann"), false).expect("a valid answer");
            assert_eq!((reply.is_cacheable, reply.expiry.is_some()), expected);
        }
    }

    #[test]
    fn no_mutant_of_a_refusal_admits() {
        let refusal = br#"{"allow":false,"user":"bob","roles":["a","b"],"expiresIn":60}"#;
        for (seed, mutant) in mutants(refusal, 3_000) {
            assert!(!matches!(outcome(200, &mutant), Ok(Some(_))), "seed {seed}");
        }
    }
}
