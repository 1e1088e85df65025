// SPDX-License-Identifier: Apache-2.0
//! The Kerberos identity of an acceptor: an entry of `login.config` with the JDK's `Krb5LoginModule`, and `krb5.conf`.

use std::path::PathBuf;
use std::time::Duration;

use crate::file_error::FileError;
use crate::security::login_config::LoginConfig;
use crate::security::login_modules::Options;

const JDK_MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";
const DEFAULT_SCOPE: &str = "amqp-sasl-gssapi";
const DEFAULT_SKEW: Duration = Duration::from_secs(300);
const SKEW_MAX: Duration = Duration::from_secs(24 * 3600);

/// The entry of `login.config` for an acceptor with this `saslMechanisms` and `saslLoginConfigScope`; `None` without GSSAPI.
/// If the acceptor has SCRAM too, the scope is SCRAM's.
pub fn scope<'a>(mechanisms: Option<&str>, scope: Option<&'a str>) -> Option<&'a str> {
    let mechanisms = mechanisms.filter(|it| it.contains("GSSAPI"))?;
    let scope = scope.filter(|_| !mechanisms.contains("SCRAM"));
    Some(scope.unwrap_or(DEFAULT_SCOPE))
}

/// The service for which clients bring tickets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KerberosService {
    /// The name of its entry in `login.config`.
    pub scope: String,
    /// With its realm, if that is known. `None` (`*`): every principal in the keytab.
    pub principal: Option<String>,
    pub keytab: PathBuf,
    /// How far the clocks of clients, KDC and broker may differ.
    pub clock_skew: Duration,
    /// `outliveTicket`: a connection stays open after its ticket has expired.
    pub outlives_ticket: bool,
}

/// What a service takes from the section `[libdefaults]` of `krb5.conf`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Defaults {
    realm: Option<String>,
    keytab: Option<String>,
    clock_skew: Option<Duration>,
}

impl Defaults {
    /// Reads `krb5.conf`, without the files that it includes. The first value of a name counts.
    pub fn parse(text: &str, warnings: &mut Vec<FileError>) -> Self {
        let (mut defaults, mut section, mut depth) = (Self::default(), "", 0usize);
        for (line, number) in text.lines().map(str::trim).zip(1..) {
            if line.starts_with(['#', ';']) {
                continue;
            }
            if line.starts_with('[') {
                (section, depth) = (line, 0);
            }
            depth = (depth + usize::from(line.ends_with('{')))
                .saturating_sub(line.starts_with('}').into());
            let Some((name, value)) = line
                .split_once('=')
                .filter(|_| (section, depth) == ("[libdefaults]", 0))
            else {
                continue;
            };
            let value = value.trim().trim_matches('"');
            match name.trim() {
                "default_realm" => defaults.realm = defaults.realm.or(Some(value.to_owned())),
                "default_keytab_name" => {
                    defaults.keytab = defaults.keytab.or(Some(value.to_owned()))
                }
                "clockskew" if defaults.clock_skew.is_none() => {
                    let skew = value
                        .parse()
                        .ok()
                        .map(Duration::from_secs)
                        .filter(|it| *it <= SKEW_MAX);
                    if skew.is_none() {
                        let message =
                            "clockskew is not a number of seconds up to 86400; 300 applies";
                        warnings.push(FileError::at(number, 1, message.to_owned()));
                    }
                    defaults.clock_skew = skew.or(Some(DEFAULT_SKEW));
                }
                _ => {}
            }
        }
        defaults
    }
}

impl LoginConfig {
    /// The service of the entry `scope`. `home` is the user's home directory, the last place for a keytab.
    ///
    /// # Errors
    /// The entry is missing, or names no principal with a keytab.
    #[doc(hidden)]
    pub fn kerberos_service(
        &self,
        scope: &str,
        defaults: &Defaults,
        home: &str,
        warnings: &mut Vec<FileError>,
    ) -> Result<KerberosService, FileError> {
        let modules = self.domain(scope).map_or(&[][..], |it| &it.modules);
        let Some(written) = modules.iter().find(|it| it.class == JDK_MODULE) else {
            let message = format!("there is no entry '{scope}' with {JDK_MODULE}");
            return Err(FileError::at(1, 1, message));
        };
        let mut options = Options::new(written, warnings);
        // All but four concern an initiator, or the JDK's prompts.
        options.only(&[
            "principal",
            "useKeyTab",
            "keyTab",
            "outliveTicket",
            "isInitiator",
            "storeKey",
            "debug",
            "doNotPrompt",
            "refreshKrb5Config",
            "useTicketCache",
            "ticketCache",
            "renewTGT",
        ]);
        let principal = options
            .text("principal")
            .filter(|_| options.flag("useKeyTab"));
        let Some(principal) = principal else {
            let message =
                format!("the entry '{scope}' needs the options principal and useKeyTab=true");
            return Err(FileError::at(written.line, written.column, message));
        };
        let keytab = options.text("keyTab").or_else(|| defaults.keytab.clone());
        let keytab = keytab.unwrap_or_else(|| format!("{home}/krb5.keytab"));
        let mut paths = ["FILE:", "file:", "WRFILE:"]
            .into_iter()
            .filter_map(|it| keytab.strip_prefix(it));
        Ok(KerberosService {
            scope: scope.to_owned(),
            principal: match &defaults.realm {
                _ if principal == "*" => None,
                Some(realm) if !principal.contains('@') => Some(format!("{principal}@{realm}")),
                _ => Some(principal),
            },
            keytab: paths.next().unwrap_or(&keytab).into(),
            clock_skew: defaults.clock_skew.unwrap_or(DEFAULT_SKEW),
            outlives_ticket: options.flag("outliveTicket"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KRB5_CONF: &str = "[realms]\n A = {\n  default_realm = WRONG\n }\n[libdefaults]\n # clockskew = 1\n B = {\n  clockskew = 2\n }\n \
        default_realm = EXAMPLE.ORG\n clockskew=60\n clockskew = 3\n default_keytab_name = FILE:/etc/k\n";

    fn service(options: &str, krb5_conf: &str) -> Result<(Option<String>, PathBuf, u64), String> {
        let text = format!(
            "{DEFAULT_SCOPE} {{ {JDK_MODULE} required isInitiator=false storeKey=true {options}; }};"
        );
        let (config, mut warnings) = (
            LoginConfig::parse(&text, &|_| None).expect("grammar"),
            Vec::new(),
        );
        let defaults = Defaults::parse(krb5_conf, &mut warnings);
        let found = config.kerberos_service(DEFAULT_SCOPE, &defaults, "/srv/a", &mut warnings);
        let found = warnings.pop().map_or(found, Err).map_err(|it| it.message)?;
        Ok((found.principal, found.keytab, found.clock_skew.as_secs()))
    }

    #[test]
    fn what_the_entry_lacks_comes_from_krb5_conf_and_then_from_the_defaults() {
        let rows = [
            (
                "principal=\"amqp/h\"",
                KRB5_CONF,
                Some("amqp/h@EXAMPLE.ORG"),
                "/etc/k",
                60,
            ),
            (
                "principal=\"amqp/h\"",
                "",
                Some("amqp/h"),
                "/srv/a/krb5.keytab",
                300,
            ),
            (
                "principal=\"a@B\" keyTab=\"file:/k\"",
                KRB5_CONF,
                Some("a@B"),
                "/k",
                60,
            ),
            ("principal=\"*\" keyTab=k", KRB5_CONF, None, "k", 60),
        ];
        for (options, krb5_conf, principal, keytab, skew) in rows {
            let expected = (principal.map(str::to_owned), keytab.into(), skew);
            assert_eq!(
                service(&format!("useKeyTab=true {options}"), krb5_conf),
                Ok(expected)
            );
        }
    }

    #[test]
    fn a_missing_or_misspelt_option_is_named() {
        let rows = [
            ("useKeyTab=true", "", "needs the options principal"),
            ("principal=a", "", "useKeyTab=true"),
            (
                "principal=a useKeyTab=true keytab=k",
                "",
                "did you mean keyTab?",
            ),
            (
                "principal=a useKeyTab=true",
                "[libdefaults]\nclockskew = 5m",
                "300 applies",
            ),
        ];
        for (options, krb5_conf, expected) in rows {
            let found = service(options, krb5_conf).expect_err(options);
            assert!(found.contains(expected), "{found}");
        }
    }

    #[test]
    fn the_scope_is_that_of_gssapi_unless_scram_has_it() {
        assert_eq!(scope(Some("PLAIN"), Some("own")), None);
        assert_eq!(scope(Some("GSSAPI"), None), Some(DEFAULT_SCOPE));
        assert_eq!(scope(Some("GSSAPI,PLAIN"), Some("own")), Some("own"));
        assert_eq!(
            scope(Some("GSSAPI,SCRAM-SHA-256"), Some("own")),
            Some(DEFAULT_SCOPE)
        );
    }
}
