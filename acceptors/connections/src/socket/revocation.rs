// SPDX-License-Identifier: Apache-2.0
//! Asks OCSP responders about the certificates of a peer, after its TLS handshake.
//!
//! Each request has a thread of its own. The runtime's blocking pool is small, and a silent responder would hold up the logins
//! in it.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Weak};
use std::thread;
use std::time::Duration;

use hind_http_client::agent::Fresh;
use hind_logging::catalogue::security;
use hind_logging::quota::Quota;
use hind_tls::revocation::{Query, Request, Revocation, Status};
use hind_tls::rustls::pki_types::{CertificateDer, UnixTime};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::time::{Instant, timeout_at};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::unversioned::transport::DefaultConnector;

/// The time for one answer, including the wait for a free thread.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The most bytes of a response.
const RESPONSE_MAX: u64 = 64 << 10;
/// The most requests at a time to one responder.
const REQUESTS_MAX: usize = 16;
/// The longest that an answer is reused. A revocation takes effect this much later.
const ANSWER_LIFETIME: Duration = Duration::from_secs(60);
/// How long a failure is reused. A connector that has given up meanwhile finds it at its next attempt.
const FAILURE_LIFETIME: Duration = Duration::from_secs(10);
/// The most answers that are kept.
const ANSWERS_MAX: usize = 10_000;
/// The limit of log lines a minute about soft failures.
const LINES_PER_MINUTE: u32 = 10;

/// A status, and until when it is reused; `None` while the request runs.
type Answer = watch::Receiver<Option<(Status, Instant)>>;

/// Shared by the whole process: a status depends only on the responder and the request, which names the issuer's key.
#[derive(Default)]
struct Lookups {
    /// By URL and request.
    answers: BTreeMap<(String, Vec<u8>), Answer>,
    /// The free threads of each responder that is being asked. Only trusted issuers and the operator choose responders.
    threads: BTreeMap<String, Weak<Semaphore>>,
}

static LOOKUPS: LazyLock<Mutex<Lookups>> = LazyLock::new(Mutex::default);

impl Lookups {
    /// The cached or running lookup, or a new one. It goes on if its caller gives up.
    fn answer(&mut self, revocation: &Arc<Revocation>, url: &str, request: &Request) -> Answer {
        let key = (url.to_owned(), request.der().to_vec());
        if let Some(answer) = self.answers.get(&key).filter(|it| is_current(it)) {
            return answer.clone();
        }
        let (sender, answer) = watch::channel(None);
        let asking = ask(
            Arc::clone(revocation),
            key.0.clone(),
            request.clone(),
            self.threads(url),
        );
        tokio::spawn(async move {
            let status = asking.await;
            let until = Instant::now() + lifetime(&status);
            sender.send_replace(Some((status, until)));
        });
        self.keep(key, answer.clone());
        answer
    }

    fn keep(&mut self, key: (String, Vec<u8>), answer: Answer) {
        if self.answers.len() >= ANSWERS_MAX {
            self.answers.retain(|_, it| is_current(it));
            // Room for many more, so that the scan is rare.
            while self.answers.len() > ANSWERS_MAX / 10 * 9 {
                self.answers.pop_first();
            }
        }
        self.answers.insert(key, answer);
    }

    fn threads(&mut self, url: &str) -> Arc<Semaphore> {
        self.threads
            .get(url)
            .and_then(Weak::upgrade)
            .unwrap_or_else(|| {
                let threads = Arc::new(Semaphore::new(REQUESTS_MAX));
                self.threads.retain(|_, it| it.strong_count() > 0);
                self.threads
                    .insert(url.to_owned(), Arc::downgrade(&threads));
                threads
            })
    }
}

fn is_current(answer: &Answer) -> bool {
    let until = answer.borrow().as_ref().map(|(_, until)| *until);
    // A running lookup is abandoned when its runtime ends.
    until.map_or_else(|| answer.has_changed().is_ok(), |it| Instant::now() < it)
}

fn lifetime(status: &Status) -> Duration {
    match status {
        Status::Good(Some(valid)) => ANSWER_LIFETIME.min(*valid),
        Status::Good(None) | Status::Revoked => ANSWER_LIFETIME,
        Status::Undetermined(_) | Status::Invalid(_) => FAILURE_LIFETIME,
    }
}

async fn ask(
    revocation: Arc<Revocation>,
    url: String,
    request: Request,
    threads: Arc<Semaphore>,
) -> Status {
    let deadline = Instant::now() + TIMEOUT;
    let asking = async {
        let permit = threads.acquire_owned().await.map_err(|it| it.to_string())?;
        let (sender, status) = oneshot::channel();
        let post = move || {
            let _permit = permit;
            let response = post(&revocation, &url, request.der(), deadline);
            // The receiver is gone after the timeout.
            let _ = sender.send(response.map(|it| request.evaluate(&it, UnixTime::now())));
        };
        let spawned = thread::Builder::new()
            .name("hind-ocsp".to_owned())
            .spawn(post);
        spawned.map_err(|error| format!("cannot start a thread: {error}"))?;
        status.await.map_err(|it| it.to_string())?
    };
    let status = timeout_at(deadline, asking).await;
    let status = status.unwrap_or_else(|_| Err(no_response()));
    status.unwrap_or_else(Status::Undetermined)
}

fn no_response() -> String {
    format!("no response within {TIMEOUT:?}")
}

/// The body of the responder's answer, or the cause of the failure. It follows no redirect and uses no proxy.
fn post(
    revocation: &Revocation,
    url: &str,
    request: &[u8],
    deadline: Instant,
) -> Result<Vec<u8>, String> {
    let mut config = ureq::Agent::config_builder()
        .proxy(None)
        .max_redirects(0)
        .http_status_as_error(false)
        .timeout_global(Some(deadline.saturating_duration_since(Instant::now())));
    if url
        .get(..6)
        .is_some_and(|it| it.eq_ignore_ascii_case("https:"))
    {
        let (provider, trusted) = revocation.responder_trust();
        let trusted = trusted
            .iter()
            .map(|it| Certificate::from_der(it).to_owned());
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(provider)
            .root_certs(RootCerts::from(trusted));
        config = config.tls_config(tls.build());
    }
    let cause = |error| match error {
        ureq::Error::Timeout(_) => no_response(),
        error => error.to_string(),
    };
    let agent = ureq::Agent::with_parts(config.build(), DefaultConnector::default(), Fresh);
    let sent = agent.post(url).content_type("application/ocsp-request");
    let mut response = sent.send(request).map_err(cause)?;
    if response.status() != 200 {
        return Err(format!("HTTP status {}", response.status().as_u16()));
    }
    let body = response.body_mut().with_config().limit(RESPONSE_MAX);
    body.read_to_vec().map_err(cause)
}

/// Checks a peer's chain, and returns the texts of its soft failures.
async fn soft_failures(
    revocation: &Arc<Revocation>,
    chain: &[CertificateDer<'_>],
) -> Result<Vec<String>, String> {
    let queries = revocation.queries(chain, UnixTime::now())?;
    let start = |query: &Query| {
        let url = query.responder.as_deref()?;
        Some(LOOKUPS.lock().answer(revocation, url, &query.request))
    };
    // All requests run at once, so that a chain takes no longer than one certificate.
    let answers: Vec<_> = queries.iter().map(start).collect();
    let mut failures = Vec::new();
    for (query, answer) in queries.iter().zip(answers) {
        let status = match answer {
            Some(answer) => Some(status(answer).await),
            None => None,
        };
        failures.extend(revocation.decide(query, status.as_ref())?);
    }
    Ok(failures)
}

async fn status(mut answer: Answer) -> Status {
    let answered = answer.wait_for(Option::is_some).await;
    let status = answered.ok().and_then(|it| Some(it.as_ref()?.0.clone()));
    status.unwrap_or_else(|| Status::Undetermined("the request was abandoned".to_owned()))
}

/// Checks a peer's chain if its acceptor or connector has a [`Revocation`], and logs soft failures.
///
/// # Errors
/// The peer must be disconnected; the text is for the log.
pub(crate) async fn check(
    revocation: Option<&Arc<Revocation>>,
    chain: Option<&[CertificateDer<'_>]>,
) -> Result<(), String> {
    static QUOTA: LazyLock<Quota> = LazyLock::new(Quota::default);
    let Some((revocation, chain)) = revocation.zip(chain) else {
        return Ok(());
    };
    for failure in Box::pin(soft_failures(revocation, chain)).await? {
        if QUOTA.admits("", "soft failure", LINES_PER_MINUTE).is_some() {
            security::REVOCATION_UNDETERMINED.log(format!("{failure}. SOFT_FAIL accepts it."));
        }
    }
    Ok(())
}

/// Whether the cached answers let a chain pass. It asks no responder.
pub(super) fn is_known_to_pass(revocation: &Revocation, chain: &[CertificateDer<'_>]) -> bool {
    let passes = |query: &Query| {
        let Some(url) = &query.responder else {
            return revocation.decide(query, None).is_ok();
        };
        let key = (url.clone(), query.request.der().to_vec());
        let answer = LOOKUPS
            .lock()
            .answers
            .get(&key)
            .and_then(|it| it.borrow().clone());
        answer.is_some_and(|(status, until)| {
            Instant::now() < until && revocation.decide(query, Some(&status)).is_ok()
        })
    };
    let queries = revocation.queries(chain, UnixTime::now());
    queries.is_ok_and(|it| it.iter().all(passes))
}

/// Checks a peer's chain on a thread without a runtime, and returns the texts of its soft failures.
///
/// # Errors
/// The peer must be disconnected; the text says why.
pub fn check_blocking(
    revocation: &Arc<Revocation>,
    chain: &[CertificateDer<'_>],
) -> Result<Vec<String>, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build();
    let runtime = runtime.map_err(|error| format!("cannot ask the OCSP responder: {error}"))?;
    runtime.block_on(soft_failures(revocation, chain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_reused_for_a_minute_at_most_and_not_beyond_its_next_update() {
        let seconds =
            |valid: Option<u64>| lifetime(&Status::Good(valid.map(Duration::from_secs))).as_secs();
        assert_eq!(
            [None, Some(86_400), Some(7), Some(0)].map(seconds),
            [60, 60, 7, 0]
        );
    }

    #[test]
    fn expired_and_abandoned_answers_are_not_current_and_the_cache_is_bounded() {
        let answer = |until| watch::channel(Some((Status::Revoked, until))).1;
        assert!(!is_current(&answer(Instant::now())));
        let (sender, running) = watch::channel(None);
        assert!(is_current(&running));
        drop(sender);
        assert!(!is_current(&running));
        let current = answer(Instant::now() + Duration::from_secs(1 << 20));
        let mut lookups = Lookups::default();
        for number in 0..2 * ANSWERS_MAX {
            lookups.keep(
                (String::new(), number.to_be_bytes().to_vec()),
                current.clone(),
            );
            assert!(lookups.answers.len() <= ANSWERS_MAX);
        }
    }
}
