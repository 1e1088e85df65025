// SPDX-License-Identifier: Apache-2.0
//! Security settings whose match has `{user}` or `{clientId}` as a word, which stands for the name of the client that asks.

use super::{Matches, Specificity};
use crate::address::name::{QUALIFIER, WildcardSyntax};
use crate::security::permissions::Permissions;
use crate::security::rights::AccessRules;

/// The words that stand for the user and the client id.
pub const PLACEHOLDERS: [&str; 2] = ["{user}", "{clientId}"];

/// The names of a client. An empty one is missing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Principal<'a> {
    pub user: &'a str,
    pub client_id: &'a str,
}

impl Principal<'_> {
    /// The name that a word stands for; `None` if it is no placeholder.
    fn name_for(&self, word: &str) -> Option<&str> {
        let at = PLACEHOLDERS.iter().position(|it| *it == word)?;
        Some([self.user, self.client_id][at])
    }
}

pub(super) fn has_placeholder(pattern: &str, syntax: &WildcardSyntax) -> bool {
    pattern
        .split(syntax.delimiter)
        .any(|word| PLACEHOLDERS.contains(&word))
}

/// What follows the name at the start of `address`. A delimiter in the name must be escaped there, as in the address of an MQTT
/// topic, so that `a.b` does not reach into the addresses of `a`. A name with another special character matches nothing.
fn after_name<'a>(address: &'a str, name: &str, syntax: &WildcardSyntax) -> Option<&'a str> {
    let special = [syntax.single_word, syntax.any_words, '\\'];
    if name.is_empty() || name.contains(special) || name.contains(QUALIFIER) {
        return None;
    }
    name.chars()
        .try_fold(address, |rest, letter| match letter == syntax.delimiter {
            true => rest.strip_prefix('\\')?.strip_prefix(letter),
            false => rest.strip_prefix(letter),
        })
}

/// The address with the pattern's placeholders in place of the client's names; `None` if it lacks a name there.
fn generalised(
    address: &str,
    pattern: &str,
    who: Principal<'_>,
    syntax: &WildcardSyntax,
) -> Option<String> {
    let (mut rest, mut result) = (Some(address), String::with_capacity(address.len()));
    for word in pattern.split(syntax.delimiter) {
        let (own, after) = match (who.name_for(word), rest) {
            (Some(name), _) => (word, after_name(rest?, name, syntax)?),
            (None, Some(rest)) => rest.split_at(rest.find(syntax.delimiter).unwrap_or(rest.len())),
            (None, None) => continue,
        };
        result.push_str(own);
        rest = match after {
            "" => None,
            after => Some(after.strip_prefix(syntax.delimiter)?),
        };
        // A word that ends in a backslash is only the start of a longer name.
        if own.ends_with('\\') && rest.is_some() && word.contains(syntax.single_word) {
            return None;
        }
        result.extend(rest.map(|_| syntax.delimiter));
    }
    Some(result + rest.unwrap_or_default())
}

#[doc(hidden)]
impl Matches<Permissions> {
    /// The switches of Hind's own checks. They are here because the engine's settings are released, and cannot gain a field.
    pub const fn access(&self) -> &AccessRules {
        &self.access
    }

    pub fn set_access(&mut self, access: AccessRules) {
        self.access = access;
    }

    /// Whether any match has a placeholder.
    pub fn has_personal(&self) -> bool {
        !self.personal.is_empty()
    }

    /// What the matches with a placeholder grant.
    pub fn personal(&self) -> impl Iterator<Item = &Permissions> {
        self.personal.iter().filter_map(|it| self.get(it))
    }

    /// The most specific match of an address for this client, and what it grants. A placeholder counts as the name written out,
    /// and loses against a match that does write it out.
    pub fn rule_for(&self, address: &str, who: Principal<'_>) -> Option<(&str, &Permissions)> {
        let exact = self
            .exact
            .get_key_value(address)
            .filter(|it| !self.personal.contains(it.0));
        if let Some((pattern, value)) = exact.or_else(|| self.literal.get_key_value(address)) {
            return Some((pattern, value));
        }
        let matching = self.index.matching(address, &self.syntax);
        let general = matching
            .iter()
            .find(|it| !self.personal.contains(&*it.pattern));
        let general = general.and_then(|it| self.wildcard.get_key_value(*it));
        let personal = self.personal.iter().filter_map(|pattern| {
            let address = generalised(address, pattern, who, &self.syntax)?;
            self.rules(pattern, &address)
                .then(|| (self.written_out(pattern, who), pattern))
        });
        match (personal.min(), general) {
            (Some((Some(own), _)), Some((other, value))) if **other <= own => {
                Some((&other.pattern, value))
            }
            (Some((_, pattern)), _) => Some((pattern, self.get(pattern)?)),
            (None, general) => general.map(|(it, value)| (&*it.pattern, value)),
        }
    }

    /// The rank of a pattern with the client's names in it; `None`, which is the highest, if it has no wildcard.
    fn written_out(&self, pattern: &str, who: Principal<'_>) -> Option<Specificity> {
        let delimiter = self.syntax.delimiter;
        let words = pattern
            .split(delimiter)
            .map(|word| match who.name_for(word) {
                Some(name) => name.replace(delimiter, &format!("\\{delimiter}")),
                None => word.to_owned(),
            });
        let text = || Vec::from_iter(words).join(&delimiter.to_string());
        (!self.is_exact(pattern)).then(|| Specificity::of(&text(), &self.syntax))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_placeholder_matches_only_the_clients_own_name() {
        let mut matches = Matches::new(WildcardSyntax::default(), None);
        for pattern in [
            "#",
            "d.#",
            "d.{user}.#",
            "d.root.#",
            "d.ann.secret",
            "c.*.{clientId}",
            "{user}.{clientId}",
        ] {
            matches
                .insert(pattern, Permissions::default())
                .expect("valid");
        }
        for (user, client_id, address, expected) in [
            ("ann", "", "d.ann.x.y", "d.{user}.#"),
            ("ann", "", "d.ann", "d.{user}.#"),
            ("ann", "", "d.ann.#", "d.{user}.#"),
            ("ann", "", "d.anna.x", "d.#"),
            ("ann", "", "d.bob.x", "d.#"),
            ("ann", "", "d.*.x", "d.#"),
            ("ann", "", "d.{user}.x", "d.#"),
            ("ann", "", "{user}.{clientId}", "#"),
            ("ann", "", "d.ann.secret", "d.ann.secret"),
            ("root", "", "d.root.x", "d.root.#"),
            ("*", "", "d.*.x", "d.#"),
            ("#", "", "d.#", "d.#"),
            ("", "", "d..x", "d.#"),
            ("ann.x", "", "d.ann.x.y", "d.#"),
            ("ann.x", "", "d.ann\\.x.y", "d.{user}.#"),
            ("ann\\", "", "d.ann\\.x.y", "d.#"),
            ("ann", "", "d.ann\\.x.y", "d.#"),
            ("ann", "7", "c.any.7", "c.*.{clientId}"),
            ("ann", "7", "c.any.7.more", "#"),
            ("ann", "7", "c.sensor\\.7", "#"),
            ("ann", "7", "c.any", "#"),
            ("ann", "7", "ann.7", "{user}.{clientId}"),
            ("ann", "", "ann.7", "#"),
        ] {
            let rule = matches.rule_for(address, Principal { user, client_id });
            assert_eq!(
                rule.map(|it| it.0),
                Some(expected),
                "{user} {client_id} {address}"
            );
        }
        matches.remove("d.{user}.#");
        let ann = Principal {
            user: "ann",
            client_id: "",
        };
        assert_eq!(matches.rule_for("d.ann.x", ann).map(|it| it.0), Some("d.#"));
    }
}
