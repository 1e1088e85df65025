// SPDX-License-Identifier: Apache-2.0
//! Maps destinations to addresses and back: prefixes, wildcards, composites and reply addresses.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::message::reply_to::{self, ReplyKind};

use crate::codec::{Destination, DestinationKind};
use crate::options::Options;
use crate::wildcards::WILDCARDS;

/// The most destinations in a composite.
pub(crate) const PARTS_MAX: usize = 256;

const ADVISORY: &str = "ActiveMQ.Advisory.";

/// What one destination means on an acceptor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Address {
    /// The address or FQQN, without the acceptor's prefix.
    pub name: Arc<str>,
    /// Anycast for a queue and multicast for a topic, unless a prefix decides.
    pub routing: RoutingType,
    pub is_temporary: bool,
}

impl Address {
    /// The address that a producer sends to. The destination is not a composite.
    pub fn for_producer(destination: &Destination, options: &Options) -> Self {
        let anycast = options.anycast_prefixes.iter();
        let multicast = options.multicast_prefixes.iter();
        let prefix = anycast
            .map(|prefix| (prefix, RoutingType::Anycast))
            .chain(multicast.map(|prefix| (prefix, RoutingType::Multicast)))
            .filter(|(prefix, _)| destination.name.starts_with(&***prefix))
            .max_by_key(|(prefix, _)| prefix.len());
        let (name, routing) = match prefix {
            Some((prefix, routing)) => (destination.name[prefix.len()..].into(), routing),
            None if is_queue(destination.kind) => (destination.name.clone(), RoutingType::Anycast),
            None => (destination.name.clone(), RoutingType::Multicast),
        };
        let is_temporary = matches!(
            destination.kind,
            DestinationKind::TempQueue | DestinationKind::TempTopic
        );
        Self {
            name,
            routing,
            is_temporary,
        }
    }

    /// The address that a consumer reads, in the broker's wildcard syntax. The destination is not a composite.
    pub fn for_consumer(destination: &Destination, options: &Options) -> Self {
        let mut address = Self::for_producer(destination, options);
        let name = &address.name;
        // The broker publishes advisories under their OpenWire names.
        let is_advisory = name.starts_with(ADVISORY) && !WILDCARDS.is_wildcard(name);
        if !address.is_temporary && !is_advisory {
            address.name = WILDCARDS.convert(name, &options.wildcards).into();
        }
        address
    }
}

/// Whether the name is a list of destinations.
pub(crate) fn is_composite(destination: &Destination) -> bool {
    without_options(&destination.name).contains(',')
}

/// The distinct destinations in a composite, or else the destination itself. A part has the kind of the whole unless it
/// begins with a scheme such as `topic://`.
///
/// # Errors
/// There is no name, or there are more than [`PARTS_MAX`].
pub(crate) fn split(destination: &Destination) -> Result<Vec<Destination>, Refusal> {
    let (names, has_schemes) = (
        without_options(&destination.name),
        is_composite(destination),
    );
    let mut parts = Vec::new();
    for (index, name) in names.split(',').map(str::trim).enumerate() {
        if index == PARTS_MAX {
            return Err(Refusal::LimitReached("parts of a composite destination"));
        }
        let part = match has_schemes {
            true => parse(name, destination.kind),
            false => named(destination.kind, name),
        };
        parts.extend(part.filter(|part| !parts.contains(part)));
    }
    match parts.is_empty() {
        true => Err(Refusal::InvalidName("the name is empty".to_owned())),
        false => Ok(parts),
    }
}

/// Caches the addresses of the last destinations, because a connection usually sends to few.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    entries: Vec<(Destination, Vec<Address>)>,
    /// The entry to replace once the cache is full.
    oldest: usize,
}

impl Addresses {
    /// The cache is searched linearly, so `openWireDestinationCacheSize` counts only up to this.
    const ENTRIES_MAX: usize = 64;

    /// The addresses that a message for `destination` is sent to.
    ///
    /// # Errors
    /// As for [`split`].
    pub fn get(
        &mut self,
        destination: &Destination,
        options: &Options,
    ) -> Result<&[Address], Refusal> {
        let found = self.entries.iter().position(|(it, _)| it == destination);
        let index = match found {
            Some(index) => index,
            None => self.insert(destination, options)?,
        };
        Ok(&self.entries[index].1)
    }

    fn insert(&mut self, destination: &Destination, options: &Options) -> Result<usize, Refusal> {
        let parts = split(destination)?;
        let addresses = parts.iter().map(|it| Address::for_producer(it, options));
        let entry = (destination.clone(), addresses.collect());
        let capacity = (options.destination_cache_size as usize).clamp(1, Self::ENTRIES_MAX);
        if self.entries.len() < capacity {
            self.entries.push(entry);
            return Ok(self.entries.len() - 1);
        }
        let index = self.oldest;
        self.oldest = (index + 1) % capacity;
        self.entries[index] = entry;
        Ok(index)
    }
}

/// The `JMSDestination` of a message for a consumer of `subscribed`, whose address is `subscribed_address`. It names the
/// message's own address, which differs for a wildcard or an FQQN.
pub(crate) fn of_message(
    address: &Arc<str>,
    subscribed: &Destination,
    subscribed_address: &str,
) -> Destination {
    if **address == *subscribed_address || !is_readable(address) {
        return subscribed.clone();
    }
    Destination {
        kind: match is_queue(subscribed.kind) {
            true => DestinationKind::Queue,
            false => DestinationKind::Topic,
        },
        name: address.clone(),
    }
}

/// A destination as a property holds it: its name behind a scheme, as in `queue://orders`.
pub(crate) fn qualified(destination: &Destination) -> String {
    let kind = match destination.kind {
        DestinationKind::Queue => ReplyKind::Queue,
        DestinationKind::Topic => ReplyKind::Topic,
        DestinationKind::TempQueue => ReplyKind::TemporaryQueue,
        DestinationKind::TempTopic => ReplyKind::TemporaryTopic,
    };
    [kind.prefix(), &destination.name].concat()
}

/// The inverse of [`qualified`]. A name without a scheme is of the kind `otherwise`. `None`: a client could not read it.
pub(crate) fn parse(text: &str, otherwise: DestinationKind) -> Option<Destination> {
    match reply_to::split(text) {
        None => named(otherwise, text),
        Some((ReplyKind::Queue, name)) => named(DestinationKind::Queue, name),
        Some((ReplyKind::Topic, name)) => named(DestinationKind::Topic, name),
        Some((ReplyKind::TemporaryQueue, name)) => named(DestinationKind::TempQueue, name),
        Some((ReplyKind::TemporaryTopic, name)) => named(DestinationKind::TempTopic, name),
    }
}

/// A destination of this name, unless a client could not read it.
pub(crate) fn named(kind: DestinationKind, name: &str) -> Option<Destination> {
    is_readable(name).then(|| Destination {
        kind,
        name: name.into(),
    })
}

/// Whether the Java client can decode a destination of this name. It fails on an empty name, also in a composite, and on
/// options with a malformed escape. That would close its connection on every delivery of the message.
fn is_readable(name: &str) -> bool {
    let is_blank = |name: &str| name.chars().all(|character| character <= ' ');
    let (names, options) = name.split_once('?').unwrap_or((name, ""));
    let mut parts = names.split(',').filter_map(|it| reply_to::split(it.trim()));
    let has_blank_part = names.contains(',') && parts.any(|(_, name)| is_blank(name));
    !is_blank(names) && !has_blank_part && !options.contains('%')
}

/// The Java client removes options such as `?consumer.exclusive=true` itself; others may not.
pub(crate) fn without_options(name: &str) -> &str {
    name.split_once('?').map_or(name, |(name, _)| name)
}

const fn is_queue(kind: DestinationKind) -> bool {
    matches!(kind, DestinationKind::Queue | DestinationKind::TempQueue)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn destination(text: &str) -> Destination {
        let (scheme, name) = text.split_once("://").expect("a scheme");
        let kind = parse(&format!("{scheme}://a"), DestinationKind::Queue);
        Destination {
            kind: kind.expect("a name").kind,
            name: name.into(),
        }
    }

    fn parts(text: &str) -> Result<Vec<String>, Refusal> {
        Ok(split(&destination(text))?.iter().map(qualified).collect())
    }

    #[test]
    fn a_composite_has_each_destination_once_and_schemes_change_the_kind() {
        for (text, expected) in [
            ("queue://a", &["queue://a"][..]),
            ("queue://topic://a", &["queue://topic://a"]),
            ("topic://a?consumer.priority=1,2", &["topic://a"]),
            ("topic:// a ,b,,a", &["topic://a", "topic://b"]),
            (
                "queue://a,topic://a,temp-queue://ID:1",
                &["queue://a", "topic://a", "temp-queue://ID:1"],
            ),
        ] {
            assert_eq!(parts(text).expect("valid"), expected);
        }
    }

    #[test]
    fn an_empty_name_and_too_many_parts_are_refused() {
        for text in ["queue://", "queue:// , ", "topic://?a=b"] {
            assert!(
                matches!(parts(text), Err(Refusal::InvalidName(_))),
                "{text}"
            );
        }
        let names = |count| (0..count).map(|n| n.to_string()).collect::<Vec<_>>();
        let composite = |count| parts(&format!("queue://{}", names(count).join(",")));
        assert_eq!(composite(PARTS_MAX).map(|it| it.len()), Ok(PARTS_MAX));
        assert!(matches!(
            composite(PARTS_MAX + 1),
            Err(Refusal::LimitReached(_))
        ));
    }

    #[test]
    fn only_a_consumers_wildcards_are_rewritten() {
        let options = Options::default();
        for (text, expected) in [
            ("topic://prices.*.>", "prices.*.#"),
            ("queue://orders::urgent", "orders::urgent"),
            ("queue://a.#", r"a.\#"),
            ("temp-topic://ID:a#>:1", "ID:a#>:1"),
            (
                "topic://ActiveMQ.Advisory.Consumer.Queue.a#",
                "ActiveMQ.Advisory.Consumer.Queue.a#",
            ),
            ("topic://ActiveMQ.Advisory.>", "ActiveMQ.Advisory.#"),
        ] {
            let destination = destination(text);
            assert_eq!(
                &*Address::for_consumer(&destination, &options).name,
                expected
            );
            assert_eq!(
                Address::for_producer(&destination, &options).name,
                destination.name
            );
        }
    }

    #[test]
    fn a_prefix_is_removed_and_decides_the_routing_type() {
        let options = Options {
            anycast_prefixes: vec!["jms.".into()],
            multicast_prefixes: vec!["jms.topic.".into()],
            ..Options::default()
        };
        for (text, name, routing, is_temporary) in [
            ("queue://jms.topic.a", "a", RoutingType::Multicast, false),
            ("topic://jms.a", "a", RoutingType::Anycast, false),
            ("temp-queue://a", "a", RoutingType::Anycast, true),
            ("temp-topic://a", "a", RoutingType::Multicast, true),
        ] {
            let name = name.into();
            let expected = Address {
                name,
                routing,
                is_temporary,
            };
            assert_eq!(
                Address::for_producer(&destination(text), &options),
                expected
            );
        }
    }

    #[test]
    fn the_cache_stays_bounded_and_answers_for_the_destination_that_was_asked() {
        let (options, mut cache) = (Options::default(), Addresses::default());
        for number in (0..100).chain(90..100) {
            let found = cache.get(&destination(&format!("queue://{number},b")), &options);
            let names: Vec<_> = found.expect("valid").iter().map(|it| &*it.name).collect();
            assert_eq!(names, [&number.to_string(), "b"]);
        }
        assert_eq!(cache.entries.len(), options.destination_cache_size as usize);
    }

    #[test]
    fn a_message_names_its_own_address_unless_the_client_could_not_read_that() {
        let subscribed = destination("topic://a.>");
        for (address, expected) in [
            ("a.b", "topic://a.b"),
            ("a.#", "topic://a.>"),
            ("a.b?%", "topic://a.>"),
            ("a.b,queue://", "topic://a.>"),
        ] {
            let named = of_message(&address.into(), &subscribed, "a.#");
            assert_eq!(qualified(&named), expected);
        }
        assert_eq!(parse("queue:// ", DestinationKind::Queue), None);
    }
}
