// SPDX-License-Identifier: Apache-2.0
//! Replaces a damaged part of a page or large body with the peer's copy, before the engine sees it.
//!
//! The engine acknowledges a message that it cannot read as lost, and that would delete the peer's good copy too. So a
//! damaged read is held back until the peer has answered. The peer's bytes are verified, and only then written over the
//! damaged ones.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::journal::file::{FIRST_HISTORY_PAGE, File};
use hind_engine::journal::large_message::CHUNK;
use hind_engine::journal::part::Part;
use hind_engine::journal::request::{Completion, LargeCompletion, PageCompletion};
use hind_engine::state::State;
use hind_model::time::Instant;

use super::{Integrity, Scrub};
use crate::effect::Effects;
use crate::identity::NodeState;
use crate::peer::{FileMessage, LinkId, Message, PeerRequest};
use crate::reads::{Reader, Reads};

/// How often a part is read again while the peer is away: the failure may have passed, or the file been restored.
const RETRY: Duration = Duration::from_secs(1);

/// The reads that wait for a repair.
#[derive(Debug, Default)]
pub(crate) struct Repairs {
    /// In the order of their answers. An intact read waits here only behind a damaged one of the same file.
    held: VecDeque<Held>,
    retry_at: Option<Instant>,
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

/// The peer's copy of a part of a file.
pub(crate) struct PeerCopy {
    pub file: File,
    pub offset: u64,
    /// Empty if the peer has none.
    pub bytes: Bytes,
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

    pub fn deadline(&self) -> Option<Instant> {
        self.retry_at
    }

    /// The disk has answered a read of the engine. The answer comes back unless it has to wait.
    pub fn hold_if_damaged(
        &mut self,
        part: Part,
        answer: Completion,
        state: &State,
    ) -> Option<Completion> {
        let damage = verify(&part, &answer)
            .err()
            .filter(|_| has_file(state, part.file));
        let held = &mut self.held;
        if damage.is_none() && !held.iter().any(|it| it.part.file == part.file) {
            return Some(answer);
        }
        held.push_back(Held::new(part, Some(answer), damage));
        None
    }

    /// The disk has answered a read of the scrub.
    pub fn part_scrubbed(
        &mut self,
        now: Instant,
        part: Part,
        answer: &Completion,
        state: &State,
        scrub: &mut Scrub,
    ) {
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
        match held.filter(|_| state.needs(part.file)) {
            Some(held) => self.held.push_back(held),
            None => scrub.schedule_next(now, verified.ok().flatten()),
        }
    }

    /// The disk has read a damaged part again.
    pub fn part_read_again(&mut self, part: Part, answer: Completion) {
        let mut held = self.held.iter_mut();
        if verify(&part, &answer).is_ok()
            && let Some(held) =
                held.find(|it| it.part == part && it.damage.is_some() && it.answer.is_some())
        {
            (held.answer, held.damage) = (Some(answer), None);
        }
    }

    /// The peer has sent its copy of a part.
    pub fn on_peer_copy(
        &mut self,
        now: Instant,
        copy: PeerCopy,
        state: &State,
        scrub: &mut Scrub,
        effects: &mut Effects,
    ) {
        let PeerCopy {
            file,
            offset,
            bytes,
        } = copy;
        let is_in_use = has_file(state, file);
        let mut all = self.held.iter_mut();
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
            _ if !is_in_use => {}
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
            None => scrub.schedule_next(now, verified.ok().flatten()),
        }
    }

    /// Begins the round at the end of a turn, if any read is held. `peer` is the link to a peer that can send copies.
    pub fn begin_round(
        &mut self,
        now: Instant,
        peer: impl FnOnce() -> Option<LinkId>,
    ) -> Option<Round> {
        (!self.held.is_empty()).then(|| Round {
            now,
            peer: peer(),
            retries: self.retry_at.take_if(|at| *at <= now).is_some(),
            abandoned: self.abandoned,
            unseen: std::mem::take(&mut self.held),
            waiting: VecDeque::new(),
        })
    }

    /// Takes back the reads that still wait.
    pub fn end_round(&mut self, round: Round) {
        assert!(
            self.held.is_empty() && round.unseen.is_empty(),
            "a round sees every held read, and none is added meanwhile"
        );
        let retry_at = self.retry_at.unwrap_or(round.now.after(RETRY));
        self.retry_at = (round.peer.is_none() && !round.waiting.is_empty()).then_some(retry_at);
        self.held = round.waiting;
    }
}

/// One pass over the held reads. It yields the engine's answers one at a time, because each may change which files are
/// in use.
#[derive(Debug)]
pub(crate) struct Round {
    now: Instant,
    peer: Option<LinkId>,
    /// It is time to read damaged parts again.
    retries: bool,
    abandoned: bool,
    unseen: VecDeque<Held>,
    waiting: VecDeque<Held>,
}

impl Round {
    /// Asks the peer for what is damaged, up to the next answer that waits no longer.
    pub fn next_answer(
        &mut self,
        identity: &NodeState,
        state: &State,
        reads: &mut Reads,
        scrub: &mut Scrub,
        effects: &mut Effects,
    ) -> Option<Completion> {
        while let Some(mut held) = self.unseen.pop_front() {
            match self.peer {
                _ if held.damage.is_none() => {}
                Some(link) => ask(&mut held, link, effects),
                None => self.do_without_peer(&mut held, identity, state, reads, scrub, effects),
            }
            let is_behind = held.answer.is_some()
                && self.waiting.iter().any(|it| it.part.file == held.part.file);
            if held.damage.is_some() || is_behind {
                self.waiting.push_back(held);
            } else if held.answer.is_some() {
                return held.answer;
            }
        }
        None
    }

    /// The engine's read waits for the peer if that may have the file. The scrub tries again in its next pass.
    fn do_without_peer(
        &self,
        held: &mut Held,
        identity: &NodeState,
        state: &State,
        reads: &mut Reads,
        scrub: &mut Scrub,
        effects: &mut Effects,
    ) {
        held.asked = None;
        let file = held.part.file;
        let may_have = !self.abandoned && peer_may_have(identity, file);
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
            scrub.schedule_next(self.now, None);
        } else if !may_have || !has_file(state, file) {
            held.damage = None;
        } else if self.retries {
            reads.read_part(held.part, Reader::Retry, effects);
        }
    }
}

/// Whether the file was begun before the last epoch that both brokers shared had ended.
fn peer_may_have(state: &NodeState, file: File) -> bool {
    let id = match file {
        File::Page(page) => page.0 % FIRST_HISTORY_PAGE.0,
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
fn has_file(state: &State, file: File) -> bool {
    match file {
        File::Page(page) => state.pages.get(page).is_some(),
        File::Body(_) => state.needs(file),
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
