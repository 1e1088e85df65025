// SPDX-License-Identifier: Apache-2.0
//! Options of login modules that are accepted but have no effect. `check config` and the start report each of them.

use crate::error::Level;
use crate::file_error::FileError;
use crate::security::login_chain::Module;
use crate::security::login_config::{LdapLogin, LdapServer, LoginModule};
use crate::security::login_grammar::{WrittenModule, WrittenOption};
use crate::security::login_modules::PACKAGE;

/// One note for each option of the module whose value Hind does not follow. Those that affect security are warnings.
pub(crate) fn notes(written: &WrittenModule, module: &Module) -> Vec<(Level, FileError)> {
    let note = |option: &WrittenOption| {
        let (level, reason) = reason(option, module)?;
        let message = format!("{} has no effect: {reason}", option.name);
        Some((level, FileError::at(option.line, option.column, message)))
    };
    written.options.iter().filter_map(note).collect()
}

fn reason(option: &WrittenOption, module: &Module) -> Option<(Level, &'static str)> {
    let is_true = option.value.eq_ignore_ascii_case("true");
    Some(match (option.name.as_str(), module) {
        ("debug", _) if is_true => (
            Level::Info,
            "login modules write no debug output; the audit log records logins",
        ),
        ("reload", Module::Basic(LoginModule::Guest(_))) if is_true => {
            (Level::Info, "GuestLoginModule reads no files")
        }
        ("decrypt", _) if is_true => (
            Level::Info,
            "Artemis does not decrypt the users file either",
        ),
        ("normalise", _) if !is_true => (
            Level::Warn,
            "subjects always match regardless of spaces around separators and the case of keywords",
        ),
        ("tlsVersion", Module::Oidc(_)) if !["TLS", "TLSv1.3"].contains(&&*option.value) => (
            Level::Info,
            "TLS 1.3 is used if the provider has it, and otherwise TLS 1.2",
        ),
        ("userPrincipalClass" | "rolePrincipalClass", Module::Oidc(_))
            if !option.value.starts_with(PACKAGE) =>
        {
            (
                Level::Info,
                "users and roles are names, and Hind loads no Java classes (manual: Replacing plugins, guides/plugins.md)",
            )
        }
        (name, Module::Basic(LoginModule::Ldap(ldap))) => {
            return ldap_reason(name, &option.value, ldap);
        }
        _ => return None,
    })
}

fn ldap_reason(name: &str, value: &str, ldap: &LdapLogin) -> Option<(Level, &'static str)> {
    let is_true = value.eq_ignore_ascii_case("true");
    Some(match name {
        _ if value.is_empty() => return None,
        "initialContextFactory" if value != "com.sun.jndi.ldap.LdapCtxFactory" => (
            Level::Warn,
            "Hind loads no Java classes. If this one sets up TLS or credentials, use an ldaps:// URL and \
             connectionUsername instead (manual: Replacing plugins, guides/plugins.md)",
        ),
        "connectionProtocol" if !ldap.servers().iter().all(LdapServer::uses_tls) => (
            Level::Warn,
            "only the value ssl selects TLS, so passwords go to ldap:// servers unencrypted. Use ssl or an ldaps:// URL",
        ),
        "connectionUsername" | "connectionPassword" if ldap.user.is_none() => (
            Level::Warn,
            "with authentication=none the directory is searched anonymously. Set authentication=simple to bind",
        ),
        "expandRoles" if is_true && ldap.expand_filter.is_none() => (
            Level::Warn,
            "nested groups give no roles until expandRolesMatching is set",
        ),
        "ignorePartialResultException" if !is_true => (
            Level::Warn,
            "references to other servers among search results are always skipped, and do not fail the login",
        ),
        "connectionTimeout" | "readTimeout" if value.parse().is_ok_and(|it: i64| it <= 0) => (
            Level::Info,
            "the wait cannot be unlimited, and ends after 10 s. Set a positive number of milliseconds",
        ),
        "referral" if !value.eq_ignore_ascii_case("ignore") => (
            Level::Warn,
            "referrals are not followed, so users and roles on other servers are not found",
        ),
        "saslLoginConfigScope" => (Level::Info, "it applies only to authentication=GSSAPI"),
        "noCacheExceptions" => (Level::Info, "failed logins are never cached"),
        "connectionPool" | "com.sun.jndi.ldap.connect.pool" if is_true => (
            Level::Info,
            "each login that is not cached opens its own connection",
        ),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::login_config::LoginConfig;

    const LDAP: &str = "LDAPLoginModule required connectionURL=\"ldap://a\" connectionUsername=u connectionPassword=p";
    const CERTIFICATE: &str = "TextFileCertificateLoginModule required \
        org.apache.activemq.jaas.textfiledn.user=u org.apache.activemq.jaas.textfiledn.role=r";

    /// The level of each note, and the option that it names.
    fn noted(module: &str, options: &str) -> Vec<(Level, String)> {
        let text = format!(
            "d {{ org.apache.activemq.artemis.spi.core.security.jaas.{module} {options}; }};"
        );
        let config = LoginConfig::parse(&text, &|_| None).expect("grammar");
        config.realm("d").expect("accepted");
        let option = |note: &FileError| note.message.split(' ').next().map(str::to_owned);
        let notes = config.notes("d").into_iter();
        notes
            .map(|(level, note)| (level, option(&note).expect("a word")))
            .collect()
    }

    #[test]
    fn an_option_without_effect_is_noted_and_one_about_security_is_a_warning() {
        let rows = [
            ("GuestLoginModule required", "debug=true", Level::Info),
            ("GuestLoginModule required", "reload=true", Level::Info),
            (CERTIFICATE, "normalise=false", Level::Warn),
            (LDAP, "initialContextFactory=org.example.Tls", Level::Warn),
            (LDAP, "connectionProtocol=starttls", Level::Warn),
            (LDAP, "expandRoles=true", Level::Warn),
            (LDAP, "referral=follow", Level::Warn),
            (LDAP, "ignorePartialResultException=false", Level::Warn),
            (LDAP, "readTimeout=\"0\"", Level::Info),
            (
                LDAP,
                "noCacheExceptions=java.net.ConnectException",
                Level::Info,
            ),
            (LDAP, "connectionPool=true", Level::Info),
            (LDAP, "com.sun.jndi.ldap.connect.pool=true", Level::Info),
        ];
        for (module, option, level) in rows {
            let (name, _) = option.split_once('=').expect("an option");
            assert_eq!(noted(module, option), [(level, name.to_owned())]);
        }
        let unused = ["connectionUsername", "connectionPassword"];
        let unused = unused.map(|name| (Level::Warn, name.to_owned()));
        assert_eq!(noted(LDAP, "authentication=none"), unused);
    }

    #[test]
    fn a_value_that_hind_follows_is_not_noted() {
        let ldap = "debug=false initialContextFactory=com.sun.jndi.ldap.LdapCtxFactory connectionProtocol=ssl \
            authentication=simple expandRoles=true expandRolesMatching=\"(member={0})\" \
            ignorePartialResultException=true readTimeout=\"500\" connectionPool=false";
        assert_eq!(noted(LDAP, ldap), []);
        assert_eq!(noted(LDAP, "connectionProtocol=\"\""), []);
        assert_eq!(noted(CERTIFICATE, "normalise=true reload=true"), []);
    }
}
