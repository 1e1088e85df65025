// SPDX-License-Identifier: Apache-2.0
//! Verifies one file of a replica, part by part, and repairs it from the active broker.

use bytes::Bytes;
use hind_engine::journal::file::File;
use hind_engine::journal::part::{Part, Reading};

use crate::effect::Effects;
use crate::integrity::{Integrity, PeerCopy, ask};
use crate::peer::LinkId;
use crate::reads::{Reader, Reads};

/// The verification of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Check {
    part: Part,
    step: Step,
    /// Whether the file has just been fetched, and still has its temporary name.
    pub is_fetched: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Step {
    /// The part is to be read, or is being read.
    Read,
    /// The part is damaged, as described, and the active broker's copy is needed.
    Repair(String),
    /// The body ends between two chunks. Only the active broker can tell whether that is its end.
    AskForRest,
}

/// What follows a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Progress {
    /// [`Check::request`].
    GoesOn,
    /// The file is intact, or the active broker's is no better.
    Done,
    /// The file cannot be repaired part by part.
    FetchAgain,
}

impl Check {
    pub fn new(file: File, size: Option<u64>, is_fetched: bool) -> Self {
        Self {
            part: Part::first(file, size),
            step: Step::Read,
            is_fetched,
        }
    }

    /// Whether the next step, or the one under way, reads the local file.
    pub fn is_reading(&self) -> bool {
        self.step == Step::Read
    }

    /// Requests the next step from the disk or the active broker.
    pub fn request(&self, link: LinkId, reads: &mut Reads, effects: &mut Effects) {
        match self.step {
            Step::Read => reads.read_part(self.part, Reader::Replica, effects),
            Step::Repair(_) | Step::AskForRest => ask(self.part, link, effects),
        }
    }

    /// What follows if the active broker is too old to send parts.
    pub fn without_repair(&self) -> Progress {
        match self.is_fetched {
            true => Progress::Done,
            false => Progress::FetchAgain,
        }
    }

    /// The disk has answered.
    pub fn on_read(&mut self, answer: Result<&Bytes, &str>) -> Progress {
        match self.part.judge(answer) {
            Reading::Intact(next) => self.go_on(next, answer.unwrap_or(&Bytes::new())),
            Reading::Unavailable(_) if !self.is_fetched => Progress::FetchAgain,
            // If the fault lasts, the write of the copy fails and stops the broker.
            Reading::Damaged(what) | Reading::Unavailable(what) => {
                self.step = Step::Repair(what);
                Progress::GoesOn
            }
        }
    }

    /// Whether this is the copy that it has asked for.
    pub fn awaits(&self, copy: &PeerCopy) -> bool {
        !self.is_reading() && copy.offset == self.part.offset
    }

    /// The active broker has answered.
    pub fn on_copy(&mut self, copy: &PeerCopy, effects: &mut Effects) -> Progress {
        let file = copy.file.name();
        let what = match std::mem::replace(&mut self.step, Step::Read) {
            Step::Repair(what) => what,
            _ if copy.bytes.is_empty() => return Progress::Done,
            _ => format!("the file ends at byte {}", copy.offset),
        };
        match copy.verify(&self.part) {
            Ok(next) => {
                effects
                    .disk
                    .push(copy.file.patch(copy.offset, copy.bytes.clone()));
                Integrity::FileRepaired { file, what }.log(effects);
                self.go_on(next, &copy.bytes)
            }
            Err(lack) => {
                let what = format!("{what} (the other broker's copy: {lack})");
                Integrity::FileBeyondRepair { file, what }.log(effects);
                Progress::Done
            }
        }
    }

    fn go_on(&mut self, next: Option<Part>, bytes: &Bytes) -> Progress {
        (self.part, self.step) = match (next, self.part.after_whole_chunks(bytes)) {
            (Some(next), _) => (next, Step::Read),
            (None, Some(rest)) => (rest, Step::AskForRest),
            (None, None) => return Progress::Done,
        };
        Progress::GoesOn
    }
}
