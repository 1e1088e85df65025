// SPDX-License-Identifier: Apache-2.0
//! Whether this broker is cut off from the network. It can only ever take a broker from its clients, never permit one to
//! serve (`docs/ha-protocol.md`, P1): when the network returns, the broker starts normally.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::process::Stdio;
use std::sync::Once;
use std::time::Duration;

use hind_config::network_check::{NetworkCheck, PingCommand};
use tokio::net::{TcpSocket, TcpStream};
use tokio::process::Command;
use tokio::runtime;
use tokio::task::JoinSet;
use tokio::time::{self, timeout};

use crate::host::lines::Line;
use crate::host::markers::{self, Marker};
use crate::host::signals::Signals;
use crate::options::BrokerOptions;

/// Where hosts that know the echo service answer; those that do not refuse, which is an answer, too.
const ECHO: u16 = 7;
/// What a command may take beyond the time it is told.
const GRACE: Duration = Duration::from_secs(1);

/// One thing that is asked.
#[derive(Clone, Debug)]
enum Place {
    Address(String),
    Url(String),
}

impl Place {
    fn unreachable(&self) -> Line {
        Line::server_warn(match self {
            Self::Address(address) => {
                format!("AMQ202002: Ping Address {address} wasn't reacheable.")
            }
            Self::Url(url) => format!("AMQ202003: Ping Url {url} wasn't reacheable."),
        })
    }
}

/// Asks everybody at once; whether one has answered, or there is nobody to ask. If nobody has, the log says who was asked.
async fn is_healthy(check: &NetworkCheck) -> bool {
    let addresses = check.addresses.iter().cloned().map(Place::Address);
    let urls = check.urls.iter().cloned().map(Place::Url);
    let mut asked = JoinSet::new();
    for place in addresses.chain(urls) {
        let check = check.clone();
        asked.spawn(async move {
            let answers = match &place {
                Place::Address(name) => answers(name, &check).await,
                Place::Url(url) => Some(gives(url, check.timeout).await),
            };
            (place, answers)
        });
    }
    let mut silent = Vec::new();
    while let Some(asked) = asked.join_next().await {
        match asked {
            Ok((_, Some(true))) => return true,
            Ok((place, Some(false))) => silent.push(place),
            Ok((_, None)) | Err(_) => {}
        }
    }
    silent.iter().for_each(|place| place.unreachable().say());
    silent.is_empty()
}

/// Whether a name or an address answers; `None`: it is this machine's own, which says nothing. Names are looked up each
/// time: they may have moved.
async fn answers(name: &str, check: &NetworkCheck) -> Option<bool> {
    static DISCARDED: Once = Once::new();
    let found = timeout(check.timeout + GRACE, tokio::net::lookup_host((name, ECHO))).await;
    let found = match found {
        Ok(Ok(found)) => found,
        Ok(Err(error)) => {
            Line::server_warn(format!(
                "AMQ202007: Failed to check Address {name}: {error}"
            ))
            .say();
            return Some(false);
        }
        Err(_) => return Some(false),
    };
    let mut answers = None;
    for address in found {
        if address.ip().is_loopback() {
            let text = format!("AMQ202001: {name} is a loopback address and will be discarded.");
            DISCARDED.call_once(|| Line::server_warn(text).say());
        } else if is_there(address, check).await {
            return Some(true);
        } else {
            answers = Some(false);
        }
    }
    answers
}

async fn is_there(address: SocketAddr, check: &NetworkCheck) -> bool {
    let own = match address {
        SocketAddr::V4(_) => &check.ping,
        SocketAddr::V6(_) => &check.ping6,
    };
    let interface = check.interface.as_deref();
    if let Some(command) = own
        && let Some(answers) = ping(command, address.ip(), check, &[]).await
    {
        return answers;
    }
    if knock(address, interface, check.timeout).await {
        return true;
    }
    let through: Vec<&str> = interface.map_or(Vec::new(), |card| vec!["-I", card]);
    let command = PingCommand::of_system(address.is_ipv6());
    let answers = ping(&command, address.ip(), check, &through).await;
    answers.unwrap_or(false)
}

/// Whether a host accepts or refuses a connection.
async fn knock(address: SocketAddr, interface: Option<&str>, patience: Duration) -> bool {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4(),
        SocketAddr::V6(_) => TcpSocket::new_v6(),
    };
    let Ok(socket) = socket else { return false };
    #[cfg(target_os = "linux")]
    if let Err(error) = socket.bind_device(interface.map(str::as_bytes)) {
        let card = interface.unwrap_or_default();
        Line::server_warn(format!("AMQ202010: Failed to set NIC {card}: {error}")).say();
        return false;
    }
    match timeout(patience, socket.connect(address)).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => error.kind() == io::ErrorKind::ConnectionRefused,
        Err(_) => false,
    }
}

/// Whether an address answers to a command; `None`: there is no such program here.
async fn ping(
    command: &PingCommand,
    to: IpAddr,
    check: &NetworkCheck,
    more: &[&str],
) -> Option<bool> {
    static MISSED: Once = Once::new();
    let words = command.words(check.timeout, &to.to_string());
    let (program, arguments) = words.split_first()?;
    let child = Command::new(program)
        .args(more)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .status();
    match timeout(check.timeout.max(GRACE) + GRACE, child).await {
        Ok(Ok(status)) => Some(status.success()),
        Ok(Err(error)) => {
            let text = format!("{program}: {error}: addresses are asked for a connection instead");
            MISSED.call_once(|| Line::server_warn(text).say());
            None
        }
        Err(_) => Some(false),
    }
}

/// Whether a page is there. Of one behind TLS it is enough that its host takes a connection.
async fn gives(url: &str, patience: Duration) -> bool {
    if let Some(host) = host_of_https(url) {
        let connected = timeout(patience, TcpStream::connect(host)).await;
        return connected.is_ok_and(|connected| connected.is_ok());
    }
    let asked = url.to_owned();
    let page = tokio::task::spawn_blocking(move || {
        let agent = ureq::Agent::config_builder().timeout_global(Some(patience));
        let agent = ureq::Agent::new_with_config(agent.build());
        agent.get(&asked).call().map(drop)
    });
    match page.await {
        Ok(Ok(())) => true,
        Ok(Err(ureq::Error::BadUri(error))) => {
            Line::server_warn(format!("AMQ202006: Failed to check Url {url}: {error}")).say();
            false
        }
        _ => false,
    }
}

/// `host:port` of an URL that begins with `https://`.
fn host_of_https(url: &str) -> Option<String> {
    let url: ureq::http::Uri = url.parse().ok()?;
    let is_https = url.scheme_str() == Some("https");
    let host = url.host().filter(|_| is_https)?;
    Some(format!("{host}:{}", url.port_u16().unwrap_or(443)))
}

/// Returns when nobody answers any more; never if nobody is to be asked.
pub(crate) async fn until_cut_off(check: Option<NetworkCheck>) {
    let Some(check) = check else {
        return std::future::pending().await;
    };
    loop {
        time::sleep(check.period).await;
        if !is_healthy(&check).await {
            return;
        }
    }
}

/// The broker is taken from its clients.
pub(crate) fn say_cut_off(name: &str) {
    let text = format!("AMQ201001: Network is unhealthy, stopping service Hind::name={name}");
    Line::server_warn(text).say();
}

/// Waits until the network is there, if the broker is to look at it. `stopped`: it was not there, and the broker was stopped
/// for that. Whether the broker may start now; otherwise it has been told to end.
///
/// # Errors
/// The system refuses threads or signals.
pub fn wait_for_network(options: &BrokerOptions, stopped: bool) -> io::Result<bool> {
    let Some(check) = &options.network_check else {
        return Ok(true);
    };
    let runtime = runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let mut signals = options.signals.then(Signals::new).transpose()?;
        if let Some(directory) = options.marker_directory.as_deref().filter(|_| !stopped) {
            // Left over from the last run: it was meant for that one.
            markers::look(directory, true);
        }
        tokio::select! {
            () = until_back(check, &options.name, stopped) => Ok(true),
            () = Signals::next(&mut signals) => Ok(false),
            () = until_told_to_stop(options) => Ok(false),
        }
    })
}

async fn until_back(check: &NetworkCheck, name: &str, mut stopped: bool) {
    while !is_healthy(check).await {
        if !std::mem::replace(&mut stopped, true) {
            say_cut_off(name);
        }
        time::sleep(check.period).await;
    }
    if stopped {
        let text = format!("AMQ201000: Network is healthy, starting service Hind::name={name}");
        Line::server_info(text).say();
    }
}

async fn until_told_to_stop(options: &BrokerOptions) {
    let Some(directory) = &options.marker_directory else {
        return std::future::pending().await;
    };
    let look = || markers::look(directory, options.kill_allowed);
    while !matches!(look(), Some(Marker::Stop | Marker::Kill)) {
        time::sleep(markers::PERIOD).await;
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    #[test]
    fn the_host_behind_tls_is_found() {
        for (url, host) in [
            ("https://example.org", "example.org:443"),
            ("https://example.org:8443/a/b?c", "example.org:8443"),
            ("https://me:secret@[::1]/", "[::1]:443"),
        ] {
            assert_eq!(host_of_https(url).as_deref(), Some(host));
        }
        assert_eq!(host_of_https("http://example.org"), None);
    }

    #[test]
    fn a_broker_that_has_only_itself_to_ask_is_not_cut_off() {
        let check = NetworkCheck {
            period: Duration::from_secs(1),
            timeout: Duration::from_secs(1),
            addresses: vec!["127.0.0.1".to_owned()],
            urls: Vec::new(),
            interface: None,
            ping: None,
            ping6: None,
        };
        let runtime = runtime::Builder::new_current_thread().enable_all().build();
        assert!(runtime.expect("a runtime").block_on(is_healthy(&check)));
    }

    #[test]
    fn a_page_is_there_if_its_server_says_so() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("bound");
        thread::spawn(move || {
            for (stream, status) in listener.incoming().zip(["200 OK", "404 Not Found"]) {
                let mut stream = stream.expect("a client");
                let _ = stream.read(&mut [0; 1024]);
                let answer =
                    format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
                stream.write_all(answer.as_bytes()).expect("it listens");
            }
        });
        let runtime = runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime");
        let ask = |url: &str| runtime.block_on(gives(url, Duration::from_secs(5)));
        let url = format!("http://{address}/");
        assert_eq!([ask(&url), ask(&url), ask("no url")], [true, false, false]);
    }
}
