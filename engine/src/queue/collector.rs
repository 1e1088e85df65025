// SPDX-License-Identifier: Apache-2.0
//! The queues that collect the messages of a federated address for another site, and what their names tell.

use super::Queue;

/// Whether the queue collects the messages of a federated address for another site, by Hind's or any Artemis's name for it.
pub(crate) fn is_for_federation(queue: &Queue) -> bool {
    let name = queue.name();
    name.starts_with("federation.") && name.contains(".node.")
        || name.starts_with("federation-") && name.contains("-address-receiver-")
        || name.starts_with("federated.") && name.ends_with(".multicast")
}

/// The parts of the name that a Hind gives such a queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Collector<'a> {
    /// The federation, with its policy or its upstream.
    pub group: &'a str,
    /// The address at the other site.
    pub address: &'a str,
    /// The only subscription that gets its messages; `None`: the whole address gets them.
    pub subscription: Option<&'a str>,
    /// The node that consumes from it. `None` for Core federation, whose nodes may share it.
    pub node: Option<&'a str>,
}

impl<'a> Collector<'a> {
    pub fn of(queue: &'a Queue) -> Option<Self> {
        Self::parse(queue.name(), queue.address_name())
    }

    pub fn parse(name: &'a str, address: &'a str) -> Option<Self> {
        if let Some(core) = name.strip_prefix("federated.") {
            return Some(Self {
                group: core.strip_suffix(".multicast")?.strip_suffix(address)?,
                address,
                subscription: None,
                node: None,
            });
        }
        let (rest, node) = name.strip_prefix("federation.")?.rsplit_once(".node.")?;
        let (group, path) = rest.split_once(".address.")?;
        let own = path.split_once(".filterId.").filter(|_| path != address);
        Some(Self {
            group,
            address: own.map_or(path, |it| it.0),
            subscription: own.map(|(_, it)| it.strip_prefix("transient.").unwrap_or(it)),
            node: Some(node),
        })
    }

    /// Whether a message that is on both queues goes to the same subscriptions from either. Core federation sends each message to its
    /// own address, also from the queue of a wildcard.
    pub fn has_same_target(self, other: Self) -> bool {
        match (self.node, other.node) {
            (None, None) => true,
            (Some(one), Some(another)) => {
                (self.address, self.subscription) == (other.address, other.subscription)
                    && (one != another || self.group == other.group)
            }
            _ => false,
        }
    }
}

/// How a subscription is named in [`OWN_LINKS`](hind_model::site::OWN_LINKS).
pub(crate) fn subscription_mark(name: &str) -> [u8; 4] {
    crc32c::crc32c(name.as_bytes()).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_tells_address_subscription_and_node() {
        let parts =
            |name| Collector::parse(name, "a.#").map(|it| (it.address, it.subscription, it.node));
        for (name, expected) in [
            (
                "federation.f.policy.p.address.a.b.node.n",
                Some(("a.b", None, Some("n"))),
            ),
            (
                "federation.f.policy.p.address.a.#.filterId.transient.q.node.m.node.n",
                Some(("a.#", Some("q.node.m"), Some("n"))),
            ),
            ("federated.f.u.a.#.multicast", Some(("a.#", None, None))),
            ("federated.f.u.b.multicast", None),
            ("federation.node.n", None),
        ] {
            assert_eq!(parts(name), expected, "{name}");
        }
        assert_eq!(subscription_mark("123456789"), [0xe3, 0x06, 0x92, 0x83]);
    }
}
