// SPDX-License-Identifier: Apache-2.0
//! Authenticates users and reads their roles in an LDAP directory (manual, chapter Authentication & Authorization).
//!
//! Each uncached login opens its own connection, so a directory that is back is found at once, and an idle broker holds none.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use hind_config::security::authentication::{Answer, Asked, Reason};
use hind_config::security::login_config::{LdapLogin, LdapServer};
use hind_connections::login_verdict::{Pending, Reply};
use hind_logging::catalogue::security;
use hind_logging::quota::{Quota, warn_of_cut};
use hind_model::security::user::Credentials;
use hind_tls::Client;
use ldap3::result::{LdapError, Result};
use ldap3::{LdapConn, LdapConnSettings, Scope, SearchEntry, SearchResult, ldap_escape};
use ldapdn::escape::unescape_ldap_value_string_cow;
use ldapdn::parse::dn_from_str;

use crate::decision::with_roles_of_aliases;
use crate::request_queue::RequestQueue;

/// The default for the connection and read timeouts. The client waits meanwhile.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a login waits for its turn at least, so that a burst of logins at a healthy directory is not refused.
const TURN_WAIT_MIN: Duration = Duration::from_secs(30);
/// How many roles may follow from roles.
const ROLES_MAX: usize = 1_000;
/// What a directory answers to a wrong password (RFC 4511, `invalidCredentials`).
const INVALID_CREDENTIALS: u32 = 49;
/// Result codes of a search that continues on another server: `partialResults` of LDAPv2, and `referral`.
const REFERRALS: [u32; 2] = [9, 10];

/// `LDAPLoginModule`. Without `tls`, its methods verify `ldaps://` servers against the system's trust store.
#[derive(Debug)]
pub(crate) struct LdapModule {
    options: LdapLogin,
    queue: Arc<RequestQueue>,
    quota: Quota,
}

/// A user to look up, and the password to check if there is one.
type Question<'a> = (&'a str, Option<&'a str>);

impl LdapModule {
    pub fn open(options: &LdapLogin) -> Arc<Self> {
        let [connect, read] = [options.connection_timeout, options.read_timeout]
            .map(|it| it.unwrap_or(DEFAULT_TIMEOUT));
        let urls = Vec::from_iter(options.servers().into_iter().map(|it| it.url));
        let count = u32::try_from(urls.len()).unwrap_or(u32::MAX);
        let all_servers = connect.saturating_add(read).saturating_mul(count);
        let name = format!("the LDAP server {}", urls.join(" or "));
        Arc::new(Self {
            options: options.clone(),
            queue: RequestQueue::with_wait(name, connect.min(read), all_servers.max(TURN_WAIT_MIN)),
            quota: Quota::default(),
        })
    }

    /// As [`Self::query`], without blocking.
    pub fn ask(
        self: &Arc<Self>,
        tls: Option<&Client>,
        asked: Asked<'_>,
        aliases: &[String],
        credentials: &Credentials,
    ) -> std::result::Result<Reply, Pending> {
        let (user, password) = match self.question(asked, credentials) {
            Ok((user, password)) => (user.to_owned(), password.map(str::to_owned)),
            Err(answer) => return Ok(answer.into()),
        };
        let (module, tls, aliases) = (Arc::clone(self), tls.cloned(), aliases.to_vec());
        Err(self.queue.ask(async {}, move || {
            let question = (&*user, password.as_deref());
            Ok(module.answer(tls.as_ref(), question, &aliases).into())
        }))
    }

    /// Queries the directory about a login, and blocks until it answers.
    pub fn query(
        &self,
        tls: Option<&Client>,
        asked: Asked<'_>,
        aliases: &[String],
        credentials: &Credentials,
    ) -> Answer {
        let question = self.question(asked, credentials);
        question.map_or_else(|answer| answer, |it| self.answer(tls, it, aliases))
    }

    /// The error is an answer that needs no server.
    fn question<'a>(
        &self,
        asked: Asked<'a>,
        credentials: &'a Credentials,
    ) -> std::result::Result<Question<'a>, Answer> {
        let password = credentials.password.as_deref().unwrap_or_default();
        match (asked, &credentials.user) {
            (Asked::Roles(user), _) => Ok((user, None)),
            (Asked::Who, _) if !self.options.authenticates => Err(Answer::Ignored),
            (Asked::Who, None) => Err(Answer::Ignored),
            // A bind without a password succeeds as an anonymous one (RFC 4513 §6.3.1).
            (Asked::Who, Some(_)) if password.is_empty() => Err(Answer::No(Reason::WrongPassword)),
            (Asked::Who, Some(user)) => Ok((user, Some(password))),
        }
    }

    fn answer(&self, tls: Option<&Client>, question: Question<'_>, aliases: &[String]) -> Answer {
        let roles = |alias: &str| self.look_up(tls, (alias, None));
        with_roles_of_aliases(self.look_up(tls, question), aliases, roles)
    }

    /// An unreachable directory accepts no login, which is logged once a minute.
    fn look_up(&self, tls: Option<&Client>, question: Question<'_>) -> Answer {
        let mut failures = Vec::new();
        let answer = try_servers(&self.options, tls, question, &mut failures);
        let (kind, consequence) = match answer {
            Answer::No(Reason::NoDirectory) => (
                "directory",
                "The directory authenticates no user and grants no role until a server answers",
            ),
            _ => (
                "directory failover",
                "A later server of connectionURL answered",
            ),
        };
        if !failures.is_empty() && self.quota.admits("", kind, 1).is_some() {
            let failures = failures.join(" ");
            let text = format!("{failures} {consequence}; check the server and login.config.");
            security::LDAP_FAILED.log(text);
        }
        answer
    }
}

/// Appends a log text to `failures` for each server that failed.
fn try_servers(
    ldap: &LdapLogin,
    tls: Option<&Client>,
    (user, password): Question<'_>,
    failures: &mut Vec<String>,
) -> Answer {
    for server in &ldap.servers() {
        let answer = Directory::open(ldap, server, tls).and_then(|it| it.look_up(user, password));
        let error = match answer {
            Ok(answer) => return answer,
            Err(error) => error,
        };
        let name = ldap.user.as_deref().unwrap_or("an anonymous user");
        failures.push(format!(
            "Cannot query the LDAP server {} as {name}: {error}.",
            server.url
        ));
        // As in JNDI. Repeating a wrong password on each replica would only get the account locked.
        if matches!(error, LdapError::LdapResult { result } if result.rc == INVALID_CREDENTIALS) {
            break;
        }
    }
    Answer::No(Reason::NoDirectory)
}

struct Directory<'a> {
    ldap: &'a LdapLogin,
    server: &'a LdapServer,
    connection: LdapConn,
}

impl<'a> Directory<'a> {
    fn open(ldap: &'a LdapLogin, server: &'a LdapServer, tls: Option<&Client>) -> Result<Self> {
        // The library panics on such a URL. JNDI would look the host up in DNS SRV records.
        if server.url.ends_with("://") {
            return Err(io::Error::other("connectionURL names no host").into());
        }
        let timeout = ldap.connection_timeout.unwrap_or(DEFAULT_TIMEOUT);
        let mut settings = LdapConnSettings::new().set_conn_timeout(timeout);
        if let Some(tls) = tls {
            settings = settings.set_config(tls.config());
        }
        let connection = LdapConn::with_settings(settings, &server.url)?;
        let mut directory = Self {
            ldap,
            server,
            connection,
        };
        directory.bind_as_broker()?;
        Ok(directory)
    }

    /// Finds a user and the user's roles, and checks the password if there is one.
    fn look_up(mut self, user: &str, password: Option<&str>) -> Result<Answer> {
        let Some((name, mut roles)) = self.find(user)? else {
            return Ok(Answer::No(Reason::UnknownUser));
        };
        if let Some(password) = password
            && !self.accepts(&name, password)?
        {
            return Ok(Answer::No(Reason::WrongPassword));
        }
        self.add_roles(&name, user, &mut roles)?;
        Ok(Answer::Yes {
            user: user.to_owned(),
            roles,
            guest: false,
        })
    }

    fn connection(&mut self) -> &mut LdapConn {
        let timeout = self.ldap.read_timeout.unwrap_or(DEFAULT_TIMEOUT);
        self.connection.with_timeout(timeout)
    }

    /// Binds as the broker's own user, if one is configured.
    fn bind_as_broker(&mut self) -> Result<()> {
        if let Some(user) = &self.ldap.user {
            let password = &self.ldap.password;
            self.connection().simple_bind(user, password)?.success()?;
        }
        Ok(())
    }

    /// Entries below a base that is written relative to the path of the URL.
    fn search(
        &mut self,
        base: &str,
        subtree: bool,
        filter: &str,
        attributes: Vec<&str>,
    ) -> Result<Vec<SearchEntry>> {
        let parts = [base, self.server.root.as_str()];
        let parts: Vec<&str> = parts.into_iter().filter(|part| !part.is_empty()).collect();
        let scope = if subtree {
            Scope::Subtree
        } else {
            Scope::OneLevel
        };
        let found = self
            .connection()
            .search(&parts.join(","), scope, filter, attributes)?;
        let SearchResult(entries, result) = found;
        if !(self.ldap.ignores_referral_result && REFERRALS.contains(&result.rc)) {
            result.success()?;
        }
        let entries = entries.into_iter().filter(|entry| !entry.is_ref());
        Ok(entries.map(SearchEntry::construct).collect())
    }

    /// The distinguished name of a user's entry, and the roles that it lists.
    fn find(&mut self, user: &str) -> Result<Option<(String, Vec<String>)>> {
        let ldap = self.ldap;
        let Some(filter) = &ldap.user_filter else {
            return Ok(Some((user.to_owned(), Vec::new())));
        };
        let filter = filter.replace("{0}", &ldap_escape(user));
        // "1.1" is no attribute: none is wanted (RFC 4511 §4.5.1.8).
        let wanted = ldap.user_role_name.as_deref().unwrap_or("1.1");
        let entries = self.search(&ldap.user_base, ldap.user_subtree, &filter, vec![wanted])?;
        Ok(entries.into_iter().next().map(|entry| {
            let values = values(&entry, wanted).flatten();
            let roles = values.flat_map(|value| match &ldap.role_name {
                Some(name) => values_in_name(value, name).unwrap_or_default(),
                None => vec![value.clone()],
            });
            (entry.dn.clone(), roles.collect())
        }))
    }

    fn accepts(&mut self, name: &str, password: &str) -> Result<bool> {
        let bound = self.connection().simple_bind(name, password)?;
        if bound.rc == INVALID_CREDENTIALS {
            return Ok(false);
        }
        bound.success()?;
        // The user may lack permission for the role search.
        match self.ldap.user {
            Some(_) => self.bind_as_broker()?,
            None => drop(self.connection().simple_bind("", "")?.success()?),
        }
        Ok(true)
    }

    fn add_roles(&mut self, name: &str, user: &str, roles: &mut Vec<String>) -> Result<()> {
        let ldap = self.ldap;
        let Some(filter) = &ldap.role_filter else {
            return Ok(());
        };
        let mut filters = VecDeque::from([role_filter(filter, name, user)]);
        let mut seen = BTreeSet::new();
        let wanted = ldap.role_name.as_deref().unwrap_or("1.1");
        while let Some(filter) = filters.pop_front() {
            let base = &ldap.role_base;
            for entry in self.search(base, ldap.role_subtree, &filter, vec![wanted])? {
                if seen.len() == ROLES_MAX && !seen.contains(&entry.dn) {
                    warn_of_cut("roles of one LDAP user", ROLES_MAX);
                    continue;
                }
                if !seen.insert(entry.dn.clone()) {
                    continue;
                }
                match ldap.role_name {
                    Some(_) => roles.extend(values(&entry, wanted).flatten().next().cloned()),
                    None => roles.push(entry.dn.clone()),
                }
                let expand = ldap.expand_filter.as_ref();
                filters.extend(expand.map(|it| it.replace("{0}", &ldap_escape(&*entry.dn))));
            }
        }
        Ok(())
    }
}

/// An attribute's values; its name counts in any case.
fn values<'a>(entry: &'a SearchEntry, name: &'a str) -> impl Iterator<Item = &'a Vec<String>> {
    let attributes = entry.attrs.iter();
    let found = attributes.filter(move |(it, _)| it.eq_ignore_ascii_case(name));
    found.map(|(_, values)| values)
}

/// The values of one attribute type in a distinguished name (RFC 4514); `None` if the name is malformed.
fn values_in_name(name: &str, attribute: &str) -> Option<Vec<String>> {
    let mut found = Vec::new();
    for relative_name in dn_from_str(name) {
        for pair in relative_name.ok()? {
            let (kind, value) = pair.ok()?;
            // RFC 1779 quoted values instead of escaping them. Their commas would be taken for separators.
            if value.starts_with('"') {
                return None;
            }
            if kind.eq_ignore_ascii_case(attribute) {
                found.push(unescape_ldap_value_string_cow(value).ok()?.into_owned());
            }
        }
    }
    Some(found)
}

/// Fills in `{0}` and `{1}` in one pass, so that a name that contains `{1}` stays as it is.
fn role_filter(template: &str, name: &str, user: &str) -> String {
    let user = ldap_escape(user);
    let pieces = template
        .split("{0}")
        .map(|piece| piece.replace("{1}", &user));
    pieces.collect::<Vec<_>>().join(&ldap_escape(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escaped_separator_in_a_group_name_yields_no_second_role() {
        let rows: [(&str, &[&str]); 8] = [
            ("cn=sales,ou=roles,dc=example", &["sales"]),
            ("CN=sales, CN=Users, DC=example", &["sales", "Users"]),
            ("cn=a+ou=b,dc=example", &["a"]),
            (r"cn=club\,cn=amq,ou=roles", &["club,cn=amq"]),
            (r"cn=club\+cn=amq,ou=roles", &["club+cn=amq"]),
            (r"cn=club\2Ccn\3Damq,ou=roles", &["club,cn=amq"]),
            (r"cn=a\\,cn=b", &[r"a\", "b"]),
            (r"cn=B\C3\BCro,ou=roles", &["Büro"]),
        ];
        for (name, expected) in rows {
            assert_eq!(values_in_name(name, "cn").expect(name), expected, "{name}");
        }
    }

    #[test]
    fn a_malformed_group_name_yields_no_role() {
        for name in [
            "amq",
            "club,cn=amq",
            "cn=amq,,ou=x",
            r"cn=amq\",
            r"cn=\ff",
            r#"cn="club,cn=amq,ou=x""#,
        ] {
            assert_eq!(values_in_name(name, "cn"), None, "{name}");
        }
    }

    #[test]
    fn placeholders_inside_names_are_not_filled_in() {
        let filter = role_filter("(|(member={0})(memberUid={1}))", "cn={1}*", "{0}");
        assert_eq!(filter, r"(|(member=cn={1}\2a)(memberUid={0}))");
    }
}
