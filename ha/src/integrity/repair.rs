// SPDX-License-Identifier: Apache-2.0
//! Replaces a damaged or unavailable part of a page or large body with another broker's copy, before the engine sees it.
//!
//! The engine acknowledges a damaged message as lost, and that would delete the good copies too. So it sees damage only when
//! every broker that may have a copy has answered; until then the part is unavailable to it. A copy is verified, and only then
//! written over the local bytes.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use hind_engine::journal::file::File;
use hind_engine::journal::part::{Part, Reading};
use hind_engine::journal::request::Completion;
use hind_engine::state::State;
use hind_model::time::Instant;

use super::{Holders, Integrity, Scrub, UnavailableFiles, has_file};
use crate::effect::Effects;
use crate::identity::NodeState;
use crate::pair::Source;
use crate::peer::{FileMessage, LinkId, Message, PeerRequest};

/// How long a read waits for the answers. A broker that cannot read its own copy does not answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The reads that wait for a repair.
#[derive(Debug, Default)]
pub(crate) struct Repairs {
    /// In the order of their answers. An intact read waits here only behind another of the same file.
    held: VecDeque<Held>,
    /// An operator has given up waiting for absent brokers.
    abandoned: bool,
    /// The last file that was logged as beyond repair. The engine reads a damaged part twice.
    beyond_repair: Option<File>,
    /// The last file that was logged as repaired. A missing file is repaired part by part.
    repaired: Option<File>,
}

#[derive(Debug)]
struct Held {
    part: Part,
    /// What the engine gets when the wait is over; `None` for a read of the scrub.
    answer: Option<Completion>,
    reading: Reading<()>,
    until: Instant,
    asked: BTreeSet<LinkId>,
    /// The brokers that have no intact copy, and what is wrong with the last one's.
    lacking: BTreeSet<LinkId>,
    lack: Option<String>,
    /// The file may be intact, so it is not logged if there is no copy.
    is_in_doubt: bool,
}

/// Another broker's copy of a part of a file.
#[derive(Clone)]
pub(crate) struct PeerCopy {
    pub link: LinkId,
    pub file: File,
    pub offset: u64,
    /// Empty if that broker has none.
    pub bytes: Bytes,
}

impl PeerCopy {
    /// Verifies it as this part. Returns the part that follows, if the file goes on.
    pub fn verify(&self, part: &Part) -> Result<Option<Part>, String> {
        match self.bytes.is_empty() {
            true => Err("missing or empty".to_owned()),
            false => part.verify(&self.bytes),
        }
    }
}

impl Held {
    fn new<T>(now: Instant, part: Part, answer: Option<Completion>, reading: Reading<T>) -> Self {
        Self {
            part,
            answer,
            reading: match reading {
                Reading::Intact(_) => Reading::Intact(()),
                Reading::Damaged(what) => Reading::Damaged(what),
                Reading::Unavailable(cause) => Reading::Unavailable(cause),
            },
            until: now.after(ANSWER_TIMEOUT),
            asked: BTreeSet::new(),
            lacking: BTreeSet::new(),
            lack: None,
            is_in_doubt: false,
        }
    }

    /// What is wrong with the local bytes, as long as that is not settled.
    fn fault(&self) -> Option<&String> {
        match &self.reading {
            Reading::Intact(()) => None,
            Reading::Damaged(what) | Reading::Unavailable(what) => Some(what),
        }
    }
}

impl Repairs {
    /// An operator has forced the serving broker.
    pub fn abandon(&mut self) {
        self.abandoned = true;
    }

    pub fn deadline(&self) -> Option<Instant> {
        let open = self.held.iter().filter(|it| it.fault().is_some());
        open.map(|it| it.until).min()
    }

    /// The disk has answered a read of the engine. The answer comes back unless it has to wait.
    pub fn hold_if_faulty(
        &mut self,
        now: Instant,
        part: Part,
        answer: Completion,
        state: &State,
    ) -> Option<Completion> {
        // The length of a page that is not sealed is unknown, so a copy that lags would pass for a truncated file.
        let read = answer.file_read().filter(|it| match it.result {
            Ok(_) => has_file(state, part.file),
            Err(_) => state.needs(part.file),
        });
        let reading = read.map_or(Reading::Intact(None), |it| part.judge(it.result));
        let is_behind = self.held.iter().any(|it| it.part.file == part.file);
        if matches!(reading, Reading::Intact(_)) && !is_behind {
            return Some(answer);
        }
        self.held
            .push_back(Held::new(now, part, Some(answer), reading));
        None
    }

    /// The disk has answered a read of the scrub.
    pub fn part_scrubbed(
        &mut self,
        now: Instant,
        part: Part,
        answer: Result<&Bytes, &str>,
        state: &State,
        scrub: &mut Scrub,
    ) {
        let held = match part.judge(answer) {
            _ if !state.needs(part.file) => return scrub.schedule_next(now, None),
            Reading::Intact(Some(next)) => return scrub.schedule_next(now, Some(next)),
            Reading::Intact(None) => {
                let Some(rest) = answer.ok().and_then(|it| part.after_whole_chunks(it)) else {
                    return scrub.schedule_next(now, None);
                };
                let what = format!("the file ends at byte {}", rest.offset);
                Held {
                    is_in_doubt: true,
                    ..Held::new(now, rest, None, Reading::<()>::Damaged(what))
                }
            }
            reading => Held::new(now, part, None, reading),
        };
        self.held.push_back(held);
    }

    /// Another broker has sent its copy of a part.
    pub fn on_peer_copy(
        &mut self,
        now: Instant,
        copy: &PeerCopy,
        state: &State,
        scrub: &mut Scrub,
        effects: &mut Effects,
    ) {
        let awaits = |it: &Held| {
            (it.part.file, it.part.offset) == (copy.file, copy.offset)
                && it.fault().is_some()
                && it.asked.contains(&copy.link)
                && !it.lacking.contains(&copy.link)
        };
        // Not requested, or no longer waited for.
        let Some(first) = self.held.iter().find(|it| awaits(it)) else {
            return;
        };
        let (part, fault) = (first.part, first.fault().cloned());
        let (file, offset, verified) = (part.file, part.offset, copy.verify(&part));
        if let Some(what) = fault.filter(|_| verified.is_ok() && has_file(state, file)) {
            effects.disk.push(file.patch(offset, copy.bytes.clone()));
            if self.repaired.replace(file) != Some(file) || offset == 0 {
                let file = file.name();
                Integrity::FileRepaired { file, what }.log(effects);
            }
        }
        // A broker that has to repeat its read answers equal requests once.
        for held in (self.held.iter_mut()).filter(|it| it.part == part && awaits(it)) {
            match &verified {
                Ok(next) => {
                    held.reading = Reading::Intact(());
                    match &mut held.answer {
                        Some(answer) => *answer = file.was_read(offset, copy.bytes.clone()),
                        None => scrub.schedule_next(now, *next),
                    }
                }
                Err(lack) => {
                    held.lacking.insert(copy.link);
                    held.lack = Some(lack.clone());
                }
            }
        }
    }

    /// Begins the round at the end of a turn, if any read is held.
    pub fn begin_round(
        &mut self,
        now: Instant,
        sources: impl FnOnce() -> Vec<Source>,
    ) -> Option<Round> {
        (!self.held.is_empty()).then(|| Round {
            now,
            sources: sources(),
            abandoned: self.abandoned,
            beyond_repair: self.beyond_repair,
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
        (self.held, self.beyond_repair) = (round.waiting, round.beyond_repair);
    }
}

/// One pass over the held reads. It yields the engine's answers one at a time, because each may change which files are
/// in use.
#[derive(Debug)]
pub(crate) struct Round {
    now: Instant,
    sources: Vec<Source>,
    abandoned: bool,
    beyond_repair: Option<File>,
    unseen: VecDeque<Held>,
    waiting: VecDeque<Held>,
}

/// The parts of the node that a [`Round`] uses.
pub(crate) struct RoundContext<'a> {
    pub identity: &'a NodeState,
    pub state: &'a State,
    pub holders: &'a Holders,
    pub scrub: &'a mut Scrub,
    pub unavailable: &'a mut UnavailableFiles,
    pub effects: &'a mut Effects,
}

impl Round {
    /// Asks for the copies that are needed, up to the next answer that waits no longer.
    pub fn next_answer(&mut self, cx: &mut RoundContext<'_>) -> Option<Completion> {
        while let Some(mut held) = self.unseen.pop_front() {
            if held.fault().is_some() {
                self.ask_or_settle(&mut held, cx);
            }
            let is_behind = held.answer.is_some()
                && self.waiting.iter().any(|it| it.part.file == held.part.file);
            if held.fault().is_some() || is_behind {
                self.waiting.push_back(held);
            } else if held.answer.is_some() {
                return held.answer;
            }
        }
        None
    }

    /// Asks each linked broker once. The wait ends when all have answered, or the time is up.
    fn ask_or_settle(&mut self, held: &mut Held, cx: &mut RoundContext<'_>) {
        let is_in_use = has_file(cx.state, held.part.file);
        let mut silent = self
            .sources
            .iter()
            .filter(|it| !held.lacking.contains(&it.link));
        if is_in_use && self.now < held.until && silent.clone().next().is_some() {
            let unasked = silent.filter(|it| held.asked.insert(it.link));
            return unasked.for_each(|it| ask(held.part, it.link, cx.effects));
        }
        let is_unanswered = silent.next().is_some();
        if let Reading::Damaged(what) = std::mem::replace(&mut held.reading, Reading::Intact(()))
            && is_in_use
            && !held.is_in_doubt
        {
            self.settle_damage(held, what, is_unanswered, cx);
        }
        if held.answer.is_none() {
            // The joining broker is about to give up its files, so the scrub must not go on without its answer.
            let repeats = is_in_use && is_unanswered && cx.scrub.is_awaited();
            cx.scrub
                .schedule_next(self.now, repeats.then_some(held.part));
        }
    }

    /// No copy of a damaged part has come. The engine gets the damage only if none can come.
    fn settle_damage(
        &mut self,
        held: &mut Held,
        what: String,
        is_unanswered: bool,
        cx: &mut RoundContext<'_>,
    ) {
        let Part { file, offset, .. } = held.part;
        let absent = cx.holders.absent(cx.identity, file, &self.sources);
        let is_given_up = self.abandoned || cx.unavailable.given_up().contains(&file);
        if (is_unanswered || absent.is_some()) && !is_given_up {
            if let Some(answer) = &mut held.answer {
                *answer = file.was_unreadable(offset, format!("it is damaged: {what}"));
            }
            if cx.unavailable.awaits_copy(self.now, file, offset) {
                let file = file.name();
                Integrity::FileAwaitsPeer { file, what }.log(cx.effects);
            }
        } else if self.beyond_repair.replace(file) != Some(file) {
            let what = match &held.lack {
                Some(lack) => format!("{what} (the other broker's copy: {lack})"),
                // The engine logs it.
                None if held.answer.is_some() => return,
                None => what,
            };
            let file = file.name();
            Integrity::FileBeyondRepair { file, what }.log(cx.effects);
        }
    }
}

/// Asks another broker for its copy of a part.
pub(crate) fn ask(part: Part, link: LinkId, effects: &mut Effects) {
    let Part { offset, length, .. } = part;
    let fetch = Message::File(part.file, FileMessage::Fetch { offset, length });
    effects.peers.push(PeerRequest::Say(link, fetch));
}
