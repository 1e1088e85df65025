// SPDX-License-Identifier: Apache-2.0
//! How the logins of a connection end. The machine is told of an expiry that closes the connection, keeps the deadline, and
//! closes with its protocol's error. All else is left to the [rechecks](crate::login_recheck).

use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use hind_model::command::Command;
use hind_model::event::Event;
use hind_model::protocol::Login;
use hind_model::security::exchange::End;
use hind_model::security::login::{LoginExpiry, Proof};
use hind_model::security::user::Identity;

use super::Connection;
use crate::login::{Applicant, LoginChecker};
use crate::login_recheck::{Subject, Watch};
use crate::login_verdict::Expiry;
use crate::runtime::mailbox::Mailbox;
use crate::token;

/// A name that no login module has validated is cut to this many characters.
const GIVEN_NAME_MAX: usize = 256;

/// The logins of a connection.
#[derive(Debug, Default)]
pub(super) struct Logins {
    /// The one that is being checked. A machine has one at a time.
    pending: Option<Box<Pending>>,
    /// The latest one of each identity.
    watched: Vec<Watch>,
    /// The realm of SCRAM logins, if it is not that of the others.
    exchanges: Option<Arc<LoginChecker>>,
    /// The engine has the given name of an earlier login.
    has_given_name: bool,
}

#[derive(Debug)]
struct Pending {
    /// It is set before [`Event::LoggedIn`] is posted.
    expiry: Arc<OnceLock<Option<Expiry>>>,
    subject: Option<Subject>,
    given_name: Option<String>,
}

impl Logins {
    pub const fn is_pending(&self) -> bool {
        self.pending.is_some()
    }
}

impl Connection {
    pub(crate) fn set_exchanges(&mut self, checker: Option<&Arc<LoginChecker>>) {
        self.logins.exchanges = checker.cloned();
    }

    /// The function to which the checker of a new login gives its expiry.
    pub(super) fn await_verdict(
        &mut self,
        login: &Login,
        proof: Proof,
    ) -> impl FnOnce(&Mailbox, Option<Expiry>) + use<> {
        let is_rechecked =
            self.registration.context.rechecks.is_some() && proof != Proof::WithoutSession;
        let subject = is_rechecked.then(|| match &login.exchanged {
            Some(End::Proven(_)) if proof != Proof::Kerberos => Subject::exchanged(
                self.logins
                    .exchanges
                    .as_ref()
                    .unwrap_or(&self.entrance.desk),
            ),
            _ => {
                let (credentials, certificate) =
                    (login.credentials.clone(), self.entrance.certificate.clone());
                Subject::checked(
                    &self.entrance.desk,
                    Applicant {
                        credentials,
                        certificate,
                    },
                    proof,
                )
            }
        });
        let expiry = Arc::new(OnceLock::new());
        self.logins.pending = Some(Box::new(Pending {
            expiry: Arc::clone(&expiry),
            subject,
            given_name: login.credentials.user.clone(),
        }));
        move |_, given| {
            expiry.get_or_init(|| given);
        }
    }

    /// Passes the expiry on, and starts the rechecks, if the machine is about to get its login.
    #[cold]
    pub(super) fn conclude_login(&mut self) {
        let Some(mut pending) = self.logins.pending.take() else {
            return;
        };
        // Once the checker has dropped its reference, the value is final.
        let is_checked = Arc::get_mut(&mut pending.expiry).is_some();
        let identity = self.events.iter().find_map(|event| match event {
            Event::LoggedIn(_, identity) => Some(identity.clone()),
            _ => None,
        });
        match (pending.expiry.get().copied(), identity) {
            (Some(expiry), Some(identity)) => {
                let limit = expiry.filter(|it| it.closes).map(|expiry| {
                    let left = expiry.at.duration_since(SystemTime::now());
                    let at = self.now().monotonic.after(left.unwrap_or_default());
                    Box::new(LoginExpiry {
                        at,
                        user: Arc::clone(&identity.user),
                    })
                });
                self.machine.limit_login(limit);
                if let Some(name) = self
                    .entrance
                    .certificate
                    .as_ref()
                    .and_then(|it| it.common_name())
                {
                    self.commands.push(Command::CommonName(name.into()));
                }
                self.report_given_name(
                    pending
                        .given_name
                        .filter(|it| !it.is_empty() && **it != *identity.user),
                );
                if let Some(subject) = pending.subject.filter(|_| !identity.is_member) {
                    self.watch(subject, &identity, expiry);
                }
            }
            // The login was refused.
            (None, _) if is_checked => {}
            _ => self.logins.pending = Some(pending),
        }
    }

    fn report_given_name(&mut self, name: Option<String>) {
        let name = name
            .map(|it| String::from_iter(token::redacted(&it).chars().take(GIVEN_NAME_MAX)).into());
        if std::mem::replace(&mut self.logins.has_given_name, name.is_some()) || name.is_some() {
            self.commands.push(Command::GivenName(name));
        }
    }

    /// The new login replaces an earlier one of the same identity, and restores what that has lost.
    fn watch(&mut self, subject: Subject, identity: &Identity, expiry: Option<Expiry>) {
        let Some(rechecks) = &self.registration.context.rechecks else {
            return;
        };
        let watched = &mut self.logins.watched;
        if let Some(earlier) = watched.iter().position(|it| it.is_of(identity)) {
            let restored = watched.swap_remove(earlier).end();
            self.commands
                .extend(restored.map(|it| Command::Rights(Box::new(it))));
        }
        watched.reserve_exact(1);
        watched.push(rechecks.watch(self.registration.id, subject, identity, expiry));
    }
}
