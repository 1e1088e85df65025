// SPDX-License-Identifier: Apache-2.0
//! Cipher suites and protocol versions by their Java names.

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion, version};

use crate::error::Error;

/// Obsolete versions, which Hind does not support.
const OBSOLETE: [&str; 5] = ["SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.0", "TLSv1.1"];

/// The crypto provider, restricted to these suites in this order.
///
/// # Errors
/// A suite is unknown or unsupported.
pub(crate) fn provider(suites: &[String]) -> Result<CryptoProvider, Error> {
    let mut provider = aws_lc_rs::default_provider();
    if !suites.is_empty() {
        let chosen = suites.iter().map(|name| suite(&provider, name));
        provider.cipher_suites = chosen.collect::<Result<_, _>>()?;
    }
    Ok(provider)
}

/// The Java names of all supported cipher suites, in the order of preference.
pub fn suite_names() -> Vec<String> {
    let all = aws_lc_rs::DEFAULT_CIPHER_SUITES.iter();
    all.map(|suite| java_name(*suite)).collect()
}

fn suite(provider: &CryptoProvider, name: &str) -> Result<SupportedCipherSuite, Error> {
    let all = &provider.cipher_suites;
    let found = all.iter().find(|suite| java_name(**suite) == name);
    found.copied().ok_or_else(|| {
        let known: Vec<String> = all.iter().map(|suite| java_name(*suite)).collect();
        let known = known.join(", ");
        Error::new(format!(
            "enabledCipherSuites: {name} is not supported; the supported suites are {known}"
        ))
    })
}

/// Java leaves the version out of the names of TLS 1.3.
fn java_name(suite: SupportedCipherSuite) -> String {
    let name = format!("{:?}", suite.suite());
    match name.strip_prefix("TLS13_") {
        Some(rest) => format!("TLS_{rest}"),
        None => name,
    }
}

/// The supported versions in `names`; all if it is empty. Obsolete ones are skipped, as a JDK does.
///
/// # Errors
/// A version is unknown, or none is left.
pub(crate) fn versions(names: &[String]) -> Result<Vec<&'static SupportedProtocolVersion>, Error> {
    let mut versions = Vec::new();
    for name in names {
        match name.as_str() {
            "TLSv1.2" => versions.push(&version::TLS12),
            "TLSv1.3" => versions.push(&version::TLS13),
            name if OBSOLETE.contains(&name) => {}
            _ => {
                let problem =
                    format!("enabledProtocols: unknown protocol {name}; use TLSv1.2 or TLSv1.3");
                return Err(Error::new(problem));
            }
        }
    }
    match (names.is_empty(), versions.is_empty()) {
        (true, _) => Ok(rustls::ALL_VERSIONS.to_vec()),
        (false, false) => Ok(versions),
        (false, true) => Err(Error::new(format!(
            "enabledProtocols: only obsolete protocols are enabled ({}); use TLSv1.2 or TLSv1.3",
            names.join(", ")
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn the_names_of_java_lead_to_their_suites_in_the_order_given() {
        let names = words("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 TLS_AES_128_GCM_SHA256");
        let provider = provider(&names).expect("both exist");
        let chosen: Vec<String> = provider
            .cipher_suites
            .iter()
            .map(|it| java_name(*it))
            .collect();
        assert_eq!(chosen, names);
    }

    #[test]
    fn obsolete_suites_and_versions_are_refused_by_name() {
        let refused = provider(&words("TLS_RSA_WITH_AES_128_CBC_SHA")).expect_err("too old");
        let text = refused.to_string();
        assert!(
            text.contains("TLS_RSA_WITH_AES_128_CBC_SHA is not supported"),
            "{text}"
        );
        assert!(text.contains("TLS_AES_256_GCM_SHA384"), "{text}");
        let refused = versions(&words("TLSv1 TLSv1.1")).expect_err("too old");
        assert!(refused.to_string().contains("TLSv1, TLSv1.1"), "{refused}");
        assert!(versions(&words("TLSv9")).is_err());
    }

    #[test]
    fn old_versions_beside_a_new_one_are_passed_over() {
        let found = versions(&words("TLSv1 TLSv1.2")).expect("one is left");
        assert_eq!(found, [&version::TLS12]);
        assert_eq!(versions(&[]).expect("all").len(), 2);
    }
}
