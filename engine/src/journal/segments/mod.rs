// SPDX-License-Identifier: Apache-2.0
//! The journal, or log: a ring of segments, appended at one end and compacted at the other.
//!
//! Reading order: [`Storage`] (appending), `head` and `header` (bytes), [`Liveness`] (live records), `compaction` (when records
//! are rewritten), [`Replay`] (recovery).

mod collector;
mod compaction;
mod content;
mod damage;
mod head;
mod header;
mod held;
mod liveness;
mod locations;
mod manifest;
mod replay;
mod salvage;
mod scrub;
mod storage;

pub use compaction::Scarcity;
pub use content::Content;
pub use damage::Damage;
pub(super) use header::HEADER;
pub use held::LateTail;
pub use liveness::{Footprint, Liveness};
pub use manifest::{Manifest, ManifestError, PeerSynced};
pub use replay::{Recovered, Replay, Visitor};
pub use salvage::{Salvage, Salvaged};
pub use scrub::SegmentCheck;
pub use storage::{ReceivedUnits, Storage, StreamError};
