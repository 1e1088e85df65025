// SPDX-License-Identifier: Apache-2.0
//! The TLS parameters in the URI of an acceptor or connector (manual, chapter Configuring the Transport).

use std::fmt;
use std::time::Duration;

use hind_model::protocol::options::{self, BadOption, truth};
use regex::Regex;

/// An unmasked password, hidden in `Debug` output.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a password.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    pub(crate) fn text(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("****")
    }
}

/// A key store or trust store as configured.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StoreFile {
    /// The path as written; `None`: no store is configured.
    pub path: Option<String>,
    /// The store's password.
    pub password: Option<Secret>,
    /// The store's type. Only `PEMCFG`, a file that names other files, has an effect. Any other type is detected from
    /// the content, because keytool writes PKCS #12 where configurations still say `JKS`.
    pub kind: Option<String>,
}

/// Whether an acceptor requests a client certificate.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ClientAuth {
    /// No certificate is requested.
    #[default]
    None,
    /// A certificate is requested but optional (`wantClientAuth`).
    Wanted,
    /// A client without a certificate is refused (`needClientAuth`).
    Needed,
}

/// The side that the parameters configure; `sniHost` has a different meaning on each.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Side {
    Acceptor,
    Connector,
}

/// Where the status of a certificate comes from.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct OcspOptions {
    /// `ocspResponderURL`; `None`: the one that each certificate names.
    pub responder: Option<String>,
    /// `crcOptions` has `PREFER_CRLS`.
    pub prefers_lists: bool,
    /// `crcOptions` has `NO_FALLBACK`: only the preferred source counts.
    pub no_fallback: bool,
}

impl OcspOptions {
    /// Whether a responder may be asked at all.
    pub fn may_ask(&self) -> bool {
        !(self.prefers_lists && self.no_fallback)
    }
}

/// The TLS parameters of one acceptor or connector.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Options {
    side: Side,
    /// As in Artemis, set by either of `crcOptions` and `ocspResponderURL`.
    pub(crate) ocsp: Option<OcspOptions>,
    /// `keyStorePath`, `keyStorePassword`, `keyStoreType`.
    pub keys: StoreFile,
    /// `keyPassword`: what protects the key itself, if that is not the password of the store.
    pub key_password: Option<Secret>,
    /// `keyStoreAlias`: the key to present; `None`: the first whose signature scheme the peer supports.
    pub key_alias: Option<String>,
    /// `trustStorePath`, `trustStorePassword`, `trustStoreType`. Without one the system's authorities are trusted.
    pub trust: StoreFile,
    /// `trustAll`: any certificate is accepted.
    pub trust_all: bool,
    /// `crlPath`: a file that lists revoked certificates.
    pub crl_path: Option<String>,
    /// `crcOptions` has `ONLY_END_ENTITY`: issuers are not checked for revocation.
    pub only_end_entity: bool,
    /// `crcOptions` has `SOFT_FAIL`: a certificate is accepted even if neither a revocation list nor a responder gives its status.
    pub soft_fail: bool,
    /// `enabledCipherSuites`, by their Java names; empty: all supported ones.
    pub suites: Vec<String>,
    /// `enabledProtocols`, by their Java names; empty: all supported ones.
    pub versions: Vec<String>,
    /// `needClientAuth`, `wantClientAuth`.
    pub client_auth: ClientAuth,
    /// `verifyHost`: the peer's certificate must name the peer's host.
    pub verify_host: bool,
    /// `sniHost` of an acceptor: a regular expression for the names that clients may ask for, if they ask for one.
    pub sni_pattern: Option<String>,
    /// `sniHost` of a connector: the name to ask for; `None`: that of the host.
    pub sni_name: Option<String>,
    /// `sslAutoReload`: files that change are read again.
    pub auto_reload: bool,
    /// `sslHandshakeTimeout`; `None`: no timeout.
    pub handshake_timeout: Option<Duration>,
}

impl Options {
    /// The stores and the revocation list as they are written, for the log.
    #[doc(hidden)]
    pub fn files(&self) -> String {
        let paths = [&self.keys.path, &self.trust.path, &self.crl_path];
        match Vec::from_iter(paths.into_iter().filter_map(Option::as_deref))[..] {
            [] => "the system's trust store".to_owned(),
            ref paths => paths.join(" or "),
        }
    }

    /// The defaults of an acceptor.
    pub fn acceptor() -> Self {
        Self {
            side: Side::Acceptor,
            ocsp: None,
            keys: StoreFile::default(),
            key_password: None,
            key_alias: None,
            trust: StoreFile::default(),
            trust_all: false,
            crl_path: None,
            only_end_entity: false,
            soft_fail: false,
            suites: Vec::new(),
            versions: Vec::new(),
            client_auth: ClientAuth::None,
            verify_host: false,
            sni_pattern: None,
            sni_name: None,
            auto_reload: false,
            handshake_timeout: Some(Duration::from_secs(10)),
        }
    }

    /// The defaults of a connector.
    pub fn connector() -> Self {
        Self {
            side: Side::Connector,
            verify_host: true,
            ..Self::acceptor()
        }
    }

    /// Applies URI parameters, whose passwords must be unmasked. Parameters unrelated to TLS are ignored.
    ///
    /// # Errors
    /// The first invalid value, with its key.
    pub fn parse<'a>(
        mut self,
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, BadOption> {
        let mut system_trust = false;
        options::read(parameters, |key, value| {
            match key {
                "needClientAuth" if truth(value)? => self.client_auth = ClientAuth::Needed,
                "wantClientAuth" if truth(value)? && self.client_auth == ClientAuth::None => {
                    self.client_auth = ClientAuth::Wanted;
                }
                "sniHost" if self.side == Side::Acceptor => {
                    whole_name_pattern(value).ok_or("a regular expression")?;
                    self.sni_pattern = Some(value.to_owned());
                }
                "sniHost" => self.sni_name = Some(value.to_owned()),
                "useDefaultSslContext" => system_trust = truth(value)?,
                _ => self.set(key, value)?,
            }
            Ok(())
        })?;
        if system_trust {
            self.keys = StoreFile::default();
            self.trust = StoreFile::default();
        }
        Ok(self)
    }

    /// Whether a handshake accepts a certificate that no revocation list covers.
    pub(crate) fn admits_unlisted(&self) -> bool {
        self.soft_fail || self.ocsp.as_ref().is_some_and(OcspOptions::may_ask)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), &'static str> {
        let text = || Some(value.to_owned()).filter(|text| !text.is_empty());
        let secret = || Some(Secret::new(value));
        // Java's word for "no file".
        let path = || text().filter(|text| !text.eq_ignore_ascii_case("NONE"));
        match key {
            "keyStorePath" => self.keys.path = path(),
            "keyStorePassword" => self.keys.password = secret(),
            "keyStoreType" => self.keys.kind = text(),
            "keyPassword" => self.key_password = secret(),
            "keyStoreAlias" => self.key_alias = text(),
            "trustStorePath" => self.trust.path = path(),
            "trustStorePassword" => self.trust.password = secret(),
            "trustStoreType" => self.trust.kind = text(),
            "trustAll" => self.trust_all = truth(value)?,
            "crlPath" => self.crl_path = text(),
            "crcOptions" => {
                for word in list(value) {
                    let ocsp = self.ocsp.get_or_insert_default();
                    match word.as_str() {
                        "ONLY_END_ENTITY" => self.only_end_entity = true,
                        "SOFT_FAIL" => self.soft_fail = true,
                        "PREFER_CRLS" => ocsp.prefers_lists = true,
                        "NO_FALLBACK" => ocsp.no_fallback = true,
                        _ => return Err("ONLY_END_ENTITY, PREFER_CRLS, NO_FALLBACK, SOFT_FAIL"),
                    }
                }
            }
            "ocspResponderURL" if value.is_empty() => {}
            "ocspResponderURL" if !is_http_url(value) => return Err("an http or https URL"),
            "ocspResponderURL" => self.ocsp.get_or_insert_default().responder = text(),
            "enabledCipherSuites" => self.suites = list(value),
            "enabledProtocols" => self.versions = list(value),
            "verifyHost" => self.verify_host = truth(value)?,
            "sslAutoReload" => self.auto_reload = truth(value)?,
            "sslHandshakeTimeout" => {
                let seconds = value.parse().map_err(|_| "a number of seconds, or 0")?;
                self.handshake_timeout = (seconds > 0).then(|| Duration::from_secs(seconds));
            }
            _ => {}
        }
        Ok(())
    }
}

/// Whether the text is an `http` or `https` URL with a host, and is safe to log.
pub(crate) fn is_http_url(text: &str) -> bool {
    text.split_once("://").is_some_and(|(scheme, rest)| {
        ["http", "https"].contains(&scheme.to_ascii_lowercase().as_str())
            && rest.starts_with(|first| !"/:?#".contains(first))
            && rest.bytes().all(|it| it.is_ascii_graphic())
    })
}

fn list(value: &str) -> Vec<String> {
    let words = value.split(',').map(str::trim);
    words
        .filter(|word| !word.is_empty())
        .map(str::to_owned)
        .collect()
}

/// Compiles a case-insensitive pattern that must match a whole name; `None` if it is invalid.
pub(crate) fn whole_name_pattern(value: &str) -> Option<Regex> {
    Regex::new(&format!("(?i)^(?:{value})$")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verify_host_defaults_to_true_only_for_connectors() {
        let nothing = || std::iter::empty();
        let acceptor = Options::acceptor().parse(nothing()).expect("valid");
        let connector = Options::connector().parse(nothing()).expect("valid");
        assert!(!acceptor.verify_host && connector.verify_host);
    }

    #[test]
    fn need_client_auth_overrides_want_client_auth_in_any_order() {
        for parameters in [
            [("needClientAuth", "true"), ("wantClientAuth", "true")],
            [("wantClientAuth", "true"), ("needClientAuth", "true")],
        ] {
            let options = Options::acceptor().parse(parameters).expect("valid");
            assert_eq!(options.client_auth, ClientAuth::Needed);
        }
    }

    #[test]
    fn sni_host_of_an_acceptor_must_match_the_whole_name() {
        let options = Options::acceptor().parse([("sniHost", r"[a-z]+\.org|b")]);
        let pattern = options.expect("valid").sni_pattern.expect("given");
        let pattern = whole_name_pattern(&pattern).expect("checked");
        assert!(pattern.is_match("a.ORG") && pattern.is_match("b"));
        assert!(!pattern.is_match("a.org.com") && !pattern.is_match("ab"));
        let bad = Options::acceptor().parse([("sniHost", "(")]);
        assert_eq!(bad.expect_err("no pattern").key, "sniHost");
    }

    #[test]
    fn a_responder_needs_an_http_url() {
        let parse = |url| Options::acceptor().parse([("ocspResponderURL", url)]);
        assert_eq!(parse("").expect("as if not written").ocsp, None);
        assert!(
            parse("HTTPS://localhost:1/a")
                .expect("valid")
                .ocsp
                .is_some()
        );
        for url in [
            "localhost:1",
            "ldap://localhost",
            "http://",
            "http://:1",
            "http://a b",
        ] {
            assert_eq!(parse(url).expect_err(url).key, "ocspResponderURL");
        }
    }

    #[test]
    fn passwords_are_never_shown() {
        let options = Options::acceptor().parse([("keyStorePassword", "guess")]);
        assert!(!format!("{options:?}").contains("guess"));
    }
}
