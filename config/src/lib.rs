// SPDX-License-Identifier: Apache-2.0
//! Reads broker.xml and its companion files: text in, typed [`Settings`] or a list of all errors out.
//!
//! [`load`] does no I/O. Files and variables come from functions of the caller, so that `check config` can read any
//! instance. The XML text becomes a tree with positions; the tree is validated against the vocabulary (every name in
//! Artemis's schema, with its status in Hind); then each module of [`broker`] reads one section. Every step reports all
//! its findings and continues.
#![forbid(unsafe_code)]

pub mod access;
pub mod broker;
mod broker_properties;
mod compat;
pub mod error;
pub mod file_error;
pub mod logging;
mod nearest;
mod percent;
pub mod properties_file;
#[cfg(test)]
mod reference_page;
#[doc(hidden)]
pub mod schema;
pub mod security;
mod settings;
#[doc(hidden)]
pub mod traces;
mod uri;
mod value;
mod vocabulary;
mod xml;

pub use broker_properties::BrokerProperties;
pub use error::{ConfigError, Effective, Level, Note, Origin, Position};
pub use hind_model::ha::policy;
pub use settings::Settings;
pub use uri::Parameter;
#[doc(hidden)]
pub use value::bytes as parse_bytes;
#[doc(hidden)]
pub use xml::EMPTY_PASSWORD;
pub use xml::encoding;

use error::Findings;
use vocabulary::Vocabulary;
use xml::Source;

#[doc(hidden)]
pub use crate::compat::root::*;

/// A valid configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loaded {
    /// The typed settings.
    pub settings: Settings,
    /// Remarks for the log, such as ignored settings.
    pub notes: Vec<Note>,
}

/// An invalid configuration, with all findings.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rejected {
    /// The reasons, in the order of the files; never empty.
    pub errors: Vec<ConfigError>,
    /// What [`Loaded::notes`] would have held.
    pub notes: Vec<Note>,
}

/// Reads `file` and what it includes.
///
/// `read` is given file names: `file` itself, a `jgroups-file`, and each place where the `href` of an `xi:include` may be. It can decode
/// the bytes with [`encoding::decode_xml`]. `variables` looks up the names in `${…}`: first Java system properties, then
/// the environment. The variable `user.dir` is the working directory, where includes are sought first.
///
/// # Errors
/// Everything that is wrong, in the order of the file; never only the first. Nothing may be started then.
pub fn load(
    file: &str,
    read: &mut dyn FnMut(&str) -> Result<String, String>,
    variables: &dyn Fn(&str) -> Option<String>,
) -> Result<Loaded, Vec<ConfigError>> {
    load_with(file, &[], read, variables)
}

/// The same, changed by what `properties` say, the later over the earlier.
///
/// # Errors
/// Everything that is wrong, in the order of the files.
pub fn load_with(
    file: &str,
    properties: &[BrokerProperties],
    read: &mut dyn FnMut(&str) -> Result<String, String>,
    variables: &dyn Fn(&str) -> Option<String>,
) -> Result<Loaded, Vec<ConfigError>> {
    examine(file, properties, read, variables).map_err(|rejected| rejected.errors)
}

/// Like [`load_with`], but keeps the notes of a configuration that has errors.
///
/// # Errors
/// All errors, and the notes beside them.
pub fn examine(
    file: &str,
    properties: &[BrokerProperties],
    read: &mut dyn FnMut(&str) -> Result<String, String>,
    variables: &dyn Fn(&str) -> Option<String>,
) -> Result<Loaded, Rejected> {
    let (read, findings) = settings_and_findings(file, properties, read, variables);
    let settings = read.map(|(settings, _)| settings);
    let Findings {
        mut errors,
        notes,
        effective,
        ..
    } = findings;
    match settings {
        Some(settings) if errors.is_empty() => Ok(Loaded {
            settings: settings.with_effective(effective),
            notes,
        }),
        _ => {
            errors.sort_by(|left, right| left.position.cmp(&right.position));
            errors.dedup();
            Err(Rejected { errors, notes })
        }
    }
}

/// The configuration that [`load_with`] reads, as the text of a file of broker properties. Passwords are redacted.
///
/// # Errors
/// Everything that is wrong with the configuration.
pub fn export(
    file: &str,
    properties: &[BrokerProperties],
    read: &mut dyn FnMut(&str) -> Result<String, String>,
    variables: &dyn Fn(&str) -> Option<String>,
) -> Result<String, Vec<ConfigError>> {
    match settings_and_findings(file, properties, read, variables) {
        (Some((_, core)), findings) if findings.errors.is_empty() => Ok(broker_properties::export(
            &core,
            &findings.effective,
            Vocabulary::shared(),
        )),
        (_, findings) => Err(findings.errors),
    }
}

/// What could be read, right or wrong, with its `<core>`, and all that was found.
fn settings_and_findings(
    file: &str,
    properties: &[BrokerProperties],
    read: &mut dyn FnMut(&str) -> Result<String, String>,
    variables: &dyn Fn(&str) -> Option<String>,
) -> (Option<(Settings, xml::Element)>, Findings) {
    let mut findings = Findings::default();
    let root = xml::read(file, &mut Source { read, variables }, &mut findings);
    let core = root.and_then(|root| xml::sections::core(root, &mut findings));
    let settings = core.map(|mut core| {
        let vocabulary = Vocabulary::shared();
        xml::normalize::booleans(&mut core, vocabulary, &mut findings);
        broker_properties::apply(&mut core, properties, vocabulary, variables, &mut findings);
        xml::normalize::values(&mut core, vocabulary, &mut findings);
        xml::check::core(&core, vocabulary, &mut findings);
        // Artemis looks for such files on its class path, which has the folder of broker.xml.
        let folder = file.rfind('/').map_or("", |slash| &file[..=slash]);
        let mut read_beside = |name: &str| match name.starts_with('/') {
            true => read(name),
            false => read(&format!("{folder}{name}")),
        };
        let mut source = Source {
            read: &mut read_beside,
            variables,
        };
        let settings = broker::colocated::read(&core, &mut findings, |core, findings| {
            settings::read(core, vocabulary, &mut source, findings)
        });
        (settings, core)
    });
    (settings, findings)
}
