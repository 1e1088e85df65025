// SPDX-License-Identifier: Apache-2.0
//! Where a broker listens.

use std::net::SocketAddr;

/// The addresses of the open acceptors at one moment; never empty.
///
/// An acceptor that is configured with port 0 has the port that the system chose.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Addresses(pub(crate) Vec<(String, SocketAddr)>);

impl Addresses {
    /// The first address of the acceptor with this name; `None` if no such acceptor is open.
    pub fn get(&self, acceptor: &str) -> Option<SocketAddr> {
        let found = self.iter().find(|(name, _)| *name == acceptor);
        found.map(|(_, address)| address)
    }

    /// Each acceptor's name and address. An acceptor has several if its host has, as `localhost` often does.
    pub fn iter(&self) -> impl Iterator<Item = (&str, SocketAddr)> {
        self.0.iter().map(|(name, at)| (name.as_str(), *at))
    }
}
