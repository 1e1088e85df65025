// SPDX-License-Identifier: Apache-2.0
//! Replaces a damaged part of a page or large body with the peer's copy, before the engine sees it.
//!
//! The engine acknowledges a message that it cannot read as lost, and that would delete the peer's good copy too. So a
//! damaged read is held back until the peer has answered. The peer's bytes are verified, and only then written over the
//! damaged ones.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::storage::Level;
use hind_engine::storage::file::File;
use hind_engine::storage::large_message::CHUNK;
use hind_engine::storage::part::Part;
use hind_engine::storage::request::{Completion, LargeCompletion, PageCompletion};
use hind_model::time::{Instant, Now};

use super::Integrity;
use crate::effect::Effects;
use crate::node::{IDENTIFIED, Node};
use crate::peer::{FileMessage, LinkId, Message, PeerRequest};
use crate::replication::{PAIRED, Reader};

/// How often a part is read again while the peer is away: the failure may have passed, or the file been restored.
const RETRY: Duration = Duration::from_secs(1);

/// The reads that wait for a repair.
#[derive(Debug, Default)]
pub(crate) struct Repairs {
    /// In the order of their answers. An intact read waits here only behind a damaged one of the same file.
    held: VecDeque<Held>,
    pub retry_at: Option<Instant>,
    /// An operator has given up waiting for an absent peer.
    abandoned: bool,
}

#[derive(Debug)]
struct Held {
    part: Part,
    /// What the engine gets when the wait is over; `None` for a read of the scrub.
    answer: Option<Completion>,
    /// `None` once it is repaired or given up.
    damage: Option<String>,
    asked: Option<LinkId>,
    /// The wait for the peer has been logged.
    is_logged: bool,
    /// The file may be intact, so it is not logged if the peer has no copy.
    is_in_doubt: bool,
}

impl Held {
    fn new(part: Part, answer: Option<Completion>, damage: Option<String>) -> Self {
        Self {
            part,
            answer,
            damage,
            asked: None,
            is_logged: false,
            is_in_doubt: false,
        }
    }
}

/// What follows the last part of a body, if that ends between two chunks. The scrub does not know a body's size, and
/// there the file may have been truncated without a trace.
fn after_whole_chunks(part: &Part, answer: &Completion) -> Option<Part> {
    let Completion::Large(LargeCompletion::Read { bytes, .. }) = answer else {
        return None;
    };
    let offset = part.offset + bytes.len() as u64;
    bytes
        .len()
        .is_multiple_of(CHUNK)
        .then_some(Part { offset, ..*part })
}

/// Verifies the disk's answer to a read.
fn verify(part: &Part, answer: &Completion) -> Result<Option<Part>, String> {
    match answer {
        Completion::Page(PageCompletion::Read { bytes, .. })
        | Completion::Large(LargeCompletion::Read { bytes, .. }) => part.verify(bytes),
        Completion::Page(PageCompletion::Unreadable { why, .. })
        | Completion::Large(LargeCompletion::Unreadable { why, .. }) => Err(why.clone()),
        _ => unreachable!("only reads are verified"),
    }
}

impl Repairs {
    /// An operator has forced the serving broker. Returns whether anything was waiting for the peer.
    pub fn abandon(&mut self) -> bool {
        self.abandoned |= !self.held.is_empty();
        !self.held.is_empty()
    }
}

impl Node {
    /// The disk has answered a read of the engine. The answer comes back unless it has to wait.
    pub(crate) fn hold_if_damaged(&mut self, part: Part, answer: Completion) -> Option<Completion> {
        let damage = verify(&part, &answer)
            .err()
            .filter(|_| self.has_file(part.file));
        let held = &mut self.replication.as_mut().expect(PAIRED).repairs.held;
        if damage.is_none() && !held.iter().any(|it| it.part.file == part.file) {
            return Some(answer);
        }
        held.push_back(Held::new(part, Some(answer), damage));
        None
    }

    /// The disk has answered a read of the scrub.
    pub(crate) fn part_scrubbed(&mut self, now: Now, part: Part, answer: &Completion) {
        let verified = verify(&part, answer);
        let held = match &verified {
            Err(damage) => Some(Held::new(part, None, Some(damage.clone()))),
            Ok(None) => after_whole_chunks(&part, answer).map(|rest| Held {
                is_in_doubt: true,
                ..Held::new(
                    rest,
                    None,
                    Some(format!("the file ends at byte {}", rest.offset)),
                )
            }),
            Ok(Some(_)) => None,
        };
        match held.filter(|_| self.engine.state().needs(part.file)) {
            Some(held) => {
                let replication = self.replication.as_mut().expect(PAIRED);
                replication.repairs.held.push_back(held);
            }
            None => self
                .scrub
                .schedule_next(now.monotonic, verified.ok().flatten()),
        }
    }

    /// The disk has read a damaged part again.
    pub(crate) fn part_read_again(&mut self, part: Part, answer: Completion) {
        let replication = self.replication.as_mut().expect(PAIRED);
        let mut held = replication.repairs.held.iter_mut();
        if verify(&part, &answer).is_ok()
            && let Some(held) =
                held.find(|it| it.part == part && it.damage.is_some() && it.answer.is_some())
        {
            (held.answer, held.damage) = (Some(answer), None);
        }
    }

    /// The peer has sent its copy of a part; no bytes if it has none.
    pub(crate) fn on_peer_copy(
        &mut self,
        now: Now,
        (file, offset): (File, u64),
        bytes: Bytes,
        effects: &mut Effects,
    ) {
        let has_file = self.has_file(file);
        let replication = self.replication.as_mut().expect(PAIRED);
        let mut all = replication.repairs.held.iter_mut();
        let held =
            all.find(|it| (it.part.file, it.part.offset) == (file, offset) && it.asked.is_some());
        // Not requested, or no longer waited for.
        let Some(held) = held else { return };
        held.asked = None;
        let Some(what) = held.damage.take() else {
            // A retry has read the part intact in the meantime.
            return;
        };
        let verified = match bytes.is_empty() {
            true => Err("missing or unreadable".to_owned()),
            false => held.part.verify(&bytes),
        };
        let name = file.name();
        match &verified {
            _ if !has_file => {}
            Ok(_) => {
                effects.disk.push(file.patch(offset, bytes.clone()));
                Integrity::FileRepaired { file: name, what }.log(effects);
            }
            Err(_) if held.is_in_doubt => {}
            Err(cause) => {
                let what = format!("{what} (the other broker's copy: {cause})");
                Integrity::FileBeyondRepair { file: name, what }.log(effects);
            }
        }
        match &mut held.answer {
            Some(answer) if verified.is_ok() => *answer = file.was_read(offset, bytes),
            // The engine gets the damaged read, and reports its messages as lost.
            Some(_) => {}
            None => self
                .scrub
                .schedule_next(now.monotonic, verified.ok().flatten()),
        }
    }

    /// The end of a turn: asks the peer for what is damaged, and gives the engine what waits no longer.
    pub(crate) fn advance_repairs(&mut self, now: Now, effects: &mut Effects) {
        let Some(replication) = self
            .replication
            .as_mut()
            .filter(|it| !it.repairs.held.is_empty())
        else {
            return;
        };
        let partner = replication.pair.partner();
        let peer = partner.filter(|link| replication.pair.level_of(*link) >= Level::REPAIR);
        let retries = replication
            .repairs
            .retry_at
            .take_if(|at| *at <= now.monotonic)
            .is_some();
        let abandoned = replication.repairs.abandoned;
        let mut waiting: VecDeque<Held> = VecDeque::new();
        for mut held in std::mem::take(&mut replication.repairs.held) {
            match peer {
                _ if held.damage.is_none() => {}
                Some(link) => ask(&mut held, link, effects),
                None => self.do_without_peer(now, &mut held, (retries, abandoned), effects),
            }
            let is_behind =
                held.answer.is_some() && waiting.iter().any(|it| it.part.file == held.part.file);
            if held.damage.is_some() || is_behind {
                waiting.push_back(held);
            } else if let Some(answer) = held.answer {
                self.file_answered(now, answer, effects);
            }
        }
        let repairs = &mut self.replication.as_mut().expect(PAIRED).repairs;
        let retry_at = repairs.retry_at.unwrap_or(now.monotonic.after(RETRY));
        repairs.retry_at = (peer.is_none() && !waiting.is_empty()).then_some(retry_at);
        repairs.held = waiting;
    }

    /// The engine's read waits for the peer if that may have the file. The scrub tries again in its next pass.
    fn do_without_peer(
        &mut self,
        now: Now,
        held: &mut Held,
        (retries, abandoned): (bool, bool),
        effects: &mut Effects,
    ) {
        held.asked = None;
        let file = held.part.file;
        let may_have = !abandoned && self.peer_may_have(file);
        if let Some(what) = held.damage.clone()
            && (may_have || held.answer.is_none())
            && !held.is_in_doubt
            && !std::mem::replace(&mut held.is_logged, true)
        {
            let file = file.name();
            match may_have {
                true => Integrity::FileAwaitsPeer { file, what }.log(effects),
                false => Integrity::FileBeyondRepair { file, what }.log(effects),
            }
        }
        if held.answer.is_none() {
            held.damage = None;
            self.scrub.schedule_next(now.monotonic, None);
        } else if !may_have || !self.has_file(file) {
            held.damage = None;
        } else if retries {
            self.read_part(held.part, Reader::Retry, effects);
        }
    }

    /// Whether the file was begun before the last epoch that both brokers shared had ended.
    fn peer_may_have(&self, file: File) -> bool {
        let state = self.identity.as_ref().expect(IDENTIFIED);
        let id = match file {
            File::Page(page) => page.0,
            File::Body(body) => body.0,
        };
        let shared = state
            .history
            .iter()
            .rposition(|it| it.in_sync != [state.broker_id]);
        shared.is_some_and(|at| {
            state
                .history
                .get(at + 1)
                .is_none_or(|next| id <= next.highest_id)
        })
    }

    /// Whether the file is in use. One that is not may be deleted at any time, and must not be written.
    fn has_file(&self, file: File) -> bool {
        let state = self.engine.state();
        match file {
            File::Page(page) => state.pages.get(page).is_some(),
            File::Body(_) => state.needs(file),
        }
    }
}

fn ask(held: &mut Held, link: LinkId, effects: &mut Effects) {
    if held.asked.replace(link) != Some(link) {
        let Part {
            file,
            offset,
            length,
            ..
        } = held.part;
        let fetch = Message::File(file, FileMessage::Fetch { offset, length });
        effects.peers.push(PeerRequest::Say(link, fetch));
    }
}
