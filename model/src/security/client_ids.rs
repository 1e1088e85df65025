// SPDX-License-Identifier: Apache-2.0
//! `allowed-client-ids`: the client ids that a login may use.

const USER: &str = "{user}";
const COMMON_NAME: &str = "{commonName}";

/// Patterns in which `{user}` and `{commonName}` stand for a client's names, and a final `*` for any text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AllowedClientIds(Vec<Box<str>>);

impl AllowedClientIds {
    /// Reads patterns that commas separate.
    ///
    /// # Errors
    /// The first pattern that is empty, has an unknown placeholder, or has a `*` before its end.
    pub fn parse(text: &str) -> Result<Self, &str> {
        let patterns = text.split(',').map(str::trim).map(|pattern| {
            let fixed = pattern.strip_suffix('*').unwrap_or(pattern);
            let mut texts = fixed.split(USER).flat_map(|it| it.split(COMMON_NAME));
            match pattern.is_empty() || texts.any(|it| it.contains(['{', '}', '*'])) {
                true => Err(pattern),
                false => Ok(pattern.into()),
            }
        });
        patterns.collect::<Result<_, _>>().map(Self)
    }

    /// Whether a pattern matches the id. A placeholder whose name is empty matches nothing.
    pub fn allows(&self, client_id: &str, user: &str, common_name: &str) -> bool {
        let names = [(USER, user), (COMMON_NAME, common_name)];
        self.0
            .iter()
            .any(|pattern| match pattern.strip_suffix('*') {
                Some(fixed) => after(client_id, fixed, names).is_some(),
                None => after(client_id, pattern, names) == Some(""),
            })
    }
}

/// What follows the pattern at the start of the id.
fn after<'a>(mut id: &'a str, mut pattern: &str, names: [(&str, &str); 2]) -> Option<&'a str> {
    while let Some(at) = pattern.find('{') {
        let (text, rest) = pattern.split_at(at);
        let (placeholder, name) = names
            .into_iter()
            .find(|it| rest.starts_with(it.0) && !it.1.is_empty())?;
        id = id.strip_prefix(text)?.strip_prefix(name)?;
        pattern = &rest[placeholder.len()..];
    }
    id.strip_prefix(pattern)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    #[test]
    fn an_id_is_allowed_only_with_the_clients_own_names() {
        let ids = AllowedClientIds::parse("{user}, {user}:*,\n cn-{commonName}").expect("valid");
        for (id, user, common_name, is_allowed) in [
            ("d1", "d1", "", true),
            ("d1:é", "d1", "", true),
            ("d10", "d1", "", false),
            ("d2", "d1", "", false),
            ("d2", "*", "", false),
            ("x", "{commonName}", "x", false),
            ("cn-x", "d1", "x", true),
            ("cn-", "d1", "", false),
            (":a", "", "", false),
        ] {
            assert_eq!(ids.allows(id, user, common_name), is_allowed, "{id} {user}");
        }
    }

    #[test]
    fn a_malformed_pattern_is_named() {
        for pattern in ["{username}", "{user", "*{user}", "{common{user}Name}", ""] {
            assert_eq!(
                AllowedClientIds::parse(&format!("a,{pattern}")),
                Err(pattern)
            );
        }
    }

    #[test]
    fn every_valid_random_pattern_allows_its_own_expansion() {
        let (mut random, mut valid) = (Random::new(1), 0);
        for _ in 0..2_000 {
            let pieces = [USER, COMMON_NAME, "é", "-", "*", "{", "}"];
            let pattern = String::from_iter((0..4).map(|_| pieces[(random.number() % 7) as usize]));
            if let Ok(ids) = AllowedClientIds::parse(&pattern) {
                let id = pattern.replace(USER, "ü").replace(COMMON_NAME, "c");
                assert!(
                    ids.allows(&id, "ü", "c") && !ids.allows(&format!("x{id}"), "ü", "c"),
                    "{pattern}"
                );
                valid += 1;
            }
        }
        assert!(valid > 100);
    }
}
