// SPDX-License-Identifier: Apache-2.0
//! Names the JVM options of a profile that have no effect. Their values are left out, because they may be passwords.

use std::collections::BTreeSet;

use hind_config::Level;

use crate::configuration::Remark;
use crate::definitions::SOURCES;
use crate::instance::Instance;

/// Beginnings of options whose loss an operator would notice, and what applies instead. The first row that fits counts.
#[rustfmt::skip]
const LOST: [(&str, &str); 14] = [
    ("-javaagent:", "Hind runs no Java agent (manual: Replacing plugins, guides/plugins.md)"),
    ("@ -XX:VMOptionsFile", "Hind reads no file of options; move its -D definitions to JAVA_ARGS"),
    ("-Dcom.sun.management.jmxremote.port", "Hind has no JMX connector; use Jolokia"),
    ("-Dlog4j2.configurationFile -Dlog4j.configurationFile", "Hind reads log4j2.properties beside the profile"),
    ("-Dcom.sun.jndi.ldap.object.disableEndpointIdentification", "LDAPS logins fail unless the directory's certificate names \
        the host in connectionURL; use a name of the certificate there"),
    ("-Djdk.internal.httpclient.disableHostnameVerification", "the certificate of a login provider must name its host"),
    ("-Djava.security.properties -Djdk.tls. -Dhttps.protocols -Dhttps.cipherSuites",
        "restrict TLS with the acceptors' enabledProtocols and enabledCipherSuites"),
    ("-Dcom.sun.net.ssl.checkRevocation -Dcom.sun.security.enableCRLDP -Docsp.",
        "set the revocation checks on each acceptor and connector (manual: guides/security.md)"),
    ("-Dorg.apache.activemq.ssl.", "name the key store and trust store in each connector's URI"),
    ("-Djava.security.manager -Djava.security.policy", "confine the process with systemd or a container"),
    ("-DsocksProxy -Djava.net.useSystemProxies", "only login providers are reached through a proxy, by -Dhttps.proxyHost"),
    ("-Duser.timezone", "export TZ instead"),
    ("-Dwebconfig.", "configure the web server in bootstrap.xml"),
    ("-Djava.security.krb5. -Djavax.net.ssl. -Djavax.security. -Dcom.sun.jndi. -Dhawtio.keycloak -Dhawtio.oidc -Djdk.net.hosts.file",
        "check that logins and connections work without it, and then remove it"),
];

/// Beginnings of the properties that are read after the configuration, or only by a feature that is in use.
const READ_ELSEWHERE: &str = "brokerconfig. java.net.preferIPv4Stack java.io.tmpdir java.security.auth.login.config \
    java.security.krb5.conf javax.net.ssl.keyStore javax.net.ssl.trustStore http.proxyHost http.proxyPort https.proxyHost \
    https.proxyPort http.nonProxyHosts proxyHost proxyPort KUBERNETES_ HIND_POD_";

/// What `create` writes unasked.
const CREATED: [&str; 2] = ["-Xms512M", "-Xmx2G"];

/// A warning for each option in [`LOST`].
pub(crate) fn lost(instance: &Instance) -> Vec<Remark> {
    let warning = |option| {
        let text = format!("{option} has no effect: {}", consequence(option)?);
        Some(Remark::about(&instance.profile(), &text))
    };
    options(instance).into_iter().filter_map(warning).collect()
}

/// One note for the other options. All files must have been read, because any of them may use a definition.
pub(crate) fn unused(instance: &Instance) -> Option<Remark> {
    let is_read = |option: &str| {
        let name = option.strip_prefix("-D");
        name.is_some_and(|it| instance.definitions.was_read(it))
    };
    let options = options(instance).into_iter();
    let unused = Vec::from_iter(options.filter(|it| consequence(it).is_none() && !is_read(it)));
    let text = format!("these JVM options have no effect: {}", unused.join(" "));
    (!unused.is_empty()).then(|| Remark {
        level: Level::Info,
        ..Remark::about(&instance.profile(), &text)
    })
}

/// The options that may be without effect, each up to its `=`.
fn options(instance: &Instance) -> BTreeSet<&str> {
    let sources = SOURCES.into_iter().chain(["LOGGING_ARGS"]);
    let texts = sources.filter_map(|name| instance.definitions.variable(name));
    let is_read = |word: &str| {
        let name = word.strip_prefix("-D");
        name.is_some_and(|it| begins_with_any(it, READ_ELSEWHERE))
    };
    texts
        .flat_map(str::split_whitespace)
        .filter(|word| word.starts_with(['-', '@']) && !CREATED.contains(word) && !is_read(word))
        .filter_map(|word| word.split('=').next())
        .collect()
}

fn consequence(option: &str) -> Option<&'static str> {
    Some(LOST.iter().find(|it| begins_with_any(option, it.0))?.1)
}

fn begins_with_any(text: &str, beginnings: &str) -> bool {
    beginnings.split(' ').any(|it| text.starts_with(it))
}
