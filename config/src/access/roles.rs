// SPDX-License-Identifier: Apache-2.0
//! management.xml: the roles that may call each method of an MBean (manual, chapter Management, "Role Based Authorisation
//! for JMX").

use std::cmp::Reverse;

use regex::Regex;

use super::{Variables, check, error, parse, required};
use crate::error::{ConfigError, Findings};
use crate::xml::Element;

/// The class that a role may be qualified with, as `CLASS:role`.
const ROLE_PRINCIPAL: &str = "org.apache.activemq.artemis.spi.core.security.jaas.RolePrincipal:";

/// The `<authorisation>` of management.xml.
#[derive(Clone, Debug, Default)]
pub struct RoleAccess {
    /// The MBeans that need no role.
    pub allowlist: Vec<Selection>,
    /// `<default-access>`: for the MBeans that no match selects.
    pub default: Methods,
    /// `<role-access>`, in the order of precedence: keys without a wildcard first, then the longer ones.
    pub matches: Vec<(Selection, Methods)>,
}

/// Selects MBeans by their domain and one of their keys.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The domain.
    pub domain: String,
    /// `key=value` without quotes; empty for the whole domain.
    pub key: String,
    pattern: Option<Regex>,
}

impl Selection {
    /// Whether the selection has a key and it matches `key=value`.
    pub fn matches_key(&self, property: &str) -> bool {
        let pattern = self.pattern.as_ref();
        pattern.is_some_and(|pattern| pattern.is_match(property))
    }

    fn read(element: &Element, findings: &mut Findings) -> Self {
        let domain = required(element, "domain", findings).to_owned();
        let key = element.attribute("key").map_or("", |key| &key.value);
        let key = match key.ends_with('"') {
            true => key.replace('"', ""),
            false => key.to_owned(),
        };
        // As in Artemis, the key is a regular expression in which `*` stands for any text.
        let pattern = (!key.is_empty()).then(|| format!("(?s)^(?:{})$", key.replace('*', ".*")));
        let pattern = pattern.map(|it| Regex::new(&it)).transpose();
        let pattern = pattern.unwrap_or_else(|_| {
            let problem = format!("the key {key} is not a valid regular expression");
            findings.error(error(element, problem));
            None
        });
        Self {
            domain,
            key,
            pattern,
        }
    }
}

/// The `<access>` elements of one match: a method's name or prefix, and its roles.
#[derive(Clone, Debug, Default)]
pub struct Methods(Vec<(String, Vec<String>)>);

impl Methods {
    /// The roles of the entry with exactly this name.
    pub fn named(&self, method: &str) -> Option<&[String]> {
        let entry = self.0.iter().find(|(name, _)| name == method);
        entry.map(|(_, roles)| roles.as_slice())
    }

    /// The roles that may call a method: those of its name, or else of the first prefix that fits, or else of `*`.
    pub fn roles(&self, method: &str) -> &[String] {
        let by_prefix = || {
            self.0.iter().find_map(|(name, roles)| {
                let prefix = name.strip_suffix('*').filter(|it| !it.is_empty())?;
                method.starts_with(prefix).then_some(roles.as_slice())
            })
        };
        let roles = self.named(method).or_else(by_prefix);
        roles.or_else(|| self.named("*")).unwrap_or_default()
    }

    fn add(&mut self, parent: &Element, findings: &mut Findings) {
        for access in parent.all("access") {
            check(access, &[], &["method", "roles"], findings);
            let method = required(access, "method", findings);
            let method = match method.ends_with('*') {
                true => method.replace('*', "") + "*",
                false => method.to_owned(),
            };
            let roles = required(access, "roles", findings).split(',');
            let roles = roles.map(|it| it.strip_prefix(ROLE_PRINCIPAL).unwrap_or(it).to_owned());
            match self.0.iter_mut().find(|(name, _)| *name == method) {
                Some((_, earlier)) => earlier.extend(roles),
                None => self.0.push((method, roles.collect())),
            }
        }
    }
}

impl RoleAccess {
    /// Parses the text of management.xml; `None` if it has no `<authorisation>`, so that no role is needed.
    ///
    /// # Errors
    /// Malformed XML, unknown names, missing attributes and invalid keys.
    pub fn parse(
        file: &str,
        text: &str,
        variables: Variables<'_>,
    ) -> Result<Option<Self>, Vec<ConfigError>> {
        parse(
            (file, text),
            variables,
            "management-context",
            |root, findings| {
                check(root, &["connector", "authorisation"], &[], findings);
                // Of repeated elements, Artemis keeps the last.
                let authorisation = root.all("authorisation").last()?;
                Some(Self::read(authorisation, findings))
            },
        )
    }

    /// Whether management.xml asks for a port for JMX over RMI.
    #[doc(hidden)]
    pub fn has_connector(file: &str, text: &str, variables: Variables<'_>) -> bool {
        let has_one = |root: &Element, _: &mut Findings| root.all("connector").next().is_some();
        parse((file, text), variables, "management-context", has_one).is_ok_and(|it| it)
    }

    fn read(authorisation: &Element, findings: &mut Findings) -> Self {
        let sections = ["allowlist", "whitelist", "default-access", "role-access"];
        check(authorisation, &sections, &[], findings);
        let [allowlist, whitelist, default, by_role] =
            sections.map(|it| authorisation.all(it).last());
        let mut access = Self::default();
        for list in allowlist.into_iter().chain(whitelist) {
            check(list, &["entry"], &[], findings);
            for entry in list.all("entry") {
                check(entry, &[], &["domain", "key"], findings);
                access.allowlist.push(Selection::read(entry, findings));
            }
        }
        if let Some(default) = default {
            check(default, &["access"], &[], findings);
            access.default.add(default, findings);
        }
        if let Some(by_role) = by_role {
            check(by_role, &["match"], &[], findings);
            for element in by_role.all("match") {
                access.add_match(element, findings);
            }
        }
        access
            .matches
            .sort_by_cached_key(|(Selection { key, .. }, _)| {
                (key.contains('*'), Reverse(key.len()), key.clone())
            });
        access
    }

    fn add_match(&mut self, element: &Element, findings: &mut Findings) {
        check(element, &["access"], &["domain", "key"], findings);
        let new = Selection::read(element, findings);
        let mut earlier = self.matches.iter_mut();
        match earlier.find(|(it, _)| it.domain == new.domain && it.key == new.key) {
            Some((_, methods)) => methods.add(element, findings),
            None => {
                let mut methods = Methods::default();
                methods.add(element, findings);
                self.matches.push((new, methods));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(inside: &str) -> Result<Option<RoleAccess>, String> {
        let text = format!("<management-context>{inside}</management-context>");
        let variables = |name: &str| (name == "role").then(|| "ops".to_owned());
        RoleAccess::parse("management.xml", &text, &variables).map_err(|all| all[0].to_string())
    }

    #[test]
    fn a_name_precedes_the_first_prefix_which_precedes_the_wildcard() {
        let access = parsed(
            r#"<authorisation><default-access>
                <access method="*" roles="all"/> <access method="list*" roles="a,b"/> <access method="listQ*" roles="c"/>
                <access method="listUser" roles="${role}"/> <access method="list*" roles="d"/>
            </default-access></authorisation>"#,
        );
        let methods = access.expect("valid").expect("rules").default;
        assert_eq!(methods.roles("listUser"), ["ops"]);
        assert_eq!(methods.roles("listQueues"), ["a", "b", "d"]);
        assert_eq!(methods.roles("pause"), ["all"]);
    }

    #[test]
    fn only_a_file_without_authorisation_needs_no_role() {
        assert!(matches!(
            parsed("<connector connector-port='1099'/>"),
            Ok(None)
        ));
        assert!(matches!(parsed("<authorisation/>"), Ok(Some(_))));
    }

    #[test]
    fn a_connector_counts_unless_it_is_a_comment() {
        let has = |it| {
            let text = format!("<management-context>{it}</management-context>");
            RoleAccess::has_connector("management.xml", &text, &|_| None)
        };
        assert_eq!(
            ["<connector/>", "<!--<connector/>-->"].map(has),
            [true, false]
        );
    }

    #[test]
    fn mistakes_that_could_grant_too_much_are_errors() {
        let in_roles =
            |it: &str| format!("<authorisation><role-access>{it}</role-access></authorisation>");
        for (inside, expected) in [
            ("<authorization/>".to_owned(), "did you mean authorisation?"),
            (
                in_roles("<match domain='d' kye='a=b'/>"),
                "unknown attribute kye",
            ),
            (
                in_roles("<match domain='d' key='a=('/>"),
                "regular expression",
            ),
            (in_roles("<match/>"), "lacks the attribute domain"),
            ("<authorisation>".to_owned(), "management.xml:1:"),
        ] {
            let error = parsed(&inside).expect_err("invalid");
            assert!(error.contains(expected), "{error}");
        }
    }
}
