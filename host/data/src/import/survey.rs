// SPDX-License-Identifier: Apache-2.0
//! What a start would do with the Artemis data of an instance, found without writing anything.

use std::fmt::Display;
use std::io;
use std::path::Path;
use std::sync::atomic::AtomicBool;

use hind_config::Settings;
use hind_disk::import_marker::{Marker, Stage};
use hind_ha::identity::NodeId;
use hind_migration::{Progress, Summary};
use hind_startup::assembly;
use hind_startup::options::Directories;

use super::claim::Traces;
use super::plan::Pending;
use super::writer::Pass;
use super::{Decision, ImportOptions, Space, running};

/// The result of [`survey`].
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Survey {
    /// If a broker is running on the data: its lock, as "PATH is locked by process N". The data is then not read.
    pub running: Option<String>,
    /// Artemis's node id, as it logs it.
    pub node_id: Option<String>,
    /// What the next start does.
    pub plan: Plan,
    /// The reason for the plan, in whole sentences. That of [`Plan::Refuse`] says what to do.
    pub reason: String,
    /// The space that the import needs on each file system.
    pub space: Vec<Space>,
    /// What this broker's copy holds, or why it cannot be imported. `None` if it was not read.
    pub summary: Option<Result<Summary, String>>,
}

/// What a start does about Artemis's files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Plan {
    /// Nothing: there are none, they are imported already, or `persistence-enabled` is false.
    Nothing,
    /// It imports them.
    Import,
    /// It waits for its peer; the broker with the later copy imports, and the other one replicates.
    AskPeer,
    /// It leaves them aside, and replicates from its peer.
    Replicate,
    /// It refuses to start.
    Refuse,
}

/// Reads the data of the broker that these settings describe, and creates no file. Relative directories are seen from
/// `instance`.
///
/// # Errors
/// A directory cannot be read.
pub fn survey(
    settings: &Settings,
    instance: &Path,
    choices: ImportOptions,
    progress: &mut dyn FnMut(Progress),
) -> io::Result<Survey> {
    let directories = &assembly::directories(settings, instance);
    let node = Traces::read(directories)?.node;
    let mut survey = Survey {
        running: running::any_broker(instance, directories),
        node_id: node.map(|it| it.to_string()),
        plan: Plan::Nothing,
        reason: String::new(),
        space: Vec::new(),
        summary: None,
    };
    let decided = Pending::find(settings, directories, choices.importer).and_then(|pending| {
        pending
            .map(|it| it.decide(settings, choices.importer, node))
            .transpose()
    });
    (survey.plan, survey.reason) = match decided {
        Ok(None) => (Plan::Nothing, why_nothing(settings, directories)?.to_owned()),
        Ok(Some(Some(Decision::Import(reason)))) => (Plan::Import, reason),
        Ok(Some(Some(Decision::Replicate(_, reason)))) => (Plan::Replicate, reason),
        Ok(Some(None)) => (
            Plan::AskPeer,
            "Start both brokers of the pair with Hind, in any order. The one that was active last imports its data, and the \
             other one replicates from it."
                .to_owned(),
        ),
        Err(refusal) => (Plan::Refuse, sentence(&refusal)),
    };
    if survey.running.is_some() || !matches!(survey.plan, Plan::Import | Plan::AskPeer) {
        return Ok(survey);
    }
    let pass = Pass {
        settings,
        directories,
        choices,
        stopping: &AtomicBool::new(false),
    };
    let summary = match pass.run(NodeId::NONE, None, progress) {
        Ok((summary, sizes)) => {
            survey.space = sizes.on_disks(settings, directories)?;
            Ok(summary)
        }
        Err(error) => Err(sentence(&error)),
    };
    let shortage = survey.space.iter().find_map(Space::shortage);
    let obstacle = summary
        .as_ref()
        .err()
        .cloned()
        .or(shortage.map(|it| sentence(&it)));
    if let Some(reason) = obstacle.filter(|_| survey.plan == Plan::Import) {
        (survey.plan, survey.reason) = (Plan::Refuse, reason);
    }
    survey.summary = Some(summary);
    Ok(survey)
}

fn why_nothing(settings: &Settings, directories: &Directories) -> io::Result<&'static str> {
    Ok(
        match Marker::read(&directories.journal)?.map(|it| it.stage) {
            _ if !settings.persistence_enabled => {
                "persistence-enabled is false, so nothing is imported."
            }
            Some(Stage::LeftAside) => "Artemis's data was imported by this broker's peer.",
            Some(_) => "Artemis's data is imported already.",
            None => "There is no data of Artemis.",
        },
    )
}

fn sentence(text: &dyn Display) -> String {
    let mut text = format!("{text}.");
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}
