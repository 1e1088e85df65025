// SPDX-License-Identifier: Apache-2.0
//! The selector that tells other brokers which messages a consumer's roles permit.

use std::collections::BTreeSet;

use super::Prefixes;

/// `selector` and the condition that `property` is absent or names one of `roles`.
pub fn add(selector: &str, property: &str, roles: &BTreeSet<String>) -> String {
    let prefixes = Prefixes::of(selector);
    // With `hyphenated_props:`, Artemis reads no quoted identifier.
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    let property = match prefixes.hyphenated && property.chars().all(is_plain) {
        true => property.to_owned(),
        false => format!("\"{}\"", property.replace('"', "\"\"")),
    };
    let roles = Vec::from_iter(roles.iter().map(|role| role.replace('\'', "''")));
    let condition = match roles.is_empty() {
        true => format!("{property} IS NULL"),
        false => format!(
            "({property} IS NULL OR {property} IN ('{}'))",
            roles.join("','")
        ),
    };
    match selector.split_at(prefixes.length) {
        (_, "") => condition,
        (prefixes, expression) => format!("{prefixes}{condition} AND ({expression})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::selector::{Fields, Selector, Value};

    struct Requires(Option<&'static str>);

    impl Fields for Requires {
        fn field<'a>(&'a self, name: &str) -> Option<Value<'a>> {
            match name {
                "a \"role" => self.0.map(Value::Text),
                _ => Some(Value::Integer(1)),
            }
        }
    }

    #[test]
    fn quotes_and_the_operators_of_the_selector_do_not_weaken_the_condition() {
        let roles = BTreeSet::from(["it's".to_owned(), "b".to_owned()]);
        for selector in ["", "x=2 OR x=1", "hyphenated_props:x-y=1"] {
            let parsed = Selector::parse(&add(selector, "a \"role", &roles));
            let parsed = parsed.expect("a selector").expect("not blank");
            let selects = [None, Some("it's"), Some("b"), Some("c")];
            let selects = selects.map(|role| parsed.matches(&Requires(role)));
            assert_eq!(selects, [true, true, true, false], "{selector}");
        }
        assert_eq!(add("", "r", &BTreeSet::new()), "\"r\" IS NULL");
        assert_eq!(
            add("hyphenated_props:a-b=1", "r", &BTreeSet::new()),
            "hyphenated_props:r IS NULL AND (a-b=1)"
        );
    }
}
