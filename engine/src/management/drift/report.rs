// SPDX-License-Identifier: Apache-2.0
//! `explainConfiguration`: compares a portion of the resources per turn, and adds what the host and the peers have reported.

use hind_model::id::SettingId;
use hind_model::json::Json;

use super::change::Change;
use super::files::{FileError, FileReport, PeerFiles, SharedFiles, Values, differing};
use super::xml::Export;
use crate::journal::record::Table;
use crate::management::Management;
use crate::management::operation::Look;
use crate::management::view::ListJob;
use crate::work::BINDING;

/// The bytes of the listed changes. Further ones are only counted.
const BYTES_MAX: usize = 4 << 20;
/// The most values in each of the other lists.
const VALUES_MAX: usize = 1_000;

/// A comparison in progress.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    next: Next,
    changes: Vec<Json>,
    bytes: usize,
    omitted: usize,
    export: Export,
    notes: Vec<String>,
}

/// What is compared next.
#[derive(Debug, Default)]
enum Next {
    #[default]
    Start,
    /// The last of these saved settings.
    Setting(Vec<SettingId>),
    /// The saved connector or bridge after this id.
    Row(Table, u64),
    /// The configured resource at this index.
    Divert(usize),
    Bridge(usize),
    Queue {
        address: usize,
        queue: usize,
    },
    End,
}

impl Next {
    fn advance(self, look: Look<'_, ()>) -> (Self, Option<Change>) {
        let (store, state) = (look.store, look.store.state());
        let files = state.configured();
        match self {
            Self::Start => {
                let mut ids = Vec::from_iter(state.made().0.keys().copied());
                ids.reverse();
                (Self::Setting(ids), None)
            }
            Self::Setting(mut ids) => match ids.pop() {
                Some(id) => (
                    Self::Setting(ids),
                    state
                        .made()
                        .0
                        .get(&id)
                        .map(|it| Change::of_setting(store, it)),
                ),
                None => (Self::Row(Table::Connectors, 0), None),
            },
            Self::Row(table, after) => {
                match store.cluster_entries().of(table).after(after).next() {
                    Some(entry) => (
                        Self::Row(table, entry.id.0),
                        Change::of_row(store, &entry.row),
                    ),
                    None if table == Table::Connectors => (Self::Row(Table::Bridges, 0), None),
                    None => (Self::Divert(0), None),
                }
            }
            Self::Divert(index) => match files.diverts.get(index) {
                Some(file) => (
                    Self::Divert(index + 1),
                    Change::of_configured_divert(look, file),
                ),
                None => (Self::Bridge(0), None),
            },
            Self::Bridge(index) => match files.cluster.bridges.get(index) {
                Some(file) => (
                    Self::Bridge(index + 1),
                    Change::of_configured_bridge(look, file),
                ),
                None => (
                    Self::Queue {
                        address: 0,
                        queue: 0,
                    },
                    None,
                ),
            },
            Self::Queue { address, queue } => {
                match files.addresses.get(address).map(|it| it.queues.get(queue)) {
                    Some(Some(file)) => (
                        Self::Queue {
                            address,
                            queue: queue + 1,
                        },
                        Change::of_configured_queue(store, file),
                    ),
                    Some(None) => (
                        Self::Queue {
                            address: address + 1,
                            queue: 0,
                        },
                        None,
                    ),
                    None => (Self::End, None),
                }
            }
            Self::End => (Self::End, None),
        }
    }
}

impl ListJob for Comparison {
    fn step(&mut self, look: Look<'_, ()>) -> (u64, Option<Json>) {
        let mut units = 0;
        while units < look.store.work().budget() {
            units += BINDING;
            let (next, change) = std::mem::take(&mut self.next).advance(look);
            self.next = next;
            match change {
                Some(_) if self.bytes >= BYTES_MAX => self.omitted += 1,
                Some(change) => {
                    let json = change.to_json();
                    let bytes = json.to_string().len() + change.values.to_string().len();
                    units += bytes as u64 / 16;
                    self.bytes += bytes;
                    self.changes.push(json);
                    self.export.add(&change);
                }
                None if matches!(self.next, Next::End) => {
                    return (
                        units,
                        Some(
                            std::mem::take(self)
                                .finish(look.management)
                                .to_string()
                                .into(),
                        ),
                    );
                }
                None => {}
            }
        }
        (units, None)
    }
}

impl Comparison {
    fn finish(mut self, management: &Management) -> Json {
        let (drift, none) = (&management.drift, FileReport::default());
        let files = drift.files.as_deref().unwrap_or(&none);
        let pending = files
            .pending
            .iter()
            .map(|(name, file, value)| (name.as_str(), file.as_deref(), value.as_deref()));
        let pending = self.listed(pending, ["file", "inForce"]);
        let peers = Vec::from_iter(
            drift
                .peers
                .iter()
                .filter_map(|it| self.peer(&files.shared, it)),
        );
        if files.is_paired && drift.peers.is_empty() {
            self.notes.push(format!(
                "The other broker of the pair is not compared, because {}. Compare the output of \
                 `hind check config --print-effective` and `hind user list` in both instances.",
                if management.epoch.is_some() {
                    "it is not connected"
                } else {
                    "brokers with a shared store have no link"
                }
            ));
        }
        if self.omitted > 0 {
            self.notes.push(format!(
                "{} further run-time changes are left out. Drop exported ones to see them.",
                self.omitted
            ));
        }
        Json::object([
            ("errors", errors(&files.shared.errors)),
            ("pending", pending),
            ("awaitsReload", files.awaits_reload.into()),
            ("changes", self.changes.into()),
            ("omitted", self.omitted.into()),
            ("peers", peers.into()),
            ("notes", self.notes.into()),
            ("xml", self.export.text().into()),
            ("xmlWarnings", self.export.warnings.into()),
        ])
    }

    fn peer(&mut self, own: &SharedFiles, peer: &PeerFiles) -> Option<Json> {
        let address = &peer.address;
        let Some(theirs) = &peer.files else {
            self.notes.push(format!("The broker {address} is not compared: it has not reported its files, which needs Hind 0.5.0."));
            return None;
        };
        let mut compare = |what: &str, both: Option<(&Values, &Values)>| {
            if both.is_none() {
                self.notes.push(format!("The {what} of {address} are not compared: here or there, they are too large or cannot be read."));
            }
            self.listed(
                both.into_iter()
                    .flat_map(|(here, there)| differing(here, there)),
                ["here", "there"],
            )
        };
        Some(Json::object([
            ("address", address.into()),
            ("errors", errors(&theirs.errors)),
            (
                "settings",
                compare(
                    "settings",
                    own.settings.as_ref().zip(theirs.settings.as_ref()),
                ),
            ),
            (
                "users",
                compare("users", own.users.as_ref().zip(theirs.users.as_ref())),
            ),
        ]))
    }

    fn listed<'a>(
        &mut self,
        mut all: impl Iterator<Item = (&'a str, Option<&'a str>, Option<&'a str>)>,
        sides: [&str; 2],
    ) -> Json {
        let first = all.by_ref().take(VALUES_MAX);
        let listed = Vec::from_iter(first.map(|(name, one, other)| {
            Json::object([
                ("name", name.into()),
                (sides[0], one.into()),
                (sides[1], other.into()),
            ])
        }));
        if let Some((name, ..)) = all.next() {
            self.notes.push(format!(
                "A list ends after {VALUES_MAX} differences, before {name}."
            ));
        }
        listed.into()
    }
}

fn errors(all: &[FileError]) -> Json {
    Vec::from_iter(all.iter().map(|it| format!("{}: {}", it.position, it.text))).into()
}
