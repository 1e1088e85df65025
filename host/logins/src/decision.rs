// SPDX-License-Identifier: Apache-2.0
//! One pass through a chain of login modules, which ends early when a module has to wait for its provider.

use hind_config::security::authentication::{self, Answer, Asked, Outcome, Reason};
use hind_config::security::login_chain::{Chain, Module};
use hind_connections::login::Applicant;
use hind_connections::login_verdict::{Expiry, Pending, Reply};
use hind_connections::token;
use hind_model::security::login::Proof;

/// What the modules of a chain have decided.
pub(crate) struct Decision {
    pub outcome: Outcome,
    /// The earliest of the modules' expiries. It closes the connection if any of them does.
    pub expiry: Option<Expiry>,
}

/// Runs the chain. `replies` are those of earlier passes, in the order of the questions; only a new question goes to `ask`.
/// With a question about a user's roles, `ask` gets that user's other names.
pub(crate) fn decide(
    chain: &Chain,
    applicant: &Applicant,
    proof: Proof,
    replies: &mut Vec<Reply>,
    mut ask: impl FnMut(usize, Asked<'_>, &[String]) -> Result<Reply, Pending>,
) -> Result<Decision, Pending> {
    let (mut pending, mut next) = (None, 0);
    let (mut is_identified, mut is_refused_by_provider) = (false, proof == Proof::Bearer);
    let named = applicant.credentials.user.is_some();
    let outcome = authentication::authenticate_chain(chain, named, |index, asked| {
        if next == replies.len() && pending.is_none() {
            match ask(index, asked, &aliases(asked, replies)) {
                Ok(reply) => replies.push(reply),
                Err(wait) => pending = Some(wait),
            }
        }
        let Some(reply) = replies.get(next) else {
            return Answer::Ignored;
        };
        next += 1;
        match (asked, &reply.answer, &chain.links()[index].module) {
            (Asked::Who, Answer::Yes { guest: false, .. }, _) => is_identified = true,
            (Asked::Who, Answer::No(_), Module::Http(_)) => is_refused_by_provider = true,
            (Asked::Who, _, Module::Oidc(_) | Module::Kubernetes(_)) => {
                is_refused_by_provider |= may_have_token(applicant)
            }
            _ => {}
        }
        reply.answer.clone()
    });
    if let Some(pending) = pending {
        return Err(pending);
    }
    // No client becomes a guest because its token was bad or a provider was down.
    let outcome = match is_refused_by_provider && !is_identified {
        true => Outcome::Refused(Reason::WrongPassword),
        false => outcome,
    };
    let expiries = replies.iter().filter_map(|it| it.expiry);
    let expiry = expiries.reduce(|one, other| Expiry {
        at: one.at.min(other.at),
        closes: one.closes || other.closes,
    });
    Ok(Decision { outcome, expiry })
}

/// Any password may be a damaged token.
fn may_have_token(applicant: &Applicant) -> bool {
    let credentials = &applicant.credentials;
    credentials
        .password
        .as_ref()
        .is_some_and(|it| !it.is_empty())
        || credentials
            .user
            .as_deref()
            .is_some_and(|it| token::redacted(it) != it)
}

fn aliases(asked: Asked<'_>, earlier: &[Reply]) -> Vec<String> {
    let Asked::Roles(name) = asked else {
        return Vec::new();
    };
    let of_user = earlier
        .iter()
        .filter(|it| matches!(&it.answer, Answer::Yes { user, .. } if user == name));
    of_user.flat_map(|it| it.aliases.clone()).collect()
}

/// Extends a module's answer about a user's roles by its roles for that user's other names.
pub(crate) fn with_roles_of_aliases(
    mut answer: Answer,
    aliases: &[String],
    roles_of: impl Fn(&str) -> Answer,
) -> Answer {
    for alias in aliases {
        match (&mut answer, roles_of(alias)) {
            (Answer::Yes { roles, .. }, Answer::Yes { roles: more, .. }) => roles.extend(more),
            (answer, found @ Answer::Yes { .. }) => *answer = found,
            _ => {}
        }
    }
    answer
}
