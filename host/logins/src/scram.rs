// SPDX-License-Identifier: Apache-2.0
//! `SCRAMPropertiesLoginModule`: SCRAM authentication against the user and role files.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use hind_config::security::login_config::PropertiesLogin;
use hind_config::security::scram::{Challenge, Hash, ScramUsers};
use hind_model::security::exchange::{Exchange, Method, Step, Validity};
use hind_model::security::user::Identity;
use hind_system::entropy;

use crate::reloading::{Reloading, STEP_WAIT};
use crate::user_files::{log_reload_failure, reloaded_files, stamp, user_files};

/// The users of one module, read again when their files change.
#[derive(Debug)]
struct Source {
    users: Reloading<ScramUsers>,
    /// A random secret of this process, for [`Challenge::begin`].
    secret: [u8; 16],
}

impl Source {
    /// `None` if the user is gone, or its password has another fingerprint.
    fn roles_of(&self, hash: Hash, user: &str, password: Option<u64>) -> Option<BTreeSet<String>> {
        let users = self.users();
        let current = users.fingerprint(hash, user, &self.secret)?;
        password
            .is_none_or(|it| it == current)
            .then(|| users.roles(user).iter().cloned().collect())
    }

    fn users(&self) -> Arc<ScramUsers> {
        self.users.current(STEP_WAIT)
    }
}

/// The mechanisms by which the users of a module log in.
///
/// # Errors
/// A file is missing or cannot be understood; the text names it.
pub(super) fn methods(
    folder: &Path,
    module: &PropertiesLogin,
) -> io::Result<impl Iterator<Item = Arc<dyn Method>> + use<>> {
    let mut stamped = stamp(folder, module);
    let users = ScramUsers::new(&user_files(folder, module, stamped)?);
    let paths = reloaded_files(folder, module);
    let (folder, module) = (folder.to_owned(), module.clone());
    let reload = move |_: &ScramUsers| {
        let before = std::mem::replace(&mut stamped, stamp(&folder, &module));
        let files = (before != stamped).then(|| user_files(&folder, &module, before))?;
        Some(ScramUsers::new(
            &files.inspect_err(log_reload_failure).ok()?,
        ))
    };
    let source = Arc::new(Source {
        users: Reloading::new(users, &paths, reload),
        secret: entropy::node_seed()?.to_be_bytes(),
    });
    let method = move |hash| -> Arc<dyn Method> {
        Arc::new(Scram {
            hash,
            source: Arc::clone(&source),
        })
    };
    Ok(Hash::ALL.into_iter().map(method))
}

#[derive(Debug)]
struct Scram {
    hash: Hash,
    source: Arc<Source>,
}

impl Method for Scram {
    fn name(&self) -> &str {
        self.hash.mechanism()
    }

    fn roles_of(&self, user: &str, password: Option<u64>) -> Option<Option<BTreeSet<String>>> {
        Some(self.source.roles_of(self.hash, user, password))
    }

    fn begin(&self) -> Box<dyn Exchange> {
        Box::new(ScramExchange {
            hash: self.hash,
            users: self.source.users(),
            source: Arc::clone(&self.source),
            challenge: None,
        })
    }
}

/// One client's exchange.
#[derive(Debug)]
struct ScramExchange {
    hash: Hash,
    /// The users when it began.
    users: Arc<ScramUsers>,
    source: Arc<Source>,
    challenge: Option<Challenge>,
}

impl ScramExchange {
    /// That of the password which the client is asked to prove.
    fn fingerprint(&self) -> Option<u64> {
        let user = &self.challenge.as_ref()?.user;
        self.users.fingerprint(self.hash, user, &self.source.secret)
    }

    /// Handles the client's next message; `None` if it is invalid.
    fn next(&mut self, data: &[u8]) -> Option<Step> {
        let Some(challenge) = &self.challenge else {
            let nonce = format!("{:032x}", entropy::node_seed().ok()?);
            let begun = Challenge::begin(self.hash, data, &self.users, &self.source.secret, &nonce);
            let (challenge, answer) = begun?;
            self.challenge = Some(challenge);
            return Some(Step::Continue(Bytes::from(answer)));
        };
        let proof = challenge.prove(data)?;
        // A client can delay its proof until after a change of the files.
        let roles = self
            .source
            .roles_of(self.hash, &challenge.user, Some(self.fingerprint()?))?;
        let identity = Identity {
            user: challenge.user.as_str().into(),
            roles: Arc::new(roles),
            ..Identity::default()
        };
        Some(Step::Accept {
            identity,
            data: Some(Bytes::from(proof)),
        })
    }
}

impl Exchange for ScramExchange {
    fn step(&mut self, data: Option<&[u8]>) -> Step {
        let next = data.and_then(|data| self.next(data));
        next.unwrap_or(Step::Refuse)
    }

    fn validity(&self) -> Validity {
        self.fingerprint()
            .map_or(Validity::Unlimited, Validity::Password)
    }

    fn user(&self) -> Option<String> {
        self.challenge.as_ref().map(|it| it.user.clone())
    }
}
