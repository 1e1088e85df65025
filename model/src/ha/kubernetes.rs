// SPDX-License-Identifier: Apache-2.0
//! The settings of the lock manager that uses a Kubernetes Lease, and of the connection to the API server.

use std::time::Duration;

/// Where Kubernetes mounts the files of a pod's service account.
pub const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The settings of a Lease, with Artemis's property names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KubernetesLease {
    /// Names this broker in the Lease (`hostname`); `None`: the name of the host.
    pub hostname: Option<String>,
    /// The namespace of the Lease (`namespace`); `None`: that of the service account.
    pub namespace: Option<String>,
    /// The name of the Lease (`lease-name`, Hind only); `None`: the lock id or node id.
    pub name: Option<String>,
    /// After so long without a renewal the lock is free for others, in whole seconds (`lease-timeout`). Default 30 s.
    pub timeout: Duration,
    /// The API server.
    pub server: ApiServer,
}

/// The address of the API server, and the files that authenticate both sides.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ApiServer {
    /// Without a final slash; `None` outside Kubernetes.
    pub url: Option<String>,
    /// The file with the service account's token.
    pub token_path: String,
    /// The file with the certificates that are trusted.
    pub ca_path: String,
}

impl ApiServer {
    /// From the system properties or environment variables that Artemis reads. Kubernetes sets the host and port in every pod.
    pub fn from_variables(variables: &dyn Fn(&str) -> Option<String>) -> Self {
        let variable = |name| variables(name).filter(|value| !value.is_empty());
        let service = || {
            let host = variable("KUBERNETES_SERVICE_HOST")?;
            let port = variable("KUBERNETES_SERVICE_PORT").unwrap_or_else(|| "443".to_owned());
            Some(match host.contains(':') && !host.starts_with('[') {
                true => format!("https://[{host}]:{port}"),
                false => format!("https://{host}:{port}"),
            })
        };
        let url = variable("KUBERNETES_API_URI").or_else(service);
        let file = |name, default| variable(name).unwrap_or(format!("{SERVICE_ACCOUNT}/{default}"));
        Self {
            url: url.map(|url| url.trim_end_matches('/').to_owned()),
            token_path: file("KUBERNETES_TOKEN_PATH", "token"),
            ca_path: file("KUBERNETES_CA_PATH", "ca.crt"),
        }
    }
}

/// What [`is_object_name`] accepts, for error messages.
pub const OBJECT_NAME: &str = "a Kubernetes name: at most 253 lower-case letters, digits, - and ., with a letter or digit at both \
     ends and beside each dot";

/// Whether Kubernetes accepts the name for an object: a DNS subdomain of RFC 1123, in lower case.
pub fn is_object_name(name: &str) -> bool {
    let is_label = |label: &str| {
        let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
        !label.is_empty() && label.trim_matches('-') == label && label.bytes().all(is_allowed)
    };
    name.len() <= 253 && name.split('.').all(is_label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_is_the_explicit_one_or_that_of_the_service() {
        let url = |set: &[(&str, &str)]| {
            let variables = |name: &str| Some(set.iter().find(|it| it.0 == name)?.1.to_owned());
            ApiServer::from_variables(&variables)
                .url
                .unwrap_or_default()
        };
        let (host, port) = ("KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT");
        assert_eq!(url(&[(host, ""), (port, "1")]), "");
        assert_eq!(url(&[(host, "api")]), "https://api:443");
        assert_eq!(url(&[(host, "::1"), (port, "6443")]), "https://[::1]:6443");
        let explicit = [(host, "api"), ("KUBERNETES_API_URI", "https://other/")];
        assert_eq!(url(&explicit), "https://other");
    }

    #[test]
    fn an_object_name_is_a_lower_case_subdomain() {
        for name in ["a", "0-a.b", &"a".repeat(253)] {
            assert!(is_object_name(name), "{name}");
        }
        for name in [
            "",
            "A",
            "a_b",
            "-a",
            "a-.b",
            "a..b",
            "a/b",
            &"a".repeat(254),
        ] {
            assert!(!is_object_name(name), "{name}");
        }
    }
}
