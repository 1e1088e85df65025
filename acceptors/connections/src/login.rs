// SPDX-License-Identifier: Apache-2.0
//! Checks logins outside the turn, because password hashes are slow by design.

use std::collections::VecDeque;
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant, SystemTime};

use hind_model::event::{Event, Refusal};
use hind_model::id::Ticket;
use hind_model::protocol::Login;
use hind_model::security::exchange::{End, Method};
use hind_model::security::login::Proof;
use hind_model::security::user::{Credentials, Identity};
use hind_tls::Certificate;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use tokio::sync::Semaphore;

use crate::login_verdict::{Accepted, Basis, Denial, Expiry, Reply, Resume, Verdict};
use crate::runtime::mailbox::Mailbox;
use crate::session_permits::SessionPermits;
use crate::token;

#[doc(hidden)]
pub use crate::compat::login::*;

/// Checks of tokens that may run at once, beside [`LoginOptions::concurrency`] others.
const TOKEN_SLOTS: usize = 2;

/// The options of a [`LoginChecker`].
#[derive(Clone)]
pub struct LoginOptions {
    /// The login modules.
    pub authenticator: Arc<dyn Authenticator>,
    /// `authentication-cache-size`: the number of successful logins that are cached; 0 for none.
    pub cache_size: usize,
    /// `security-invalidation-interval`: how long a login stays cached.
    pub cache_for: Duration,
    /// How long the answer to a wrong password is held back.
    pub failure_delay: Duration,
    /// Checks that may run at once.
    pub concurrency: usize,
    /// The users' `max-sessions` limits.
    pub seats: Arc<SessionPermits>,
}

impl LoginOptions {
    /// Artemis's defaults.
    pub fn new(authenticator: Arc<dyn Authenticator>) -> Self {
        Self {
            authenticator,
            cache_size: 1000,
            cache_for: Duration::from_secs(10),
            failure_delay: Duration::from_millis(300),
            concurrency: 4,
            seats: Arc::default(),
        }
    }
}

impl fmt::Debug for LoginOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginOptions")
            .field("cache_size", &self.cache_size)
            .field("cache_for", &self.cache_for)
            .finish_non_exhaustive()
    }
}

/// A login attempt: the client's credentials and TLS certificate.
#[derive(Clone, Default, Debug)]
pub struct Applicant {
    /// Name and password.
    pub credentials: Credentials,
    /// The client's certificate, verified in the TLS handshake.
    pub certificate: Option<Arc<Certificate>>,
}

/// The login modules.
pub trait Authenticator: Send + Sync {
    /// Authenticates a client. It is called on a thread that may block.
    ///
    /// # Errors
    /// No login module accepts the client.
    fn check(&self, applicant: &Applicant) -> Result<Identity, Rejected>;

    /// As [`Self::check`], but tells when the login expires, and does not wait for a provider. `replies` is empty at the first
    /// call for a login, and is kept between the calls.
    #[doc(hidden)]
    fn decide(&self, applicant: &Applicant, _proof: Proof, _replies: &mut Vec<Reply>) -> Verdict {
        self.check(applicant).into()
    }

    /// What the login of this applicant, who was admitted as `user`, depends on. It is called on a thread that may block.
    #[doc(hidden)]
    fn basis(&self, _applicant: &Applicant, _user: &str) -> Basis {
        Basis::Fixed
    }

    /// The mechanism GSSAPI for the service in this entry of login.config.
    #[doc(hidden)]
    fn gssapi(&self, _scope: &str) -> Option<Arc<dyn Method>> {
        None
    }

    /// The challenge-response mechanisms, such as SCRAM.
    fn methods(&self) -> Vec<Arc<dyn Method>> {
        Vec::new()
    }

    /// Whether a client's certificate can determine its identity.
    fn reads_certificates(&self) -> bool {
        true
    }

    /// Increases when users or roles change, which invalidates cached logins.
    fn generation(&self) -> u64 {
        0
    }

    /// As [`Self::generation`], but looks at no file.
    #[doc(hidden)]
    fn last_generation(&self) -> u64 {
        self.generation()
    }

    /// Reloads the files that have changed, but waits no longer than a worker may. `false`: a reload may still be running, for
    /// which [`Self::generation`] would wait.
    #[doc(hidden)]
    fn refresh_briefly(&self) -> bool {
        true
    }

    /// The files of users and roles that are in force, after a reload of those that have changed.
    fn user_files(&self) -> Vec<UserFile> {
        Vec::new()
    }
}

/// A file of users or roles that an [`Authenticator`] has loaded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UserFile {
    /// Its name, without a directory.
    pub name: String,
    /// The Adler-32 of its entries.
    pub checksum: u32,
    /// When it was loaded, in ms since 1970.
    pub loaded: u128,
}

/// The error for a client that no login module accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rejected;

impl From<Result<Identity, Rejected>> for Verdict {
    fn from(checked: Result<Identity, Rejected>) -> Self {
        checked.map_or(Self::Rejected, |identity| Self::Accepted(identity.into()))
    }
}

/// Runs an [`Authenticator`] for a bounded number of logins at a time. It caches successful logins, and delays the response to
/// failed ones. A login that waits for a provider holds neither a slot nor a thread.
pub struct LoginChecker {
    options: LoginOptions,
    methods: Arc<[Arc<dyn Method>]>,
    slots: Semaphore,
    /// Tokens queue apart, so that a burst of them delays no login with a password.
    token_slots: Semaphore,
    cache: Mutex<LoginCache>,
}

impl fmt::Debug for LoginChecker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginChecker")
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl LoginChecker {
    /// A checker with an empty cache.
    pub fn new(options: LoginOptions) -> Self {
        Self {
            slots: Semaphore::new(options.concurrency.max(1)),
            token_slots: Semaphore::new(TOKEN_SLOTS),
            cache: Mutex::new(LoginCache::default()),
            methods: options.authenticator.methods().into(),
            options,
        }
    }

    /// The challenge-response mechanisms, such as SCRAM.
    pub fn methods(&self) -> Arc<[Arc<dyn Method>]> {
        Arc::clone(&self.methods)
    }

    /// See [`Authenticator::gssapi`].
    pub(crate) fn gssapi(&self, scope: &str) -> Option<Arc<dyn Method>> {
        self.options.authenticator.gssapi(scope)
    }

    /// See [`Authenticator::reads_certificates`].
    #[doc(hidden)]
    pub fn reads_certificates(&self) -> bool {
        self.options.authenticator.reads_certificates()
    }

    /// See [`Authenticator::user_files`].
    #[doc(hidden)]
    pub fn user_files(&self) -> Vec<UserFile> {
        self.options.authenticator.user_files()
    }

    /// Reloads the files of users and roles that have changed. It may block.
    #[doc(hidden)]
    pub fn reload_users(&self) {
        self.options.authenticator.generation();
    }

    /// The number of cached logins that are not too old.
    #[doc(hidden)]
    pub fn cached_logins(&self) -> usize {
        let cache = self.cache.lock();
        let logins = cache.logins.values();
        logins
            .filter(|it| it.is_fresh(self.options.cache_for))
            .count()
    }

    /// Forgets all cached logins.
    #[doc(hidden)]
    pub fn clear_cache(&self) {
        *self.cache.lock() = LoginCache::default();
    }

    /// Checks a login, and posts the result to `mailbox` with the login's ticket. If it fails, `rejected` is called with the
    /// user name.
    pub fn check(
        self: &Arc<Self>,
        login: Login,
        certificate: Option<Arc<Certificate>>,
        mailbox: Arc<Mailbox>,
        rejected: impl FnOnce(Option<String>) + Send + 'static,
    ) {
        let rejected = |user, _| rejected(user);
        self.check_expiring(
            login,
            Proof::Ordinary,
            certificate,
            mailbox,
            rejected,
            |_, _| {},
        );
    }

    /// As [`Self::check`]. Just before [`Event::LoggedIn`] is posted, `admitted` is called with the login's expiry.
    #[doc(hidden)]
    pub fn check_expiring(
        self: &Arc<Self>,
        login: Login,
        proof: Proof,
        certificate: Option<Arc<Certificate>>,
        mailbox: Arc<Mailbox>,
        rejected: impl FnOnce(Option<String>, Denial) + Send + 'static,
        admitted: impl FnOnce(&Mailbox, Option<Expiry>) + Send + 'static,
    ) {
        let applicant = Applicant {
            credentials: login.credentials,
            certificate,
        };
        let ticket = login.ticket;
        let (proof, takes_over) = match proof {
            Proof::WithoutSession => (Proof::Ordinary, None),
            proof => (proof, Some(login.takes_over)),
        };
        let is_refuted = match login.exchanged {
            Some(End::Refuted) => true,
            Some(End::ByCertificate) => applicant.certificate.is_none(),
            Some(End::Proven(_)) | None => false,
        };
        let proven = match login.exchanged {
            Some(End::Proven(identity)) if proof != Proof::Kerberos => Some(identity.into()),
            _ if is_refuted => None,
            _ => self.cached(&applicant, proof),
        };
        if let Some(accepted) = proven {
            self.admit(&mailbox, ticket, accepted, takes_over, admitted);
            return;
        }
        let (checker, connection) = (Arc::clone(self), Arc::downgrade(&mailbox));
        drop(mailbox);
        tokio::spawn(async move {
            let user = applicant.credentials.user.as_deref();
            let user = user.map(|it| token::redacted(it).to_owned());
            let certificate = applicant.certificate.clone();
            let found = match is_refuted {
                true => Some(Err(Denial::Wrong)),
                false => {
                    let found = checker.authenticate(applicant, proof, Some(&connection));
                    found.await.map(|it| it.result)
                }
            };
            let Some(found) = found else { return };
            match found {
                Ok(accepted) => {
                    if let Some(mailbox) = connection.upgrade() {
                        checker.admit(&mailbox, ticket, accepted, takes_over, admitted);
                    }
                }
                Err(denial) => {
                    rejected(user.clone(), denial);
                    let refusal =
                        denial.refusal(user, certificate.map(|it| it.subject().to_owned()));
                    refuse(&connection, ticket, refusal, checker.options.failure_delay).await;
                }
            }
        });
    }

    /// Applies the session limit to an authenticated user, unless `takes_over` is `None`: then the login opens no session.
    fn admit(
        &self,
        mailbox: &Mailbox,
        ticket: Ticket,
        accepted: Accepted,
        takes_over: Option<Option<Arc<str>>>,
        admitted: impl FnOnce(&Mailbox, Option<Expiry>),
    ) {
        let identity = match takes_over {
            Some(takes_over) => self.options.seats.take(accepted.identity, takes_over),
            None => Ok(accepted.identity),
        };
        let event = match identity {
            Ok(identity) => {
                admitted(mailbox, accepted.expiry);
                Event::LoggedIn(ticket, identity)
            }
            Err(refusal) => Event::Refused(Some(ticket), refusal),
        };
        answer(mailbox, event);
    }

    /// `None` if the connection ended while the login was queued. Checking it anyway would let clients that connect and
    /// leave grow the queue without limit.
    pub(crate) async fn authenticate(
        self: &Arc<Self>,
        applicant: Applicant,
        proof: Proof,
        connection: Option<&Weak<Mailbox>>,
    ) -> Option<Checked> {
        let slots = match applicant.credentials.password.as_deref() {
            Some(password) if token::is_jwt(password) => &self.token_slots,
            _ => &self.slots,
        };
        let mut check = Check {
            applicant,
            proof,
            replies: Vec::new(),
            resume: None,
            generation: None,
        };
        loop {
            // The semaphores are never closed.
            let slot = slots.acquire().await.ok()?;
            if connection.is_some_and(|it| it.strong_count() == 0) {
                return None;
            }
            let checker = Arc::clone(self);
            let asked =
                tokio::task::spawn_blocking(move || (checker.ask_modules(&mut check), check));
            let asked = asked.await;
            drop(slot);
            let (result, replies) = match asked {
                Ok((Verdict::Accepted(accepted), check)) => (Ok(accepted), check.replies),
                Ok((Verdict::Pending(pending), rest)) => {
                    check = Check {
                        resume: Some(pending.await),
                        ..rest
                    };
                    continue;
                }
                Ok((Verdict::Rejected, check)) => {
                    (Err(Reply::denial(&check.replies)), check.replies)
                }
                // A panic in a login module rejects the login.
                Err(_) => (Err(Denial::Wrong), Vec::new()),
            };
            let is_incomplete = Reply::is_incomplete(&replies);
            return Some(Checked {
                result,
                is_incomplete,
            });
        }
    }

    pub(crate) fn authenticator(&self) -> &dyn Authenticator {
        &*self.options.authenticator
    }

    /// Authenticates a client of the web server, which holds no session permit. The caller delays a refusal by
    /// [`Self::failure_delay`].
    #[doc(hidden)]
    pub async fn identify(self: &Arc<Self>, applicant: Applicant) -> Result<Identity, Denial> {
        let accepted = match self.cached(&applicant, Proof::Ordinary) {
            Some(accepted) => accepted,
            None => {
                self.authenticate(applicant, Proof::Ordinary, None)
                    .await
                    .ok_or(Denial::Unavailable)?
                    .result?
            }
        };
        Ok(accepted.identity)
    }

    /// See [`Attempt::realm`](crate::login_throttle::Attempt::realm).
    #[doc(hidden)]
    pub fn realm(&self) -> u64 {
        let own = std::ptr::from_ref(self).addr() as u64;
        self.options.authenticator.refresh_briefly();
        own.rotate_left(32) ^ self.options.authenticator.last_generation()
    }

    #[doc(hidden)]
    pub fn failure_delay(&self) -> Duration {
        self.options.failure_delay
    }

    /// Continues a check until it ends or has to wait for a provider. It may block.
    fn ask_modules(&self, check: &mut Check) -> Verdict {
        let authenticator = &self.options.authenticator;
        let generation = *check
            .generation
            .get_or_insert_with(|| authenticator.generation());
        check
            .replies
            .extend(check.resume.take().map(|resume| resume()));
        let verdict = authenticator.decide(&check.applicant, check.proof, &mut check.replies);
        let key = (&check.applicant, check.proof);
        match &verdict {
            Verdict::Accepted(accepted) => self.add_to_cache(key, accepted, generation),
            Verdict::Rejected if !Reply::is_incomplete(&check.replies) => {
                self.cache.lock().expire(key)
            }
            Verdict::Rejected | Verdict::Pending(_) => {}
        }
        verdict
    }

    fn cached(&self, applicant: &Applicant, proof: Proof) -> Option<Accepted> {
        if self.options.cache_size == 0 || !self.options.authenticator.refresh_briefly() {
            return None;
        }
        let generation = self.options.authenticator.last_generation();
        self.cache
            .lock()
            .get((applicant, proof), generation, self.options.cache_for)
    }

    fn add_to_cache(&self, key: CacheKey<'_>, accepted: &Accepted, generation: u64) {
        if self.options.cache_size > 0 {
            let mut cache = self.cache.lock();
            cache.put(key, accepted.clone(), generation, self.options.cache_size);
        }
    }
}

/// What the modules have decided.
pub(crate) struct Checked {
    pub result: Result<Accepted, Denial>,
    /// A module could not reach its server, so even an accepted login may lack roles.
    pub is_incomplete: bool,
}

/// Refuses a login after a delay, unless its connection has ended by then.
pub(crate) async fn refuse(
    connection: &Weak<Mailbox>,
    ticket: Ticket,
    refusal: Refusal,
    delay: Duration,
) {
    tokio::time::sleep(delay).await;
    if let Some(mailbox) = connection.upgrade() {
        answer(&mailbox, Event::Refused(Some(ticket), refusal));
    }
}

/// A login that the modules have not decided yet.
struct Check {
    applicant: Applicant,
    proof: Proof,
    replies: Vec<Reply>,
    /// Gives the reply of the module that was waited for.
    resume: Option<Resume>,
    /// That of the users when the first module was asked.
    generation: Option<u64>,
}

fn answer(mailbox: &Mailbox, event: Event) {
    if let Some(sleeper) = mailbox.put([event]) {
        sleeper.wake();
    }
}

/// The cache of successful logins, evicted oldest first. Passwords are kept only as a hash under two keys of this process.
#[derive(Debug, Default)]
struct LoginCache {
    keys: (RandomState, RandomState),
    logins: FxHashMap<Fingerprint, CachedLogin>,
    order: VecDeque<Fingerprint>,
}

/// It has the proof, because a Kerberos login has the same credentials as a client that only claims its name.
type CacheKey<'a> = (&'a Applicant, Proof);
type Fingerprint = (u64, u64);

#[derive(Debug)]
struct CachedLogin {
    accepted: Accepted,
    generation: u64,
    since: Instant,
}

impl CachedLogin {
    fn is_fresh(&self, age: Duration) -> bool {
        let expiry = self.accepted.expiry;
        self.accepted.is_cacheable
            && self.since.elapsed() < age
            && expiry.is_none_or(|it| SystemTime::now() < it.at)
    }
}

impl LoginCache {
    fn fingerprint(&self, (applicant, proof): CacheKey<'_>) -> Fingerprint {
        let credentials = &applicant.credentials;
        let both = (
            &credentials.user,
            &credentials.password,
            &applicant.certificate,
            proof as u8,
        );
        (self.keys.0.hash_one(both), self.keys.1.hash_one(both))
    }

    fn get(&self, key: CacheKey<'_>, generation: u64, age: Duration) -> Option<Accepted> {
        let found = self.logins.get(&self.fingerprint(key))?;
        (found.generation == generation && found.is_fresh(age)).then(|| found.accepted.clone())
    }

    /// The entry stays, because `order` names it.
    fn expire(&mut self, key: CacheKey<'_>) {
        let fingerprint = self.fingerprint(key);
        if let Some(found) = self.logins.get_mut(&fingerprint) {
            found.accepted.is_cacheable = false;
        }
    }

    fn put(&mut self, key: CacheKey<'_>, accepted: Accepted, generation: u64, capacity: usize) {
        let fingerprint = self.fingerprint(key);
        let cached = CachedLogin {
            accepted,
            generation,
            since: Instant::now(),
        };
        if self.logins.insert(fingerprint, cached).is_none() {
            self.order.push_back(fingerprint);
        }
        while self.order.len() > capacity {
            if let Some(oldest) = self.order.pop_front() {
                self.logins.remove(&oldest);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applicant(user: &str, password: &str) -> Applicant {
        let credentials = Credentials {
            user: Some(user.to_owned()),
            password: Some(password.to_owned()),
        };
        Applicant {
            credentials,
            certificate: None,
        }
    }

    /// Rejects every login, and records the user.
    #[derive(Default)]
    struct Recording(Mutex<Vec<String>>);

    impl Authenticator for Recording {
        fn check(&self, applicant: &Applicant) -> Result<Identity, Rejected> {
            self.0.lock().extend(applicant.credentials.user.clone());
            Err(Rejected)
        }
    }

    #[tokio::test]
    async fn a_queued_login_is_not_checked_after_its_connection_has_ended() {
        let recording = Arc::new(Recording::default());
        let options = LoginOptions::new(Arc::<Recording>::clone(&recording));
        let checker = Arc::new(LoginChecker::new(options));
        let (rejections, mut rejected) = tokio::sync::mpsc::unbounded_channel();
        let open = Arc::new(Mailbox::default());
        for (user, mailbox) in [("gone", Arc::default()), ("ann", Arc::clone(&open))] {
            let login = Login {
                credentials: applicant(user, "secret").credentials,
                exchanged: None,
                takes_over: None,
                ticket: Ticket(0),
            };
            let rejections = rejections.clone();
            checker.check(login, None, mailbox, move |user| {
                drop(rejections.send(user))
            });
        }
        drop(rejections);
        while rejected.recv().await.is_some() {}
        assert_eq!(*recording.0.lock(), ["ann"]);
    }

    #[test]
    fn a_cached_login_ends_by_eviction_a_new_generation_or_age() {
        let age = Duration::from_secs(60);
        let mut cache = LoginCache::default();
        for user in ["a", "b", "c"] {
            cache.put(
                (&applicant(user, "secret"), Proof::Ordinary),
                Identity::default().into(),
                1,
                2,
            );
        }
        let is_cached = |cache: &LoginCache, user, generation, age| {
            cache
                .get(
                    (&applicant(user, "secret"), Proof::Ordinary),
                    generation,
                    age,
                )
                .is_some()
        };
        assert!(!is_cached(&cache, "a", 1, age), "the oldest is evicted");
        assert!(is_cached(&cache, "b", 1, age) && is_cached(&cache, "c", 1, age));
        assert!(!is_cached(&cache, "c", 2, age), "the users have changed");
        assert!(!is_cached(&cache, "c", 1, Duration::ZERO), "it is too old");
        let wrong = applicant("c", "guess");
        assert!(cache.get((&wrong, Proof::Ordinary), 1, age).is_none());
        let right = applicant("c", "secret");
        assert!(cache.get((&right, Proof::Kerberos), 1, age).is_none());
        let expiry = Some(Expiry {
            at: SystemTime::now(),
            closes: false,
        });
        let expired = Accepted {
            expiry,
            ..Identity::default().into()
        };
        cache.put((&applicant("c", "secret"), Proof::Ordinary), expired, 1, 2);
        assert!(!is_cached(&cache, "c", 1, age), "its token has expired");
        let once = Accepted {
            is_cacheable: false,
            ..Identity::default().into()
        };
        cache.put((&right, Proof::Ordinary), once, 1, 2);
        assert!(!is_cached(&cache, "c", 1, age), "its provider forbids it");
    }
}
