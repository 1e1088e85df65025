// SPDX-License-Identifier: Apache-2.0
//! The options of the login modules that rely on a provider: OpenID Connect, Kubernetes and HTTP.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use crate::file_error::FileError;
use crate::security::login_modules::{Options, PACKAGE};
use crate::security::masked;

/// The class name of the HTTP login module, which Artemis lacks.
pub(crate) const HTTP_MODULE: &str = "hind.HttpLoginModule";

const KUBERNETES_ROLES: &str = "org.apache.activemq.jaas.kubernetes.role";
const SECONDS_MAX: u64 = i32::MAX as u64;

/// How a login module reaches its provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provider {
    /// With `http` or `https`, and without credentials.
    pub url: String,
    /// The time limit of one request.
    pub timeout: Duration,
    /// A PEM or DER file, as written; `None`: the default trust store.
    pub ca_certificate: Option<String>,
}

impl Provider {
    pub fn uses_tls(&self) -> bool {
        self.url.starts_with("https://")
    }
}

/// The options of an `OIDCLoginModule`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OidcLogin {
    /// Its URL has no final slash.
    pub provider: Provider,
    /// The accepted values of `iss`, without a final slash.
    pub issuers: Vec<String>,
    /// The accepted values of `aud`; empty: any.
    pub audiences: Vec<String>,
    pub required_claims: Vec<String>,
    /// For the path of a claim, the values of which it must have one.
    pub required_values: BTreeMap<String, Vec<String>>,
    /// Replaces the discovery of `jwks_uri`.
    pub keys_url: Option<String>,
    /// Never empty.
    pub identity_paths: Vec<String>,
    pub roles_paths: Vec<String>,
    /// From a role in the token to a role of the broker.
    pub role_mapping: BTreeMap<String, String>,
    pub clock_skew: Duration,
    /// The age at which the keys are fetched again.
    pub keys_age: Duration,
    /// The pause after a failed fetch.
    pub retry_wait: Duration,
    /// Whether every token must be bound to the client's certificate.
    pub requires_binding: bool,
    pub allows_unsigned: bool,
    pub closes_on_expiry: bool,
}

/// The options of a `KubernetesLoginModule`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubernetesLogin {
    /// As written; relative to `base_dir`, or without it to the folder of `login.config`.
    pub roles_file: Option<String>,
    pub base_dir: Option<String>,
    pub reload: bool,
    /// Whether the user's groups are no roles.
    pub ignores_groups: bool,
    /// The accepted audiences; empty: that of the API server.
    pub audiences: Vec<String>,
    /// The time limit of one request.
    pub timeout: Duration,
    pub closes_on_expiry: bool,
}

/// The options of a `hind.HttpLoginModule`.
#[derive(Clone, PartialEq, Eq)]
pub struct HttpLogin {
    pub provider: Provider,
    /// The value of the `Authorization` header, in the clear.
    pub authorization: Option<String>,
    pub closes_on_expiry: bool,
}

/// The header's value never reaches a log.
impl fmt::Debug for HttpLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpLogin")
            .field("provider", &self.provider)
            .finish_non_exhaustive()
    }
}

impl Options<'_> {
    pub(crate) fn oidc(&mut self) -> Option<OidcLogin> {
        self.only(&[
            "debug",
            "provider",
            "issuer",
            "audience",
            "requiredClaims",
            "requiredClaimValues",
            "jwksUri",
            "identityPaths",
            "rolesPaths",
            "roleMapping",
            "maxClockSkew",
            "cacheKeysSeconds",
            "metadataRetrySeconds",
            "httpTimeout",
            "tlsVersion",
            "caCertificate",
            "requireOAuth2MTLS",
            "allowPlainJWT",
            "closeOnExpiry",
            "userPrincipalClass",
            "rolePrincipalClass",
        ]);
        let mut provider = self.provider("provider")?;
        let without_slash = |url: &str| url.trim_end_matches('/').to_owned();
        provider.url = without_slash(&provider.url);
        let issuers = self.filled_list("issuer");
        let issuers = issuers.unwrap_or_else(|| vec![provider.url.clone()]);
        let audiences = self.filled_list("audience").unwrap_or_default();
        let required_values = self.required_values();
        let keys_url = match self.text("jwksUri") {
            Some(_) => Some(self.provider("jwksUri")?.url),
            None => None,
        };
        // These claims name the application too.
        let names_client = ["aud", "azp", "client_id", "appid", "cid"]
            .iter()
            .any(|it| required_values.contains_key(*it));
        if self.text("audience").is_none() && !names_client {
            self.warn(
                "audience",
                "is not set, so the provider's tokens for any other application are accepted too",
            );
        }
        if self.flag("allowPlainJWT") {
            self.warn(
                "allowPlainJWT",
                "accepts unsigned tokens, so any client can choose its user and roles. Use it only in tests",
            );
        }
        let required = self.text("requiredClaims");
        let identity_paths = self.filled_list("identityPaths");
        let mut seconds =
            |name, default| Duration::from_secs(self.number(name, 0..=SECONDS_MAX, default));
        Some(OidcLogin {
            clock_skew: seconds("maxClockSkew", 60),
            keys_age: seconds("cacheKeysSeconds", 3600),
            retry_wait: seconds("metadataRetrySeconds", 30),
            provider,
            issuers: issuers.iter().map(|it| without_slash(it)).collect(),
            audiences,
            required_claims: list(required.as_deref().unwrap_or("aud, iss, sub, azp, exp")),
            required_values,
            keys_url,
            identity_paths: identity_paths.unwrap_or_else(|| list("sub")),
            roles_paths: list(&self.text("rolesPaths").unwrap_or_default()),
            role_mapping: self.role_mapping(),
            requires_binding: self.flag("requireOAuth2MTLS"),
            allows_unsigned: self.flag("allowPlainJWT"),
            closes_on_expiry: self.flag("closeOnExpiry"),
        })
    }

    pub(crate) fn kubernetes(&mut self) -> KubernetesLogin {
        self.only(&[
            KUBERNETES_ROLES,
            "ignoreTokenReviewRoles",
            "reload",
            "debug",
            "baseDir",
            "audience",
            "httpTimeout",
            "closeOnExpiry",
        ]);
        KubernetesLogin {
            roles_file: self.text(KUBERNETES_ROLES),
            base_dir: self.text("baseDir"),
            reload: self.flag("reload"),
            ignores_groups: self.flag("ignoreTokenReviewRoles"),
            audiences: self.filled_list("audience").unwrap_or_default(),
            timeout: self.timeout(),
            closes_on_expiry: self.flag("closeOnExpiry"),
        }
    }

    pub(crate) fn http(&mut self) -> Option<HttpLogin> {
        self.only(&[
            "url",
            "authorization",
            "httpTimeout",
            "caCertificate",
            "closeOnExpiry",
            "debug",
        ]);
        Some(HttpLogin {
            authorization: self.authorization(),
            provider: self.provider("url")?,
            closes_on_expiry: self.flag("closeOnExpiry"),
        })
    }

    fn authorization(&mut self) -> Option<String> {
        let written = self.text("authorization")?;
        let unmasked = masked::enclosed(&written).map(|it| masked::unmask(it, masked::DEFAULT_KEY));
        let problem = match unmasked.unwrap_or_else(|| Ok(written.clone())) {
            Ok(value) if value.bytes().all(|it| matches!(it, b' '..=b'~')) => return Some(value),
            Ok(_) => "may contain only printable ASCII characters".to_owned(),
            Err(error) => format!("cannot be unmasked: {error}"),
        };
        self.refuse("authorization", &problem);
        None
    }

    fn provider(&mut self, name: &str) -> Option<Provider> {
        let url = self.required(name)?;
        let Some(host) = host(&url) else {
            self.refuse(
                name,
                "must be an http:// or https:// URL with a host, and without credentials or spaces",
            );
            return None;
        };
        let is_local = host == "localhost" || host.parse().is_ok_and(|it: IpAddr| it.is_loopback());
        let provider = Provider {
            timeout: self.timeout(),
            ca_certificate: self.text("caCertificate"),
            url,
        };
        if !provider.uses_tls() && !is_local {
            self.warn(
                name,
                "does not use TLS, so an attacker who can change the traffic can log in as any user. Use an https:// URL",
            );
        }
        Some(provider)
    }

    fn timeout(&mut self) -> Duration {
        Duration::from_millis(self.number("httpTimeout", 1..=600_000, 5_000))
    }

    fn number(&mut self, name: &str, range: RangeInclusive<u64>, default: u64) -> u64 {
        let Some(text) = self.text(name) else {
            return default;
        };
        let number = text.parse().ok().filter(|it| range.contains(it));
        number.unwrap_or_else(|| {
            let (least, most) = range.into_inner();
            self.refuse(
                name,
                &format!("must be a number from {least} to {most}, not '{text}'"),
            );
            default
        })
    }

    /// A list that must not be empty if it is written.
    fn filled_list(&mut self, name: &str) -> Option<Vec<String>> {
        let items = list(&self.text(name)?);
        if items.is_empty() {
            self.refuse(name, "is empty, so no token could be accepted");
        }
        Some(items)
    }

    fn required_values(&mut self) -> BTreeMap<String, Vec<String>> {
        let mut required = BTreeMap::<_, Vec<_>>::new();
        for item in list(&self.text("requiredClaimValues").unwrap_or_default()) {
            match pair(&item) {
                Some((path, value)) => required.entry(path).or_default().push(value),
                None => self.refuse(
                    "requiredClaimValues",
                    &format!("has '{item}', which is not claim=value"),
                ),
            }
        }
        required
    }

    fn role_mapping(&mut self) -> BTreeMap<String, String> {
        let mut mapping = BTreeMap::new();
        for item in list(&self.text("roleMapping").unwrap_or_default()) {
            match pair(&item) {
                Some((from, to)) => drop(mapping.insert(from, to)),
                None => self.warn(
                    "roleMapping",
                    &format!("ignores '{item}', which is not tokenRole=localRole"),
                ),
            }
        }
        mapping
    }

    fn refuse(&mut self, name: &str, problem: &str) {
        self.errors.push(self.about(name, problem));
    }

    fn warn(&mut self, name: &str, problem: &str) {
        self.warnings.push(self.about(name, problem));
    }

    /// A finding at the option, or at its module if it is not written.
    fn about(&self, name: &str, problem: &str) -> FileError {
        let written = self.written;
        let place = written.option(name).map(|it| (it.line, it.column));
        let (line, column) = place.unwrap_or((written.line, written.column));
        let module = written.class.trim_start_matches(PACKAGE);
        FileError::at(line, column, format!("{name} of {module} {problem}"))
    }
}

fn list(text: &str) -> Vec<String> {
    let items = text.split(',').map(str::trim).filter(|it| !it.is_empty());
    items.map(str::to_owned).collect()
}

/// The two sides of `a=b`, unless one is empty.
fn pair(item: &str) -> Option<(String, String)> {
    let (left, right) = item.split_once('=')?;
    let (left, right) = (left.trim(), right.trim());
    (!left.is_empty() && !right.is_empty()).then(|| (left.to_owned(), right.to_owned()))
}

/// `None` unless the URL is usable.
fn host(url: &str) -> Option<String> {
    let rest = url
        .strip_prefix("https://")
        .or(url.strip_prefix("http://"))?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let (host, port) = match authority.strip_prefix('[') {
        Some(bracketed) => bracketed.split_once(']')?,
        None => authority.split_at(authority.find(':').unwrap_or(authority.len())),
    };
    let is_port = |it: &str| it.parse::<u16>().is_ok();
    let is_usable = !host.is_empty()
        && !authority.contains('@')
        && (port.is_empty() || port.strip_prefix(':').is_some_and(is_port))
        && url.bytes().all(|it| it.is_ascii_graphic());
    is_usable.then(|| host.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::login_chain::Module;
    use crate::security::login_config::LoginConfig;

    const OIDC: &str = "@OIDCLoginModule required provider=\"https://id/r/\"";

    fn config(line: &str) -> LoginConfig {
        let text = format!(
            "d {{ {}; }};",
            line.replace('@', PACKAGE).replace("%40", "@")
        );
        LoginConfig::parse(&text, &|_| None).expect("grammar")
    }

    fn module(line: &str) -> Module {
        config(line).chain("d").expect("valid").links()[0]
            .module
            .clone()
    }

    #[test]
    fn the_defaults_are_those_of_artemis() {
        let Module::Oidc(oidc) = module(OIDC) else {
            panic!("another module");
        };
        assert_eq!(oidc.issuers, ["https://id/r"]);
        assert_eq!(oidc.required_claims, ["aud", "iss", "sub", "azp", "exp"]);
        assert_eq!(oidc.identity_paths, ["sub"]);
        let times = [
            oidc.clock_skew,
            oidc.keys_age,
            oidc.retry_wait,
            oidc.provider.timeout,
        ];
        assert_eq!(times.map(|it| it.as_secs()), [60, 3600, 30, 5]);
        assert!(!oidc.requires_binding && !oidc.allows_unsigned && !oidc.closes_on_expiry);
    }

    #[test]
    fn an_option_that_cannot_be_followed_is_refused() {
        let http = |options: &str| format!("{HTTP_MODULE} required {options}");
        let rows = [
            (
                "@OIDCLoginModule required".to_owned(),
                "needs the option provider",
            ),
            (
                format!("{OIDC} audience=\" , \""),
                "audience of OIDCLoginModule is empty",
            ),
            (format!("{OIDC} requiredClaimValues=typ"), "not claim=value"),
            (format!("{OIDC} jwksUri=keys"), "must be an http"),
            (format!("{OIDC} audiance=hind"), "did you mean audience?"),
            (
                format!("{OIDC} requireOAuth2MTLS=yes"),
                "neither true nor false",
            ),
            (
                format!("{OIDC} maxClockSkew=\"-1\""),
                "must be a number from 0",
            ),
            (
                format!("{OIDC} httpTimeout=\"0\""),
                "must be a number from 1",
            ),
            (
                http("url=\"ftp://a\""),
                "must be an http:// or https:// URL",
            ),
            (http("url=\"https://u:secret%40a\""), "without credentials"),
            (http("url=\"https://a:port\""), "must be an http"),
            (
                http("url=\"https://a\" authorization=\"ENC(x)\""),
                "cannot be unmasked",
            ),
            (
                "HttpLoginModule sufficient".to_owned(),
                "did you mean hind.HttpLoginModule?",
            ),
            (
                "@OidcLoginModule sufficient".to_owned(),
                "jaas.OIDCLoginModule?",
            ),
        ];
        for (line, expected) in rows {
            let found = config(&line).chain("d").expect_err(&line);
            let is_expected =
                |it: &FileError| it.message.contains(expected) && !it.message.contains("secret");
            assert!(matches!(&found[..], [one] if is_expected(one)), "{found:?}");
        }
    }

    #[test]
    fn an_unsafe_or_ineffective_option_is_noted() {
        let noted = |line: &str| {
            let notes = config(line).notes("d").into_iter();
            Vec::from_iter(
                notes.filter_map(|(_, it)| Some(it.message.split(' ').next()?.to_owned())),
            )
        };
        assert_eq!(noted(OIDC), ["audience"]);
        for option in [
            "allowPlainJWT=true",
            "roleMapping=\"a=b, c\"",
            "tlsVersion=\"TLSv1.2\"",
            "rolePrincipalClass=my.Role",
        ] {
            let name = option.split('=').next().expect("a name");
            assert_eq!(noted(&format!("{OIDC} audience=a {option}")), [name]);
        }
        assert_eq!(
            noted(&format!("{HTTP_MODULE} required url=\"http://a\"")),
            ["url"]
        );
        assert!(noted(&format!("{HTTP_MODULE} required url=\"http://[::1]:80/a\"")).is_empty());
    }
}
