// SPDX-License-Identifier: Apache-2.0
//! The network pinger: whether this broker is cut off from the network.
//!
//! The periodic check can only stop a broker, which starts normally when the network returns (`ha/PROTOCOL.md`,
//! P1). A pair without an arbiter can also ask for one check after it loses its link (N2).
#![forbid(unsafe_code)]

mod http;
mod icmp;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::process::Stdio;
use std::sync::Once;
use std::time::Duration;

use hind_config::broker::network_check::{NetworkCheck, PingCommand};
use hind_logging::catalogue::network_check;
use hind_logging::line::Line;
use hind_system::blocking::CallQueue;
use hind_system::resolver::Resolver;
use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::TcpSocket;
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio::time::{self, timeout};
use url::Url;

/// The port of the echo service. A host without that service refuses the connection, which is an answer too.
const ECHO: u16 = 7;
/// The time allowed beyond `network-check-timeout` for a name lookup or a command.
const GRACE: Duration = Duration::from_secs(1);

/// The result for one address or URL.
enum Outcome {
    Reachable,
    /// With the line for the log.
    Unreachable(Line),
    /// A loopback address says nothing about the network.
    Ignored,
}

/// Checks all addresses and URLs at once. Passes if one answers or all are ignored; otherwise logs each failure.
#[doc(hidden)]
pub async fn is_healthy(check: &NetworkCheck) -> bool {
    let check = NetworkCheck {
        interface: check.interface.clone().filter(|name| is_usable(name)),
        ..check.clone()
    };
    let mut checks = JoinSet::new();
    for name in &check.addresses {
        checks.spawn(check_name(name.clone(), check.clone()));
    }
    for url in &check.urls {
        checks.spawn(check_url(url.clone(), check.timeout));
    }
    let mut failures = Vec::new();
    while let Some(outcome) = checks.join_next().await {
        match outcome {
            Ok(Outcome::Reachable) => return true,
            Ok(Outcome::Unreachable(line)) => failures.push(line),
            Ok(Outcome::Ignored) => {}
            Err(error) => failures.push(network_check::CHECK_ABORTED.line(format!(
                "A network check did not complete: {error}. Its address counts as unreachable."
            ))),
        }
    }
    failures.iter().for_each(Line::log);
    failures.is_empty()
}

/// Whether sockets can be bound to this interface. Like Artemis, the check uses any interface if they cannot.
fn is_usable(interface: &str) -> bool {
    static WARNED: Once = Once::new();
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None);
    let bound = socket.and_then(|socket| bind_to(&socket, Some(interface)));
    if let Err(error) = &bound {
        let text = format!(
            "Failed to set NIC {}: {error}. The network check uses any interface; correct network-check-NIC.",
            interface.escape_debug()
        );
        WARNED.call_once(|| network_check::INTERFACE_UNUSABLE.log(text));
    }
    bound.is_ok()
}

fn bind_to(socket: &Socket, interface: Option<&str>) -> io::Result<()> {
    match (socket, interface) {
        #[cfg(target_os = "linux")]
        (socket, Some(name)) => socket.bind_device(Some(name.as_bytes())),
        _ => Ok(()),
    }
}

async fn check_url(url: String, limit: Duration) -> Outcome {
    let shown = url.escape_debug();
    let fetched = match Url::parse(&url) {
        Ok(parsed) => http::fetch(parsed, limit).await,
        Err(error) => {
            // A configuration error is logged even if another address answers.
            let text =
                format!("Failed to check Url {shown}: {error}. Correct network-check-URL-list.");
            network_check::INVALID_URL.log(text);
            Err(error.to_string())
        }
    };
    match fetched {
        Ok(()) => Outcome::Reachable,
        Err(cause) => Outcome::Unreachable(network_check::URL_UNREACHABLE.line(format!(
            "Ping Url {shown} wasn't reacheable. Cause: {}",
            cause.escape_debug()
        ))),
    }
}

/// Checks a host name or an address. A name is resolved each time, because it may have moved.
async fn check_name(name: String, check: NetworkCheck) -> Outcome {
    static DISCARDED: Once = Once::new();
    let shown = name.escape_debug();
    let unreachable = || {
        Outcome::Unreachable(
            network_check::ADDRESS_UNREACHABLE
                .line(format!("Ping Address {shown} wasn't reacheable.")),
        )
    };
    let address = match name.contains(':') {
        true => format!("[{name}]:{ECHO}"),
        false => format!("{name}:{ECHO}"),
    };
    let found = Resolver::quiet().resolve_anew(&address);
    let found = timeout(check.timeout + GRACE, found).await;
    let found = match found.unwrap_or_else(|_| Err(io::Error::other("the name lookup timed out"))) {
        Ok(found) => found,
        Err(error) => {
            network_check::NAME_NOT_RESOLVED
                .log(format!("Failed to check Address {shown}: {error}"));
            return unreachable();
        }
    };
    let mut outcome = Outcome::Ignored;
    for address in found {
        if address.ip().is_loopback() {
            let text = format!("{shown} is a loopback address and will be discarded.");
            DISCARDED.call_once(|| network_check::LOOPBACK_IGNORED.log(text));
        } else if is_reachable(address, &check).await {
            return Outcome::Reachable;
        } else {
            outcome = unreachable();
        }
    }
    outcome
}

/// Runs the configured command. Without one that can be run, tries ICMP and TCP at once.
async fn is_reachable(address: SocketAddr, check: &NetworkCheck) -> bool {
    let configured = match address {
        SocketAddr::V4(_) => &check.ping,
        SocketAddr::V6(_) => &check.ping6,
    };
    if let Some(command) = configured
        && let Ok(answers) = ping(command, address.ip(), check, &[])
            .await
            .inspect_err(warn_of_command)
    {
        return answers;
    }
    let mut by_icmp = pin!(answers_icmp(address, check));
    let mut by_tcp = pin!(answers_tcp(address, check));
    tokio::select! {
        answers = &mut by_icmp => answers || by_tcp.await,
        answers = &mut by_tcp => answers || by_icmp.await,
    }
}

fn warn_of_command(error: &io::Error) {
    static WARNED: Once = Once::new();
    let text = format!(
        "Cannot run the network check's ping command: {error}. The built-in ICMP and TCP checks are used instead."
    );
    WARNED.call_once(|| network_check::PING_COMMAND_FAILED.log(text));
}

/// Uses a socket, or the system's `ping` program if this process may not open one.
async fn answers_icmp(address: SocketAddr, check: &NetworkCheck) -> bool {
    static WARNED: Once = Once::new();
    let interface = check.interface.as_deref();
    let no_socket = match icmp::echo(address, interface, check.timeout).await {
        Ok(answers) => return answers,
        Err(error) => error,
    };
    let options = interface.map_or(Vec::new(), |name| vec!["-I", name]);
    let command = PingCommand::of_system(address.is_ipv6());
    let answers = ping(&command, address.ip(), check, &options).await;
    answers.unwrap_or_else(|no_program| {
        let text = format!(
            "The network check cannot send ICMP (socket: {no_socket}; {no_program}), so only hosts that accept or \
             refuse TCP port {ECHO} count as reachable. Install ping, or add the broker's group to \
             net.ipv4.ping_group_range."
        );
        WARNED.call_once(|| network_check::ICMP_UNAVAILABLE.log(text));
        false
    })
}

/// Whether the host accepts or refuses a connection.
async fn answers_tcp(address: SocketAddr, check: &NetworkCheck) -> bool {
    let connect = async {
        let socket = match address {
            SocketAddr::V4(_) => TcpSocket::new_v4()?,
            SocketAddr::V6(_) => TcpSocket::new_v6()?,
        };
        bind_to(&SockRef::from(&socket), check.interface.as_deref())?;
        socket.connect(address).await
    };
    match timeout(check.timeout, connect).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => error.kind() == io::ErrorKind::ConnectionRefused,
        Err(_) => false,
    }
}

/// Whether `command` succeeds for this address in time. An error names the program that could not be started.
async fn ping(
    command: &PingCommand,
    to: IpAddr,
    check: &NetworkCheck,
    options: &[&str],
) -> io::Result<bool> {
    let words = command.words(check.timeout, &to.to_string());
    let (program, arguments) = words
        .split_first()
        .ok_or_else(|| io::Error::other("the command is empty"))?;
    let mut command = Command::new(program);
    command
        .args(options)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true);
    // The start blocks until the program has been read from its disk.
    let calls = CallQueue::shared(
        format!("the start of {}", program.escape_debug()),
        "The network check does without it meanwhile.",
    );
    let limit = check.timeout.max(GRACE) + GRACE;
    let child = async {
        let mut child = calls
            .call(limit - GRACE / 2, move || command.spawn())
            .await??;
        child.wait().await
    };
    match timeout(limit, child).await {
        Ok(Ok(status)) => Ok(status.success()),
        Ok(Err(error)) => Err(io::Error::other(format!(
            "{}: {error}",
            program.escape_debug()
        ))),
        Err(_) => Ok(false),
    }
}

/// Returns when the network check fails; never if no check is configured.
#[doc(hidden)]
pub async fn until_unhealthy(check: Option<NetworkCheck>) {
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

/// Logs that the broker stops because the network check has failed.
#[doc(hidden)]
pub fn log_unhealthy(name: &str) {
    let text = format!("Network is unhealthy, stopping service Hind::name={name}");
    network_check::UNHEALTHY.log(text);
}

/// Returns when the network check passes. `stopped`: the log already says that the broker was stopped.
#[doc(hidden)]
pub async fn until_healthy(check: &NetworkCheck, name: &str, mut stopped: bool) {
    while !is_healthy(check).await {
        if !std::mem::replace(&mut stopped, true) {
            log_unhealthy(name);
        }
        time::sleep(check.period).await;
    }
    if stopped {
        let text = format!("Network is healthy, starting service Hind::name={name}");
        network_check::HEALTHY.log(text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_check_of_only_loopback_addresses_passes() {
        let check = NetworkCheck {
            period: Duration::from_secs(1),
            timeout: Duration::from_secs(1),
            addresses: vec!["127.0.0.1".to_owned()],
            urls: Vec::new(),
            interface: None,
            ping: None,
            ping6: None,
        };
        assert!(is_healthy(&check).await);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn an_unknown_interface_is_not_used() {
        assert!(!is_usable("no-such-nic"));
    }
}
