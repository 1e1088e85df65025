// SPDX-License-Identifier: Apache-2.0
//! Applies the [`SharedThrottle`] to a connection's login.
//!
//! A login beyond a limit waits, and is then checked. The wait is the same for a right and a wrong password, so a guesser must keep
//! a connection open for each guess. Only strict throttling refuses a login that may be right.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use hind_model::event::Event;
use hind_model::protocol::Login;
use hind_model::security::exchange::End;
use hind_model::security::login::Proof;
use hind_tls::Certificate;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::login::{LoginChecker, refuse};
use crate::login_throttle::{Attempt, Scope, SharedThrottle, Throttled, is_token};
use crate::login_verdict::{Denial, Expiry};
use crate::runtime::mailbox::Mailbox;

/// The longest wait for a limit.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(10);
/// The longest wait for a permit, so that checks which hang at a provider hold up no others of their network.
const PERMIT_WAIT_MAX: Duration = Duration::from_millis(250);

/// A login that could be a guess, until its verdict.
struct Guess {
    throttle: Arc<SharedThrottle>,
    peer: IpAddr,
    user: String,
    password: String,
    realm: u64,
}

/// A guess that is being checked, with one of its network's permits unless that took too long.
type Checking = (Guess, Option<OwnedSemaphorePermit>);

fn record(checking: Option<Checking>, is_right: bool) {
    if let Some((guess, _permit)) = checking {
        guess.throttle.record(&guess.attempt(), is_right);
    }
}

impl Guess {
    fn attempt(&self) -> Attempt<'_> {
        Attempt {
            peer: self.peer,
            forwarded: None,
            user: &self.user,
            password: &self.password,
            realm: self.realm,
            is_of_broker: false,
            is_of_web: false,
        }
    }

    /// Waits until the password may be checked. An error refuses it. `known` is a limit that it has just met.
    async fn await_turn(
        self,
        checks: Arc<Semaphore>,
        known: Option<Throttled>,
    ) -> Result<Checking, Denial> {
        let first = match known {
            Some(throttled) => Err(throttled),
            None => self.await_permit(&checks).await,
        };
        let throttled = match first {
            Ok(permit) => return Ok((self, permit)),
            Err(throttled) => throttled,
        };
        self.throttle.note(&self.attempt(), throttled);
        // A password that is known to be wrong gains nothing by waiting.
        if throttled.scope == Scope::Password {
            return Err(Denial::Wrong);
        }
        if !self.throttle.is_strict() {
            tokio::time::sleep(throttled.delay()).await;
            return Ok((self, None));
        }
        if throttled.retry_after > WAIT_MAX {
            return Err(Denial::Throttled);
        }
        tokio::time::sleep(throttled.retry_after).await;
        let permit = self.await_permit(&checks).await;
        Ok((self, permit.map_err(|_| Denial::Throttled)?))
    }

    /// Waits for the verdicts of its network's other passwords, and then asks the throttle.
    async fn await_permit(
        &self,
        checks: &Arc<Semaphore>,
    ) -> Result<Option<OwnedSemaphorePermit>, Throttled> {
        let permit = tokio::time::timeout(PERMIT_WAIT_MAX, Arc::clone(checks).acquire_owned());
        let permit = permit.await.ok().and_then(Result::ok);
        self.throttle.check(&self.attempt()).map(|()| permit)
    }
}

/// Where a login comes from, and what checks it.
pub(crate) struct LoginSource<'a> {
    pub throttle: &'a Arc<SharedThrottle>,
    pub checker: &'a Arc<LoginChecker>,
    pub peer: Option<IpAddr>,
    pub certificate: Option<Arc<Certificate>>,
}

impl LoginSource<'_> {
    /// The events that answer the login of a client that has no [`Connection`](super::Connection).
    pub async fn verdict(self, login: Login, proof: Proof) -> VecDeque<Event> {
        let (mailbox, mut events) = (Arc::new(Mailbox::default()), VecDeque::new());
        self.check((login, proof), Arc::clone(&mailbox), drop, |_, _| {});
        while !mailbox.take(&mut events) {
            poll_fn(|cx| mailbox.poll_any(cx)).await;
        }
        events
    }

    /// As [`LoginChecker::check_expiring`], when the throttle allows it. Returns whether the login waits for that.
    pub fn check(
        &self,
        (login, proof): (Login, Proof),
        mailbox: Arc<Mailbox>,
        rejected: impl FnOnce(Option<String>) + Send + 'static,
        admitted: impl FnOnce(&Mailbox, Option<Expiry>) + Send + 'static,
    ) -> bool {
        let (checker, certificate) = (Arc::clone(self.checker), self.certificate.clone());
        let failure_delay = checker.failure_delay();
        let check = move |login, mailbox, checking: Option<Checking>| {
            // The first verdict takes the guess, which frees its permit before a refusal is delayed.
            let succeeding = Arc::new(Mutex::new(checking));
            let failing = Arc::clone(&succeeding);
            let rejected = move |user, denial| {
                record(
                    failing.lock().take().filter(|_| denial == Denial::Wrong),
                    false,
                );
                rejected(user);
            };
            let admitted = move |mailbox: &Mailbox, expiry| {
                record(succeeding.lock().take(), true);
                admitted(mailbox, expiry);
            };
            checker.check_expiring(login, proof, certificate, mailbox, rejected, admitted);
        };
        let Some(guess) = self.guess_of(&login).filter(|_| proof != Proof::Kerberos) else {
            check(login, mailbox, None);
            return false;
        };
        let checks = guess.throttle.checks_of(guess.peer);
        let mut throttled = None;
        if let Ok(permit) = Arc::clone(&checks).try_acquire_owned() {
            throttled = guess.throttle.check(&guess.attempt()).err();
            if throttled.is_none() {
                check(login, mailbox, Some((guess, Some(permit))));
                return false;
            }
        }
        let connection = Arc::downgrade(&mailbox);
        tokio::spawn(async move {
            let (checking, mut login) = (guess.await_turn(checks, throttled).await, login);
            match checking {
                Err(Denial::Wrong) => login.exchanged = Some(End::Refuted),
                Err(denial) => {
                    return refuse(
                        &connection,
                        login.ticket,
                        denial.refusal(None, None),
                        failure_delay,
                    )
                    .await;
                }
                Ok(_) => {}
            }
            if let Some(mailbox) = connection.upgrade() {
                check(login, mailbox, checking.ok());
            }
        });
        true
    }

    /// `None` if the login has nothing that could be guessed, or the throttle is off.
    fn guess_of(&self, login: &Login) -> Option<Guess> {
        let (throttle, credentials) = (self.throttle, &login.credentials);
        let peer = self.peer.filter(|_| !throttle.is_off())?;
        let (user, password, realm) = match &login.exchanged {
            Some(End::ByCertificate) => return None,
            Some(End::Proven(identity)) => {
                (identity.user.to_string(), throttle.unknown_password(), 0)
            }
            Some(End::Refuted) => (credentials.user.clone()?, throttle.unknown_password(), 0),
            None => {
                let user = credentials.user.clone().unwrap_or_default();
                let password = credentials
                    .password
                    .as_ref()
                    .filter(|it| !is_token(&user, it))?;
                (user, password.clone(), self.checker.realm())
            }
        };
        Some(Guess {
            throttle: Arc::clone(throttle),
            peer,
            user,
            password,
            realm,
        })
    }
}
