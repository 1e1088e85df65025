// SPDX-License-Identifier: Apache-2.0
//! `hind data recover`: rebuilds a stopped broker's journal from its intact records, and lists what is lost.
//!
//! The new journal is written to a directory of its own and replaces the old one only when it is complete; the old one is
//! kept. An interrupted run is finished by the next.

pub(crate) mod files;
mod histories;
pub(crate) mod journal;
mod rebuild;
mod report;

use std::io;
use std::path::Path;

use hind_config::Settings;
use hind_engine::journal::Storage;
use hind_engine::state::State;
use hind_ha::identity::{BrokerId, Mark, NodeId, NodeState};
use hind_startup::assembly;
use hind_startup::options::JournalOptions;
use hind_system::entropy;

use journal::Journal;
use rebuild::Rebuild;
pub use report::{Gap, KeptHistory, LostMessages, Report};

/// Recovers the data of the broker that these settings describe. Relative directories are seen from `instance`.
///
/// # Errors
/// The broker is running, its data has a newer format, or a file cannot be read or written.
pub fn recover(settings: &Settings, instance: &Path) -> io::Result<Report> {
    let directories = assembly::directories(settings, instance);
    let options = JournalOptions {
        pool_files: Some(0),
        ..assembly::journal(settings)
    };
    let _locks = journal::lock(&directories)?;
    let mut old = Journal::open(&directories, options.clone())?;
    old.finish_replacement()?;
    let (state, manifest, is_state_intact) = old.read_state()?;
    let segments = old.segments()?;
    let node = settings.node();
    let mut restored = State::new(node.engine.clone().into());
    let storage = Storage::new(node.journal.clone());
    let mut report = Report {
        damage: old.replay(
            &segments,
            (state.as_ref(), &manifest),
            &mut restored,
            storage,
        )?,
        ..Report::default()
    };
    if !is_state_intact {
        report
            .damage
            .get_or_insert_with(|| "node.state is damaged, and so is its copy".to_owned());
    }
    if report.damage.is_some() {
        let new = old.begin_replacement(&directories, options)?;
        let state = state.map_or_else(new_identity, Ok)?;
        let rebuild = Rebuild::new(new, state, &node, &directories);
        restored = rebuild.run(&mut old, segments, manifest, &mut report)?;
        report.kept_in = Some(old.set_aside(&directories)?);
        old.commit_replacement()?;
    }
    files::check(&restored, &directories, &mut report)?;
    report.histories = histories::kept(&restored, &report.lost_messages);
    let queues = restored.queues.iter();
    report.queues = queues
        .map(|it| (it.name().to_string(), restored.message_count(it.id())))
        .collect();
    Ok(report)
}

fn new_identity() -> io::Result<NodeState> {
    let (broker, node) = (entropy::node_seed()?, entropy::node_seed()?);
    Ok(NodeState {
        // In a pair, nothing shows that this broker served last.
        mark: Mark::Out,
        ..NodeState::first(BrokerId(broker.to_be_bytes()), NodeId(node.to_be_bytes()))
    })
}
