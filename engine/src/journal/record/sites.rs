// SPDX-License-Identifier: Apache-2.0
//! The records of what a broker knows of the other site of a mirror, and of its own deletions. FORMAT.md, "Sites".

use std::sync::Arc;

use crate::journal::layout::{Reader, Sink};

/// The value of [`PeerSite::trusted_from`] while a site is behind.
pub(crate) const BEHIND: u64 = u64::MAX;
/// The most former node ids of a site. A further one replaces the oldest.
pub(crate) const FORMERS_MAX: usize = 256;

/// Another Hind that this broker has met on the link of a mirror, in either direction.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct PeerSite {
    pub node: Arc<str>,
    /// The number of this broker's latest checkpoint. It is durable before the peer learns it, and rises only while the two are
    /// connected. A peer that knows a higher one therefore proves that this broker has lost data.
    pub checkpoint: u64,
    /// The peer's latest checkpoint, and its last id at that time.
    pub their_checkpoint: u64,
    pub their_last_id: u64,
    /// This broker's deletions count from this id on, because it was behind before.
    pub trusted_from: u64,
    pub their_trusted_from: u64,
    /// While this broker is behind: the last id of the data that it has started with.
    pub restored_until: u64,
    pub term: Term,
    /// Each of the two mirrors its acknowledgements to the other.
    pub is_dual: bool,
    /// A forced switch has suspended `sync` towards the peer.
    pub is_sync_suspended: bool,
    /// Another node id has taken the peer's place.
    pub is_replaced: bool,
    /// The node ids that this site and the peer's had before they lost their data.
    pub formers: Vec<FormerNode>,
    pub their_formers: Vec<FormerNode>,
}

/// The result of the latest switch between two sites.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Term {
    pub number: u64,
    pub active: ActiveSite,
    /// Only the active site delivers.
    pub is_exclusive: bool,
}

/// Which of two sites acts on a message. The numbers are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum ActiveSite {
    /// The site that has accepted the message.
    #[default]
    Origin = 0,
    Here = 1,
    There = 2,
}

/// A node id whose data is gone, and whose messages its successor adopts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FormerNode {
    pub node: Arc<str>,
    /// Its highest id that the other site knew.
    pub last_id: u64,
    /// The successor has been given all of its remaining messages, so one that the successor lacks has been consumed.
    pub is_complete: bool,
}

/// The memory of a deletion, which a site that has missed the deletion cannot undo.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Tombstone {
    pub of: Deleted,
    pub name: Arc<str>,
    /// The address of a queue, and otherwise the name again.
    pub address: Arc<str>,
    pub seen: Seen,
}

/// What a [`Tombstone`] names. The numbers are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Deleted {
    Queue = 0,
    Session = 1,
    Retained = 2,
    Address = 3,
}

/// What a site had received from each of its sources when it deleted something.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Seen(pub Vec<SeenOf>);

/// One source in [`Seen`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct SeenOf {
    /// The hash of its node id.
    pub origin: u64,
    /// Its highest id that had arrived in an event.
    pub received: u64,
    /// Its queues and sessions up to this id are older than the deletion.
    pub existing: u64,
}

/// The byte whose bits are these flags, from the lowest on.
pub(crate) fn pack_flags<const N: usize>(flags: [bool; N]) -> u8 {
    flags.iter().rfold(0, |bits, it| bits << 1 | u8::from(*it))
}

/// Undoes [`pack_flags`].
pub(crate) fn read_flags<const N: usize>(from: &mut Reader<'_>) -> Option<[bool; N]> {
    let bits = from.bits(pack_flags([true; N]))?;
    Some(std::array::from_fn(|at| bits >> at & 1 != 0))
}

impl PeerSite {
    pub const fn is_behind(&self) -> bool {
        self.trusted_from == BEHIND
    }

    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.text(&self.node);
        out.u8(pack_flags([
            self.is_dual,
            self.is_sync_suspended,
            self.is_replaced,
        ]));
        out.u64s([
            self.checkpoint,
            self.their_checkpoint,
            self.their_last_id,
            self.trusted_from,
            self.their_trusted_from,
            self.restored_until,
        ]);
        self.term.encode(out);
        FormerNode::encode_all(&self.formers, out);
        FormerNode::encode_all(&self.their_formers, out);
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let (node, [is_dual, is_sync_suspended, is_replaced]) =
            (from.shared_text()?, read_flags(from)?);
        Some(Self {
            node,
            checkpoint: from.u64()?,
            their_checkpoint: from.u64()?,
            their_last_id: from.u64()?,
            trusted_from: from.u64()?,
            their_trusted_from: from.u64()?,
            restored_until: from.u64()?,
            term: Term::decode(from)?,
            is_dual,
            is_sync_suspended,
            is_replaced,
            formers: FormerNode::decode_all(from)?,
            their_formers: FormerNode::decode_all(from)?,
        })
    }
}

impl Term {
    /// The term of the next switch.
    pub const fn next(self, active: ActiveSite, is_exclusive: bool) -> Self {
        Self {
            number: self.number.saturating_add(1),
            active,
            is_exclusive,
        }
    }

    /// The same term as the other site stores it.
    pub const fn reversed(self) -> Self {
        let active = match self.active {
            ActiveSite::Origin => ActiveSite::Origin,
            ActiveSite::Here => ActiveSite::There,
            ActiveSite::There => ActiveSite::Here,
        };
        Self { active, ..self }
    }

    /// The later of two terms. The node id of the active site breaks a tie.
    pub fn later(self, other: Self, here: &str, there: &str) -> Self {
        std::cmp::max_by_key(self, other, |it| {
            (
                it.number,
                ["", here, there][it.active as usize],
                it.is_exclusive,
            )
        })
    }

    pub fn encode(self, out: &mut impl Sink) {
        out.u64(self.number);
        out.u8(self.active as u8);
        out.u8(self.is_exclusive.into());
    }

    pub fn decode(from: &mut Reader<'_>) -> Option<Self> {
        const ALL: [ActiveSite; 3] = [ActiveSite::Origin, ActiveSite::Here, ActiveSite::There];
        Some(Self {
            number: from.u64()?,
            active: *ALL.get(usize::from(from.u8()?))?,
            is_exclusive: from.bits(1)? == 1,
        })
    }
}

impl FormerNode {
    pub fn encode_all(all: &[Self], out: &mut impl Sink) {
        out.count(all.len());
        for it in all {
            out.text(&it.node);
            out.u64(it.last_id);
            out.u8(it.is_complete.into());
        }
    }

    pub fn decode_all(from: &mut Reader<'_>) -> Option<Vec<Self>> {
        from.list(13, |it| {
            Some(Self {
                node: it.shared_text()?,
                last_id: it.u64()?,
                is_complete: it.bits(1)? == 1,
            })
        })
        .filter(|all| all.len() <= FORMERS_MAX)
    }
}

impl Tombstone {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u8(self.of as u8);
        out.text(&self.name);
        out.text(&self.address);
        self.seen.encode(out);
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Option<Self> {
        const ALL: [Deleted; 4] = [
            Deleted::Queue,
            Deleted::Session,
            Deleted::Retained,
            Deleted::Address,
        ];
        Some(Self {
            of: *ALL.get(usize::from(from.u8()?))?,
            name: from.shared_text()?,
            address: from.shared_text()?,
            seen: Seen::decode(from)?,
        })
    }
}

impl Seen {
    /// All zero for a source from which the site had received nothing.
    pub fn of(&self, origin: u64) -> SeenOf {
        self.0
            .iter()
            .find(|it| it.origin == origin)
            .copied()
            .unwrap_or_default()
    }

    pub fn encode(&self, out: &mut impl Sink) {
        out.count(self.0.len());
        self.0
            .iter()
            .for_each(|it| out.u64s([it.origin, it.received, it.existing]));
    }

    pub fn decode(from: &mut Reader<'_>) -> Option<Self> {
        from.list(24, |it| {
            Some(SeenOf {
                origin: it.u64()?,
                received: it.u64()?,
                existing: it.u64()?,
            })
        })
        .map(Self)
    }
}
