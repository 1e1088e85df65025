// SPDX-License-Identifier: Apache-2.0
//! Opens the listening sockets of acceptors, the web server and the witness.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

use hind_logging::catalogue::acceptors;
use hind_model::topology;
use hind_system::resolver::Resolver;
use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;

use super::options::AcceptorOptions;

/// Listening sockets without an accept task yet.
pub type Bound = Vec<(TcpListener, SocketAddr)>;

static IPV4_ONLY: AtomicBool = AtomicBool::new(false);
/// Keeps the last addresses of each host, so that a failover does not depend on the name servers.
static HOSTS: LazyLock<Resolver> = LazyLock::new(Resolver::default);

/// Makes `0.0.0.0` take only IPv4 clients. Like Java's `java.net.preferIPv4Stack`, it holds for the whole process.
pub fn prefer_ipv4() {
    IPV4_ONLY.store(true, Ordering::Relaxed);
}

/// `host` in the form that the resolver takes.
fn name(host: &str, port: u16) -> String {
    topology::address(host.trim_start_matches('[').trim_end_matches(']'), port)
}

/// Starts the lookups of an acceptor's hosts, so that [`bind`] need not wait later.
pub(super) fn start_lookups(options: &AcceptorOptions) {
    for host in &options.hosts {
        HOSTS.prefetch(&name(host, options.port));
    }
}

/// Blocks for as long as [`bind`] would wait for the acceptor's host names.
#[doc(hidden)]
pub fn await_lookups(options: &AcceptorOptions) {
    for host in &options.hosts {
        // `bind` reports a failure.
        let _ = HOSTS.resolve_blocking(&name(host, options.port));
    }
}

/// Waits for the lookup of a host name, so that [`bind`] need not block.
#[doc(hidden)]
pub async fn look_up(host: &str) {
    // `bind` reports a failure.
    let _ = HOSTS.resolve(&name(host, 0)).await;
}

/// Listens at every address of `host`; an address family the machine does not have is left out if another is there.
pub fn bind(options: &AcceptorOptions, host: &str) -> io::Result<Bound> {
    let mut port = options.port;
    let mut bound = Bound::new();
    let mut missing = None;
    for mut address in HOSTS.resolve_blocking(&name(host, port))? {
        address.set_port(port);
        if bound.iter().any(|(_, known)| *known == address) {
            continue;
        }
        match listen(options, address) {
            Ok((listener, address)) => {
                port = address.port();
                bound.push((listener, address));
            }
            Err(error) if is_missing_family(&error) => missing = Some(error),
            Err(error) => return Err(error),
        }
    }
    match missing {
        Some(error) if bound.is_empty() => Err(error),
        _ if bound.is_empty() => Err(io::Error::other("the host name resolves to no address")),
        _ => Ok(bound),
    }
}

/// Whether [`bind`] would fail, because the address is in use or not on this host. The test disturbs no other broker: a socket
/// that does not listen does not keep another from binding.
pub fn is_unavailable(host: &str, port: u16) -> bool {
    let try_bind = |address: SocketAddr| {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&address.into())
    };
    let addresses = HOSTS
        .resolve_blocking(&name(host, port))
        .into_iter()
        .flatten();
    let mut results = addresses.map(try_bind).collect::<Vec<_>>();
    results.retain(|it| !it.as_ref().is_err_and(is_missing_family));
    results.is_empty() || results.iter().any(Result::is_err)
}

fn is_missing_family(error: &io::Error) -> bool {
    use rustix::io::Errno;
    error.kind() == io::ErrorKind::AddrNotAvailable
        || error.raw_os_error() == Some(Errno::AFNOSUPPORT.raw_os_error())
}

/// Listens at one address, and returns it with the port that the system has chosen.
///
/// `0.0.0.0` takes IPv6 clients too, as in Java, unless the acceptor has a further host that may be theirs.
pub fn listen(
    options: &AcceptorOptions,
    address: SocketAddr,
) -> io::Result<(TcpListener, SocketAddr)> {
    let mut ipv6_in_use = false;
    let is_alone = options.hosts.len() <= 1;
    if address.ip() == Ipv4Addr::UNSPECIFIED && is_alone && !IPV4_ONLY.load(Ordering::Relaxed) {
        let both = SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), address.port());
        match open(options, both, false) {
            Ok((listener, bound)) => {
                return Ok((listener, SocketAddr::new(address.ip(), bound.port())));
            }
            // Any other error means that this host has no IPv6, or occurs again below.
            Err(error) => ipv6_in_use = error.kind() == io::ErrorKind::AddrInUse,
        }
    }
    // `::` takes IPv4 clients too, as in Java, unless the acceptor has an IPv4 host of its own.
    let is_ipv4 = |host: &String| host.contains('.') || host == "localhost";
    let bound = open(options, address, options.hosts.iter().any(is_ipv4))?;
    if ipv6_in_use {
        acceptors::IPV6_PORT_IN_USE.log(format!(
            "Another program listens on IPv6 port {}, so {} takes only IPv4 clients. Stop that program and restart the \
             broker, or choose another port.",
            address.port(),
            options.name
        ));
    }
    Ok(bound)
}

fn open(
    options: &AcceptorOptions,
    address: SocketAddr,
    ipv6_only: bool,
) -> io::Result<(TcpListener, SocketAddr)> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(ipv6_only)?;
    }
    // Accepted sockets inherit both.
    if let Some(size) = options.send_buffer {
        socket.set_send_buffer_size(size)?;
    }
    if let Some(size) = options.receive_buffer {
        socket.set_recv_buffer_size(size)?;
    }
    socket.bind(&address.into())?;
    socket.listen(i32::try_from(options.backlog).unwrap_or(i32::MAX))?;
    let listener = TcpListener::from_std(socket.into())?;
    let address = listener.local_addr()?;
    Ok((listener, address))
}
