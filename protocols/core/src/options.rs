// SPDX-License-Identifier: Apache-2.0
//! The Core parameters of an acceptor's URI (manual, chapters Configuring Transports and Address Model).

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::protocol::options::{self, BadOption, prefixes};
use hind_model::security::user::Credentials;

/// The Core settings of one acceptor.
#[derive(Clone, PartialEq, Debug)]
pub struct Options {
    /// `anycastPrefix`: the prefixes that mark anycast addresses.
    pub anycast_prefixes: Vec<Arc<str>>,
    /// `multicastPrefix`: the prefixes that mark multicast addresses.
    pub multicast_prefixes: Vec<Arc<str>>,
    /// `connection-ttl-override`: replaces the TTL that a client asks for. Set by the host.
    pub connection_ttl_override: Option<Duration>,
    /// `transaction-timeout`, as reported to clients that ask for it. Set by the host.
    pub transaction_timeout: Duration,
    /// `cluster-user` and `cluster-password`, which authenticate cluster members; `None`: there is no cluster. Set by the host.
    pub cluster_user: Option<Credentials>,
    /// The parameters other than host and port of the connectors that clients and members are sent. Set by the host.
    pub reach: Arc<[(String, String)]>,
    /// The maximum frame size, in bytes. A frame is held in memory; clients send large messages in parts. Set by the host.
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
    /// The URI parameters that [`Options::parse`] reads.
    pub const KEYS: [&'static str; 2] = ["anycastPrefix", "multicastPrefix"];

    /// The options of an acceptor with these parameters. Other keys are ignored; the configuration checks whether a key is
    /// known at all.
    ///
    /// # Errors
    /// The first invalid value, with its key.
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

    /// Splits the acceptor's prefix from a client's name of an address or queue.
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

/// A client's name of an address or queue, split into prefix and bare name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Name<'a> {
    /// Without prefix.
    pub bare: &'a str,
    /// The prefix that the name had.
    pub prefix: Option<Arc<str>>,
    /// The routing type that the prefix implies.
    pub routing: Option<RoutingType>,
}

/// A name with the client's prefix.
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
    fn a_prefix_gives_the_routing_type_and_is_removed_from_the_name() {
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
