// SPDX-License-Identifier: Apache-2.0
//! Shared subscriptions: the filter `$share/{name}/{filter}` [MQTT 5.0 §4.8.2].
//!
//! The subscribers with the same share name and filter consume from one queue, so each message goes to one of them.
//! Clients of MQTT 3.1 and 3.1.1 can use the same syntax.

/// The first level of a shared subscription's filter. Clients cannot publish to a topic below it.
pub(crate) const PREFIX: &str = "$share";

/// A subscription's filter, split into the share name and the topic filter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FilterParts<'a> {
    /// The share name, if the subscription is shared.
    pub share: Option<&'a str>,
    /// The filter that topics are matched with.
    pub filter: &'a str,
}

impl<'a> FilterParts<'a> {
    pub(crate) const fn is_shared(&self) -> bool {
        self.share.is_some()
    }

    /// The first part of the name of the subscription's queue: the share name, or else the client id.
    pub(crate) fn queue_owner(&self, client_id: &'a str) -> &'a str {
        self.share.unwrap_or(client_id)
    }

    /// A shared subscription is sent no retained messages when it is made.
    pub(crate) const fn receives_retained(&self) -> bool {
        !self.is_shared()
    }

    /// A shared subscription must not set No Local [MQTT-3.8.3-4].
    pub(crate) const fn allows_no_local(&self) -> bool {
        !self.is_shared()
    }
}

/// Splits a valid filter. One that is not `$share/{name}/{filter}` has no share name.
pub fn filter_parts(text: &str) -> FilterParts<'_> {
    let shared = text
        .strip_prefix(PREFIX)
        .and_then(|rest| rest.strip_prefix('/')?.split_once('/'));
    FilterParts {
        share: shared.map(|(share, _)| share),
        filter: shared.map_or(text, |(_, filter)| filter),
    }
}

/// The rule that an invalid `$share` filter breaks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct InvalidShare {
    pub clause: &'static str,
    pub detail: &'static str,
}

/// Splits a filter that a client sent and validates its share name. The caller validates the topic filter.
///
/// # Errors
/// No filter follows the share name [MQTT-4.8.2-2], or the name is empty or has a wildcard [MQTT-4.8.2-1].
pub(crate) fn parse(text: &str) -> Result<FilterParts<'_>, InvalidShare> {
    let parts = filter_parts(text);
    match parts.share {
        None if text.split('/').next() == Some(PREFIX) => Err(InvalidShare {
            clause: "MQTT-4.8.2-2",
            detail: "shared subscription has no topic filter; expected $share/NAME/FILTER",
        }),
        Some(name) if name.is_empty() || name.contains(['+', '#']) => Err(InvalidShare {
            clause: "MQTT-4.8.2-1",
            detail: "share name of a shared subscription is empty or contains a wildcard",
        }),
        _ => Ok(parts),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_filter_names_the_queue_owner_and_any_other_leaves_it_to_the_client() {
        for (text, owner, filter) in [
            ("$share/group/a/#", "group", "a/#"),
            ("$share/group//", "group", "/"),
            ("$shared/group/a", "client", "$shared/group/a"),
            ("a/$share/b/c", "client", "a/$share/b/c"),
        ] {
            let parts = parse(text).expect("a valid filter");
            assert_eq!((parts.queue_owner("client"), parts.filter), (owner, filter));
        }
    }

    #[test]
    fn an_invalid_share_is_reported_with_its_clause() {
        for (text, clause) in [
            ("$share", "MQTT-4.8.2-2"),
            ("$share/group", "MQTT-4.8.2-2"),
            ("$share//a", "MQTT-4.8.2-1"),
            ("$share/g+/a", "MQTT-4.8.2-1"),
        ] {
            assert_eq!(parse(text).map_err(|it| it.clause), Err(clause), "{text}");
        }
    }
}
