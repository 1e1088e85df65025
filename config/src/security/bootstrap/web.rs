// SPDX-License-Identifier: Apache-2.0
//! `<web>` of `bootstrap.xml`: where the web server listens, and what it serves (manual, chapter Embedded Web Server).

use std::time::Duration;

use hind_tls::{ClientAuth, Options, Secret, StoreFile};
use regex::Regex;
use roxmltree::Node;

use hind_model::settings::SEE_PLUGINS;

use super::Reader;
use crate::file_error::FileError;
use crate::security::login_grammar::hint;
use crate::security::masked::{self, DEFAULT_KEY};
use crate::security::secrets;
use crate::xml::doctype;
use crate::xml::encoding::with_line_feeds;

/// Attributes of a `<binding>`. A `<web>` with `bind` has them itself.
pub(crate) const OF_BINDING: &str = "name uri clientAuth passwordCodec keyStorePath keyStoreType keyStorePassword trustStorePath \
    trustStoreType trustStorePassword includedTLSProtocols excludedTLSProtocols includedCipherSuites excludedCipherSuites \
    sniHostCheck sniRequired sslAutoReload http2";
pub(crate) const OF_WEB: &str = "bind path customizer rootRedirectLocation webContentEnabled maxThreads minThreads idleThreadTimeout \
    scanPeriod maxRequestHeaderSize maxResponseHeaderSize compressionEnabled compressionLevel componentClassName";

/// The settings of the web server.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Web {
    /// Where it listens; never empty.
    pub bindings: Vec<Binding>,
    /// `rootRedirectLocation`: where a request for `/` is sent.
    pub root_redirect: Option<String>,
    /// `maxRequestHeaderSize`: the limit of a request's line and headers together.
    pub header_bytes_max: usize,
    /// `scanPeriod`: how often the stores of a binding with `sslAutoReload` are checked for changes.
    pub scan_period: Duration,
    /// `<request-log>`.
    pub request_log: Option<RequestLog>,
}

/// One listening address.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Binding {
    /// A name or an address, IPv6 in brackets.
    pub host: String,
    /// The port; 0 lets the system choose.
    pub port: u16,
    /// Set for `https`.
    pub tls: Option<Options>,
    /// The applications that this binding serves.
    pub apps: Vec<App>,
}

/// An `<app>` whose war file Hind has a replacement for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct App {
    /// What is served.
    pub kind: AppKind,
    /// Its path, without a trailing slash: `/console`, or empty for the root.
    pub path: String,
}

/// What an [`App`] serves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppKind {
    /// The console, with Jolokia below it at `/jolokia`.
    Console,
    /// Jolokia alone.
    Jolokia,
    /// The metrics for Prometheus.
    Metrics,
}

/// A file with one line for each request, in the NCSA format.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct RequestLog {
    /// The file. `yyyy_mm_dd` in its name stands for the day.
    pub filename: String,
    /// Whether lines have the referrer and the user agent.
    pub extended: bool,
    /// Whether an existing file is continued.
    pub append: bool,
    /// For how many days the files of earlier days are kept; 0 for ever.
    pub retain_days: u16,
    /// Paths that are not logged; one may start or end with `*`.
    pub ignored_paths: Vec<String>,
}

impl Web {
    /// Reads `<web>` from the text of `bootstrap.xml`; `None` if there is none, or none of its bindings can be used.
    ///
    /// A fault is appended to `warnings` and disables its binding. It never keeps the broker from starting.
    pub fn examine(
        text: &str,
        variable: &dyn Fn(&str) -> Option<String>,
        warnings: &mut Vec<FileError>,
    ) -> Option<Self> {
        let text = with_line_feeds(text);
        let document = doctype::parse(&"".into(), &text).ok()?;
        let mut reader = Reader::new(&document, variable);
        let web = reader.web(children(document.root_element(), "web").next()?);
        warnings.append(&mut reader.errors);
        warnings.append(&mut reader.warnings);
        (!web.bindings.is_empty()).then_some(web)
    }
}

fn children<'a, 'b>(
    parent: Node<'a, 'b>,
    name: &'static str,
) -> impl Iterator<Item = Node<'a, 'b>> {
    let all = parent.children();
    all.filter(move |child| child.tag_name().name() == name)
}

impl Reader<'_> {
    fn web(&mut self, web: Node<'_, '_>) -> Web {
        let known = OF_WEB
            .split_whitespace()
            .chain(OF_BINDING.split_whitespace());
        self.warn_of_unknown(
            web,
            &known.collect::<Vec<_>>(),
            &["binding", "app", "request-log"],
        );
        if web.has_attribute("customizer") {
            self.warn(
                web,
                format!("customizer is ignored: Hind cannot load Java classes {SEE_PLUGINS}"),
            );
        }
        if self.flag(web, "webContentEnabled") == Some(true) {
            self.warn(
                web,
                "webContentEnabled is ignored: Hind serves no files".to_owned(),
            );
        }
        let mut bindings = Vec::new();
        for element in children(web, "binding") {
            bindings.extend(self.binding(element, "uri"));
        }
        if children(web, "binding").next().is_none() {
            bindings.extend(self.binding(web, "bind"));
        }
        let log = children(web, "request-log").next();
        Web {
            bindings,
            root_redirect: self.optional(web, "rootRedirectLocation"),
            header_bytes_max: self.number(web, "maxRequestHeaderSize").unwrap_or(8192),
            scan_period: Duration::from_secs(self.number(web, "scanPeriod").unwrap_or(5).max(1)),
            request_log: log.and_then(|log| self.request_log(log)),
        }
    }

    fn binding(&mut self, element: Node<'_, '_>, address: &str) -> Option<Binding> {
        let earlier = self.errors.len();
        let binding = self.attribute(element, address).and_then(|uri| {
            let Some((is_tls, host, port)) = split_uri(&uri) else {
                let text =
                    format!("{address}=\"{uri}\": expected http://HOST:PORT or https://HOST:PORT");
                self.fault(element, text);
                return None;
            };
            if address == "uri" {
                let known: Vec<&str> = OF_BINDING.split_whitespace().collect();
                if is_tls {
                    // A misspelt clientAuth must not open the binding to every client.
                    self.only_attributes(element, &known);
                } else {
                    self.warn_of_unknown(element, &known, &["app"]);
                }
            }
            let tls = is_tls.then(|| self.tls(element));
            let apps = children(element, "app").filter_map(|app| self.app(app));
            Some(Binding {
                host: host.to_owned(),
                port,
                tls,
                apps: apps.collect(),
            })
        });
        let faults = &mut self.errors[earlier..];
        for fault in faults.iter_mut() {
            fault
                .message
                .push_str("; the web server does not open this binding");
        }
        binding.filter(|_| faults.is_empty())
    }

    fn app(&mut self, app: Node<'_, '_>) -> Option<App> {
        self.warn_of_unknown(app, &["name", "url", "war"], &[]);
        let (url, war) = (self.attribute(app, "url")?, self.attribute(app, "war")?);
        let file = war.rsplit('/').next().unwrap_or_default().to_lowercase();
        let has = |words: &[&str]| words.iter().any(|word| file.contains(word));
        let kind = if has(&["metrics", "prometheus"]) {
            AppKind::Metrics
        } else if has(&["jolokia"]) {
            AppKind::Jolokia
        } else if has(&["branding", "artemis-plugin"]) {
            // Parts of Artemis's console before 2.40.
            return None;
        } else if has(&["console", "hawtio"]) {
            AppKind::Console
        } else {
            self.warn(
                app,
                format!("{war} is ignored: Hind cannot run Java web applications"),
            );
            return None;
        };
        let path = match url.trim_matches('/') {
            "" => String::new(),
            path => format!("/{path}"),
        };
        Some(App { kind, path })
    }

    fn tls(&mut self, binding: Node<'_, '_>) -> Options {
        let mut tls = Options::acceptor();
        tls.keys = self.store(binding, "keyStore");
        // Artemis's defaults. A relative path is looked up in etc.
        tls.keys
            .path
            .get_or_insert_with(|| "keystore.jks".to_owned());
        tls.keys
            .password
            .get_or_insert_with(|| Secret::new("password"));
        if self.flag(binding, "clientAuth") == Some(true) {
            tls.client_auth = ClientAuth::Needed;
            tls.trust = self.store(binding, "trustStore");
            if tls.trust.path.is_none() {
                // As Jetty does. The system's authorities would admit any public certificate.
                tls.trust = tls.keys.clone();
            }
        }
        tls.auto_reload = self.flag(binding, "sslAutoReload") == Some(true);
        let versions = ["TLSv1.3", "TLSv1.2"].map(str::to_owned).to_vec();
        tls.versions = self.selection(binding, "TLSProtocols", versions);
        tls.suites = self.selection(binding, "CipherSuites", hind_tls::suite_names());
        tls
    }

    fn store(&mut self, binding: Node<'_, '_>, prefix: &str) -> StoreFile {
        StoreFile {
            path: self.optional(binding, &format!("{prefix}Path")),
            password: self.password(binding, &format!("{prefix}Password")),
            kind: self.optional(binding, &format!("{prefix}Type")),
        }
    }

    fn password(&mut self, binding: Node<'_, '_>, name: &str) -> Option<Secret> {
        let written = self.optional(binding, name)?;
        if masked::enclosed(&written).is_none() {
            return Some(Secret::new(written));
        }
        let codec = self.optional(binding, "passwordCodec");
        if codec
            .as_deref()
            .is_some_and(|it| !secrets::is_default_codec(it))
        {
            self.fault(
                binding,
                format!("passwordCodec is a Java class of your own, which Hind cannot load {SEE_PLUGINS}"),
            );
            return None;
        }
        let key = codec.as_deref().and_then(secrets::key_of);
        let key = key.or_else(|| secrets::defined_key(self.variable));
        let clear = masked::unmask(&written, key.as_deref().unwrap_or(DEFAULT_KEY));
        let clear =
            clear.map_err(|why| self.fault(binding, format!("{name} cannot be unmasked: {why}")));
        clear.ok().map(Secret::new)
    }

    /// Applies `included…` and `excluded…`, which are lists of regular expressions, to the supported names.
    fn selection(
        &mut self,
        binding: Node<'_, '_>,
        what: &str,
        mut names: Vec<String>,
    ) -> Vec<String> {
        for (prefix, keeps) in [("included", true), ("excluded", false)] {
            let name = format!("{prefix}{what}");
            let Some(list) = self
                .optional(binding, &name)
                .filter(|it| !it.trim().is_empty())
            else {
                continue;
            };
            let patterns: Vec<&str> = list.split(',').map(str::trim).collect();
            match Regex::new(&format!("^(?:{})$", patterns.join("|"))) {
                Ok(pattern) => names.retain(|name| pattern.is_match(name) == keeps),
                Err(_) => self.fault(
                    binding,
                    format!("{name}=\"{list}\": expected regular expressions"),
                ),
            }
        }
        if names.is_empty() {
            self.fault(
                binding,
                format!("included{what} and excluded{what} leave none that Hind supports"),
            );
        }
        names
    }

    fn request_log(&mut self, log: Node<'_, '_>) -> Option<RequestLog> {
        const READ: [&str; 5] = [
            "filename",
            "extended",
            "append",
            "retainDays",
            "ignorePaths",
        ];
        for name in log.attributes().map(|it| it.name()) {
            if !READ.contains(&name) {
                let meant = hint(name, READ);
                let text =
                    format!("{name} is ignored: the request log has the default format{meant}");
                self.warn(log, text);
            }
        }
        let ignored = self.optional(log, "ignorePaths").unwrap_or_default();
        let ignored = ignored
            .split(',')
            .map(str::trim)
            .filter(|it| !it.is_empty());
        Some(RequestLog {
            filename: self.attribute(log, "filename")?,
            extended: self.flag(log, "extended") == Some(true),
            append: self.flag(log, "append") != Some(false),
            retain_days: self.number(log, "retainDays").unwrap_or(31),
            ignored_paths: ignored.map(str::to_owned).collect(),
        })
    }

    fn optional(&mut self, element: Node<'_, '_>, name: &str) -> Option<String> {
        element.attribute(name)?;
        self.attribute(element, name)
    }

    fn flag(&mut self, element: Node<'_, '_>, name: &str) -> Option<bool> {
        match self.optional(element, name)?.trim().to_lowercase().as_str() {
            "true" | "1" => Some(true),
            "false" | "0" => Some(false),
            other => {
                self.fault(
                    element,
                    format!("{name}=\"{other}\": expected true or false"),
                );
                None
            }
        }
    }

    fn number<T: std::str::FromStr>(&mut self, element: Node<'_, '_>, name: &str) -> Option<T> {
        let written = self.optional(element, name)?;
        let number = written.trim().parse().ok();
        if number.is_none() {
            self.warn(
                element,
                format!("{name}=\"{written}\" is ignored: expected a number"),
            );
        }
        number
    }

    fn warn_of_unknown(&mut self, element: Node<'_, '_>, attributes: &[&str], elements: &[&str]) {
        let written = element.attributes().filter(|it| it.namespace().is_none());
        let written = written.map(|it| ("attribute", it.name(), attributes));
        let inside = element.children().filter(Node::is_element);
        let inside = inside.map(|it| ("element", it.tag_name().name(), elements));
        for (what, name, known) in written.chain(inside) {
            if !known.contains(&name) {
                let meant = hint(name, known.iter().copied());
                self.warn(element, format!("unknown {what} {name} is ignored{meant}"));
            }
        }
    }
}

/// Whether the scheme is `https`, the host and the port.
fn split_uri(uri: &str) -> Option<(bool, &str, u16)> {
    let (scheme, rest) = uri.trim().split_once("://")?;
    let (host, port) = rest.split('/').next()?.rsplit_once(':')?;
    let is_valid = !host.is_empty() && matches!(scheme, "http" | "https");
    is_valid.then_some((scheme == "https", host, port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(web: &str) -> (Option<Web>, Vec<String>) {
        let mut warnings = Vec::new();
        let variable = |name: &str| (name == "port").then(|| "81".to_owned());
        let web = Web::examine(&format!("<broker>{web}</broker>"), &variable, &mut warnings);
        (web, warnings.into_iter().map(|it| it.message).collect())
    }

    #[test]
    fn each_attribute_of_the_request_log_that_has_no_effect_is_named() {
        let log = "<request-log filename='a' extended='true' logTimeZone='CET' format='%m'/>";
        let (_, warnings) = read(&format!("<web bind='http://h:1'>{log}</web>"));
        let names = warnings.iter().map(|it| it.split(" is ignored").next());
        assert_eq!(Vec::from_iter(names), ["logTimeZone", "format"].map(Some));
    }

    fn tls(attributes: &str) -> Options {
        let (web, warnings) = read(&format!(
            "<web><binding uri='https://h:1' {attributes}/></web>"
        ));
        assert!(warnings.is_empty(), "{warnings:?}");
        web.and_then(|mut web| web.bindings.remove(0).tls)
            .expect("a TLS binding")
    }

    #[test]
    fn the_old_form_with_bind_is_one_binding_and_apps_are_known_by_their_war() {
        let (web, warnings) = read(
            "<web bind='http://[::1]:${port}' path='web'><app url='activemq-branding' war='activemq-branding.war'/>\
             <app url='artemis-plugin' war='artemis-plugin.war'/><app url='/ui/' war='console.war'/>\
             <app url='j' war='jolokia-war-1.3.5.war'/><app url='m' war='metrics.war'/><app url='x' war='shop.war'/></web>",
        );
        let binding = &web.expect("usable").bindings[0];
        assert_eq!((binding.host.as_str(), binding.port), ("[::1]", 81));
        let apps: Vec<_> = binding.apps.iter().map(|it| (it.kind, &*it.path)).collect();
        assert_eq!(
            apps,
            [
                (AppKind::Console, "/ui"),
                (AppKind::Jolokia, "/j"),
                (AppKind::Metrics, "/m")
            ]
        );
        assert_eq!(
            warnings,
            ["shop.war is ignored: Hind cannot run Java web applications"]
        );
    }

    #[test]
    fn a_password_is_unmasked_with_the_key_of_the_codec() {
        let masked = masked::mask("secret", "other").expect("a valid key");
        let tls = tls(&format!(
            "keyStorePassword='ENC({masked})' passwordCodec='DefaultSensitiveStringCodec;key=other'"
        ));
        assert_eq!(tls.keys.password, Some(Secret::new("secret")));
    }

    #[test]
    fn client_authentication_without_a_trust_store_trusts_only_the_key_store() {
        let tls = tls("keyStorePath='k' clientAuth='true'");
        assert_eq!(
            (tls.client_auth, tls.trust.path.as_deref()),
            (ClientAuth::Needed, Some("k"))
        );
    }

    #[test]
    fn protocols_and_suites_are_selected_by_patterns() {
        let tls = tls(
            "excludedTLSProtocols='TLSv1,TLSv1.2' includedCipherSuites='TLS_AES_.*, SSL_OLD' excludedCipherSuites='.*128.*'",
        );
        assert_eq!(tls.versions, ["TLSv1.3"]);
        assert_eq!(tls.suites, ["TLS_AES_256_GCM_SHA384"]);
    }

    #[test]
    fn a_fault_disables_only_its_binding() {
        for (attributes, expected) in [
            ("uri='tcp://h:1'", "uri=\"tcp://h:1\": expected http://"),
            ("uri='http://h:99999'", "uri=\"http://h:99999\": expected"),
            (
                "uri='http://${nope}:1'",
                "http://${nope}:1: '${nope}' is not defined",
            ),
            (
                "uri='https://h:1' clientAuht='true'",
                "unknown attribute clientAuht; did you mean clientAuth?",
            ),
            (
                "uri='https://h:1' clientAuth='yes'",
                "clientAuth=\"yes\": expected true or false",
            ),
            (
                "uri='https://h:1' keyStorePassword='ENC(zz)'",
                "keyStorePassword cannot be unmasked",
            ),
            (
                "uri='https://h:1' includedTLSProtocols='TLSv1'",
                "includedTLSProtocols and excludedTLSProtocols leave none",
            ),
        ] {
            let (web, warnings) = read(&format!(
                "<web><binding {attributes}/><binding uri='http://h:2'/></web>"
            ));
            let ports: Vec<u16> = web
                .expect("one is left")
                .bindings
                .iter()
                .map(|it| it.port)
                .collect();
            assert_eq!(
                (ports, warnings.len()),
                (vec![2], 1),
                "{attributes}: {warnings:?}"
            );
            assert!(warnings[0].starts_with(expected), "{warnings:?}");
        }
    }
}
