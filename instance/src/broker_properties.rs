// SPDX-License-Identifier: Apache-2.0
//! Where an instance's broker properties are: the files of `run --properties` or `-Dbroker.properties`, else
//! `etc/broker.properties`; and `-Dbrokerconfig.…` words.

use crate::configuration::{Files, Remark};
use crate::instance::Instance;
use hind_config::BrokerProperties;
use hind_config::properties_file::PropertiesFile;
use hind_model::json::Json;
use regex::Regex;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// The system property that names the files.
const NAMED: &str = "broker.properties";

/// Where system properties come from, in messages.
const SYSTEM: &str = "JAVA_ARGS";

/// Which files of a folder are meant, if `?filter=` does not say so.
const USUAL: &str = r".*\.(json|yaml|properties)";

/// A source of broker properties with its checksums, by which a Kubernetes operator sees that its change has been read.
#[derive(Debug)]
pub struct Source {
    /// As [`Remark::file`] has it.
    file: String,
    /// Its name in the attribute `Status`.
    name: String,
    checksum: u32,
    file_checksum: u32,
}

/// `configuration.properties` of the attribute `Status`. `errors` are those that have prevented a reload.
pub fn status(files: &Files, notes: &[Remark], errors: &[Remark]) -> Vec<(String, Json)> {
    let status = |source: &Source| {
        let own = |it: &&Remark| it.file == source.file;
        let rejected = notes.iter().filter(own);
        let rejected = rejected.filter(|it| BrokerProperties::is_rejection(&it.text));
        // An error in any file keeps all of them from being applied.
        let errors = rejected.chain(errors).map(|it| {
            Json::object([
                ("value", it.element.as_str().into()),
                ("reason", it.to_string().into()),
            ])
        });
        Json::object([
            ("alder32", source.checksum.to_string().into()),
            ("fileAlder32", source.file_checksum.to_string().into()),
            ("errors", Json::List(errors.collect())),
        ])
    };
    let mut all = BTreeMap::new();
    all.extend(
        files
            .properties
            .iter()
            .map(|it| (it.name.clone(), status(it))),
    );
    all.into_iter().collect()
}

/// Has the files of `run --properties` read, unless the system property names others.
pub fn name(instance: &mut Instance, paths: &str) {
    instance.definitions.define_if_absent(NAMED, paths);
}

/// All of them, in the order in which they count.
pub fn read(instance: &Instance, files: &mut Files) -> Result<Vec<BrokerProperties>, Vec<Remark>> {
    let mut all = Vec::new();
    match instance.definitions.get(NAMED) {
        Some(paths) => {
            for path in paths.split(',').filter(|path| !path.is_empty()) {
                read_path(path, files, &mut all)?;
            }
        }
        None => {
            let usual = instance.etc.join(NAMED);
            if usual.exists() {
                all.push(read_file(&usual, files)?);
            }
        }
    }
    let words = instance.definitions.all();
    let system = BrokerProperties::system(SYSTEM, words);
    files.properties.push(Source {
        file: SYSTEM.to_owned(),
        name: "system-brokerconfig.".to_owned(),
        checksum: system.checksum(),
        file_checksum: 0,
    });
    all.push(system);
    Ok(all)
}

fn read_path(
    path: &str,
    files: &mut Files,
    all: &mut Vec<BrokerProperties>,
) -> Result<(), Vec<Remark>> {
    let path = path.strip_prefix("file:").unwrap_or(path);
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    if !path.ends_with('/') {
        all.push(read_file(Path::new(path), files)?);
        return Ok(());
    }
    let mut parameters = query.split('&');
    let filter = parameters.find_map(|it| it.strip_prefix("filter="));
    let folder = Path::new(path);
    let fail = |error: &io::Error| vec![Remark::unreadable(folder, error)];
    let pattern = Regex::new(&format!("^(?:{})$", filter.unwrap_or(USUAL)));
    let pattern = pattern.map_err(|error| fail(&io::Error::other(error)))?;
    // A missing directory counts as empty, as in Artemis: its mount may be optional.
    let names = match files.names(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        names => names.map_err(|error| fail(&error))?,
    };
    for name in names.iter().filter(|name| pattern.is_match(name)) {
        all.push(read_file(&folder.join(name), files)?);
    }
    Ok(())
}

fn read_file(path: &Path, files: &mut Files) -> Result<BrokerProperties, Vec<Remark>> {
    let bytes = files.read(path);
    let bytes = bytes.map_err(|error| vec![Remark::unreadable(path, &error)])?;
    let file = path.to_string_lossy().into_owned();
    let parsed = BrokerProperties::parse(&file, &PropertiesFile::decode(&bytes));
    files.properties.push(Source {
        file,
        name: path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned(),
        checksum: parsed.as_ref().map_or(0, BrokerProperties::checksum),
        file_checksum: BrokerProperties::file_checksum(&bytes),
    });
    let parsed = parsed.map(|it| it.saved_as(&bytes));
    parsed.map_err(|errors| errors.iter().map(Remark::of_error).collect())
}
