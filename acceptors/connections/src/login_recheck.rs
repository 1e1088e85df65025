// SPDX-License-Identifier: Apache-2.0
//! Checks the logins of open connections again, and tells the engine when one has other roles or is no longer valid.
//!
//! Connections with the same credentials share one check. A login that depends only on files is checked when the user's entries
//! have changed; one that depends on a provider, in each `security-invalidation-interval`. While a provider is unreachable, the
//! last verdict stands until the token's own expiry.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant, SystemTime};

use hind_ha::input::Input;
use hind_logging::catalogue::security;
use hind_logging::quota::Quota;
use hind_model::command::Command;
use hind_model::id::ConnectionId;
use hind_model::security::login::Proof;
use hind_model::security::rights::{Rights, Roles};
use hind_model::security::user::Identity;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use crate::login::{Applicant, LoginChecker};
use crate::login_verdict::{Basis, Expiry};
use crate::runtime::turn::Turn;

/// The checks that run at once. They leave half of the checker's slots to new logins.
const CONCURRENCY: usize = 2;
/// The shortest interval, which also applies if logins are not cached at all.
const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// How often the logins are looked at within an interval.
const PASSES: u32 = 10;

/// What a client has logged in with.
#[derive(Debug)]
pub(crate) struct Subject {
    checker: Arc<LoginChecker>,
    /// `None`: a SCRAM exchange, which cannot be repeated.
    applicant: Option<(Applicant, Proof)>,
    /// The fingerprint of the password that the exchange has proved.
    password: Option<u64>,
    /// That of the users before the login was checked.
    generation: u64,
}

impl Subject {
    pub fn checked(checker: &Arc<LoginChecker>, applicant: Applicant, proof: Proof) -> Self {
        Self {
            checker: Arc::clone(checker),
            applicant: Some((applicant, proof)),
            password: None,
            generation: checker.authenticator().last_generation(),
        }
    }

    pub fn exchanged(checker: &Arc<LoginChecker>, password: Option<u64>) -> Self {
        Self {
            checker: Arc::clone(checker),
            applicant: None,
            password,
            generation: 0,
        }
    }
}

/// One login, for all connections that have made it.
#[derive(Debug)]
struct Watched {
    subject: Subject,
    /// The user and the roles that it gave.
    login: (Arc<str>, Roles),
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    connections: BTreeSet<ConnectionId>,
    /// What the engine has been told; `None`: the login is not valid.
    roles: Option<Roles>,
    /// The last check has had a worse result. The next one must confirm that, because a file may have been half written.
    is_doubted: bool,
    expiry: Option<Expiry>,
    /// What the last check depended on, and the generation of the users then; `None` before the first pass.
    basis: Option<Basis>,
    generation: u64,
    checked: Instant,
    is_running: bool,
}

/// A connection's part in a login. It ends when it is dropped.
#[derive(Debug)]
pub(crate) struct Watch(Arc<Watched>, ConnectionId);

impl Watch {
    pub fn is_of(&self, identity: &Identity) -> bool {
        let (user, roles) = &self.0.login;
        (user, roles) == (&identity.user, &identity.roles)
    }

    /// Ends it, and returns what restores the login's rights if they have changed.
    pub fn end(self) -> Option<Rights> {
        let (login, mut state) = (&self.0.login, self.0.state.lock());
        state.connections.remove(&self.1);
        (state.roles.as_ref() != Some(&login.1)).then(|| Rights {
            login: login.clone(),
            roles: Some(Arc::clone(&login.1)),
        })
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.0.state.lock().connections.remove(&self.1);
    }
}

/// The logins of a broker's open connections.
#[derive(Debug)]
pub struct Rechecks {
    interval: Duration,
    turn: Weak<Turn>,
    table: Mutex<Table>,
    keys: (RandomState, RandomState),
    permits: Semaphore,
    quota: Quota,
}

#[derive(Debug, Default)]
struct Table {
    all: Vec<Weak<Watched>>,
    /// Those that a new connection may join, by a hash of credentials and identity.
    shared: HashMap<(u64, u64), Weak<Watched>>,
    /// The task runs only while there are logins.
    has_task: bool,
}

impl Rechecks {
    pub fn new(interval: Duration, turn: &Arc<Turn>) -> Arc<Self> {
        Arc::new(Self {
            interval: interval.max(INTERVAL_MIN),
            turn: Arc::downgrade(turn),
            table: Mutex::default(),
            keys: Default::default(),
            permits: Semaphore::new(CONCURRENCY),
            quota: Quota::default(),
        })
    }

    /// Begins to watch a login that has just succeeded. Must be called inside a runtime.
    pub(crate) fn watch(
        self: &Arc<Self>,
        connection: ConnectionId,
        subject: Subject,
        identity: &Identity,
        expiry: Option<Expiry>,
    ) -> Watch {
        let login = (Arc::clone(&identity.user), Arc::clone(&identity.roles));
        self.join(connection, subject, login, &identity.roles, expiry)
    }

    /// Bases a login on a new proof, and returns its rights from now on. `None`: the proof is that of another user.
    pub(crate) fn renew(
        self: &Arc<Self>,
        watch: &mut Watch,
        subject: Subject,
        proven: &Identity,
    ) -> Option<Rights> {
        let login = watch.0.login.clone();
        if login.0 != proven.user {
            return None;
        }
        *watch = self.join(watch.1, subject, login.clone(), &proven.roles, None);
        // If the password is the same, dropping the old watch has just removed the connection.
        let mut state = watch.0.state.lock();
        state.connections.insert(watch.1);
        Some(Rights {
            login,
            roles: state.roles.clone(),
        })
    }

    /// Adds a connection to a login that has these roles now.
    fn join(
        self: &Arc<Self>,
        connection: ConnectionId,
        subject: Subject,
        login: (Arc<str>, Roles),
        roles: &Roles,
        expiry: Option<Expiry>,
    ) -> Watch {
        let sent = subject.applicant.as_ref();
        let sent = sent.map(|(it, proof)| {
            (
                &it.credentials.user,
                &it.credentials.password,
                &it.certificate,
                *proof as u8,
            )
        });
        let parts = (
            sent,
            subject.password,
            &login,
            Arc::as_ptr(&subject.checker),
        );
        let key = (self.keys.0.hash_one(parts), self.keys.1.hash_one(parts));
        let mut table = self.table.lock();
        if let Some(watched) = table.shared.get(&key).and_then(Weak::upgrade) {
            let mut state = watched.state.lock();
            let has_same_end = state.expiry.map(|it| it.at) == expiry.map(|it| it.at);
            if state.roles.as_ref() == Some(roles) && has_same_end {
                state.connections.insert(connection);
                drop(state);
                return Watch(watched, connection);
            }
        }
        let state = State {
            connections: BTreeSet::from([connection]),
            roles: Some(Arc::clone(roles)),
            is_doubted: false,
            expiry,
            basis: None,
            generation: subject.generation,
            checked: Instant::now(),
            is_running: false,
        };
        let watched = Arc::new(Watched {
            subject,
            login,
            state: Mutex::new(state),
        });
        table.all.push(Arc::downgrade(&watched));
        table.shared.insert(key, Arc::downgrade(&watched));
        if !std::mem::replace(&mut table.has_task, true) {
            tokio::spawn(Arc::clone(self).run());
        }
        Watch(watched, connection)
    }

    async fn run(self: Arc<Self>) {
        loop {
            tokio::time::sleep(INTERVAL_MIN.min(self.interval / PASSES)).await;
            let rechecks = Arc::clone(&self);
            let Ok(Some(due)) = spawn_blocking(move || rechecks.find_due()).await else {
                return;
            };
            for watched in due {
                tokio::spawn(Arc::clone(&self).recheck(watched));
            }
        }
    }

    /// Ends the logins that have expired, and returns those that must be checked; `None` if there are no logins. It may block.
    fn find_due(&self) -> Option<Vec<Weak<Watched>>> {
        let mut table = self.table.lock();
        table.all.retain(|it| it.strong_count() > 0);
        if table.shared.len() > 2 * table.all.len() {
            table.shared.retain(|_, it| it.strong_count() > 0);
        }
        table.has_task = !table.all.is_empty();
        let mut all = table.has_task.then(|| table.all.clone())?;
        drop(table);
        // Reading a generation looks at the files, so it is done once for each realm.
        let mut generations = HashMap::new();
        all.retain(|it| {
            it.upgrade().is_some_and(|watched| {
                let checker = &watched.subject.checker;
                let known = generations.entry(Arc::as_ptr(checker));
                self.is_due(
                    &watched,
                    *known.or_insert_with(|| checker.authenticator().generation()),
                )
            })
        });
        Some(all)
    }

    fn is_due(&self, watched: &Watched, generation: u64) -> bool {
        let mut state = watched.state.lock();
        if let Some(expiry) = state.expiry.filter(|it| it.at <= SystemTime::now()) {
            // Otherwise the machine closes the connection, and tells the client why.
            if !expiry.closes {
                self.publish(watched, &mut state, None, "its token has expired");
            }
            return false;
        }
        if state.is_running {
            return false;
        }
        let has_changed = std::mem::replace(&mut state.generation, generation) != generation;
        let before = state.basis;
        if before.is_none() || has_changed {
            state.basis = Some(watched.basis());
        }
        // Two passes are left for the check and its confirmation.
        let is_old = state.checked.elapsed() >= self.interval - 2 * (self.interval / PASSES);
        state.is_running = state.is_doubted
            || match state.basis {
                Some(Basis::Files(_)) => has_changed && before != state.basis,
                // A directory locks an account whose old password is tried again and again.
                Some(Basis::Provider) => has_changed || is_old && state.roles.is_some(),
                Some(Basis::Fixed) | None => false,
            };
        state.is_running
    }

    async fn recheck(self: Arc<Self>, watched: Weak<Watched>) -> Option<()> {
        let _permit = self.permits.acquire().await.ok()?;
        let watched = watched.upgrade()?;
        let verdict = Arc::clone(&watched).verdict().await;
        let mut state = watched.state.lock();
        (state.is_running, state.checked) = (false, Instant::now());
        let was_doubted = std::mem::take(&mut state.is_doubted);
        let roles = verdict.filter(|_| state.expiry.is_none_or(|it| SystemTime::now() < it.at))?;
        let keeps_all = |before: &Roles| roles.as_ref().is_some_and(|it| it.is_superset(before));
        if was_doubted || state.roles.as_ref().is_none_or(keeps_all) {
            self.publish(
                &watched,
                &mut state,
                roles,
                "the login modules no longer accept it",
            );
        } else {
            state.is_doubted = true;
        }
        Some(())
    }

    /// Tells the engine of a change. The lock keeps that from overtaking the new login of a connection.
    fn publish(&self, watched: &Watched, state: &mut State, roles: Option<Roles>, why: &str) {
        if state.roles == roles {
            return;
        }
        state.roles.clone_from(&roles);
        if roles.is_none() && self.quota.admits("", "withdrawn", 10).is_some() {
            security::LOGIN_WITHDRAWN.log(format!(
                "The login of user {:?} has ended, because {why}. Its connections ({}) have no permissions, and their \
                 consumers are closed; the clients must connect again.",
                watched.login.0,
                state.connections.len()
            ));
        }
        let login = watched.login.clone();
        let command = Command::Rights(Box::new(Rights { login, roles }));
        if let Some(turn) = self.turn.upgrade() {
            turn.submit_all(
                state
                    .connections
                    .iter()
                    .map(|id| Input::Client(*id, vec![command.clone()])),
            );
        }
    }
}

impl Watched {
    fn basis(&self) -> Basis {
        match &self.subject.applicant {
            Some((applicant, _)) => self
                .subject
                .checker
                .authenticator()
                .basis(applicant, &self.login.0),
            None => Basis::Provider,
        }
    }

    /// The user's roles now, or `Some(None)` if the login is not valid; `None` if that cannot be told.
    async fn verdict(self: Arc<Self>) -> Option<Option<Roles>> {
        let checker = &self.subject.checker;
        let Some((applicant, proof)) = self.subject.applicant.clone() else {
            let (methods, user) = (checker.methods(), Arc::clone(&self.login.0));
            let password = self.subject.password;
            let found = spawn_blocking(move || {
                methods
                    .iter()
                    .filter_map(|it| it.roles_of(&user, password))
                    .reduce(Option::or)
            });
            return Some(found.await.ok()??.map(Arc::new));
        };
        let checked = checker.authenticate(applicant, proof, None).await?;
        let identity = checked.result.ok().map(|it| it.identity);
        // A removed user who would now be admitted as a guest must not go on under the old name.
        let roles = identity
            .filter(|it| it.user == self.login.0)
            .map(|it| it.roles);
        (!checked.is_incomplete).then_some(roles)
    }
}
