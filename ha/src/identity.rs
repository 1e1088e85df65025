// SPDX-License-Identifier: Apache-2.0
//! A broker's identity, epoch history and promises: the content of `node.state`, the one small file beside the journal.
//!
//! The fields are those of `ha/PROTOCOL.md`, §2; the bytes are in `engine/src/journal/FORMAT.md`, "node.state". The
//! host replaces the file as a whole, so that it is never half-written: what does not verify is damage.

use std::fmt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_engine::journal::history::{History, last_common};
use hind_engine::journal::layout::{Reader, Sink};
use hind_engine::journal::{Branch, Level, Manifest, Position};
use hind_model::run::Run;

pub use hind_model::ha::NodeId;

#[doc(hidden)]
pub use crate::compat::identity::*;

/// The invariant behind each `expect` on a node's [`NodeState`].
pub(crate) const IDENTIFIED: &str = "a node has its identity before it replays its journal";

const MAGIC: [u8; 8] = *b"HINDNODE";
/// Version 1 had no [`HistoryEntry::highest_id`], and version 2 no peer address.
const VERSION: u32 = 3;
/// The same content in a store of level 3 or above. Level 1 reads no manifest, and refuses the store by this number.
const VERSION_FROM_LEVEL_3: u32 = 4;
/// Magic, version and checksum.
const PREAMBLE: usize = 16;

/// The identity of one installation: random, and never shared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct BrokerId(pub [u8; 16]);

impl BrokerId {
    /// Its first eight bytes, by which a record names the holder of its epoch.
    pub fn holder(self) -> u64 {
        u64::from_be_bytes(*self.0.first_chunk().expect("sixteen bytes"))
    }

    /// Whether it is `other`, or was [restored](NodeState::restored) from an archive of that broker.
    pub(crate) fn has_data_of(self, other: Self) -> bool {
        self.0[8..] == other.0[8..]
    }

    /// Whether this broker entered the epoch, in whichever [run](NodeState::run).
    pub fn has_entered(self, branch: Branch) -> bool {
        branch.holder >> 32 == self.holder() >> 32
    }
}

impl fmt::Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        NodeId(self.0).fmt(f)
    }
}

/// What a broker knows about the completeness of its journal. Without an arbiter it decides the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Mark {
    /// The peer may hold more.
    Out = 0,
    /// This broker holds every acknowledged record, and so may the peer.
    In = 1,
    /// The peer cannot hold more.
    Sole = 2,
}

impl Mark {
    /// The mark with this number.
    pub(crate) fn of(number: u8) -> Option<Self> {
        [Self::Out, Self::In, Self::Sole]
            .into_iter()
            .find(|mark| *mark as u8 == number)
    }
}

/// How the last run ended. Information only: no rule depends on it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum StopMark {
    /// The broker is running, or has died.
    Running = 0,
    /// It stopped in order.
    Clean = 1,
}

/// One epoch in the history of a journal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HistoryEntry {
    /// Epoch and holder.
    pub branch: Branch,
    /// The position of its first record.
    pub first: Position,
    /// No earlier record has a higher id. 0: no earlier message counts as one that both brokers have.
    pub highest_id: u64,
    /// The in-sync set of the epoch.
    pub in_sync: Vec<BrokerId>,
    /// Begun by an operator's force.
    pub forced: bool,
}

/// The highest claim this broker has consented to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Promise {
    /// The epoch promised.
    pub epoch: u64,
    /// The broker that it was promised to.
    pub candidate: BrokerId,
}

/// The brokers that vote on which broker of a node id is active.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct VoterSet {
    /// Rises with every change, which only a sole broker makes.
    pub version: u64,
    /// The voters (`host:port`), sorted; empty if the cluster does not vote.
    pub seats: Vec<String>,
}

/// A tail that was cut off the journal, and is kept in a directory of its own.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SetAside {
    /// The epoch and holder of its last record.
    pub branch: Branch,
    /// Its first record.
    pub first: Position,
    /// Its last record.
    pub last: Position,
    /// The name of its directory (`oldreplica.N`).
    pub directory: String,
    /// What has been done with it.
    pub state: TailState,
}

/// Whether a set-aside tail is still needed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TailState {
    /// It may hold acknowledged messages that are not merged, so it is never deleted automatically.
    Cut,
    /// Merged up to, but without, this position.
    MergingFrom(Position),
    /// Merged: may be deleted.
    Merged,
    /// It was never acknowledged, so it is not merged and may be deleted.
    Parked,
}

/// Everything durable about a broker that is not in its journal.
///
/// *Invariants*: `epoch` is at least that of every entry of `history`; the history's epochs and positions ascend.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeState {
    /// The identity of this installation.
    pub broker_id: BrokerId,
    /// The identity that it shares with its peer.
    pub node_id: NodeId,
    /// The highest epoch entered here, as active or as accepted replica.
    pub epoch: u64,
    /// The epochs of its journal, oldest first.
    pub history: Vec<HistoryEntry>,
    /// Whether it holds every acknowledged record.
    pub mark: Mark,
    /// What it has promised, if anything.
    pub promise: Option<Promise>,
    /// The brokers that vote on its node id.
    pub electorate: VoterSet,
    /// Its tails, oldest first.
    pub set_aside: Vec<SetAside>,
    /// The last known address of its peer (`host:port`).
    pub peer: Option<Arc<str>>,
    /// How its last run ended.
    pub stop: StopMark,
    /// A random number of the current run; not stored. It is part of the holder of every epoch that the run enters, so
    /// that a broker restored from a backup does not write other records under an epoch and holder that it has used before.
    pub run: u32,
}

/// Why a `node.state` is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StateError {
    /// It does not begin with the magic bytes.
    Foreign,
    /// It has this later format.
    Newer(u32),
    /// Its checksum is wrong, or its content is inconsistent.
    Damaged,
}

impl fmt::Display for StateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Foreign => f.write_str("node.state was not written by Hind"),
            Self::Newer(version) => {
                write!(
                    f,
                    "node.state has format {version}, written by a newer version of Hind"
                )
            }
            Self::Damaged => f.write_str("node.state is damaged"),
        }
    }
}

impl std::error::Error for StateError {}

impl NodeState {
    /// The state of a broker that starts a new node.
    pub fn first(broker_id: BrokerId, node_id: NodeId) -> Self {
        Self {
            broker_id,
            node_id,
            epoch: 0,
            history: Vec::new(),
            mark: Mark::Sole,
            promise: None,
            electorate: VoterSet::default(),
            set_aside: Vec::new(),
            peer: None,
            stop: StopMark::Running,
            run: 0,
        }
    }

    /// The state of a broker without a node id. It takes one when it first joins or serves.
    pub fn first_standby(broker_id: BrokerId) -> Self {
        Self {
            mark: Mark::Out,
            ..Self::first(broker_id, NodeId::NONE)
        }
    }

    /// Whether the broker has no node id.
    pub fn is_new(&self) -> bool {
        self.node_id == NodeId::NONE
    }

    /// Whether the in-sync set of an epoch with records after this position names this broker's data. `true` if the broker cannot
    /// tell, because it has lost its `node.state`.
    pub(crate) fn was_in_sync_after(&self, after: Position) -> bool {
        let first = self.history.iter().rposition(|it| it.first <= after.next());
        let epochs = &self.history[first.unwrap_or(0)..];
        let mut members = epochs.iter().flat_map(|it| &it.in_sync);
        self.is_new() || epochs.is_empty() || members.any(|it| self.broker_id.has_data_of(*it))
    }

    /// The epoch to claim next: above every one entered, promised or `seen` (in the journal, or with a peer).
    pub fn next_epoch(&self, seen: u64) -> u64 {
        let promised = self.promise.map_or(0, |promise| promise.epoch);
        // A peer or an arbiter can name any epoch.
        self.epoch.max(promised).max(seen).saturating_add(1)
    }

    /// D10: the state for data that is restored from this broker's archive. `random` replaces the first half of the broker id, so
    /// that no peer or arbiter takes the copy for a member of an in-sync set.
    #[doc(hidden)]
    #[must_use]
    pub fn restored(&self, random: u64, is_paired: bool) -> Self {
        let mut broker_id = self.broker_id;
        broker_id.0[..8].copy_from_slice(&random.to_be_bytes());
        let mut state = Self::first(broker_id, self.node_id);
        state.epoch = self.epoch;
        state.history.clone_from(&self.history);
        if is_paired {
            state.mark = Mark::Out;
            state.electorate.clone_from(&self.electorate);
        }
        state
    }

    /// What this broker states on its links to other nodes. Its partners are the brokers that a chain of in-sync sets connects it
    /// with, so a [restored](Self::restored) broker has none until it has replicated.
    pub(crate) fn stated_run(&self) -> Run {
        let mut brokers = vec![self.broker_id];
        for entry in self.history.iter().rev() {
            let (known, new): (Vec<BrokerId>, _) =
                entry.in_sync.iter().partition(|it| brokers.contains(it));
            if known.is_empty() || brokers.len() > Run::PARTNERS_MAX {
                break;
            }
            brokers.extend(new);
        }
        let partners = brokers[1..].iter().take(Run::PARTNERS_MAX);
        Run {
            node_id: self.node_id.to_string().into(),
            number: self.run,
            broker: self.broker_id.holder(),
            partners: partners.map(|it| it.holder()).collect(),
        }
    }

    /// Enters a new epoch as sole. Its first record will be at `first`, after ids up to `highest_id`; the state must be
    /// durable before that record is appended. `seen` is as in [`next_epoch`](Self::next_epoch).
    pub fn enter_alone(&mut self, first: Position, highest_id: u64, seen: u64) -> Branch {
        let branch = Branch {
            epoch: self.next_epoch(seen),
            holder: self.broker_id.holder() ^ u64::from(self.run),
        };
        self.epoch = branch.epoch;
        self.mark = Mark::Sole;
        self.stop = StopMark::Running;
        // An epoch that never got a record has no place in the history. If it was forced on a partial copy, this one is too.
        let is_partial = |it: &HistoryEntry| it.first == first && it.forced && it.highest_id == 0;
        let highest_id = match self.history.last().is_some_and(is_partial) {
            true => 0,
            false => highest_id,
        };
        self.history.retain(|entry| entry.first < first);
        self.history.push(HistoryEntry {
            branch,
            first,
            highest_id,
            in_sync: vec![self.broker_id],
            forced: false,
        });
        branch
    }

    /// The epochs of the history, ascending.
    #[doc(hidden)]
    pub fn epochs(&self) -> impl Iterator<Item = u64> {
        self.history.iter().map(|it| it.branch.epoch)
    }

    /// The history entry of the epoch that this broker has [entered](Self::enter_alone).
    pub(crate) fn current_epoch_mut(&mut self) -> &mut HistoryEntry {
        let entry = self.history.last_mut();
        entry.expect("A4: a broker that claims or serves has an epoch in its history")
    }

    /// The bytes of the file, for a store that has not risen above level 2.
    pub fn encode(&self) -> Bytes {
        self.encode_at(Level::INITIAL)
    }

    /// The bytes of the file for a store of this level.
    #[doc(hidden)]
    pub fn encode_at(&self, level: Level) -> Bytes {
        let mut out = BytesMut::with_capacity(256);
        out.put(&MAGIC);
        out.u32(match level >= Level::THIRD {
            true => VERSION_FROM_LEVEL_3,
            false => VERSION,
        });
        out.u32(0);
        self.encode_fields(&mut out);
        let checksum = checksum(&out);
        out[12..PREAMBLE].copy_from_slice(&checksum.to_le_bytes());
        out.freeze()
    }

    fn encode_fields(&self, out: &mut BytesMut) {
        out.put(&self.broker_id.0);
        out.put(&self.node_id.0);
        out.u64(self.epoch);
        out.u8(self.mark as u8);
        out.u8(self.stop as u8);
        let (promised, candidate) = match self.promise {
            Some(promise) => (promise.epoch, promise.candidate.0),
            None => (0, [0; 16]),
        };
        out.u8(u8::from(self.promise.is_some()));
        out.u64(promised);
        out.put(&candidate);
        out.count(self.history.len());
        for entry in &self.history {
            entry.encode(out);
        }
        self.electorate.encode(out);
        out.count(self.set_aside.len());
        for tail in &self.set_aside {
            tail.encode(out);
        }
        out.text(self.peer.as_deref().unwrap_or_default());
    }

    /// Reads the file's bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, StateError> {
        if !bytes.starts_with(&MAGIC) {
            return Err(StateError::Foreign);
        }
        let mut preamble = Reader(bytes.get(8..PREAMBLE).ok_or(StateError::Damaged)?);
        let version = preamble.u32().ok_or(StateError::Damaged)?;
        let expected = preamble.u32().ok_or(StateError::Damaged)?;
        if checksum(bytes) != expected {
            return Err(StateError::Damaged);
        }
        let entry = match version {
            1 => HistoryEntry::decode_first_format,
            2 | VERSION | VERSION_FROM_LEVEL_3 => HistoryEntry::decode,
            _ => return Err(StateError::Newer(version)),
        };
        let state = Self::decode_fields(Reader(&bytes[PREAMBLE..]), entry, version >= 3);
        state.filter(Self::is_consistent).ok_or(StateError::Damaged)
    }

    fn decode_fields(
        mut from: Reader<'_>,
        entry: fn(&mut Reader<'_>) -> Option<HistoryEntry>,
        has_peer: bool,
    ) -> Option<Self> {
        let from = &mut from;
        let state = Self {
            broker_id: BrokerId(from.id()?),
            node_id: NodeId(from.id()?),
            epoch: from.u64()?,
            mark: Mark::of(from.u8()?)?,
            stop: match from.u8()? {
                0 => StopMark::Running,
                1 => StopMark::Clean,
                _ => return None,
            },
            promise: decode_promise(from)?,
            history: list(from, HistoryEntry::BYTES_MIN, entry)?,
            electorate: VoterSet::decode(from)?,
            set_aside: list(from, SetAside::BYTES_MIN, SetAside::decode)?,
            peer: match has_peer {
                true => Some(from.shared_text()?).filter(|peer| !peer.is_empty()),
                false => None,
            },
            run: 0,
        };
        from.end()?;
        Some(state)
    }

    fn is_consistent(&self) -> bool {
        let ascends = |pair: &[HistoryEntry]| {
            pair[0].branch.epoch <= pair[1].branch.epoch && pair[0].first < pair[1].first
        };
        let last = self.history.last().map_or(0, |entry| entry.branch.epoch);
        last <= self.epoch && self.history.windows(2).all(ascends)
    }
}

/// The format level that the contents of `journal.manifest` and `node.state` state. Either may be empty or damaged.
#[doc(hidden)]
pub fn stated_level(manifest: &[u8], state: &[u8]) -> Level {
    let is_raised =
        NodeState::decode(state).is_ok() && state[8..12] == VERSION_FROM_LEVEL_3.to_le_bytes();
    let of_state = match is_raised {
        true => Level::THIRD,
        false => Level::INITIAL,
    };
    Manifest::level(manifest).map_or(of_state, |level| level.max(of_state))
}

/// M1: the last position that two journals share, each given by its history and its last position.
pub fn common_end(
    ours: (&[HistoryEntry], Position),
    theirs: (&[HistoryEntry], Position),
) -> Position {
    let branches = |entries: &[HistoryEntry]| -> Vec<(Branch, Position)> {
        let entries = entries.iter();
        entries.map(|entry| (entry.branch, entry.first)).collect()
    };
    let (our_branches, their_branches) = (branches(ours.0), branches(theirs.0));
    let ours = History {
        branches: &our_branches,
        end: ours.1,
    };
    let theirs = History {
        branches: &their_branches,
        end: theirs.1,
    };
    last_common(ours, theirs)
}

/// Everything but the checksum itself; `bytes` has a whole preamble.
fn checksum(bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&bytes[..12]), &bytes[PREAMBLE..])
}

pub(crate) fn list<T>(
    from: &mut Reader<'_>,
    bytes_min: usize,
    decode: fn(&mut Reader<'_>) -> Option<T>,
) -> Option<Vec<T>> {
    let n = from.count(bytes_min)?;
    (0..n).map(|_| decode(from)).collect()
}

fn decode_promise(from: &mut Reader<'_>) -> Option<Option<Promise>> {
    let given = from.bits(1)? == 1;
    let promise = Promise {
        epoch: from.u64()?,
        candidate: BrokerId(from.id()?),
    };
    Some(given.then_some(promise))
}

fn encode_branch(branch: Branch, out: &mut BytesMut) {
    out.u64(branch.epoch);
    out.u64(branch.holder);
}

fn decode_branch(from: &mut Reader<'_>) -> Option<Branch> {
    Some(Branch {
        epoch: from.u64()?,
        holder: from.u64()?,
    })
}

impl HistoryEntry {
    pub(crate) const BYTES_MIN: usize = 29;

    pub(crate) fn encode(&self, out: &mut BytesMut) {
        encode_branch(self.branch, out);
        out.u64(self.first.0);
        out.u8(u8::from(self.forced));
        out.count(self.in_sync.len());
        for broker in &self.in_sync {
            out.put(&broker.0);
        }
        out.u64(self.highest_id);
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let entry = Self::decode_first_format(from)?;
        Some(Self {
            highest_id: from.u64()?,
            ..entry
        })
    }

    fn decode_first_format(from: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            highest_id: 0,
            branch: decode_branch(from)?,
            first: Position(from.u64()?),
            forced: from.bits(1)? == 1,
            in_sync: list(from, 16, |from| from.id().map(BrokerId))?,
        })
    }
}

impl VoterSet {
    pub(crate) fn encode(&self, out: &mut BytesMut) {
        out.u64(self.version);
        out.count(self.seats.len());
        self.seats.iter().for_each(|seat| out.text(seat));
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            version: from.u64()?,
            seats: list(from, 4, |from| from.text().map(ToOwned::to_owned))?,
        })
    }
}

impl SetAside {
    const BYTES_MIN: usize = 45;

    fn encode(&self, out: &mut BytesMut) {
        encode_branch(self.branch, out);
        out.u64(self.first.0);
        out.u64(self.last.0);
        let (state, from) = match self.state {
            TailState::Cut => (0, 0),
            TailState::MergingFrom(position) => (1, position.0),
            TailState::Merged => (2, 0),
            TailState::Parked => (3, 0),
        };
        out.u8(state);
        out.u64(from);
        out.text(&self.directory);
    }

    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let branch = decode_branch(from)?;
        let first = Position(from.u64()?);
        let last = Position(from.u64()?);
        let state = from.u8()?;
        let position = from.u64()?;
        Some(Self {
            branch,
            first,
            last,
            state: match (state, position) {
                (0, 0) => TailState::Cut,
                (1, from) => TailState::MergingFrom(Position(from)),
                (2, 0) => TailState::Merged,
                (3, 0) => TailState::Parked,
                _ => return None,
            },
            directory: from.text()?.into(),
        })
    }
}
