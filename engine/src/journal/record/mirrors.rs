// SPDX-License-Identifier: Apache-2.0
//! The record of what a broker knows of the other ends of its mirrors. FORMAT.md, "Mirrors".

use std::sync::Arc;

use crate::journal::layout::{Reader, Sink};
use hind_model::id::SettingId;

/// Ranges of ids, each with its first and its last, in ascending order.
pub(crate) type Runs = Vec<(u64, u64)>;

/// A store has at most one.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MirrorsRecord {
    pub(crate) id: SettingId,
    /// The ids whose messages this store has either still or finished with. The ids between two runs may be those of messages
    /// that a restore has lost. Empty unless this broker has been the source of a mirror.
    pub(crate) runs: Runs,
    /// The Hinds that have mirrored to this broker, the latest last.
    pub(crate) sources: Vec<(Arc<str>, Standing)>,
    /// The node id of the Hind that each broker connection's mirror was last attached to.
    pub(crate) targets: Vec<(Arc<str>, Arc<str>)>,
}

/// What a target is to the messages of a source. The numbers are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Standing {
    /// The source decides their fate.
    Standby = 0,
    /// The source mirrors no acknowledgements, so they are the target's.
    Copy = 1,
    /// An operator has made them the target's.
    TakenOver = 2,
}

impl MirrorsRecord {
    pub(crate) fn new(id: SettingId) -> Self {
        Self {
            id,
            runs: Vec::new(),
            sources: Vec::new(),
            targets: Vec::new(),
        }
    }

    pub(crate) fn standing(&self, source: &str) -> Option<Standing> {
        self.sources
            .iter()
            .find(|it| *it.0 == *source)
            .map(|it| it.1)
    }

    pub(crate) fn target_of(&self, connection: &str) -> Option<&Arc<str>> {
        self.targets
            .iter()
            .find(|it| *it.0 == *connection)
            .map(|it| &it.1)
    }

    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.id.0);
        encode_runs(&self.runs, out);
        out.count(self.sources.len());
        for (node, standing) in &self.sources {
            out.text(node);
            out.u8(*standing as u8);
        }
        out.count(self.targets.len());
        for (connection, node) in &self.targets {
            out.text(connection);
            out.text(node);
        }
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        const STANDINGS: [Standing; 3] = [Standing::Standby, Standing::Copy, Standing::TakenOver];
        let record = Self {
            id: SettingId(from.u64()?),
            runs: decode_runs(&mut from)?,
            sources: from.list(5, |it| {
                Some((it.shared_text()?, *STANDINGS.get(usize::from(it.u8()?))?))
            })?,
            targets: from.list(8, |it| Some((it.shared_text()?, it.shared_text()?)))?,
        };
        from.end()?;
        Some(record)
    }
}

pub(crate) fn encode_runs(runs: &Runs, out: &mut impl Sink) {
    out.count(runs.len());
    runs.iter()
        .for_each(|(first, last)| out.u64s([*first, *last]));
}

pub(crate) fn decode_runs(from: &mut Reader<'_>) -> Option<Runs> {
    from.list(16, |it| Some((it.u64()?, it.u64()?)))
}
