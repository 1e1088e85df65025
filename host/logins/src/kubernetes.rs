// SPDX-License-Identifier: Apache-2.0
//! `KubernetesLoginModule`: the API server reviews the password as a token.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use hind_config::properties_file::PropertiesFile;
use hind_config::security::authentication::Answer;
use hind_config::security::provider_logins::KubernetesLogin;
use hind_config::security::users::{UserFiles, UserTable};
use hind_connections::login_verdict::{Expiry, Pending, Reply};
use hind_http_client::kubernetes::Client;
use hind_model::ha::kubernetes::ApiServer;
use hind_tls::FileStamp;
use parking_lot::Mutex;
use serde_json::Value;

use crate::login_modules::Surroundings;
use crate::oidc::jwt::Jwt;
use crate::provider::{self, TOKEN_BYTES_MAX, quoted};
use crate::reloading::Reloading;
use crate::request_queue::RequestQueue;
use crate::user_files::log_reload_failure;

#[derive(Debug)]
pub(crate) struct KubernetesModule {
    options: KubernetesLogin,
    client: Mutex<Client>,
    queue: Arc<RequestQueue>,
    pub roles: Option<Reloading<UserTable>>,
}

impl KubernetesModule {
    /// # Errors
    /// The roles file cannot be understood. A missing one counts as empty, as in Artemis.
    pub(crate) fn open(
        options: &KubernetesLogin,
        surroundings: &Surroundings<'_>,
    ) -> io::Result<Arc<Self>> {
        let folder = surroundings
            .folder
            .join(options.base_dir.as_deref().unwrap_or_default());
        let roles = options
            .roles_file
            .as_ref()
            .map(|file| roles_file(folder.join(file), options.reload));
        let server = ApiServer::from_variables(surroundings.variables);
        Ok(Arc::new(Self {
            options: options.clone(),
            client: Mutex::new(Client::new(&server, None, options.timeout)),
            queue: RequestQueue::new("the Kubernetes API server".to_owned(), options.timeout),
            roles: roles.transpose()?,
        }))
    }

    pub(crate) fn ask(self: &Arc<Self>, password: Option<&str>) -> Result<Reply, Pending> {
        let Some(token) = password.filter(|it| (1..=TOKEN_BYTES_MAX).contains(&it.len())) else {
            return Ok(provider::refusal());
        };
        let (module, token) = (Arc::clone(self), token.to_owned());
        let resolved = self.client.lock().resolve();
        Err(self.queue.ask(resolved, move || module.review(&token)))
    }

    fn review(&self, token: &str) -> Result<Reply, String> {
        // Clones share the connections. The client is put back because it may have replaced them.
        let mut client = self.client.lock().clone();
        let status = client.review(token, &self.options.audiences);
        *self.client.lock() = client;
        // As in Artemis, a token that the server does not know leaves the decision to the other modules.
        let status = status?;
        let Some((user, mut roles)) = account(&status, &self.options.audiences)? else {
            // An authenticator may repeat the token in its reason.
            let reason = status["error"].as_str().filter(|it| !it.contains(token));
            let reason = reason
                .map(|it| format!(": {}", quoted(it)))
                .unwrap_or_default();
            let problem = Some(format!(
                "the Kubernetes API server does not accept it{reason}"
            ));
            return Ok(Reply {
                problem,
                ..Answer::Ignored.into()
            });
        };
        if self.options.ignores_groups {
            roles.clear();
        }
        if let Some(file) = &self.roles {
            roles.extend_from_slice(file.last().roles_of(&user));
        }
        // The server has verified the token, but does not tell its expiry.
        let at = Jwt::parse(token).ok().and_then(|it| it.time("exp").ok()?);
        let closes = self.options.closes_on_expiry;
        let expiry = at.map(|at| Expiry { at, closes });
        Ok(Reply {
            expiry,
            ..Answer::Yes {
                user,
                roles,
                guest: false,
            }
            .into()
        })
    }
}

/// The user and the groups in the `status` of a review; `None` if the token is not accepted.
fn account(status: &Value, audiences: &[String]) -> Result<Option<(String, Vec<String>)>, String> {
    // An authenticator that ignores audiences accepts the token without naming one.
    let confirmed = provider::strings(&status["audiences"]).unwrap_or_default();
    let is_for_us = audiences.is_empty() || audiences.iter().any(|it| confirmed.contains(it));
    if status["authenticated"] != true || !is_for_us {
        return Ok(None);
    }
    let user = status["user"]["username"]
        .as_str()
        .filter(|it| !it.is_empty());
    let user = user.ok_or("the review names no user")?;
    let groups = provider::strings(&status["user"]["groups"]).unwrap_or_default();
    Ok(Some((user.to_owned(), groups)))
}

fn roles_file(path: PathBuf, reloads: bool) -> io::Result<Reloading<UserTable>> {
    let mut stamp = FileStamp::of(&path);
    let roles = table(&path, stamp.is_none())?;
    let paths = Vec::from_iter(reloads.then(|| path.clone()));
    Ok(Reloading::new(roles, &paths, move |_| {
        let before = std::mem::replace(&mut stamp, FileStamp::of(&path));
        let read = (before != stamp).then(|| table(&path, false))?;
        read.inspect_err(log_reload_failure).ok()
    }))
}

fn table(path: &Path, may_be_missing: bool) -> io::Result<UserTable> {
    let text = match fs::read(path) {
        Ok(bytes) => PropertiesFile::decode(&bytes),
        Err(error) if may_be_missing && error.kind() == io::ErrorKind::NotFound => String::new(),
        Err(error) => return Err(io::Error::other(format!("{}: {error}", path.display()))),
    };
    let files = UserFiles::parse("", &text).map_err(|(_, errors)| {
        let lines = errors
            .iter()
            .map(|error| format!("{}:{error}", path.display()));
        io::Error::other(Vec::from_iter(lines).join("\n"))
    })?;
    Ok(UserTable::new(&files))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::mutants;

    const STATUS: &str =
        r#"{"authenticated":true,"user":{"username":"u","groups":["g"]},"audiences":["hind"]}"#;

    fn user(status: &[u8], audience: &str) -> Option<String> {
        let status = serde_json::from_slice(status).unwrap_or_default();
        Some(account(&status, &[audience.to_owned()]).ok()??.0)
    }

    #[test]
    fn a_review_counts_only_if_it_confirms_the_audience() {
        assert_eq!(user(STATUS.as_bytes(), "hind").as_deref(), Some("u"));
        assert_eq!(user(STATUS.as_bytes(), "other"), None);
        assert_eq!(
            user(STATUS.replace("audiences", "x").as_bytes(), "hind"),
            None
        );
    }

    #[test]
    fn no_mutant_of_a_negative_review_admits() {
        for (seed, mutant) in mutants(STATUS.replace("true", "false").as_bytes(), 3_000) {
            assert_eq!(user(&mutant, "hind"), None, "seed {seed}");
        }
    }
}
