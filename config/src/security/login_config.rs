// SPDX-License-Identifier: Apache-2.0
//! `login.config`: the login modules of each security domain, their order and their control flags.
//!
//! The grammar is that of `javax.security.auth.login.Configuration`; the modules are those of Artemis's security
//! chapter.

use std::sync::Arc;

use crate::broker_properties::{self, BrokerProperties};
use crate::error::{ConfigError, Level};
use crate::file_error::FileError;
use crate::nearest::nearest;
pub use crate::security::ldap_servers::LdapServer;
use crate::security::login_chain::{Chain, Link, Module};
use crate::security::login_grammar::{self, WrittenModule, WrittenRealm};
pub use crate::security::login_modules::{
    ExternalCertificateLogin, GuestLogin, LdapLogin, LoginModule, PropertiesLogin,
};
use crate::security::login_modules::{PACKAGE, PRINCIPAL_CONVERSION, Unusable};
use crate::security::login_notes;

/// The domain that JAAS uses in the place of one that is not defined.
const FALLBACK: &str = "other";

/// A parsed `login.config`. Modules are resolved only in [`Self::realm`], so an unused domain may name modules that
/// Hind lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginConfig {
    written: Vec<WrittenRealm>,
}

/// A resolved security domain: its login modules in order. Never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Realm {
    pub name: String,
    pub entries: Vec<RealmEntry>,
}

/// A login module of a [`Realm`], with its control flag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RealmEntry {
    pub module: LoginModule,
    pub flag: ControlFlag,
    /// Line of the module's class in `login.config`.
    pub line: u32,
}

/// What a module's answer decides (JAAS `AppConfigurationEntry.LoginModuleControlFlag`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ControlFlag {
    /// Must succeed; the others are asked either way.
    Required,
    /// Must succeed; a failure ends the login at once.
    Requisite,
    /// A success ends the login at once, unless a required module failed before; a failure decides nothing.
    Sufficient,
    /// Decides nothing unless no module is required or requisite.
    Optional,
}

impl LoginConfig {
    /// Reads the text. `${name}` in a value is looked up with `variable`, as Java does with its system properties.
    /// A fault in the grammar ends the reading, for what follows it cannot be told apart.
    pub fn parse(
        text: &str,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, Vec<FileError>> {
        login_grammar::read(text, variable).map(|written| Self { written })
    }

    /// The domains that broker properties define (`jaasConfigs`), each with the file where it begins. They rule over those
    /// of the same names in `login.config`.
    ///
    /// # Errors
    /// Everything that is no part of a domain, with its place: what it was meant to demand of a login would be lost.
    pub fn of_properties(
        all: &[BrokerProperties],
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Vec<(Arc<str>, Self)>, Vec<ConfigError>> {
        let domains = broker_properties::domains(all, variable)?.into_iter();
        let alone = |realm| Self {
            written: vec![realm],
        };
        Ok(domains.map(|(file, realm)| (file, alone(realm))).collect())
    }

    pub fn realm_names(&self) -> impl Iterator<Item = &str> {
        self.written.iter().map(|realm| realm.name.as_str())
    }

    /// The domain of that name, or else the fallback, unless the name looks like a misspelling of another.
    pub(crate) fn domain(&self, name: &str) -> Option<&WrittenRealm> {
        let find = |name: &str| self.written.iter().find(|realm| realm.name == name);
        find(name)
            .or_else(|| find(FALLBACK).filter(|_| nearest(name, self.realm_names()).is_none()))
    }

    /// The modules and options of a domain that are accepted but have no effect.
    pub fn notes(&self, name: &str) -> Vec<(Level, FileError)> {
        let Some(domain) = self.domain(name) else {
            return Vec::new();
        };
        let (mut warnings, mut notes) = (Vec::new(), Vec::new());
        if domain.name != name {
            let message =
                format!("security domain '{name}' is not defined here; '{FALLBACK}' applies");
            warnings.push(FileError::at(1, 1, message));
        }
        let is_usable = self.chain(name).is_ok();
        let (asked, unreachable) = split_asked(domain);
        for written in unreachable {
            let message = format!(
                "this module is never asked: the sufficient {PRINCIPAL_CONVERSION} before it always succeeds"
            );
            warnings.push(FileError::at(written.line, written.column, message));
        }
        for written in asked {
            let fault = |message| FileError::at(written.line, written.column, message);
            match Module::resolve(written, &mut warnings) {
                Ok(module) => notes.extend(login_notes::notes(written, &module)),
                Err(Unusable::Inert(level, note)) => notes.push((level, fault(note.to_owned()))),
                Err(Unusable::Missing(problem)) if is_usable => warnings.push(fault(format!(
                    "{problem}; it is skipped, so it admits no client and grants no role"
                ))),
                Err(_) => {}
            }
        }
        notes.extend(warnings.into_iter().map(|it| (Level::Warn, it)));
        notes.sort_by_key(|(_, note)| (note.line, note.column));
        notes
    }

    /// The modules of a domain, or all its faults.
    ///
    /// A module that Hind lacks is skipped if its failure would decide nothing (`sufficient`, `optional`) and another
    /// module identifies users. A module that is no [`LoginModule`] counts as lacking.
    pub fn realm(&self, name: &str) -> Result<Realm, Vec<FileError>> {
        let chain = self.resolve(name, Module::resolve_basic)?;
        Ok(Realm::clone(&chain))
    }

    /// As [`Self::realm`], with every kind of module.
    #[doc(hidden)]
    pub fn chain(&self, name: &str) -> Result<Chain, Vec<FileError>> {
        self.resolve(name, Module::resolve)
    }

    fn resolve(
        &self,
        name: &str,
        resolve: fn(&WrittenModule, &mut Vec<FileError>) -> Result<Module, Unusable>,
    ) -> Result<Chain, Vec<FileError>> {
        let Some(written) = self.domain(name) else {
            let known: Vec<&str> = self.realm_names().collect();
            let message = format!(
                "security domain '{name}' is not defined here; defined: {}",
                if known.is_empty() {
                    "none".to_owned()
                } else {
                    known.join(", ")
                }
            );
            return Err(vec![FileError::at(1, 1, message)]);
        };
        let (mut entries, mut errors, mut skipped) = (Vec::new(), Vec::new(), Vec::new());
        for module in split_asked(written).0 {
            match resolve(module, &mut Vec::new()) {
                Ok(resolved) => entries.push(Link {
                    module: resolved,
                    flag: module.flag,
                    line: module.line,
                }),
                Err(Unusable::Inert(..)) => {}
                Err(Unusable::Missing(problem)) => match module.flag {
                    ControlFlag::Sufficient | ControlFlag::Optional => {
                        skipped.push(refusal(module, &problem))
                    }
                    ControlFlag::Required | ControlFlag::Requisite => {
                        errors.push(refusal(module, &problem))
                    }
                },
                Err(Unusable::Faults(faults)) => errors.extend(faults),
            }
        }
        if errors.is_empty() && entries.iter().all(|entry| entry.module.is_guest()) {
            errors = skipped;
        }
        if errors.is_empty() && entries.is_empty() {
            let message =
                format!("security domain '{name}' has no module that could admit a client");
            errors.push(FileError::at(1, 1, message));
        }
        if !errors.is_empty() {
            return Err(errors);
        }
        Ok(Chain::new(name.to_owned(), entries))
    }
}

/// The modules that a login can reach, and those behind a `sufficient` one that always succeeds.
fn split_asked(domain: &WrittenRealm) -> (&[WrittenModule], &[WrittenModule]) {
    let is_last = |it: &WrittenModule| {
        it.flag == ControlFlag::Sufficient
            && it.class.strip_prefix(PACKAGE) == Some(PRINCIPAL_CONVERSION)
    };
    let last = domain.modules.iter().position(is_last);
    domain
        .modules
        .split_at(last.map_or(domain.modules.len(), |it| it + 1))
}

fn refusal(module: &WrittenModule, problem: &str) -> FileError {
    let message =
        format!("{problem}; refusing to start because logins would not be checked as written");
    FileError::at(module.line, module.column, message)
}

impl Realm {
    /// The pairs of files that this realm asks, whatever they say of a user.
    pub fn files(&self) -> impl Iterator<Item = &PropertiesLogin> {
        self.entries.iter().filter_map(|entry| match &entry.module {
            LoginModule::Properties(files) | LoginModule::TextFileCertificate(files) => Some(files),
            _ => None,
        })
    }

    /// The pairs of files with passwords that this realm asks.
    pub fn properties_logins(&self) -> impl Iterator<Item = &PropertiesLogin> {
        self.entries.iter().filter_map(|entry| match &entry.module {
            LoginModule::Properties(properties) => Some(properties),
            _ => None,
        })
    }

    /// The pairs of files whose users log in by SCRAM.
    pub fn scram_logins(&self) -> impl Iterator<Item = &PropertiesLogin> {
        self.entries.iter().filter_map(|entry| match &entry.module {
            LoginModule::Scram(files) => Some(files),
            _ => None,
        })
    }

    /// Whether one of its modules connects to an LDAP directory over TLS.
    pub fn uses_ldaps(&self) -> bool {
        self.entries.iter().any(|entry| match &entry.module {
            LoginModule::Ldap(ldap) => ldap.servers().iter().any(LdapServer::uses_tls),
            _ => false,
        })
    }

    /// Whether a client without any credentials may get in.
    pub fn admits_guests(&self) -> bool {
        self.entries
            .iter()
            .any(|entry| matches!(entry.module, LoginModule::Guest(_)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As Artemis's `create --allow-anonymous` writes it.
    const CREATED: &str = r#"/*
 * licence
 */
activemq {
   org.apache.activemq.artemis.spi.core.security.jaas.PropertiesLoginModule sufficient
       debug=false
       reload=true
       org.apache.activemq.jaas.properties.user="artemis-users.properties"
       org.apache.activemq.jaas.properties.role="artemis-roles.properties";

   // guests
   org.apache.activemq.artemis.spi.core.security.jaas.GuestLoginModule sufficient
       debug=false
       org.apache.activemq.jaas.guest.user="a"
       org.apache.activemq.jaas.guest.role="amq";
};"#;

    fn nothing(_: &str) -> Option<String> {
        None
    }

    fn realm(text: &str) -> Result<Realm, Vec<FileError>> {
        LoginConfig::parse(text, &nothing)?.realm("activemq")
    }

    /// The faults of a realm with one line per module, as `line:column`.
    fn faults(text: &str) -> Vec<String> {
        realm(text)
            .expect_err("faults")
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    #[test]
    fn what_create_writes_is_understood() {
        let realm = realm(CREATED).expect("valid");
        let properties = LoginModule::Properties(PropertiesLogin {
            users_file: "artemis-users.properties".into(),
            roles_file: "artemis-roles.properties".into(),
            base_dir: None,
            reload: true,
            debug: false,
        });
        let guest = LoginModule::Guest(GuestLogin {
            user: "a".into(),
            roles: vec!["amq".into()],
            credentials_invalidate: false,
            debug: false,
        });
        let sufficient = ControlFlag::Sufficient;
        assert_eq!(
            realm.entries[0],
            RealmEntry {
                module: properties,
                flag: sufficient,
                line: 5
            }
        );
        assert_eq!(
            realm.entries[1],
            RealmEntry {
                module: guest,
                flag: sufficient,
                line: 12
            }
        );
        assert!(realm.admits_guests());
    }

    #[test]
    fn a_module_that_is_not_built_refuses_only_the_domain_that_uses_it() {
        let text = CREATED.to_owned()
            + "\ninvm {\n  org.apache.activemq.artemis.spi.core.security.jaas.InVMLoginModule required\n  x=y;\n};\n";
        let config = LoginConfig::parse(&text, &nothing).expect("grammar");
        assert!(config.realm("activemq").is_ok());
        let errors = config.realm("invm").expect_err("not built");
        assert_eq!((errors[0].line, errors[0].column), (18, 3));
        assert!(
            errors[0]
                .message
                .contains("InVMLoginModule is not supported yet; refusing to start")
        );
    }

    /// A domain with these lines, in which `@` stands for the package of Artemis's modules.
    fn domain(lines: &str) -> String {
        let lines = lines.replace('@', "org.apache.activemq.artemis.spi.core.security.jaas.");
        format!("activemq {{\n{lines}\n}};")
    }

    fn warnings(text: &str) -> Vec<String> {
        let notes = LoginConfig::parse(text, &nothing)
            .expect("grammar")
            .notes("activemq");
        let warnings = notes.iter().filter(|(level, _)| *level == Level::Warn);
        warnings.map(|(_, note)| note.to_string()).collect()
    }

    #[test]
    fn what_artemis_ignores_or_can_do_without_is_a_warning() {
        let rows = [
            (
                "relaod=true;",
                "3:1: unknown option relaod of PropertiesLoginModule is ignored; did you mean reload?",
            ),
            (
                "reload=yes;",
                "3:1: reload: 'yes' is neither true nor false; false applies",
            ),
            (
                ";@AuditLoginModule required;",
                "3:2: AuditLoginModule has no effect",
            ),
            (
                ";@InVMLoginModule optional;",
                "3:2: login module InVMLoginModule is not supported yet; it is skipped",
            ),
            (
                ";org.example.Sso sufficient a=b;",
                "3:2: login module org.example.Sso is a Java class",
            ),
        ];
        for (lines, expected) in rows {
            let text = domain(&format!("@PropertiesLoginModule sufficient\n{lines}"));
            assert_eq!(realm(&text).expect(lines).entries.len(), 1);
            let found = warnings(&text);
            assert!(
                matches!(&found[..], [one] if one.starts_with(expected)),
                "{found:?}"
            );
        }
    }

    #[test]
    fn principal_conversion_is_accepted_and_ends_the_domain_if_it_is_sufficient() {
        for flag in ["required", "requisite", "optional", "sufficient"] {
            let text = domain(&format!(
                "@PropertiesLoginModule optional;\n@PrincipalConversionLoginModule {flag} principalClassList=\"a.B,c.D\";\n\
                 @GuestLoginModule optional;"
            ));
            let (realm, found) = (realm(&text).expect(flag), warnings(&text));
            assert_eq!(realm.properties_logins().count(), 1);
            assert_eq!(realm.admits_guests(), flag != "sufficient");
            assert_eq!(found.len(), usize::from(flag == "sufficient"), "{found:?}");
            assert!(
                found
                    .iter()
                    .all(|it| it.starts_with("4:1: this module is never asked"))
            );
        }
    }

    #[test]
    fn what_would_admit_other_clients_than_written_is_refused() {
        let ldap = "@LDAPLoginModule required connectionURL=\"ldap://a\" authentication=none";
        let rows = [
            (
                "@PropertiesLoginModul sufficient; @GuestLoginModule optional;",
                "jaas.PropertiesLoginModule?",
            ),
            (
                "org.example.Otp required; @PropertiesLoginModule required;",
                "refusing to start",
            ),
            (
                "org.example.Sso sufficient; @GuestLoginModule sufficient;",
                "refusing to start",
            ),
            (
                "@GuestLoginModule required credentialInvalidate=true;",
                "did you mean credentialsInvalidate?",
            ),
            (
                "@GuestLoginModule required credentialsInvalidate=yes;",
                "neither true nor false",
            ),
            (
                &format!("{ldap} connectionProtocl=ssl;"),
                "did you mean connectionProtocol?",
            ),
            (
                &format!("{ldap} java.naming.security.protocol=ssl;"),
                "would not be secured",
            ),
            (
                "@AuditLoginModule optional;",
                "has no module that could admit a client",
            ),
            (
                "@PrincipalConversionLoginModule required;",
                "has no module that could admit a client",
            ),
            (
                "org.example.Sso optional; @PrincipalConversionLoginModule required;",
                "org.example.Sso is a Java class",
            ),
            ("", "has no module that could admit a client"),
        ];
        for (lines, expected) in rows {
            let found = faults(&domain(lines));
            assert!(
                matches!(&found[..], [one] if one.contains(expected)),
                "{found:?}"
            );
        }
    }

    #[test]
    fn the_password_of_a_directory_is_unmasked_with_the_key_of_its_codec() {
        let masked = crate::security::masked::mask("secret", "own key").expect("masked");
        let text = domain(&format!(
            "@LDAPLoginModule required connectionURL=\"ldap://a\" connectionUsername=u connectionPassword=\"ENC({masked})\" \
             passwordCodec=\"org.apache.activemq.artemis.utils.DefaultSensitiveStringCodec;key=own key\";"
        ));
        let entries = realm(&text).expect("valid").entries;
        assert!(matches!(&entries[0].module, LoginModule::Ldap(ldap) if ldap.password == "secret"));
        assert!(
            faults(&text.replace("DefaultSensitive", "Own"))[0]
                .contains("cannot be read with this codec")
        );
    }

    #[test]
    fn an_error_does_not_hide_a_warning() {
        let text = domain("@GuestLoginModule required\ncolour=red\ncredentialsInvalidate=ture;");
        assert!(faults(&text)[0].starts_with("4:1: "));
        assert!(warnings(&text)[0].starts_with("3:1: "));
    }

    #[test]
    fn any_line_end_and_an_adjoining_comment_read_the_same() {
        let text = CREATED.replace("reload=true", "reload=true// each login") + "unused {};";
        for end in ["\n", "\r\n", "\r"] {
            assert_eq!(realm(&text.replace('\n', end)), realm(CREATED), "{end:?}");
        }
    }

    #[test]
    fn the_domain_other_stands_in_unless_the_name_is_misspelt() {
        let other = CREATED.replace("activemq {", "other {");
        assert_eq!(realm(&other), realm(CREATED));
        assert!(warnings(&other)[0].ends_with("'other' applies"));
        assert!(faults(&(other + "activemg {};"))[0].contains("is not defined here"));
    }

    #[test]
    fn faults_of_the_grammar_name_what_was_expected() {
        let rows = [
            (
                "activemq {\n  x.Y suficient;\n};",
                "2:7: 'suficient' is not a control flag",
            ),
            (
                "activemq {\n  x.Y sufficient\n};",
                "3:1: an option or ';' is expected, found '}'",
            ),
            (
                "activemq {\n  x.Y required a=;\n};",
                "2:18: the option's value is expected, found ';'",
            ),
            (
                "activemq { x.Y required; }",
                "1:27: ';' is expected, found the end of the file",
            ),
            (
                "activemq { x.Y required a=\"b; };",
                "1:27: a string without its closing quote",
            ),
            (
                "activemq { /* x.Y required; };",
                "1:12: unterminated comment",
            ),
            (
                "activemq { x.Y required a=${b}; };",
                "1:27: '${b}' is not defined",
            ),
        ];
        for (text, expected) in rows {
            let found = faults(text);
            assert!(
                found[0].starts_with(expected),
                "{text:?} gave {found:?}, not {expected}"
            );
        }
    }

    #[test]
    fn a_missing_or_doubled_domain_is_named() {
        assert!(
            faults("another { x.Y required; };")[0]
                .contains("'activemq' is not defined here; defined: another")
        );
        assert!(
            faults("a { x.Y required; };\na { x.Y required; };")[0]
                .starts_with("2:1: security domain 'a'")
        );
    }

    #[test]
    fn variables_are_replaced_and_flags_are_read_without_case() {
        let text = CREATED
            .replace("\"artemis-users", "\"${artemis.instance}${/}artemis-users")
            .replace("sufficient", "REQUIRED");
        let variables = |name: &str| (name == "artemis.instance").then(|| "/i".to_owned());
        let realm = LoginConfig::parse(&text, &variables)
            .and_then(|config| config.realm("activemq"))
            .expect("valid");
        let users = &realm.properties_logins().next().expect("one").users_file;
        assert_eq!(users, "/i/artemis-users.properties");
        assert_eq!(realm.entries[0].flag, ControlFlag::Required);
    }
}
