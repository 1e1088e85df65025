// SPDX-License-Identifier: Apache-2.0
//! What may follow `?` in an acceptor's URI for Core (manual, chapters Configuring Transports and Address Model).

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::protocol::options::{self, BadOption, prefixes};
use hind_model::security::user::Credentials;

/// How one acceptor serves Core.
#[derive(Clone, PartialEq, Debug)]
pub struct Options {
    /// `anycastPrefix`: names that begin with one of these are those of anycast addresses.
    pub anycast_prefixes: Vec<Arc<str>>,
    /// `multicastPrefix`: names that begin with one of these are those of multicast addresses.
    pub multicast_prefixes: Vec<Arc<str>>,
    /// `connection-ttl-override`: how long a client may be silent, whatever it says; the host's to set.
    pub connection_ttl_override: Option<Duration>,
    /// How long a transaction may stay open, as clients are told that ask; the host's to set.
    pub transaction_timeout: Duration,
    /// `cluster-user` and `cluster-password`, by which members of the cluster are known; the host's to set. `None`: there is
    /// no cluster.
    pub cluster_user: Option<Credentials>,
    /// What the connectors say that clients and members are told of, beside host and port: names and values; the host's to set.
    pub reach: Arc<[(String, String)]>,
    /// The longest frame in bytes, which is held in memory; the host's to set. Clients send what is larger in parts.
    pub frame_bytes_max: usize,
}

impl Default for Options {
    /// The defaults of the manual.
    fn default() -> Self {
        Self {
            anycast_prefixes: Vec::new(),
            multicast_prefixes: Vec::new(),
            connection_ttl_override: None,
            transaction_timeout: Duration::from_secs(300),
            cluster_user: None,
            reach: Arc::default(),
            frame_bytes_max: 100 * 1024 * 1024,
        }
    }
}

impl Options {
    /// The keys that mean something here.
    pub const KEYS: [&'static str; 2] = ["anycastPrefix", "multicastPrefix"];

    /// The options of an acceptor with these parameters. Keys of other protocols and of the transport are passed over:
    /// whether a key is known at all is the configuration's question.
    ///
    /// # Errors
    /// The first value that makes no sense, with its key.
    pub fn parse<'a>(
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, BadOption> {
        let mut read = Self::default();
        options::read(parameters, |key, value| {
            match key {
                "anycastPrefix" => read.anycast_prefixes = prefixes(value),
                "multicastPrefix" => read.multicast_prefixes = prefixes(value),
                _ => {}
            }
            Ok(())
        })?;
        Ok(read)
    }

    /// What a client means by a name: the name without the acceptor's prefix, and what the prefix says.
    pub(crate) fn name<'a>(&self, name: &'a str) -> Name<'a> {
        let find = |prefixes: &[Arc<str>], routing| {
            let found = prefixes
                .iter()
                .find(|prefix| name.starts_with(&***prefix))?;
            Some(Name {
                bare: &name[found.len()..],
                prefix: Some(Arc::clone(found)),
                routing: Some(routing),
            })
        };
        find(&self.anycast_prefixes, RoutingType::Anycast)
            .or_else(|| find(&self.multicast_prefixes, RoutingType::Multicast))
            .unwrap_or(Name {
                bare: name,
                prefix: None,
                routing: None,
            })
    }
}

/// The name of an address or queue as a client writes it, taken apart.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Name<'a> {
    /// Without prefix.
    pub bare: &'a str,
    /// The prefix it had.
    pub prefix: Option<Arc<str>>,
    /// What the prefix says.
    pub routing: Option<RoutingType>,
}

/// A name as the client writes it.
pub(crate) fn prefixed<'a>(prefix: Option<&Arc<str>>, bare: &'a str) -> Cow<'a, str> {
    match prefix {
        Some(prefix) => Cow::Owned(format!("{prefix}{bare}")),
        None => Cow::Borrowed(bare),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_say_how_an_address_routes_and_are_no_part_of_its_name() {
        let parameters = [
            ("anycastPrefix", "jms.queue.,queue:"),
            ("multicastPrefix", "jms.topic."),
            ("tcpNoDelay", "true"),
        ];
        let options = Options::parse(parameters).expect("valid");
        let parts = |name| {
            let name = options.name(name);
            (name.bare.to_owned(), name.prefix, name.routing)
        };
        assert_eq!(
            parts("queue:a"),
            (
                "a".to_owned(),
                Some("queue:".into()),
                Some(RoutingType::Anycast)
            )
        );
        let (bare, prefix, routing) = parts("jms.topic.t");
        assert_eq!((&*bare, routing), ("t", Some(RoutingType::Multicast)));
        assert_eq!(prefixed(prefix.as_ref(), &bare), "jms.topic.t");
        assert_eq!(parts("t"), ("t".to_owned(), None, None));
    }
}
