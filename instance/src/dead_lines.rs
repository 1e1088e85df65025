// SPDX-License-Identifier: Apache-2.0
//! Refuses an instance's first start if a broker property that Artemis ignores would weaken security or durability.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use hind_config::{BrokerProperties, Settings};

use crate::configuration::Remark;
use crate::instance::Instance;

/// What every start of Hind logs. Without persistence, nothing else shows that an instance has served.
const LOGGED: &[u8] = b"Protocol module found: [hind-";

/// Turns the warnings about such lines into errors, unless the instance has served under Hind, and may rely on their effect.
///
/// # Errors
/// The lines, which are no longer in `notes`.
pub fn refuse_at_first_start(
    instance: &Instance,
    settings: &Settings,
    notes: &mut Vec<Remark>,
) -> Result<(), Vec<Remark>> {
    let weakens = |it: &Remark| BrokerProperties::is_weakening(&it.text);
    if !notes.iter().any(weakens) || has_served(&instance.directory, settings) {
        return Ok(());
    }
    Err(notes.extract_if(.., |it| weakens(it)).collect())
}

fn has_served(instance: &Path, settings: &Settings) -> bool {
    let has_journal = files(&instance.join(&settings.paths.journal))
        .any(|it| it.extension().is_some_and(|it| it == "hjn"));
    let has_logged = |path: PathBuf| {
        let mut lines = File::open(path)
            .into_iter()
            .flat_map(|it| BufReader::new(it).split(b'\n').map_while(Result::ok));
        lines.any(|line| line.windows(LOGGED.len()).any(|it| it == LOGGED))
    };
    has_journal
        || files(&instance.join("log"))
            .filter(|it| it.is_file())
            .any(has_logged)
}

fn files(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| it.path())
}
