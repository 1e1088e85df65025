// SPDX-License-Identifier: Apache-2.0
//! The names of a bridged topic on both sides.

use std::sync::Arc;

use hind_model::address::name::WildcardSyntax;

use crate::options::Options;
use crate::topic::Destination;

/// Whether a text is a topic filter.
pub fn is_filter(text: &str) -> bool {
    crate::codec::client::is_filter(text)
}

/// The address on which a subscription to a filter has its queue.
pub fn address_of_filter(filter: &str, addresses: WildcardSyntax) -> Arc<str> {
    Destination::of(
        filter,
        &Options {
            addresses,
            ..Options::default()
        },
    )
    .address
}

/// Whether a filter matches a topic. A wildcard at its start matches no topic that begins with `$` [MQTT-4.7.2-1].
pub(super) fn matches(filter: &str, topic: &str) -> bool {
    let mut levels = topic.split('/');
    for wanted in filter.split('/') {
        if wanted == "#" {
            return !is_hidden(filter, topic.as_bytes());
        }
        if levels.next().is_none_or(|it| wanted != "+" && wanted != it) {
            return false;
        }
    }
    levels.next().is_none() && !is_hidden(filter, topic.as_bytes())
}

pub(super) fn is_hidden(filter: &str, topic: &[u8]) -> bool {
    topic.starts_with(b"$") && filter.starts_with(['+', '#'])
}

/// The two parts of a topic with the prefix `to` in place of `from`. The topic `a` matches `a/#`, and becomes `b` for `b/`.
pub(super) fn renamed<'a>(topic: &'a [u8], from: &str, to: &'a str) -> [&'a [u8]; 2] {
    match topic.strip_prefix(from.as_bytes()) {
        Some(rest) => [to.as_bytes(), rest],
        None => [to.strip_suffix('/').unwrap_or(to).as_bytes(), b""],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_matches_as_the_specification_says() {
        for (filter, topic, expected) in [
            ("a/#", "a", true),
            ("a/+/c", "a//c", true),
            ("a/+", "a/b/c", false),
            ("a/+", "a", false),
            ("#", "$SYS/x", false),
            ("$SYS/#", "$SYS/x", true),
        ] {
            assert_eq!(matches(filter, topic), expected, "{filter} {topic}");
        }
    }

    #[test]
    fn a_prefix_is_replaced_also_in_the_topic_that_is_only_its_level() {
        let rename = |topic: &str| renamed(topic.as_bytes(), "here/", "site/1/").concat();
        assert_eq!(
            [rename("here/a/b"), rename("here")],
            [&b"site/1/a/b"[..], b"site/1"]
        );
    }
}
