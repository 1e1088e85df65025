// SPDX-License-Identifier: Apache-2.0
//! The check of one URL of `network-check-URL-list`.

use std::time::{Duration, Instant};

use hind_system::blocking::CallQueue;
use hind_system::resolver::Resolver;
use tokio::net::TcpStream;
use tokio::time::timeout;
use ureq::http::header::LOCATION;
use url::Url;

/// As many as Java's `HttpURLConnection` follows.
const REDIRECTS_MAX: usize = 20;

/// Fetches `url` within `limit`. For `https`, a TCP connection is enough.
///
/// # Errors
/// The cause of the failure, for the log.
pub(super) async fn fetch(url: Url, limit: Duration) -> Result<(), String> {
    let (scheme @ ("http" | "https"), Some(host), Some(port)) =
        (url.scheme(), url.host_str(), url.port_or_known_default())
    else {
        return Err("only http and https are supported".to_owned());
    };
    let (server, began) = (format!("{host}:{port}"), Instant::now());
    // Also for `http`, where `ureq` would leave a thread behind at each check while the name hangs.
    let found = timeout(limit, Resolver::quiet().resolve_anew(&server)).await;
    let found = found.map_err(|_| "the name lookup timed out".to_owned())?;
    let found = found.map_err(|error| error.to_string())?;
    let left = limit.saturating_sub(began.elapsed());
    if scheme == "https" {
        let connected = timeout(left, TcpStream::connect(&found[..])).await;
        let connected = connected.map_err(|_| "the connection timed out".to_owned())?;
        return connected.map(drop).map_err(|error| error.to_string());
    }
    let calls = CallQueue::new(
        format!("the network check's server {server}"),
        "It counts as unreachable.",
    );
    let fetched = calls.run(move || get(url, left)).await;
    fetched.map_err(|error| error.to_string())?
}

/// Like Java, ignores the proxy variables of the environment and takes a redirect to another scheme as the answer.
fn get(mut url: Url, limit: Duration) -> Result<(), String> {
    let began = Instant::now();
    for _ in 0..=REDIRECTS_MAX {
        let config = ureq::Agent::config_builder()
            .proxy(None)
            .max_redirects(0)
            .timeout_global(Some(limit.saturating_sub(began.elapsed())));
        let response = ureq::Agent::new_with_config(config.build())
            .get(url.as_str())
            .call();
        let response = response.map_err(|error| error.to_string())?;
        let location = response
            .headers()
            .get(LOCATION)
            .filter(|_| response.status().is_redirection());
        match location.and_then(|location| url.join(location.to_str().ok()?).ok()) {
            Some(next) if next.scheme() == "http" => url = next,
            _ => return Ok(()),
        }
    }
    Err(format!("more than {REDIRECTS_MAX} redirects"))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::{SocketAddr, TcpListener};
    use std::thread;

    use super::*;

    fn serve() -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("bound");
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let request: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
                let head = match request.first().and_then(|line| line.split(' ').nth(1)) {
                    Some("/") => "200 OK".to_owned(),
                    Some("/to-root") => "302 Found\r\nlocation: /".to_owned(),
                    Some("/to-missing") => "302 Found\r\nlocation: missing".to_owned(),
                    Some("/to-https") => format!("301 Moved\r\nlocation: https://{address}/"),
                    Some("/loop") => "302 Found\r\nlocation: /loop".to_owned(),
                    _ => "404 Not Found".to_owned(),
                };
                // The check of an https URL closes without a request.
                let _ = write!(
                    stream,
                    "HTTP/1.1 {head}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
                );
            }
        });
        address
    }

    #[tokio::test]
    async fn a_url_passes_on_success_or_a_redirect_to_https_and_a_failure_names_its_cause() {
        let address = serve();
        let check = |url: &str| fetch(Url::parse(url).expect(url), Duration::from_secs(60));
        for (scheme, path) in [
            ("http", ""),
            ("http", "to-root"),
            ("http", "to-https"),
            ("https", ""),
        ] {
            let url = format!("{scheme}://{address}/{path}");
            assert_eq!(check(&url).await, Ok(()), "{url}");
        }
        for (url, cause) in [
            (format!("http://{address}/missing"), "404"),
            (format!("http://{address}/to-missing"), "404"),
            (format!("http://{address}/loop"), "more than 20 redirects"),
            (format!("ftp://{address}/"), "only http and https"),
        ] {
            let error = check(&url).await.expect_err(&url);
            assert!(error.contains(cause), "{url}: {error}");
        }
    }
}
