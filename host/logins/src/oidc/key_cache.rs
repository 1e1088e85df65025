// SPDX-License-Identifier: Apache-2.0
//! Fetches the keys of an OpenID Connect provider, and keeps them.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use hind_config::security::provider_logins::OidcLogin;
use hind_logging::catalogue::security;
use hind_logging::quota::Quota;
use serde_json::Value;
use tokio::sync::watch;

use super::key_set::KeySet;
use crate::provider::{self, ProviderClient, quoted};

/// The shortest pause between two fetches.
const FETCH_PAUSE: Duration = Duration::from_secs(1);
/// How long after the start of a refresh a login falls back on the old keys.
const REFRESH_WAIT: Duration = Duration::from_millis(500);

/// The keys of one provider.
///
/// *Invariants*
/// - One fetch runs at a time, on a thread of its own, and no sooner than [`FETCH_PAUSE`] after the last.
/// - A failed fetch keeps the keys, and is followed by none for `metadataRetrySeconds`.
#[derive(Debug)]
pub(super) struct KeyCache {
    options: OidcLogin,
    client: ProviderClient,
    state: watch::Sender<State>,
    quota: Quota,
}

#[derive(Debug, Default)]
struct State {
    keys: Arc<KeySet>,
    /// `jwks_uri`. It is discovered again after a failure.
    url: Option<String>,
    fetching_since: Option<Instant>,
    /// When the last fetch ended.
    ended_at: Option<Instant>,
    has_failed: bool,
}

impl KeyCache {
    /// Starts the first fetch, so that a wrong URL is logged at once.
    pub(super) fn start(options: &OidcLogin, client: ProviderClient) -> Arc<Self> {
        let cache = Arc::new(Self {
            options: options.clone(),
            client,
            state: watch::Sender::default(),
            quota: Quota::default(),
        });
        cache.fetch();
        cache
    }

    pub(super) fn keys(&self) -> Arc<KeySet> {
        Arc::clone(&self.state.borrow().keys)
    }

    /// Whether the last fetch has failed.
    pub(super) fn has_failed(&self) -> bool {
        self.state.borrow().has_failed
    }

    /// Starts a fetch if the keys are old. Returns how long a login with a known key should wait for it, since it may show
    /// that the key has been withdrawn.
    pub(super) fn refresh(self: &Arc<Self>) -> Option<Duration> {
        let age = self.state.borrow().ended_at?.elapsed();
        let has_failed = self.has_failed();
        if !has_failed && age < self.options.keys_age.max(FETCH_PAUSE) {
            return None;
        }
        let since = self.fetch().filter(|_| !has_failed)?;
        REFRESH_WAIT.checked_sub(since.elapsed())
    }

    /// Starts a fetch, unless one runs or has failed recently. Returns the start of the one that runs.
    pub(super) fn fetch(self: &Arc<Self>) -> Option<Instant> {
        let (mut since, mut pause) = (None, Duration::ZERO);
        let is_due = self.state.send_if_modified(|state| {
            let age = state.ended_at.map_or(Duration::MAX, |at| at.elapsed());
            let must_wait = state.has_failed && age < self.options.retry_wait;
            let is_due = state.fetching_since.is_none() && !must_wait;
            if is_due {
                state.fetching_since = Some(Instant::now());
            }
            (since, pause) = (state.fetching_since, FETCH_PAUSE.saturating_sub(age));
            is_due
        });
        if is_due {
            let cache = Arc::clone(self);
            let spawned = thread::Builder::new()
                .name("hind-oidc-keys".to_owned())
                .spawn(move || {
                    thread::sleep(pause);
                    cache.finish(cache.download());
                });
            if let Err(error) = spawned {
                self.finish(Err(format!("cannot start a thread: {error}")));
            }
        }
        since
    }

    /// Ends with the fetch that is running now, or after `limit`.
    pub(super) fn fetched(&self, limit: Option<Duration>) -> impl Future<Output = ()> + use<> {
        // A fetch makes at most two requests.
        let limit = limit.unwrap_or(FETCH_PAUSE + 2 * self.options.provider.timeout);
        let mut state = self.state.subscribe();
        let running = state.borrow().fetching_since;
        async move {
            let ended = state.wait_for(|it| running.is_none() || it.fetching_since != running);
            drop(tokio::time::timeout(limit, ended).await);
        }
    }

    fn download(&self) -> Result<(String, KeySet), String> {
        let known = self.options.keys_url.clone();
        let known = known.or_else(|| self.state.borrow().url.clone());
        let url = known.map_or_else(|| self.discover(), Ok)?;
        let keys = self.get(&url).and_then(|document| KeySet::read(&document));
        let keys = keys.map_err(|error| format!("{}: {error}", quoted(provider::shown(&url))))?;
        Ok((url, keys))
    }

    /// OpenID Connect Discovery 1.0, section 4.
    fn discover(&self) -> Result<String, String> {
        let url = format!(
            "{}/.well-known/openid-configuration",
            self.options.provider.url
        );
        let found = self
            .get(&url)
            .and_then(|metadata| keys_url(&self.options, &metadata));
        found.map_err(|error| format!("discovery: {error}"))
    }

    fn get(&self, url: &str) -> Result<Value, String> {
        match self.client.send(url, None, None)? {
            (200, document) => Ok(document),
            (status, _) => Err(format!("HTTP {status}")),
        }
    }

    fn finish(&self, result: Result<(String, KeySet), String>) {
        if let Err(error) = &result
            && self.quota.admits("", "fetch", 1).is_some()
        {
            security::KEYS_UNAVAILABLE.log(format!(
                "Cannot fetch the keys of the OpenID Connect provider {}: {error}. Only tokens with keys that were fetched \
                 earlier are accepted; check the provider and login.config (logged once a minute)",
                self.options.provider.url
            ));
        }
        if result.is_ok() {
            security::KEYS_UNAVAILABLE.end_for(&format!("provider {}:", self.options.provider.url));
        }
        self.state.send_modify(|state| {
            (state.fetching_since, state.ended_at) = (None, Some(Instant::now()));
            (state.url, state.has_failed) = (None, result.is_err());
            if let Ok((url, keys)) = result {
                (state.url, state.keys) = (Some(url), Arc::new(keys));
            }
        });
    }
}

pub(super) fn keys_url(options: &OidcLogin, metadata: &Value) -> Result<String, String> {
    let issuer = metadata["issuer"]
        .as_str()
        .ok_or("the answer is no JSON object with an issuer")?;
    let mut expected = options.issuers.iter().chain([&options.provider.url]);
    if !expected.any(|it| it == issuer.trim_end_matches('/')) {
        return Err(format!(
            "the provider calls itself {}; if that is right, set the option issuer to it",
            quoted(issuer)
        ));
    }
    let url = metadata["jwks_uri"]
        .as_str()
        .ok_or("the answer has no jwks_uri")?;
    if options.provider.uses_tls() && !url.starts_with("https://") {
        return Err("jwks_uri does not use TLS".to_owned());
    }
    Ok(url.to_owned())
}
