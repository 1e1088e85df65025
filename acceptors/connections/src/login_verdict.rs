// SPDX-License-Identifier: Apache-2.0
//! What an [`Authenticator`](crate::login::Authenticator) decides about a login, including its expiry.

use std::fmt;
use std::pin::Pin;
use std::time::SystemTime;

use hind_config::security::authentication::{Answer, Reason};
use hind_model::event::Refusal;
use hind_model::security::user::Identity;

/// When the token of a login stops being accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Expiry {
    /// It includes the tolerated clock skew.
    pub at: SystemTime,
    /// Whether the connection is to be closed then (`closeOnExpiry`).
    pub closes: bool,
}

/// A successful login.
#[derive(Clone, Debug)]
pub struct Accepted {
    pub identity: Identity,
    pub expiry: Option<Expiry>,
    /// Whether the next login with these credentials may be answered from the cache.
    pub is_cacheable: bool,
}

impl From<Identity> for Accepted {
    fn from(identity: Identity) -> Self {
        Self {
            identity,
            expiry: None,
            is_cacheable: true,
        }
    }
}

/// The result of one login module.
#[derive(Clone, Debug)]
pub struct Reply {
    pub answer: Answer,
    /// Further names of the user, for which later modules add roles.
    pub aliases: Vec<String>,
    pub expiry: Option<Expiry>,
    /// Whether the next login with these credentials may be answered from the cache.
    pub is_cacheable: bool,
    /// Why the module does not accept the password as a token, for the log.
    pub problem: Option<String>,
}

impl Reply {
    /// Why the modules that gave these replies have rejected a login.
    pub(crate) fn denial(replies: &[Self]) -> Denial {
        let is_wrong = |it: &Self| it.answer == Answer::No(Reason::WrongPassword);
        match Self::is_incomplete(replies) && !replies.iter().any(is_wrong) {
            true => Denial::Unavailable,
            false => Denial::Wrong,
        }
    }

    /// Whether a module could not reach its server.
    pub(crate) fn is_incomplete(replies: &[Self]) -> bool {
        replies
            .iter()
            .any(|it| it.answer == Answer::No(Reason::NoDirectory))
    }
}

impl From<Answer> for Reply {
    fn from(answer: Answer) -> Self {
        Self {
            answer,
            aliases: Vec::new(),
            expiry: None,
            is_cacheable: true,
            problem: None,
        }
    }
}

/// The work that a module has left after its provider has answered. It runs on a thread that may block.
pub type Resume = Box<dyn FnOnce() -> Reply + Send>;

/// Waits for a provider, for a bounded time.
pub type Pending = Pin<Box<dyn Future<Output = Resume> + Send>>;

/// The result of [`Authenticator::decide`](crate::login::Authenticator::decide).
pub enum Verdict {
    Accepted(Accepted),
    Rejected,
    /// A module waits for its provider. The caller awaits this, appends the reply to the others, and asks again.
    Pending(Pending),
}

/// Why a login was rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Denial {
    /// The credentials are wrong.
    Wrong,
    /// They may be right: a module could not reach its server, and no other has found the password wrong.
    Unavailable,
    /// They may be right: strict throttling has not let them be checked.
    Throttled,
}

impl Denial {
    /// The answer to the client. `subject` is that of its certificate.
    pub(crate) fn refusal(self, user: Option<String>, subject: Option<String>) -> Refusal {
        match self {
            Self::Wrong => Refusal::NotAuthenticated { user, subject },
            Self::Unavailable => Refusal::LoginUnavailable("a login service is unreachable"),
            Self::Throttled => {
                Refusal::LoginUnavailable("too many logins from this address have failed")
            }
        }
    }
}

/// What can end the validity of a user's login.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Basis {
    /// Nothing.
    Fixed,
    /// Only a change of the user's entries in the files, of which this is a hash.
    Files(u64),
    /// A provider, which has to be asked.
    Provider,
}

impl fmt::Debug for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Accepted(accepted) => accepted.fmt(f),
            Self::Rejected => f.write_str("Rejected"),
            Self::Pending(_) => f.write_str("Pending"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreachable_module_excuses_a_failure_unless_another_has_found_the_password_wrong() {
        use Reason::{NoDirectory, UnknownUser, WrongPassword};
        let denial = |reasons: [Reason; 2]| Reply::denial(&reasons.map(|it| Answer::No(it).into()));
        assert_eq!(denial([UnknownUser, NoDirectory]), Denial::Unavailable);
        assert_eq!(denial([WrongPassword, NoDirectory]), Denial::Wrong);
        assert_eq!(denial([UnknownUser, UnknownUser]), Denial::Wrong);
    }
}
