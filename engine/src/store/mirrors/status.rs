// SPDX-License-Identifier: Apache-2.0
//! What the two ends of a mirror tell each other beside its events. FORMAT.md, "Sites".
//!
//! A status is the sender's whole state and not a change, so a lost link loses nothing.

use std::sync::Arc;

use bytes::Bytes;

use super::figures::MirrorFigures;
use crate::journal::layout::{Reader, Sink};
use crate::journal::record::sites::{FormerNode, Term, pack_flags, read_flags};
use crate::journal::record::{Runs, decode_runs, encode_runs};

/// The whole status of a target that cannot meet its source.
pub(crate) const DECLINED: &[u8] = &[u8::MAX];
/// Ids and checkpoints from another site are below this, so that no sum overflows.
const NUMBER_MAX: u64 = 1 << 62;

/// How far one end of a link has got with the handshake. The numbers are sent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum HandshakeStage {
    /// The end does not know yet whether it is behind.
    #[default]
    Greeting = 0,
    /// The end has compared its checkpoint, so its status holds.
    Checked = 1,
    /// The end has also stored a status that holds for the other end.
    Informed = 2,
}

/// Whether a site mirrors its messages and acknowledgements to another. The numbers are sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum MirrorsBack {
    #[default]
    No = 0,
    /// The site has a mirror to a silent node, whose place the other may have taken.
    Perhaps = 1,
    Yes = 2,
}

/// The situation in which a site wants to act on messages. The other site must confirm each new one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct SiteClaim {
    /// The site's first checkpoint since its start.
    pub run: u64,
    pub trusted_from: u64,
    pub term: Term,
}

/// The request for a planned switch to its sender.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SwitchRequest {
    /// Tells the request from earlier ones.
    pub id: u64,
    pub term: Term,
    pub timeout_ms: u32,
}

/// The status of a site. A change of anything but `serial` and `report` is sent at once.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct SiteStatus {
    pub stage: HandshakeStage,
    /// Orders the statuses of one run, which the two links of a dual mirror may deliver out of order.
    pub serial: u64,
    pub name: Arc<str>,
    pub checkpoint: u64,
    /// The sender's last id at that checkpoint.
    pub last_id: u64,
    /// The receiver's latest checkpoint that the sender has stored.
    pub your_checkpoint: u64,
    pub claim: SiteClaim,
    /// The receiver's claim that the sender has confirmed.
    pub confirmed: SiteClaim,
    pub mirrors_back: MirrorsBack,
    /// The receiver has confirmed `claim`.
    pub is_ready: bool,
    /// The sender's last comparison has covered all of its messages.
    pub has_sent_all: bool,
    /// The last run has no end.
    pub runs: Runs,
    pub formers: Vec<FormerNode>,
    pub your_formers: Vec<FormerNode>,
    pub request: Option<SwitchRequest>,
    /// The sender has drained its consumers for the receiver's request.
    pub has_drained: bool,
    /// The queue for whose consumers the sender waits, or empty.
    pub draining: Arc<str>,
    /// The number of other nodes in the sender's cluster.
    pub members: u32,
    pub report: SiteReport,
}

/// The part of a status that changes with traffic.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct SiteReport {
    /// The receiver's highest id that the sender knows.
    pub your_last_id: u64,
    /// The sender's mirror to the receiver.
    pub mirror: Option<MirrorFigures>,
    /// The sorted hashes of the names of the queues from which links or redistribution take messages at the sender.
    pub linked_queues: Vec<u64>,
}

fn encode_option<T>(item: Option<T>, out: &mut Vec<u8>, encode: impl FnOnce(T, &mut Vec<u8>)) {
    out.u8(item.is_some().into());
    if let Some(item) = item {
        encode(item, out);
    }
}

fn number(from: &mut Reader<'_>) -> Option<u64> {
    from.u64().filter(|it| *it < NUMBER_MAX)
}

impl SiteClaim {
    fn encode(self, out: &mut Vec<u8>) {
        out.u64s([self.run, self.trusted_from]);
        self.term.encode(out);
    }

    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            run: from.u64()?,
            trusted_from: from.u64()?,
            term: Term::decode(from)?,
        })
    }
}

impl SiteStatus {
    pub fn encode(&self) -> Bytes {
        let mut bytes = Vec::new();
        let out = &mut bytes;
        out.u8(self.stage as u8);
        out.u8(self.mirrors_back as u8);
        out.u8(pack_flags([
            self.is_ready,
            self.has_sent_all,
            self.has_drained,
        ]));
        out.u64(self.serial);
        out.text(&self.name);
        out.u64s([self.checkpoint, self.last_id, self.your_checkpoint]);
        self.claim.encode(out);
        self.confirmed.encode(out);
        encode_runs(&self.runs, out);
        FormerNode::encode_all(&self.formers, out);
        FormerNode::encode_all(&self.your_formers, out);
        encode_option(self.request, out, |it, out| {
            out.u64(it.id);
            it.term.encode(out);
            out.u32(it.timeout_ms);
        });
        out.text(&self.draining);
        out.u32(self.members);
        out.u64(self.report.your_last_id);
        encode_option(self.report.mirror.as_ref(), out, MirrorFigures::encode);
        out.count(self.report.linked_queues.len());
        self.report.linked_queues.iter().for_each(|it| out.u64(*it));
        bytes.into()
    }

    /// `None` if the bytes are malformed, or [`DECLINED`].
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        const STAGES: [HandshakeStage; 3] = [
            HandshakeStage::Greeting,
            HandshakeStage::Checked,
            HandshakeStage::Informed,
        ];
        const WAYS: [MirrorsBack; 3] = [MirrorsBack::No, MirrorsBack::Perhaps, MirrorsBack::Yes];
        let from = &mut Reader(bytes);
        let stage = *STAGES.get(usize::from(from.u8()?))?;
        let mirrors_back = *WAYS.get(usize::from(from.u8()?))?;
        let [is_ready, has_sent_all, has_drained] = read_flags(from)?;
        let status = Self {
            stage,
            serial: from.u64()?,
            name: from.shared_text()?,
            checkpoint: number(from)?,
            last_id: number(from)?,
            your_checkpoint: number(from)?,
            claim: SiteClaim::decode(from)?,
            confirmed: SiteClaim::decode(from)?,
            mirrors_back,
            is_ready,
            has_sent_all,
            runs: decode_runs(from)?,
            formers: FormerNode::decode_all(from)?,
            your_formers: FormerNode::decode_all(from)?,
            request: match from.bits(1)? {
                0 => None,
                _ => Some(SwitchRequest {
                    id: from.u64()?,
                    term: Term::decode(from)?,
                    timeout_ms: from.u32()?,
                }),
            },
            has_drained,
            draining: from.shared_text()?,
            members: from.u32()?,
            report: SiteReport {
                your_last_id: number(from)?,
                mirror: match from.bits(1)? {
                    0 => None,
                    _ => Some(MirrorFigures::decode(from)?),
                },
                linked_queues: from.list(8, Reader::u64)?,
            },
        };
        from.end().map(|()| status)
    }
}

#[cfg(test)]
mod tests {
    use hind_model::random::Random;

    use super::*;
    use crate::journal::record::sites::ActiveSite;

    fn example() -> SiteStatus {
        let term = Term::default().next(ActiveSite::Here, true);
        let former = |node: &str| {
            vec![FormerNode {
                node: node.into(),
                last_id: 9,
                is_complete: true,
            }]
        };
        SiteStatus {
            stage: HandshakeStage::Informed,
            serial: 1,
            name: "main".into(),
            checkpoint: 2,
            last_id: 3,
            your_checkpoint: 4,
            claim: SiteClaim {
                run: 5,
                trusted_from: 6,
                term,
            },
            confirmed: SiteClaim {
                run: 7,
                trusted_from: 8,
                term: term.reversed(),
            },
            mirrors_back: MirrorsBack::Perhaps,
            is_ready: true,
            has_sent_all: true,
            runs: vec![(10, 11)],
            formers: former("a"),
            your_formers: former("b"),
            request: Some(SwitchRequest {
                id: 12,
                term,
                timeout_ms: 13,
            }),
            has_drained: false,
            draining: "q".into(),
            members: 20,
            report: SiteReport {
                your_last_id: 14,
                linked_queues: vec![15],
                mirror: Some(MirrorFigures {
                    is_connected: true,
                    events: 16,
                    lag_ms: 17,
                    left_behind: 18,
                    differences: 19,
                    queues: vec!["r".into()],
                    ..MirrorFigures::default()
                }),
            },
        }
    }

    #[test]
    fn a_status_keeps_the_bytes_of_level_5() {
        let golden = include_bytes!("status.level-5");
        assert_eq!(example().encode(), golden[..]);
        assert_eq!(SiteStatus::decode(golden), Some(example()));
    }

    #[test]
    fn a_changed_status_is_refused_or_read_exactly() {
        let (whole, mut random) = (example().encode(), Random::new(1));
        assert_eq!(SiteStatus::decode(DECLINED), None);
        for length in 0..whole.len() {
            assert_eq!(SiteStatus::decode(&whole[..length]), None);
        }
        for _ in 0..5_000 {
            let mut bytes = whole.to_vec();
            bytes[random.number() as usize % whole.len()] ^= 1 << (random.number() % 8);
            if let Some(status) = SiteStatus::decode(&bytes) {
                assert_eq!(status.encode(), bytes);
            }
        }
    }
}
