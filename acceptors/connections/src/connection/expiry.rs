// SPDX-License-Identifier: Apache-2.0
//! How the logins of a connection end. The machine is told of an expiry that closes the connection, keeps the deadline, and
//! closes with its protocol's error. All else is left to the [rechecks](crate::login_recheck).

use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use hind_model::command::Command;
use hind_model::event::Event;
use hind_model::protocol::Login;
use hind_model::security::exchange::{End, Validity};
use hind_model::security::login::{LoginExpiry, Proof};
use hind_model::security::user::Identity;
use hind_model::text::shortened;

use super::Connection;
use super::exchanges::Exchanges;
use crate::login::Applicant;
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
    /// `None` if the connection has no exchange to begin or to repeat.
    exchanges: Option<Arc<Exchanges>>,
    /// The engine has the given name of an earlier login.
    has_given_name: bool,
}

#[derive(Debug)]
struct Pending {
    /// It is set before [`Event::LoggedIn`] is posted.
    expiry: Arc<OnceLock<Option<Expiry>>>,
    /// When its Kerberos ticket ends it.
    ticket_end: Option<SystemTime>,
    subject: Option<Subject>,
    given_name: Option<String>,
}

impl Logins {
    pub const fn is_pending(&self) -> bool {
        self.pending.is_some()
    }
}

impl Connection {
    pub(crate) fn set_exchanges(&mut self, exchanges: Option<Arc<Exchanges>>) {
        self.logins.exchanges = exchanges;
    }

    /// The function to which the checker of a new login gives its expiry.
    pub(super) fn await_verdict(
        &mut self,
        login: &Login,
        proof: Proof,
    ) -> impl FnOnce(&Mailbox, Option<Expiry>) + use<> {
        let is_rechecked =
            self.registration.context.rechecks.is_some() && proof != Proof::WithoutSession;
        let exchanges = self.logins.exchanges.take();
        let proven = exchanges.as_ref().and_then(|it| it.take_proven());
        let is_own = |identity: &Identity| matches!(&login.exchanged, Some(End::Proven(it)) if it == identity);
        let (password, ticket_end) = match proven.filter(|it| is_rechecked && is_own(&it.0)) {
            Some((_, Validity::Password(password))) => (Some(password), None),
            Some((_, Validity::Until(end))) => (None, SystemTime::UNIX_EPOCH.checked_add(end)),
            Some((_, Validity::Unlimited)) | None => (None, None),
        };
        let subject = is_rechecked.then(|| match &login.exchanged {
            Some(End::Proven(_)) if proof != Proof::Kerberos => {
                let checker = exchanges
                    .as_ref()
                    .map_or(&self.entrance.desk, |it| &it.checker);
                Subject::exchanged(checker, password)
            }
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
        self.logins.exchanges = exchanges.filter(|_| password.is_some());
        let expiry = Arc::new(OnceLock::new());
        self.logins.pending = Some(Box::new(Pending {
            expiry: Arc::clone(&expiry),
            ticket_end,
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
                let token_end = expiry.filter(|it| it.closes).map(|it| it.at);
                let end = token_end.into_iter().chain(pending.ticket_end).min();
                let limit = end.map(|end| {
                    let left = end.duration_since(SystemTime::now());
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

    /// If an MQTT client has proved its user's password again, its login depends on that password from now on.
    pub(super) fn follow_reauthentication(&mut self) {
        if let Some(exchanges) = &self.logins.exchanges
            && let [watch] = &mut self.logins.watched[..]
            && let Some((identity, Validity::Password(password))) = exchanges.take_proven()
            && let Some(rechecks) = &self.registration.context.rechecks
        {
            let subject = Subject::exchanged(&exchanges.checker, Some(password));
            let rights = rechecks.renew(watch, subject, &identity);
            self.commands
                .extend(rights.map(|it| Command::Rights(Box::new(it))));
        }
    }

    fn report_given_name(&mut self, name: Option<String>) {
        let name = name.map(|it| shortened(token::redacted(&it), GIVEN_NAME_MAX).into());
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
