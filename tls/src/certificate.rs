// SPDX-License-Identifier: Apache-2.0
//! The subject and alternative names of a certificate, formatted as Java does, because operators use that form in their
//! files.

use std::fmt::Write;

use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer;
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

/// A client's certificate that has passed verification.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Certificate {
    /// The whole certificate, so that two with equal names do not compare equal.
    der: Vec<u8>,
    subject: String,
    common_name: Option<String>,
    uris: Vec<String>,
    names: Vec<String>,
}

impl Certificate {
    /// Parses a certificate; `None` if it is malformed.
    #[must_use]
    pub fn read(der: &CertificateDer<'_>) -> Option<Self> {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        let names = alternatives(&certificate);
        let uris = names.iter().filter_map(|name| match name {
            GeneralName::URI(uri) => Some((*uri).to_owned()),
            _ => None,
        });
        // The encoding of a subject begins with its most general part.
        let last_name = certificate.subject().iter_common_name().last();
        Some(Self {
            der: der.to_vec(),
            subject: distinguished_name(certificate.subject()),
            common_name: last_name.and_then(|it| it.as_str().ok()).map(str::to_owned),
            uris: uris.collect(),
            names: host_names(&certificate),
        })
    }

    /// The distinguished name, as `X509Certificate.getSubjectDN().getName()` has it: `CN=ann, OU=sales, O=Example`.
    #[must_use]
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// The most specific common name of the subject.
    #[doc(hidden)]
    #[must_use]
    pub fn common_name(&self) -> Option<&str> {
        self.common_name.as_deref()
    }

    /// The whole certificate.
    #[doc(hidden)]
    #[must_use]
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// The URIs among the alternative names.
    #[must_use]
    pub fn uris(&self) -> &[String] {
        &self.uris
    }

    /// The names and addresses of the host that it is for; the common name if it has no others.
    #[must_use]
    pub fn host_names(&self) -> &[String] {
        &self.names
    }
}

fn alternatives<'a>(certificate: &'a X509Certificate<'_>) -> Vec<GeneralName<'a>> {
    let extension = certificate.subject_alternative_name().ok().flatten();
    extension.map_or_else(Vec::new, |it| it.value.general_names.clone())
}

/// The hosts for which a certificate is issued.
fn host_names(certificate: &X509Certificate<'_>) -> Vec<String> {
    let alternatives = alternatives(certificate).into_iter();
    let names = alternatives.filter_map(|name| match name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => address(bytes),
        _ => None,
    });
    let names: Vec<String> = names.collect();
    if names.is_empty() {
        common_name(certificate).into_iter().collect()
    } else {
        names
    }
}

/// The common name of a certificate that names no host in any other way: keytool makes them so.
pub(crate) fn common_name(certificate: &X509Certificate<'_>) -> Option<String> {
    let names_hosts = |name: &GeneralName<'_>| {
        matches!(name, GeneralName::DNSName(_) | GeneralName::IPAddress(_))
    };
    if alternatives(certificate).iter().any(names_hosts) {
        return None;
    }
    let name = certificate.subject().iter_common_name().last()?;
    name.as_str().ok().map(str::to_owned)
}

fn address(bytes: &[u8]) -> Option<String> {
    let four = <[u8; 4]>::try_from(bytes).map(std::net::IpAddr::from).ok();
    let sixteen = || <[u8; 16]>::try_from(bytes).map(std::net::IpAddr::from).ok();
    four.or_else(sixteen).map(|address| address.to_string())
}

pub(crate) fn distinguished_name(name: &X509Name<'_>) -> String {
    let parts: Vec<String> = name
        .iter()
        .map(|part| {
            let pairs: Vec<String> = part.iter().map(pair).collect();
            pairs.join(" + ")
        })
        .collect();
    let parts: Vec<&str> = parts.iter().rev().map(String::as_str).collect();
    parts.join(", ")
}

fn pair(attribute: &AttributeTypeAndValue<'_>) -> String {
    /// Java's keywords by OID.
    const KEYWORDS: [(&str, &str); 18] = [
        ("2.5.4.3", "CN"),
        ("2.5.4.6", "C"),
        ("2.5.4.7", "L"),
        ("2.5.4.8", "ST"),
        ("2.5.4.10", "O"),
        ("2.5.4.11", "OU"),
        ("2.5.4.12", "T"),
        ("2.5.4.9", "STREET"),
        ("0.9.2342.19200300.100.1.25", "DC"),
        ("0.9.2342.19200300.100.1.1", "UID"),
        ("2.5.4.46", "DNQ"),
        ("2.5.4.4", "SURNAME"),
        ("2.5.4.42", "GIVENNAME"),
        ("2.5.4.43", "INITIALS"),
        ("2.5.4.44", "GENERATION"),
        ("1.2.840.113549.1.9.1", "EMAILADDRESS"),
        ("1.3.6.1.4.1.42.2.11.2.1", "IP"),
        ("2.5.4.5", "SERIALNUMBER"),
    ];
    let oid = attribute.attr_type().to_id_string();
    let known = KEYWORDS.iter().find(|(known, _)| *known == oid);
    let keyword = known.map_or_else(|| format!("OID.{oid}"), |(_, word)| (*word).to_owned());
    match attribute.as_str() {
        Ok(value) => format!("{keyword}={}", quoted(value)),
        Err(_) => {
            let mut text = format!("{keyword}=#");
            let bytes = attribute.as_slice().iter();
            bytes.for_each(|byte| {
                write!(text, "{byte:02x}").expect("writing to a String cannot fail")
            });
            text
        }
    }
}

/// In quotes where Java puts them.
fn quoted(value: &str) -> String {
    let is_special = |c: char| ",+=\n<>#;\\\"".contains(c);
    let needs = value.contains(is_special)
        || value.contains("  ")
        || value.starts_with(' ')
        || value.ends_with(' ');
    if !needs {
        return value.to_owned();
    }
    let escaped = value.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{escaped}\"")
}
