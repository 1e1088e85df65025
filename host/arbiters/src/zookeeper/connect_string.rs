// SPDX-License-Identifier: Apache-2.0
//! ZooKeeper's `connect-string`: `host[:port],…[/chroot]`.

const DEFAULT_PORT: u16 = 2181;

#[derive(PartialEq, Eq, Debug)]
pub(super) struct ConnectString {
    pub servers: Vec<Server>,
    /// Empty, or a path that begins with `/`.
    pub chroot: String,
}

#[derive(PartialEq, Eq, Debug)]
pub(super) struct Server {
    /// `host:port`.
    pub address: String,
    pub transport: Transport,
}

/// What a server's prefix asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Transport {
    /// No prefix: `sslEnabled` decides.
    Default,
    /// `tcp://`
    Plain,
    /// `tcp+tls://`
    Tls,
}

impl ConnectString {
    /// Like the Java client, ignores blanks around a server and empty entries. A malformed server fails when it is resolved.
    pub fn parse(text: &str) -> Self {
        let mut servers = Vec::new();
        let mut chroot = "";
        let mut rest = text.trim();
        while !rest.is_empty() {
            let (transport, entry) = match rest.split_once("://") {
                Some(("tcp", entry)) => (Transport::Plain, entry),
                Some(("tcp+tls", entry)) => (Transport::Tls, entry),
                _ => (Transport::Default, rest),
            };
            let (host, after) = entry.split_at(entry.find([',', '/']).unwrap_or(entry.len()));
            (chroot, rest) = match after.strip_prefix(',') {
                Some(others) => (chroot, others.trim_start()),
                None => (after, ""),
            };
            let host = host.trim_end().trim_end_matches(':');
            if !host.is_empty() {
                let address = match host.contains(':') && !host.ends_with(']') {
                    true => host.to_owned(),
                    false => format!("{host}:{DEFAULT_PORT}"),
                };
                servers.push(Server { address, transport });
            }
        }
        Self {
            servers,
            chroot: chroot.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blanks_and_empty_entries_are_ignored_and_the_port_has_a_default() {
        let parsed = ConnectString::parse(" a:1, b ,,\n[::1], [::1]:2 /x/y,z ");
        let addresses: Vec<_> = parsed.servers.iter().map(|it| &it.address).collect();
        assert_eq!(addresses, ["a:1", "b:2181", "[::1]:2181", "[::1]:2"]);
        assert_eq!(parsed.chroot, "/x/y,z");
        assert!(ConnectString::parse(" , ").servers.is_empty());
    }

    #[test]
    fn a_prefix_selects_the_transport_of_one_server() {
        let parsed = ConnectString::parse("a, tcp://b,tcp+tls://c:3/x");
        let transports: Vec<_> = parsed.servers.iter().map(|it| it.transport).collect();
        assert_eq!(
            transports,
            [Transport::Default, Transport::Plain, Transport::Tls]
        );
        assert_eq!(
            (&*parsed.servers[2].address, &*parsed.chroot),
            ("c:3", "/x")
        );
    }
}
