// SPDX-License-Identifier: Apache-2.0
//! Chooses the proxy of a request, by Java's system properties or else by `HTTPS_PROXY`.

use std::net::{IpAddr, Ipv6Addr};

use hind_model::topology::host_and_port;
use ureq::http::Uri;
use ureq::{Proxy, ProxyProtocol};

/// What Java adds to `http.nonProxyHosts`, unless that is empty.
const LOOPBACK: &str = "localhost|127.*|[::1]|0.0.0.0|[::0]";

/// The proxies for `https` and `http` URLs. An HTTP proxy is used as a tunnel (`CONNECT`).
#[derive(Clone, Default)]
pub struct Proxies {
    https: Option<Route>,
    http: Option<Route>,
}

#[derive(Clone)]
struct Route {
    /// The error names the malformed setting. It matters only to a request that needs the proxy.
    proxy: Result<Proxy, String>,
    exceptions: Vec<Exception>,
}

/// Servers that are reached directly.
#[derive(Clone)]
struct Exception {
    /// A name that may have `*` at each end, or a network.
    hosts: String,
    /// `None`: any.
    port: Option<u16>,
}

/// A proxy's URL may hold a password.
impl std::fmt::Debug for Proxies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Proxies").finish_non_exhaustive()
    }
}

type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Proxies {
    pub fn from_variables(variables: Variables<'_>) -> Self {
        Self {
            https: Route::of_java("https", 443, variables)
                .or_else(|| Route::of_environment(variables)),
            http: Route::of_java("http", 80, variables),
        }
    }

    /// The proxy for a request; `None` if its server is reached directly.
    ///
    /// # Errors
    /// Which setting of that proxy is malformed, without its value.
    pub fn of(&self, uri: &Uri) -> Result<Option<&Proxy>, String> {
        let (route, port) = match uri.scheme_str() {
            Some("https") => (&self.https, 443),
            _ => (&self.http, 80),
        };
        let host = uri.host().unwrap_or_default().to_ascii_lowercase();
        let port = uri.port_u16().unwrap_or(port);
        let applies =
            |it: &Exception| it.port.is_none_or(|it| it == port) && covers(&it.hosts, &host);
        let route = route
            .as_ref()
            .filter(|it| !it.exceptions.iter().any(applies));
        route
            .map(|it| it.proxy.as_ref().map_err(String::clone))
            .transpose()
    }
}

impl Route {
    /// As Java's `DefaultProxySelector`. `socksProxyHost` is left out, because the `HttpClient` that Artemis uses ignores it.
    fn of_java(scheme: &str, port: u16, variables: Variables<'_>) -> Option<Self> {
        let own = format!("{scheme}.proxy");
        let prefixes = [own.as_str(), "proxy"];
        let (prefix, host) = prefixes
            .into_iter()
            .find_map(|it| Some((it, filled(variables, &format!("{it}Host"))?)))?;
        let written = [prefix]
            .into_iter()
            .chain(prefixes)
            .find_map(|it| filled(variables, &format!("{it}Port")));
        let host = match host.parse::<Ipv6Addr>() {
            Ok(_) => format!("[{host}]"),
            Err(_) => host,
        };
        let port = written.map_or(Some(port), |it| it.parse().ok());
        let proxy = port.and_then(|port| {
            Proxy::builder(ProxyProtocol::Http)
                .host(&host)
                .port(port)
                .build()
                .ok()
        });
        let proxy = proxy.ok_or_else(|| format!("{prefix}Host or {prefix}Port is malformed; correct it, or list the server in http.nonProxyHosts"));
        let listed = match variables("http.nonProxyHosts") {
            Some(listed) if listed.is_empty() => listed,
            listed => format!("{LOOPBACK}|{}", listed.unwrap_or_default()),
        };
        Some(Self {
            proxy,
            exceptions: java_exceptions(&listed),
        })
    }

    /// As in curl, a name in `NO_PROXY` also covers its subdomains. As in Python and Go, it may have a port.
    fn of_environment(variables: Variables<'_>) -> Option<Self> {
        let either = |name: &str| {
            filled(variables, name).or_else(|| filled(variables, &name.to_ascii_lowercase()))
        };
        let proxy = Proxy::new(either("HTTPS_PROXY")?.trim_end_matches('/'));
        let malformed = "HTTPS_PROXY is not the URL of an HTTP or SOCKS proxy; correct it, or list the server in NO_PROXY";
        let proxy = proxy.map_err(|_| malformed.to_owned());
        let mut exceptions = java_exceptions(LOOPBACK);
        for item in items(&either("NO_PROXY").unwrap_or_default(), ',') {
            // The last group of an IPv6 address without brackets is no port.
            let with_port = host_and_port(&item).filter(|_| item.parse::<Ipv6Addr>().is_err());
            let (name, port) = with_port.map_or((&*item, None), |(host, port)| (host, Some(port)));
            let name = name.trim_start_matches("*.").trim_start_matches('.');
            exceptions.extend(
                [name.to_owned(), format!("*.{name}")].map(|hosts| Exception { hosts, port }),
            );
        }
        Some(Self { proxy, exceptions })
    }
}

fn java_exceptions(list: &str) -> Vec<Exception> {
    items(list, '|')
        .map(|hosts| Exception { hosts, port: None })
        .collect()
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
        (Some(_), Some(_)) => host.contains(pattern.trim_matches('*')),
        (Some(end), None) => host.ends_with(end),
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
        let proxies = Proxies::from_variables(&variables);
        let proxy = proxies.of(&url.parse().expect("a URL"))?;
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
    fn the_forms_that_java_and_python_accept_choose_the_same_proxy() {
        let inner = "https.proxyHost=j http.nonProxyHosts=*corp*";
        let ports = "HTTPS_PROXY=e:9 NO_PROXY=id:443,.corp:8443,10.0.0.1:1,[fd00::1]:1,fd00::2:1";
        for (settings, url, expected) in [
            (inner, "https://id.corp.example", None),
            (inner, "https://id.example", Some("j:443")),
            ("proxyHost=j proxyPort=8", "https://id", Some("j:8")),
            (
                "https.proxyHost=::1 proxyPort=8",
                "https://id",
                Some("[::1]:8"),
            ),
            ("socksProxyHost=j", "https://id", None),
            (ports, "https://id", None),
            (ports, "https://id:8443", Some("e:9")),
            (ports, "https://a.corp:8443", None),
            (ports, "https://10.0.0.1:1", None),
            (ports, "https://[fd00::1]:1", None),
            (ports, "https://[fd00::1]", Some("e:9")),
            (ports, "https://[fd00::2:1]", None),
            ("HTTPS_PROXY=u:p@e:9/", "https://id", Some("e:9")),
            ("HTTPS_PROXY=socks5://e", "https://id", Some("e:1080")),
            ("HTTPS_PROXY=ftp://e NO_PROXY=id", "https://id", None),
            ("http.proxyHost=j http.proxyPort=x", "https://id", None),
        ] {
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
            "HTTPS_PROXY=ftp://u:secret@e",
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
