// SPDX-License-Identifier: Apache-2.0
//! Chooses the HTTP proxy of a request, by Java's system properties or else by `HTTPS_PROXY`.

use std::net::IpAddr;

use ureq::http::Uri;
use ureq::{Proxy, ProxyProtocol};

/// What Java adds to `http.nonProxyHosts`, unless that is empty.
const LOOPBACK: &str = "localhost|127.*|[::1]";

/// The proxies for `https` and `http` URLs. Both are used as tunnels (`CONNECT`).
#[derive(Clone, Default)]
pub struct Proxies {
    https: Option<Route>,
    http: Option<Route>,
}

#[derive(Clone)]
struct Route {
    proxy: Proxy,
    /// The hosts that are reached directly: names with `*` at one end, or networks.
    exceptions: Vec<String>,
}

/// A proxy's URL may hold a password.
impl std::fmt::Debug for Proxies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Proxies").finish_non_exhaustive()
    }
}

type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Proxies {
    /// # Errors
    /// Which setting is malformed, without its value.
    pub fn from_variables(variables: Variables<'_>) -> Result<Self, String> {
        let https = match Route::of_java("https", 443, variables)? {
            Some(route) => Some(route),
            None => Route::of_environment(variables)?,
        };
        let http = Route::of_java("http", 80, variables)?;
        Ok(Self { https, http })
    }

    pub fn of(&self, uri: &Uri) -> Option<&Proxy> {
        let route = match uri.scheme_str()? {
            "https" => self.https.as_ref()?,
            _ => self.http.as_ref()?,
        };
        let host = uri.host()?.to_ascii_lowercase();
        let is_direct = route.exceptions.iter().any(|it| covers(it, &host));
        (!is_direct).then_some(&route.proxy)
    }
}

impl Route {
    fn of_java(scheme: &str, port: u16, variables: Variables<'_>) -> Result<Option<Self>, String> {
        let Some(host) = filled(variables, &format!("{scheme}.proxyHost")) else {
            return Ok(None);
        };
        let port =
            filled(variables, &format!("{scheme}.proxyPort")).map_or(Ok(port), |it| it.parse());
        let proxy = port.ok().and_then(|port| {
            Proxy::builder(ProxyProtocol::Http)
                .host(&host)
                .port(port)
                .build()
                .ok()
        });
        let proxy = proxy.ok_or(format!(
            "{scheme}.proxyHost or {scheme}.proxyPort is malformed"
        ))?;
        let listed = match variables("http.nonProxyHosts") {
            Some(listed) if listed.is_empty() => listed,
            listed => format!("{LOOPBACK}|{}", listed.unwrap_or_default()),
        };
        let exceptions = items(&listed, '|').collect();
        Ok(Some(Self { proxy, exceptions }))
    }

    /// As in curl, a name in `NO_PROXY` also covers its subdomains.
    fn of_environment(variables: Variables<'_>) -> Result<Option<Self>, String> {
        let either = |name: &str| {
            filled(variables, name).or_else(|| filled(variables, &name.to_ascii_lowercase()))
        };
        let Some(url) = either("HTTPS_PROXY") else {
            return Ok(None);
        };
        let proxy = Proxy::new(&url).ok();
        let proxy =
            proxy.filter(|it| matches!(it.protocol(), ProxyProtocol::Http | ProxyProtocol::Https));
        let proxy = proxy.ok_or("HTTPS_PROXY is not an http:// or https:// URL")?;
        let mut exceptions = Vec::from_iter(items(LOOPBACK, '|'));
        for item in items(&either("NO_PROXY").unwrap_or_default(), ',') {
            let name = item.trim_start_matches("*.").trim_start_matches('.');
            exceptions.extend([name.to_owned(), format!("*.{name}")]);
        }
        Ok(Some(Self { proxy, exceptions }))
    }
}

fn filled(variables: Variables<'_>, name: &str) -> Option<String> {
    variables(name)
        .map(|it| it.trim().to_owned())
        .filter(|it| !it.is_empty())
}

fn items(list: &str, separator: char) -> impl Iterator<Item = String> {
    let items = list
        .split(separator)
        .map(|it| it.trim().to_ascii_lowercase());
    items.filter(|it| !it.is_empty())
}

fn covers(pattern: &str, host: &str) -> bool {
    match (pattern.strip_prefix('*'), pattern.strip_suffix('*')) {
        (Some(end), _) => host.ends_with(end),
        (None, Some(start)) => host.starts_with(start),
        (None, None) => pattern == host || is_in_network(pattern, host) == Some(true),
    }
}

fn is_in_network(network: &str, host: &str) -> Option<bool> {
    let (base, length) = network.split_once('/').unwrap_or((network, "128"));
    let differing = match (
        base.parse().ok()?,
        host.trim_matches(['[', ']']).parse().ok()?,
    ) {
        (IpAddr::V4(base), IpAddr::V4(host)) => u128::from(base.to_bits() ^ host.to_bits()) << 96,
        (IpAddr::V6(base), IpAddr::V6(host)) => base.to_bits() ^ host.to_bits(),
        _ => return None,
    };
    Some(differing.leading_zeros() >= length.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(settings: &str, url: &str) -> Result<Option<String>, String> {
        let variables = |name: &str| {
            let mut pairs = settings.split(' ').filter_map(|it| it.split_once('='));
            pairs.find(|it| it.0 == name).map(|it| it.1.to_owned())
        };
        let proxies = Proxies::from_variables(&variables)?;
        let proxy = proxies.of(&url.parse().expect("a URL"));
        Ok(proxy.map(|it| format!("{}:{}", it.host(), it.port())))
    }

    #[test]
    fn the_scheme_and_the_exceptions_choose_the_proxy() {
        let java =
            "https.proxyHost=j https.proxyPort=8 http.nonProxyHosts=*.Corp|10.* HTTPS_PROXY=e:9";
        let environment = "https_proxy=http://u:p@e:9 NO_PROXY=corp,.svc,10.0.0.0/8,fd00::1";
        let rows = [
            ("", "https://id", None),
            (java, "https://id", Some("j:8")),
            (java, "http://id", None),
            (java, "https://ID.corp", None),
            (java, "https://10.1.2.3", None),
            (java, "https://localhost:1", None),
            (
                "https.proxyHost=j http.nonProxyHosts=",
                "https://localhost",
                Some("j:443"),
            ),
            ("http.proxyHost=j", "http://id", Some("j:80")),
            (environment, "https://id", Some("e:9")),
            (environment, "http://id", None),
            (environment, "https://id.corp", None),
            (environment, "https://idcorp", Some("e:9")),
            (environment, "https://a.b.svc:8443", None),
            (environment, "https://10.200.0.1", None),
            (environment, "https://11.0.0.1", Some("e:9")),
            (environment, "https://[fd00::1]", None),
            (environment, "https://127.0.0.2", None),
            ("HTTPS_PROXY=e:9 no_proxy=*", "https://id", None),
        ];
        for (settings, url, expected) in rows {
            assert_eq!(
                chosen(settings, url),
                Ok(expected.map(str::to_owned)),
                "{settings} {url}"
            );
        }
    }

    #[test]
    fn a_malformed_setting_is_named_without_its_value() {
        for settings in [
            "HTTPS_PROXY=socks5://u:secret@e",
            "https.proxyHost=j https.proxyPort=secret",
        ] {
            let error = chosen(settings, "https://id").expect_err(settings);
            assert!(
                error.to_lowercase().contains("proxy") && !error.contains("secret"),
                "{error}"
            );
        }
    }
}
