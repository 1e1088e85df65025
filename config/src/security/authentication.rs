// SPDX-License-Identifier: Apache-2.0
//! Authentication of a client's credentials against a security domain, by the rules of JAAS.

use crate::security::login_chain::{Chain, Module};
use crate::security::login_config::{
    ControlFlag, ExternalCertificateLogin, GuestLogin, LoginModule, PropertiesLogin, Realm,
};
use crate::security::users::{UserTable, Verdict};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The user tables of a realm's login modules, keyed by the files they were read from.
#[derive(Debug, Clone, Default)]
pub struct Tables {
    by_files: BTreeMap<(Option<String>, String, String), UserTable>,
}

impl Tables {
    /// Gives a module its table, in place of the one it had.
    pub fn put(&mut self, module: &PropertiesLogin, table: UserTable) {
        self.by_files.insert(key(module), table);
    }

    pub fn get(&self, module: &PropertiesLogin) -> Option<&UserTable> {
        self.by_files.get(&key(module))
    }

    /// A hash that changes with the passwords and roles of these users.
    #[doc(hidden)]
    pub fn hash_of(&self, users: &[&str]) -> u64 {
        let mut hasher = DefaultHasher::new();
        for table in self.by_files.values() {
            users
                .iter()
                .for_each(|user| table.entries_of(user).hash(&mut hasher));
        }
        hasher.finish()
    }
}

fn key(module: &PropertiesLogin) -> (Option<String>, String, String) {
    (
        module.base_dir.clone(),
        module.users_file.clone(),
        module.roles_file.clone(),
    )
}

/// The credentials of a client. `None` means not sent, which differs from an empty string.
#[derive(Clone, Copy, Default)]
pub struct Credentials<'a> {
    pub user: Option<&'a str>,
    pub password: Option<&'a str>,
    /// The client's TLS certificate.
    pub certificate: Option<Subject<'a>>,
}

/// The subject of a certificate.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// As Java writes it: `CN=ann, OU=sales, O=Example`.
    pub name: &'a str,
    /// The URIs among the subject alternative names.
    pub uris: &'a [String],
}

/// Passwords never reach a log.
impl fmt::Debug for Credentials<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("user", &self.user)
            .field("password", &self.password.map(|_| "…"))
            .finish()
    }
}

/// The result of [`authenticate`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Accepted(Identity),
    /// The reason is for the log; the client learns only that it was refused.
    Refused(Reason),
}

/// An authenticated user with its roles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub user: String,
    pub roles: BTreeSet<String>,
    /// Set if the client named a user but was admitted by the guest module. A mistyped password then looks like missing
    /// permissions, so this is worth one warning per user.
    pub guest_despite: Option<Reason>,
}

/// Why authentication failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    NoUser,
    UnknownUser,
    WrongPassword,
    /// The client presented no certificate.
    NoCertificate,
    /// No user has the certificate's subject.
    UnknownCertificate,
    /// The client sent a password, but the realm requires SCRAM.
    NoProof,
    /// The LDAP directory is unavailable.
    NoDirectory,
    /// Every module ignored the login, as a guest module does with `credentialsInvalidate` and a password.
    NoModule,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoUser => "the client sent no user name",
            Self::UnknownUser => "the user does not exist",
            Self::WrongPassword => "the password does not match",
            Self::NoCertificate => "the client presented no certificate",
            Self::UnknownCertificate => "no user has the subject of the client's certificate",
            Self::NoProof => "the security domain requires SCRAM, but the client sent a password",
            Self::NoDirectory => "the LDAP directory is unavailable",
            Self::NoModule => "no login module applies to these credentials",
        })
    }
}

/// The result of one login module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The module authenticated this user, with these roles.
    Yes {
        user: String,
        roles: Vec<String>,
        /// The user is the guest module's.
        guest: bool,
    },
    No(Reason),
    /// Neither: the module does not take part.
    Ignored,
}

/// A request to a login module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asked<'a> {
    /// Authenticate the client.
    Who,
    /// Return further roles for this user, which another module has authenticated.
    Roles(&'a str),
}

/// Asks the realm's modules in their order (JAAS `LoginContext.login`). The identity is the first successful module's user with
/// the roles of all that succeeded. `named`: the client gave a name.
///
/// Each module that was reached then adds its roles for the users of the modules before it, whatever its own answer was, as
/// Artemis's modules do in `commit`. It adds none for later ones: a wrong password that falls through to the guest module must
/// not gain the roles of a user who has the guest's name.
pub fn authenticate(
    realm: &Realm,
    named: bool,
    mut ask: impl FnMut(&LoginModule, Asked<'_>) -> Answer,
) -> Outcome {
    let entries = &realm.entries;
    let modules = entries.iter().map(|it| (Some(&it.module), it.flag));
    walk(modules, named, |index, asked| {
        ask(&entries[index].module, asked)
    })
}

/// As [`authenticate`], for every kind of module. `ask` gets the module's index in the chain.
#[doc(hidden)]
pub fn authenticate_chain(
    chain: &Chain,
    named: bool,
    ask: impl FnMut(usize, Asked<'_>) -> Answer,
) -> Outcome {
    let modules = chain.links().iter().map(|link| match &link.module {
        Module::Basic(module) => (Some(module), link.flag),
        _ => (None, link.flag),
    });
    walk(modules, named, ask)
}

/// `modules` has `None` for those that are not basic.
fn walk<'a>(
    modules: impl Iterator<Item = (Option<&'a LoginModule>, ControlFlag)>,
    named: bool,
    mut ask: impl FnMut(usize, Asked<'_>) -> Answer,
) -> Outcome {
    let mut accepted: Option<Identity> = None;
    let (mut required_failure, mut other_failure) = (None, None);
    let mut users: Vec<String> = Vec::new();
    // A module, and the index in `users` of a user whose roles it is asked for.
    let mut role_requests: Vec<(usize, usize)> = Vec::new();
    for (index, (module, flag)) in modules.enumerate() {
        let answer = ask(index, Asked::Who);
        let earlier = users_to_add_roles_for(module, &answer, &users);
        role_requests.extend(earlier.into_iter().map(|user| (index, user)));
        match answer {
            Answer::Yes { user, roles, guest } => {
                if !users.contains(&user) {
                    users.push(user.clone());
                }
                let identity = accepted.get_or_insert_with(|| Identity {
                    user,
                    roles: BTreeSet::new(),
                    guest_despite: other_failure.filter(|_| guest && named),
                });
                identity.roles.extend(roles);
                if flag == ControlFlag::Sufficient && required_failure.is_none() {
                    break;
                }
            }
            Answer::No(reason) => match flag {
                ControlFlag::Requisite => {
                    return Outcome::Refused(required_failure.unwrap_or(reason));
                }
                ControlFlag::Required => required_failure = required_failure.or(Some(reason)),
                ControlFlag::Sufficient | ControlFlag::Optional => {
                    other_failure = other_failure.or(Some(reason));
                }
            },
            Answer::Ignored => {}
        }
    }
    match (required_failure, accepted) {
        (Some(reason), _) => Outcome::Refused(reason),
        (None, Some(mut identity)) => {
            for (module, user) in role_requests {
                if let Answer::Yes { roles, .. } = ask(module, Asked::Roles(&users[user])) {
                    identity.roles.extend(roles);
                }
            }
            Outcome::Accepted(identity)
        }
        (None, None) => Outcome::Refused(other_failure.unwrap_or(Reason::NoModule)),
    }
}

/// Indexes into the authenticated users, of which `earlier` are known when the module has answered.
fn users_to_add_roles_for(
    module: Option<&LoginModule>,
    answer: &Answer,
    earlier: &[String],
) -> Vec<usize> {
    let all = 0..earlier.len();
    match (module, answer) {
        // A directory that only supplies roles may stand before the module that authenticates.
        (Some(LoginModule::Ldap(ldap)), _) if !ldap.authenticates && earlier.is_empty() => vec![0],
        (_, Answer::No(Reason::NoDirectory)) => Vec::new(),
        (_, Answer::Yes { user, .. }) => all.filter(|index| earlier[*index] != *user).collect(),
        _ => all.collect(),
    }
}

/// The answer to [`Asked::Roles`] of a module that needs nothing but its files.
pub fn roles(module: &LoginModule, tables: &Tables, user: &str) -> Answer {
    let LoginModule::Properties(module) = module else {
        return Answer::Ignored;
    };
    tables
        .get(module)
        .map_or(Answer::Ignored, |table| Answer::Yes {
            user: user.to_owned(),
            roles: table.roles_of(user).to_vec(),
            guest: false,
        })
}

/// Runs a login module that needs only its files. A module whose table is missing from `tables`, because its files were
/// unreadable, has no users. LDAP modules are run by the host and are ignored here.
pub fn ask(module: &LoginModule, tables: &Tables, credentials: &Credentials<'_>) -> Answer {
    match module {
        LoginModule::Properties(module) => ask_properties(tables.get(module), credentials),
        LoginModule::Guest(module) => ask_guest(module, credentials),
        LoginModule::TextFileCertificate(module) => ask_names(tables.get(module), credentials),
        LoginModule::ExternalCertificate(module) => ask_certificate(module, credentials),
        LoginModule::Scram(_) => Answer::No(Reason::NoProof),
        LoginModule::ScramProven | LoginModule::Ldap(_) => Answer::Ignored,
    }
}

fn ask_properties(table: Option<&UserTable>, credentials: &Credentials<'_>) -> Answer {
    let Some(user) = credentials.user else {
        return Answer::No(Reason::NoUser);
    };
    let Some(table) = table else {
        return Answer::No(Reason::UnknownUser);
    };
    match table.verify(user, credentials.password.unwrap_or_default()) {
        Verdict::Right { roles } => Answer::Yes {
            user: user.to_owned(),
            roles: roles.to_vec(),
            guest: false,
        },
        Verdict::WrongPassword => Answer::No(Reason::WrongPassword),
        Verdict::UnknownUser => Answer::No(Reason::UnknownUser),
    }
}

fn ask_guest(module: &GuestLogin, credentials: &Credentials<'_>) -> Answer {
    if module.credentials_invalidate && credentials.password.is_some() {
        return Answer::Ignored;
    }
    Answer::Yes {
        user: module.user.clone(),
        roles: module.roles.clone(),
        guest: true,
    }
}

fn ask_names(table: Option<&UserTable>, credentials: &Credentials<'_>) -> Answer {
    let Some(subject) = credentials.certificate else {
        return Answer::No(Reason::NoCertificate);
    };
    let Some((user, roles)) = table.and_then(|table| table.owner(subject.name)) else {
        return Answer::No(Reason::UnknownCertificate);
    };
    Answer::Yes {
        user: user.to_owned(),
        roles: roles.to_vec(),
        guest: false,
    }
}

fn ask_certificate(module: &ExternalCertificateLogin, credentials: &Credentials<'_>) -> Answer {
    let Some(subject) = credentials.certificate else {
        return Answer::Ignored;
    };
    let prefix = module.role_prefix.as_deref();
    let role = |uri: &String| uri.strip_prefix(prefix?).map(str::to_owned);
    Answer::Yes {
        user: subject.name.to_owned(),
        roles: subject.uris.iter().filter_map(role).collect(),
        guest: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::login_config::LoginConfig;
    use crate::security::users::UserFiles;

    const USERS: &str =
        "org.apache.activemq.jaas.properties.user=u org.apache.activemq.jaas.properties.role=r;";
    const CLASS: &str = "org.apache.activemq.artemis.spi.core.security.jaas.";

    /// A realm of modules written `properties FLAG` and `guest FLAG [options]`.
    fn realm(modules: &[&str]) -> Realm {
        let lines: String = modules
            .iter()
            .map(|module| match module.split_once(' ').expect("a flag") {
                ("properties", flag) => format!("{CLASS}PropertiesLoginModule {flag} {USERS}\n"),
                (_, flag) => format!("{CLASS}GuestLoginModule {flag};\n"),
            })
            .collect();
        LoginConfig::parse(&format!("d {{ {lines} }};"), &|_| None)
            .and_then(|config| config.realm("d"))
            .expect("valid")
    }

    fn login(modules: &[&str], user: Option<&str>, password: Option<&str>) -> Outcome {
        let realm = realm(modules);
        let files = UserFiles::parse("ann = x\n", "amq = ann\nview = bob\n").expect("readable");
        let mut tables = Tables::default();
        for module in realm.properties_logins() {
            tables.put(module, UserTable::new(&files));
        }
        let credentials = Credentials {
            user,
            password,
            certificate: None,
        };
        authenticate(&realm, user.is_some(), |module, asked| match asked {
            Asked::Who => ask(module, &tables, &credentials),
            Asked::Roles(user) => roles(module, &tables, user),
        })
    }

    /// `ok USER[roles]`, with `!` for a guest whose own credentials failed, or `no REASON`.
    fn short(outcome: &Outcome) -> String {
        match outcome {
            Outcome::Accepted(identity) => {
                let roles: Vec<&str> = identity.roles.iter().map(String::as_str).collect();
                let mark = if identity.guest_despite.is_some() {
                    "!"
                } else {
                    ""
                };
                format!("ok {}[{}]{mark}", identity.user, roles.join(","))
            }
            Outcome::Refused(reason) => format!("no {reason:?}"),
        }
    }

    #[test]
    fn control_flags_decide_as_jaas_says() {
        let (right, wrong, nobody, silent) = (
            (Some("ann"), Some("x")),
            (Some("ann"), Some("y")),
            (Some("eve"), Some("x")),
            (None, None),
        );
        let rows: [(&[&str], _, &str); 22] = [
            (&["properties required"], right, "ok ann[amq]"),
            (&["properties required"], wrong, "no WrongPassword"),
            (&["properties required"], nobody, "no UnknownUser"),
            (&["properties required"], silent, "no NoUser"),
            (
                &["properties required"],
                (Some("ann"), None),
                "no WrongPassword",
            ),
            (&["properties optional"], right, "ok ann[amq]"),
            (&["properties optional"], wrong, "no WrongPassword"),
            (
                &["properties sufficient", "guest sufficient"],
                right,
                "ok ann[amq]",
            ),
            (
                &["properties sufficient", "guest sufficient"],
                wrong,
                "ok guest[guests]!",
            ),
            (
                &["properties sufficient", "guest sufficient"],
                nobody,
                "ok guest[guests]!",
            ),
            (
                &["properties sufficient", "guest sufficient"],
                silent,
                "ok guest[guests]",
            ),
            (
                &["properties required", "guest sufficient"],
                right,
                "ok ann[amq,guests]",
            ),
            (
                &["properties required", "guest sufficient"],
                wrong,
                "no WrongPassword",
            ),
            (
                &["properties requisite", "guest required"],
                silent,
                "no NoUser",
            ),
            (
                &["guest sufficient", "properties required"],
                wrong,
                "ok guest[guests]",
            ),
            (
                &["guest optional", "properties required"],
                wrong,
                "no WrongPassword",
            ),
            (
                &["guest optional", "properties sufficient"],
                right,
                "ok guest[amq,guests]",
            ),
            (
                &["guest required", "properties sufficient"],
                wrong,
                "ok guest[guests]",
            ),
            (
                &["properties optional", "guest required"],
                wrong,
                "ok guest[guests]!",
            ),
            (
                &["guest required credentialsInvalidate=true"],
                silent,
                "ok guest[guests]",
            ),
            (
                &["guest required credentialsInvalidate=true"],
                wrong,
                "no NoModule",
            ),
            (
                &[
                    "properties sufficient",
                    "guest sufficient credentialsInvalidate=true",
                ],
                wrong,
                "no WrongPassword",
            ),
        ];
        for (modules, (user, password), expected) in rows {
            assert_eq!(
                short(&login(modules, user, password)),
                expected,
                "{modules:?} {user:?} {password:?}"
            );
        }
    }

    #[test]
    fn a_properties_module_adds_its_roles_for_the_users_of_earlier_modules_only() {
        // The roles file has bob; the users file does not.
        let bob = "guest optional org.apache.activemq.jaas.guest.user=bob";
        let enough = "guest sufficient org.apache.activemq.jaas.guest.user=bob";
        let rows = [
            ([bob, "properties optional"], "y", "ok bob[guests,view]"),
            ([bob, "properties optional"], "x", "ok bob[amq,guests,view]"),
            ([bob, "properties required"], "y", "no WrongPassword"),
            (["properties sufficient", bob], "y", "ok bob[guests]!"),
            ([enough, "properties optional"], "y", "ok bob[guests]"),
        ];
        for (modules, password, expected) in rows {
            let outcome = login(&modules, Some("ann"), Some(password));
            assert_eq!(short(&outcome), expected, "{modules:?} {password}");
        }
    }

    #[test]
    fn a_guest_gets_the_configured_user_and_roles() {
        let guest = "guest required org.apache.activemq.jaas.guest.user=\"visitor\" org.apache.activemq.jaas.guest.role=\"a, b\"";
        assert_eq!(short(&login(&[guest], None, None)), "ok visitor[a,b]");
    }

    #[test]
    fn a_module_without_its_table_has_no_users() {
        let realm = realm(&["properties required"]);
        let credentials = Credentials {
            user: Some("ann"),
            password: Some("x"),
            certificate: None,
        };
        let tables = Tables::default();
        let outcome = authenticate(&realm, true, |module, _| ask(module, &tables, &credentials));
        assert_eq!(outcome, Outcome::Refused(Reason::UnknownUser));
        assert!(!format!("{credentials:?}").contains('x'));
    }
}
