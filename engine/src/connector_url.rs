// SPDX-License-Identifier: Apache-2.0
//! The URL of a connector that management adds.

use hind_model::ha::connector::Connector;

const DEFAULT_PORT: u16 = 61616;

/// Parses `tcp://HOST[:PORT][?NAME=VALUE;…]`.
pub(crate) fn parse(name: &str, url: &str) -> Option<Connector> {
    let rest = url.trim().strip_prefix("tcp://")?;
    let (address, query) = rest.split_once('?').unwrap_or((rest, ""));
    let address = address.trim_end_matches('/');
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !address.ends_with(']') => (host, port.parse().ok()?),
        _ => (address, DEFAULT_PORT),
    };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let is_of_host = |letter: char| letter.is_alphanumeric() || ".-_:%".contains(letter);
    if host.is_empty() || !host.chars().all(is_of_host) || port == 0 {
        return None;
    }
    let pairs = query.split([';', '&']).filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| {
        let (name, value) = pair.split_once('=')?;
        Some((name.to_owned(), value.to_owned()))
    });
    Some(Connector {
        name: name.to_owned(),
        host: host.to_owned(),
        port,
        parameters: pairs.collect::<Option<_>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_host_port_and_parameters() {
        let parsed = |url| parse("c", url).map(|it| (it.host, it.port, it.parameters.len()));
        assert_eq!(parsed("tcp://a:1?x=1;y=2&z="), Some(("a".into(), 1, 3)));
        assert_eq!(parsed("tcp://a/"), Some(("a".into(), DEFAULT_PORT, 0)));
        assert_eq!(parsed("tcp://[::1]:2"), Some(("::1".into(), 2, 0)));
        assert_eq!(parsed("tcp://[::1]"), Some(("::1".into(), DEFAULT_PORT, 0)));
        for url in [
            "",
            "vm://0",
            "tcp://",
            "tcp://a:0",
            "tcp://a:70000",
            "tcp://u:p@a:1",
            "tcp://a:1?x",
        ] {
            assert_eq!(parsed(url), None, "{url}");
        }
    }
}
