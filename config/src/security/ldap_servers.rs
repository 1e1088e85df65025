// SPDX-License-Identifier: Apache-2.0
//! The `connectionURL` of an `LDAPLoginModule`: one or more URLs, separated by spaces.

use crate::percent;

/// One URL of `connectionURL`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapServer {
    /// `ldap://HOST:PORT` or `ldaps://…`, without a path.
    pub url: String,
    /// The decoded path of the URL, which is appended to every search base. May be empty.
    pub root: String,
}

impl crate::security::login_modules::LdapLogin {
    /// All servers, in the order in which they are tried.
    pub fn servers(&self) -> Vec<LdapServer> {
        let (url, root) = (self.url.clone(), self.root.clone());
        let fallbacks = self.fallbacks.iter().cloned();
        [LdapServer { url, root }]
            .into_iter()
            .chain(fallbacks)
            .collect()
    }
}

impl LdapServer {
    /// The servers in their order; at least one. `protocol` is the option `connectionProtocol`.
    pub(crate) fn list(urls: &str, protocol: &str) -> Vec<Self> {
        let mut all: Vec<String> = Vec::new();
        for word in urls.trim().split(' ') {
            match all.last_mut() {
                // An unescaped space in the path, as in `/o=Example Corp`.
                Some(url) if !word.contains("://") => *url += &format!(" {word}"),
                _ => all.push(word.to_owned()),
            }
        }
        all.iter().map(|url| Self::parse(url, protocol)).collect()
    }

    fn parse(url: &str, protocol: &str) -> Self {
        let url = url.trim();
        let (scheme, place) = url.split_once("://").unwrap_or(("ldap", url));
        // JNDI speaks TLS for `ssl`, whatever the URL's scheme says, and ignores every other value.
        let scheme = match protocol.eq_ignore_ascii_case("ssl") {
            true => "ldaps",
            false => scheme,
        };
        let (host, root) = place.split_once('/').unwrap_or((place, ""));
        Self {
            url: format!("{}://{host}", scheme.to_ascii_lowercase()),
            root: percent::decode(root).unwrap_or_else(|| root.to_owned()),
        }
    }

    /// Whether connections to it use TLS.
    pub fn uses_tls(&self) -> bool {
        self.url.starts_with("ldaps://")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_url_has_its_own_scheme_and_root() {
        let rows: [(&str, &str, &[&str]); 5] = [
            ("ldap://a", "", &["ldap://a|"]),
            (
                " ldap://a/dc=x  LDAPS://b:1/dc=y ",
                "",
                &["ldap://a|dc=x", "ldaps://b:1|dc=y"],
            ),
            ("ldap://a ldap://b", "ssl", &["ldaps://a|", "ldaps://b|"]),
            ("ldap://a/o=A%20B+c=x", "s", &["ldap://a|o=A B+c=x"]),
            (
                "ldap://a/o=A B ldap://b/o=5%",
                "",
                &["ldap://a|o=A B", "ldap://b|o=5%"],
            ),
        ];
        for (urls, protocol, expected) in rows {
            let servers = LdapServer::list(urls, protocol).into_iter();
            let found: Vec<_> = servers
                .map(|it| format!("{}|{}", it.url, it.root))
                .collect();
            assert_eq!(found, expected, "{urls}");
        }
    }
}
