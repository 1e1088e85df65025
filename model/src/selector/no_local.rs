// SPDX-License-Identifier: Apache-2.0
//! The filter of a no-local subscription, which excludes the client's own messages. It has the same text as in Artemis,
//! so that a migrated client finds its subscription.

use std::borrow::Cow;

use super::Prefixes;
use crate::message::properties::CONNECTION_CLIENT_ID;

/// `selector` and, if `client_id` is given, the condition that another client published the message.
pub fn add<'a>(selector: &'a str, client_id: Option<&str>) -> Cow<'a, str> {
    let Some(client_id) = client_id else {
        return Cow::Borrowed(selector);
    };
    let condition = condition(client_id);
    if selector.is_empty() {
        return Cow::Owned(condition);
    }
    // Artemis never adds parentheses, so there the condition binds only to the last operand of an OR.
    let has_or = selector.to_ascii_uppercase().contains(" OR ");
    Cow::Owned(match has_or {
        true => {
            let (prefixes, expression) = selector.split_at(Prefixes::of(selector).length);
            format!("{prefixes}({expression}) AND {condition}")
        }
        false => format!("{selector} AND {condition}"),
    })
}

/// The inverse of [`add`]: the selector in `filter`, and whether that client's own messages are excluded.
pub fn split<'a>(filter: &'a str, client_id: &str) -> (&'a str, bool) {
    let Some(rest) = filter.strip_suffix(&condition(client_id)) else {
        return (filter, false);
    };
    if rest.is_empty() {
        return (rest, true);
    }
    let Some(selector) = rest.strip_suffix(" AND ") else {
        return (filter, false);
    };
    let bare = selector
        .strip_prefix('(')
        .and_then(|it| it.strip_suffix(')'));
    match bare {
        Some(bare) if add(bare, Some(client_id)) == filter => (bare, true),
        _ => (selector, true),
    }
}

fn condition(client_id: &str) -> String {
    format!(
        "{CONNECTION_CLIENT_ID}<>'{}'",
        client_id.replace('\'', "''")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_stay_in_front_of_the_parentheses() {
        assert_eq!(
            add("hyphenated_props:a-b=1 OR c=1", Some("c")),
            "hyphenated_props:(a-b=1 OR c=1) AND __AMQ_CID<>'c'"
        );
    }

    #[test]
    fn split_restores_the_selector_that_add_extended() {
        for (selector, filter) in [
            ("", "__AMQ_CID<>'c''s'"),
            ("a=1", "a=1 AND __AMQ_CID<>'c''s'"),
            ("a=1 or b=1", "(a=1 or b=1) AND __AMQ_CID<>'c''s'"),
            ("(a=1) AND (b=1)", "(a=1) AND (b=1) AND __AMQ_CID<>'c''s'"),
        ] {
            assert_eq!(add(selector, Some("c's")), filter);
            assert_eq!(split(filter, "c's"), (selector, true));
            assert_eq!(split(filter, "d"), (filter, false));
            assert_eq!(add(selector, None), selector);
            assert_eq!(split(selector, "c's"), (selector, false));
        }
    }
}
