// SPDX-License-Identifier: Apache-2.0
//! The login modules of Artemis's security chapter, each with the options that `login.config` gives it.

use std::time::Duration;

use hind_model::settings::SEE_PLUGINS;

use crate::error::Level;
use crate::file_error::FileError;
use crate::nearest::{near_miss, nearest};
use crate::properties_file::bean_boolean;
use crate::security::ldap_servers::LdapServer;
use crate::security::login_grammar::{WrittenModule, WrittenOption, hint};
use crate::security::masked;
use crate::security::provider_logins::HTTP_MODULE;
use crate::security::secrets::{is_default_codec, key_of};
use crate::value;

pub(crate) const PACKAGE: &str = "org.apache.activemq.artemis.spi.core.security.jaas.";

/// It makes a user of a third-party module's Java principal. Its login always succeeds, but admits no client by itself.
pub(crate) const PRINCIPAL_CONVERSION: &str = "PrincipalConversionLoginModule";

/// Login modules that Artemis ships and this broker does not have yet.
const UNSUPPORTED: [&str; 3] = [
    "AbstractPrincipalLoginModule",
    "CertificateLoginModule",
    "InVMLoginModule",
];

/// Those that it has.
const SUPPORTED: [&str; 12] = [
    PRINCIPAL_CONVERSION,
    "Krb5LoginModule",
    "KubernetesLoginModule",
    "OIDCLoginModule",
    "AuditLoginModule",
    "PropertiesLoginModule",
    "GuestLoginModule",
    "TextFileCertificateLoginModule",
    "ExternalCertificateLoginModule",
    "LDAPLoginModule",
    "SCRAMLoginModule",
    "SCRAMPropertiesLoginModule",
];

const USERS_FILE: &str = "org.apache.activemq.jaas.properties.user";
const ROLES_FILE: &str = "org.apache.activemq.jaas.properties.role";
const PASSWORD_CODEC: &str = "org.apache.activemq.jaas.properties.password.codec";
const NAMES_FILE: &str = "org.apache.activemq.jaas.textfiledn.user";
const NAMES_ROLES_FILE: &str = "org.apache.activemq.jaas.textfiledn.role";
const GUEST_USER: &str = "org.apache.activemq.jaas.guest.user";
const GUEST_ROLE: &str = "org.apache.activemq.jaas.guest.role";
const CREDENTIALS_INVALIDATE: &str = "credentialsInvalidate";
const URI_PREFIX: &str = "sanUriRolePrefix";

/// Options without which a module admits more clients than the operator meant, or exposes their passwords.
const SECURITY: [&str; 12] = [
    "audience",
    "closeOnExpiry",
    "ignoreTokenReviewRoles",
    "requireOAuth2MTLS",
    "requiredClaims",
    CREDENTIALS_INVALIDATE,
    "authenticateUser",
    "authentication",
    "connectionProtocol",
    "roleBase",
    "userBase",
    "userSearchMatching",
];

/// How the names begin that Artemis passes to JNDI and that secure the connection to a directory.
const JNDI_SECURITY: [&str; 2] = ["java.naming.security.", "java.naming.ldap.factory.socket"];

/// A JAAS login module with its options.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoginModule {
    /// `PropertiesLoginModule`: users with passwords in one file, roles with their users in another.
    Properties(PropertiesLogin),
    /// `GuestLoginModule`: admits every client that reaches it.
    Guest(GuestLogin),
    /// `TextFileCertificateLoginModule`: users with the names in their certificates in one file, roles in another.
    TextFileCertificate(PropertiesLogin),
    /// `ExternalCertificateLoginModule`: the subject of the client's certificate is the user.
    ExternalCertificate(ExternalCertificateLogin),
    /// `SCRAMPropertiesLoginModule`: authenticates by SCRAM only, and refuses clients that send a password.
    Scram(PropertiesLogin),
    /// `SCRAMLoginModule`: admits a user that another realm authenticated by SCRAM, with that realm's roles; ignores
    /// all others.
    ScramProven,
    /// `LDAPLoginModule`: asks a directory.
    Ldap(Box<LdapLogin>),
}

/// The users file and roles file of a login module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PropertiesLogin {
    /// As written; relative to `base_dir`, or without it to the folder of `login.config`.
    pub users_file: String,
    pub roles_file: String,
    pub base_dir: Option<String>,
    /// Whether a changed file is read again at the next login.
    pub reload: bool,
    pub debug: bool,
}

/// The options of a `GuestLoginModule`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GuestLogin {
    pub user: String,
    /// Written as one value; a comma separates roles here as it does in `security-setting`.
    pub roles: Vec<String>,
    /// Whether a client that sent a password is excluded.
    pub credentials_invalidate: bool,
    pub debug: bool,
}

/// The options of an `ExternalCertificateLoginModule`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalCertificateLogin {
    /// What stands in front of a role among the URIs of a certificate; `None`: no role is taken from there.
    pub role_prefix: Option<String>,
}

/// The options of an `LDAPLoginModule`. Filters are as written, with `{0}` for a name.
#[derive(Clone, PartialEq, Eq)]
pub struct LdapLogin {
    /// The first URL of `connectionURL`: see [`LdapServer::url`].
    pub url: String,
    /// Its path: see [`LdapServer::root`].
    pub root: String,
    /// The other URLs, which are tried in this order when the first does not answer.
    pub fallbacks: Vec<LdapServer>,
    /// The user to bind as; `None`: anonymous (`authentication` is `none`).
    pub user: Option<String>,
    /// In the clear.
    pub password: String,
    pub connection_timeout: Option<Duration>,
    pub read_timeout: Option<Duration>,
    pub user_base: String,
    /// `None`: the user name is the name of the entry.
    pub user_filter: Option<String>,
    pub user_subtree: bool,
    /// The attribute of a user's entry that holds the user's roles.
    pub user_role_name: Option<String>,
    pub role_base: String,
    /// The attribute of a role's entry that is its name; `None`: the name of the entry is.
    pub role_name: Option<String>,
    /// `None`: no roles are looked for.
    pub role_filter: Option<String>,
    pub role_subtree: bool,
    /// How the roles are found that a role belongs to; `None`: they do not count.
    pub expand_filter: Option<String>,
    /// Whether this module checks passwords; otherwise it only adds roles to users that other modules authenticated.
    pub authenticates: bool,
    /// Whether a search that ends in a referral counts as complete (`ignorePartialResultException`).
    pub ignores_referral_result: bool,
}

/// The password never reaches a log.
impl std::fmt::Debug for LdapLogin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LdapLogin")
            .field("servers", &self.servers())
            .finish_non_exhaustive()
    }
}

/// Why an entry of a domain yields no module.
pub(crate) enum Unusable {
    /// It admits and refuses no client; with the note about that.
    Inert(Level, &'static str),
    /// Hind lacks the module; the text names it.
    Missing(String),
    Faults(Vec<FileError>),
}

/// Reads one module and its options. What is ignored of them is appended to `warnings`.
pub(crate) fn resolve(
    written: &WrittenModule,
    warnings: &mut Vec<FileError>,
) -> Result<LoginModule, Unusable> {
    let fault = |message: String| FileError::at(written.line, written.column, message);
    let short = written.class.strip_prefix(PACKAGE);
    let mut options = Options::new(written, warnings);
    let module = match short {
        Some("PropertiesLoginModule") => Some(LoginModule::Properties(options.properties())),
        Some("SCRAMPropertiesLoginModule") => Some(LoginModule::Scram(options.properties())),
        Some("SCRAMLoginModule") => {
            options.only(&["debug"]);
            Some(LoginModule::ScramProven)
        }
        Some("GuestLoginModule") => Some(LoginModule::Guest(options.guest())),
        Some("TextFileCertificateLoginModule") => {
            Some(LoginModule::TextFileCertificate(options.certificates()))
        }
        Some("ExternalCertificateLoginModule") => {
            options.only(&[URI_PREFIX, "debug"]);
            let role_prefix = options.text(URI_PREFIX);
            let module = ExternalCertificateLogin { role_prefix };
            Some(LoginModule::ExternalCertificate(module))
        }
        Some("LDAPLoginModule") => options.ldap().map(|ldap| LoginModule::Ldap(Box::new(ldap))),
        Some("AuditLoginModule") => {
            let note = "AuditLoginModule has no effect: the audit log records logins without it";
            return Err(Unusable::Inert(Level::Warn, note));
        }
        Some(PRINCIPAL_CONVERSION) => {
            options.only(&["principalClassList", "debug"]);
            let note = "PrincipalConversionLoginModule has nothing to convert: each of Hind's login modules names the user itself";
            return Err(Unusable::Inert(Level::Info, note));
        }
        Some(known) if UNSUPPORTED.contains(&known) => {
            return Err(Unusable::Missing(format!(
                "login module {known} is not supported yet"
            )));
        }
        Some(known) if SUPPORTED.contains(&known) => {
            return Err(Unusable::Missing(format!(
                "login module {known} is not available to this program"
            )));
        }
        _ => {
            let class = &written.class;
            let known = || UNSUPPORTED.into_iter().chain(SUPPORTED);
            let simple = class.rsplit('.').next().unwrap_or(class);
            let meant = near_miss(simple, SUPPORTED).or_else(|| nearest(short?, known()));
            let meant = meant.map(|name| format!("{PACKAGE}{name}"));
            // A site's own class may have the same simple name.
            let is_ours = short.is_some() || simple == class;
            let is_http = is_ours && simple.eq_ignore_ascii_case("HttpLoginModule");
            return Err(match is_http.then(|| HTTP_MODULE.to_owned()).or(meant) {
                Some(name) => Unusable::Faults(vec![fault(format!(
                    "unknown login module {class}; did you mean {name}?"
                ))]),
                None => Unusable::Missing(format!(
                    "login module {class} is a Java class that Hind cannot load {SEE_PLUGINS}"
                )),
            });
        }
    };
    options.finish(module)
}

/// The options of one module, and what is wrong with them.
pub(crate) struct Options<'a> {
    pub(crate) written: &'a WrittenModule,
    pub(crate) errors: Vec<FileError>,
    pub(crate) warnings: &'a mut Vec<FileError>,
}

impl<'a> Options<'a> {
    pub(crate) fn new(written: &'a WrittenModule, warnings: &'a mut Vec<FileError>) -> Self {
        Self {
            written,
            errors: Vec::new(),
            warnings,
        }
    }

    /// The module that was read from these options, unless they have errors.
    pub(crate) fn finish<T>(self, module: Option<T>) -> Result<T, Unusable> {
        match module {
            Some(module) if self.errors.is_empty() => Ok(module),
            _ => Err(Unusable::Faults(self.errors)),
        }
    }

    pub(crate) fn text(&self, name: &str) -> Option<String> {
        let found = self.written.option(name);
        found.map(|found| found.value.clone())
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.written.flag_option(name)
    }

    pub(crate) fn required(&mut self, name: &str) -> Option<String> {
        let value = self.text(name);
        if value.is_none() {
            let short = self.written.class.trim_start_matches(PACKAGE);
            let message = format!("{short} needs the option {name}");
            let (line, column) = (self.written.line, self.written.column);
            self.errors.push(FileError::at(line, column, message));
        }
        value
    }

    /// Reports options that the module does not have, and flags that are neither true nor false.
    pub(crate) fn only(&mut self, known: &[&str]) {
        const FLAGS: [&str; 13] = [
            "allowPlainJWT",
            "closeOnExpiry",
            "ignoreTokenReviewRoles",
            "requireOAuth2MTLS",
            "reload",
            "debug",
            "decrypt",
            "normalise",
            CREDENTIALS_INVALIDATE,
            "userSearchSubtree",
            "roleSearchSubtree",
            "expandRoles",
            "authenticateUser",
        ];
        for option in &self.written.options {
            let (name, value) = (option.name.as_str(), option.value.as_str());
            let fault = |message| FileError::at(option.line, option.column, message);
            if !known.contains(&name) {
                self.unknown(option, known);
            } else if FLAGS.contains(&name)
                && value::boolean(value, true).is_none()
                && !value.is_empty()
            {
                let problem = format!("{name}: '{value}' is neither true nor false");
                match SECURITY.contains(&name) && bean_boolean(value) != Some(false) {
                    true => self.errors.push(fault(problem)),
                    false => self.warnings.push(fault(problem + "; false applies")),
                }
            }
        }
    }

    /// Artemis ignores an unknown option. So does Hind, unless it is meant to secure logins.
    fn unknown(&mut self, option: &WrittenOption, known: &[&str]) {
        let name = option.name.as_str();
        let fault = |message| FileError::at(option.line, option.column, message);
        let module = self.written.class.trim_start_matches(PACKAGE);
        let problem = format!("unknown option {name} of {module}");
        let meant = near_miss(name, known.iter().copied());
        if let Some(meant) = meant.filter(|it| SECURITY.contains(it) && self.text(it).is_none()) {
            self.errors
                .push(fault(format!("{problem}; did you mean {meant}?")));
        } else if module == "LDAPLoginModule" && JNDI_SECURITY.iter().any(|it| name.starts_with(it))
        {
            self.errors.push(fault(format!(
                "{name} is not supported, and the connection would not be secured as written; use an ldaps:// URL, \
                 connectionUsername and connectionPassword"
            )));
        } else {
            let meant = hint(name, known.iter().copied());
            self.warnings
                .push(fault(format!("{problem} is ignored{meant}")));
        }
    }

    /// The two files that the options `users` and `roles` name; without them, those of Artemis's `defaults`.
    fn files(&self, users: &str, roles: &str, defaults: [&str; 2]) -> PropertiesLogin {
        PropertiesLogin {
            users_file: self.text(users).unwrap_or_else(|| defaults[0].to_owned()),
            roles_file: self.text(roles).unwrap_or_else(|| defaults[1].to_owned()),
            base_dir: self.text("baseDir"),
            reload: self.flag("reload"),
            debug: self.flag("debug"),
        }
    }

    /// Refuses a password codec that is not supported, without showing its key.
    fn codec(&mut self, name: &str, is_supported: impl Fn(&str) -> bool) {
        if let Some(found) = self
            .written
            .option(name)
            .filter(|it| !is_supported(&it.value))
        {
            let message = format!(
                "{name}: passwords cannot be read with this codec; only DefaultSensitiveStringCodec is supported, and only \
                 with hashes in a users file"
            );
            self.errors
                .push(FileError::at(found.line, found.column, message));
        }
    }

    fn properties(&mut self) -> PropertiesLogin {
        self.only(&[
            USERS_FILE,
            ROLES_FILE,
            "reload",
            "debug",
            "baseDir",
            "decrypt",
            PASSWORD_CODEC,
        ]);
        // A hash in the users file does not depend on the codec's key.
        self.codec(PASSWORD_CODEC, |codec| {
            codec.eq_ignore_ascii_case("false")
                || (is_default_codec(codec) && !codec.contains("two-way"))
        });
        self.files(USERS_FILE, ROLES_FILE, ["user", "role"])
    }

    fn certificates(&mut self) -> PropertiesLogin {
        // However names are written, they are compared as what they mean: `normalise` changes nothing.
        self.only(&[
            NAMES_FILE,
            NAMES_ROLES_FILE,
            "reload",
            "debug",
            "baseDir",
            "normalise",
        ]);
        self.required(NAMES_FILE);
        self.required(NAMES_ROLES_FILE);
        self.files(NAMES_FILE, NAMES_ROLES_FILE, [""; 2])
    }

    fn guest(&mut self) -> GuestLogin {
        self.only(&[
            GUEST_USER,
            GUEST_ROLE,
            CREDENTIALS_INVALIDATE,
            "debug",
            "reload",
        ]);
        let roles = self.text(GUEST_ROLE).unwrap_or_else(|| "guests".to_owned());
        GuestLogin {
            user: self.text(GUEST_USER).unwrap_or_else(|| "guest".to_owned()),
            roles: roles
                .split(',')
                .map(|role| role.trim().to_owned())
                .collect(),
            credentials_invalidate: self.flag(CREDENTIALS_INVALIDATE),
            debug: self.flag("debug"),
        }
    }

    fn millis(&mut self, name: &str) -> Option<Duration> {
        let found = self.written.option(name)?;
        match found.value.parse::<i64>() {
            Ok(millis) => u64::try_from(millis)
                .ok()
                .filter(|it| *it > 0)
                .map(Duration::from_millis),
            Err(_) => {
                let message = format!(
                    "{name}: '{}' is not a number of milliseconds; it is ignored",
                    found.value
                );
                self.warnings
                    .push(FileError::at(found.line, found.column, message));
                None
            }
        }
    }

    /// Refuses any other value than the `possible` ones: without what it asks for, the module cannot check a login.
    fn fixed(&mut self, name: &str, possible: &[&str]) {
        let Some(found) = self.written.option(name) else {
            return;
        };
        if !found.value.is_empty()
            && !possible
                .iter()
                .any(|it| it.eq_ignore_ascii_case(&found.value))
        {
            let known = possible.join("', '");
            let message = format!(
                "{name}: '{}' is not supported yet; use '{known}'",
                found.value
            );
            self.errors
                .push(FileError::at(found.line, found.column, message));
        }
    }

    fn ldap(&mut self) -> Option<LdapLogin> {
        const KNOWN: [&str; 27] = [
            "debug",
            "initialContextFactory",
            "connectionURL",
            "connectionUsername",
            "connectionPassword",
            "connectionProtocol",
            "authentication",
            "userBase",
            "userSearchMatching",
            "userSearchSubtree",
            "roleBase",
            "roleName",
            "roleSearchMatching",
            "roleSearchSubtree",
            "userRoleName",
            "expandRoles",
            "expandRolesMatching",
            "authenticateUser",
            "saslLoginConfigScope",
            "referral",
            "ignorePartialResultException",
            "passwordCodec",
            "connectionTimeout",
            "readTimeout",
            "noCacheExceptions",
            "connectionPool",
            // JNDI's own switch for connection pooling.
            "com.sun.jndi.ldap.connect.pool",
        ];
        self.only(&KNOWN);
        self.fixed("authentication", &["simple", "none"]);
        self.codec("passwordCodec", is_default_codec);
        let anonymous = self
            .text("authentication")
            .is_some_and(|it| it.eq_ignore_ascii_case("none"));
        let urls = self.required("connectionURL")?;
        let protocol = self.text("connectionProtocol").unwrap_or_default();
        let user = match anonymous {
            true => None,
            false => Some(self.required("connectionUsername")?),
        };
        let password = match anonymous {
            true => String::new(),
            false => self.required("connectionPassword")?,
        };
        let key = self.text("passwordCodec").and_then(|codec| key_of(&codec));
        let key = key.as_deref().unwrap_or(masked::DEFAULT_KEY);
        let password = match masked::enclosed(&password) {
            Some(text) => match masked::unmask(text, key) {
                Ok(password) => password,
                Err(error) => {
                    let message = format!("connectionPassword cannot be unmasked: {error}");
                    let (line, column) = (self.written.line, self.written.column);
                    self.errors.push(FileError::at(line, column, message));
                    return None;
                }
            },
            None => password,
        };
        let expand = self.flag("expandRoles");
        let text = |name| self.text(name).filter(|text| !text.is_empty());
        let mut servers = LdapServer::list(&urls, &protocol).into_iter();
        let LdapServer { url, root } = servers.next()?;
        Some(LdapLogin {
            url,
            root,
            fallbacks: servers.collect(),
            user,
            password,
            user_base: text("userBase").unwrap_or_default(),
            user_filter: text("userSearchMatching"),
            user_subtree: self.flag("userSearchSubtree"),
            user_role_name: text("userRoleName"),
            role_base: text("roleBase").unwrap_or_default(),
            role_name: text("roleName"),
            role_filter: text("roleSearchMatching"),
            role_subtree: self.flag("roleSearchSubtree"),
            expand_filter: text("expandRolesMatching").filter(|_| expand),
            authenticates: text("authenticateUser")
                .is_none_or(|it| it.eq_ignore_ascii_case("true")),
            ignores_referral_result: self.flag("ignorePartialResultException"),
            connection_timeout: self.millis("connectionTimeout"),
            read_timeout: self.millis("readTimeout"),
        })
    }
}
