// SPDX-License-Identifier: Apache-2.0
//! The pages and large bodies that cannot be read at present. `ha/PROTOCOL.md`, D11.
//!
//! The readers of such a file repeat their own reads. This list is for the log, the health checks and the operator, and decides
//! when queues go on without a file.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::engine::Engine;
use hind_engine::journal::file::{Directory, File};
use hind_engine::journal::request::{
    Completion, FileRequest, LargeCompletion, PageCompletion, Probed, Request,
};
use hind_engine::state::State;
use hind_model::time::Instant;

use super::{Integrity, has_file};
use crate::effect::Effects;

/// The pause between two rounds of probes, each of which tries so many files.
const PROBE_PERIOD: Duration = Duration::from_secs(1);
const PROBES_MAX: usize = 64;
/// As much as any reader reads at once, unless a message is larger.
const PROBE_LENGTH: u32 = 1024 * 1024;
/// How long a file holds its queues while its volume can be read.
const HOLD_MAX: Duration = Duration::from_secs(30);
/// How long a damaged file is listed after its last reader has stopped asking for it.
const DAMAGE_LISTED: Duration = Duration::from_secs(60);
/// The time between two log lines about one outage. A new outage is logged sooner.
const LOG_PERIOD: Duration = Duration::from_secs(60);

/// The files that are in use and unavailable.
#[derive(Debug, Default)]
pub(crate) struct UnavailableFiles {
    files: BTreeMap<File, Outage>,
    /// An operator has given these up: their failed reads count as damage.
    given_up: BTreeSet<File>,
    /// Set while an operator's request to give files up waits for the probes of these.
    untried: Option<Vec<File>>,
    /// The directories whose listing is awaited.
    unlisted: BTreeSet<Directory>,
    /// The directories that get their marker once none of their files is unavailable.
    unmarked: BTreeSet<Directory>,
    /// When the next round of probes is due, the file that was probed last, and the probes that are unanswered.
    probe_at: Option<Instant>,
    probed: Option<File>,
    probing: usize,
    /// When unavailable files were last logged, and whether their return is yet to be logged.
    logged_at: Option<Instant>,
    is_logged: bool,
    passing_logged_at: Option<Instant>,
}

#[derive(Debug)]
struct Outage {
    /// The read that has failed last.
    offset: u64,
    length: u32,
    cause: Cause,
    /// Since when the file has been unavailable although its volume could be read.
    alone_since: Option<Instant>,
    is_passed_over: bool,
    /// Whether a client's message has had to wait for it.
    is_awaited: bool,
}

#[derive(Debug)]
enum Cause {
    /// The disk's error.
    Unreadable(String),
    /// The file is damaged, and a broker that may have a copy has not answered. Its reader last asked at this time.
    AwaitsCopy(Instant),
}

impl UnavailableFiles {
    #[inline]
    pub fn len(&self) -> usize {
        self.files.len()
    }

    /// Whether a message waits for one of them.
    pub fn is_any_awaited(&self) -> bool {
        self.files.values().any(|it| it.is_awaited)
    }

    pub fn given_up(&self) -> &BTreeSet<File> {
        &self.given_up
    }

    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.probe_at
    }

    /// The broker begins to serve. The engine's requests follow these: it lists both directories, and may write to them.
    pub fn begin_serving(&mut self, state: &State, effects: &mut Effects) {
        self.unlisted = state.files().into_iter().map(File::directory).collect();
        self.unmarked.clone_from(&self.unlisted);
        for directory in Directory::ALL {
            effects
                .disk
                .push(Request::File(match self.unlisted.contains(&directory) {
                    true => FileRequest::Expect(directory),
                    false => FileRequest::Mark(directory),
                }));
        }
    }

    /// Learns from the disk's answer about a page or large body, and returns it for its reader.
    pub fn observe(
        &mut self,
        now: Instant,
        answer: Completion,
        engine: &mut Engine,
        effects: &mut Effects,
    ) -> Completion {
        match &answer {
            Completion::Page(PageCompletion::Pages(pages)) => {
                let found = pages.iter().copied().map(File::Page);
                self.listed(now, Directory::Paging, found, engine.state(), effects);
            }
            Completion::Large(LargeCompletion::Files(bodies)) => {
                let found = bodies.iter().copied().map(File::Body);
                self.listed(
                    now,
                    Directory::LargeMessages,
                    found,
                    engine.state(),
                    effects,
                );
            }
            _ => {}
        }
        let Some(read) = answer.file_read() else {
            return answer;
        };
        let (file, offset) = (read.file, read.offset);
        match read.result {
            Err(_) if self.given_up.contains(&file) => return file.was_read(offset, Bytes::new()),
            Err(why) if has_file(engine.state(), file) => {
                self.add(now, file, offset, Cause::Unreadable(why.to_owned()));
            }
            Err(_) => {}
            Ok(_) => {
                let is_mended =
                    |it: &Outage| it.offset == offset && matches!(it.cause, Cause::Unreadable(_));
                if self.files.get(&file).is_some_and(is_mended) {
                    self.remove(file, engine, effects);
                }
            }
        }
        answer
    }

    /// Learns from an answer that the engine is about to get.
    pub fn observe_for_engine(
        &mut self,
        answer: &Completion,
        engine: &mut Engine,
        effects: &mut Effects,
    ) {
        if let Some(read) = answer.file_read()
            && let Some(outage) = self.files.get_mut(&read.file)
        {
            outage.is_awaited |= read.result.is_err();
            let awaits_copy = matches!(outage.cause, Cause::AwaitsCopy(_));
            if awaits_copy && read.result.is_ok() && read.offset == outage.offset {
                self.remove(read.file, engine, effects);
            }
        }
    }

    /// A damaged part waits for another broker's copy. Returns whether that is new.
    pub fn awaits_copy(&mut self, now: Instant, file: File, offset: u64) -> bool {
        let before = self.files.get(&file).map(|it| &it.cause);
        let is_new = !matches!(before, Some(Cause::AwaitsCopy(_)));
        self.add(now, file, offset, Cause::AwaitsCopy(now));
        is_new
    }

    fn listed(
        &mut self,
        now: Instant,
        directory: Directory,
        found: impl Iterator<Item = File>,
        state: &State,
        effects: &mut Effects,
    ) {
        if !self.unlisted.remove(&directory) {
            return;
        }
        let mut missing = state.files();
        missing.retain(|file| file.directory() == directory);
        for file in found {
            missing.remove(&file);
        }
        for file in missing {
            let cause = Cause::Unreadable("the file is missing".to_owned());
            self.add(now, file, 0, cause).length = 1;
        }
        self.mark_if_complete(directory, effects);
    }

    fn add(&mut self, now: Instant, file: File, offset: u64, cause: Cause) -> &mut Outage {
        self.probe_at.get_or_insert(now.after(PROBE_PERIOD));
        let before = self.files.remove(&file);
        let outage = Outage {
            offset,
            length: PROBE_LENGTH,
            cause,
            alone_since: before.as_ref().and_then(|it| it.alone_since),
            is_passed_over: before.as_ref().is_some_and(|it| it.is_passed_over),
            is_awaited: before.is_some_and(|it| it.is_awaited),
        };
        self.files.entry(file).or_insert(outage)
    }

    fn remove(&mut self, file: File, engine: &mut Engine, effects: &mut Effects) {
        self.files.remove(&file);
        engine.set_passed_over(file, None);
        self.mark_if_complete(file.directory(), effects);
        if self.files.is_empty() && std::mem::take(&mut self.is_logged) {
            Integrity::FilesAvailable.log(effects);
        }
    }

    fn mark_if_complete(&mut self, directory: Directory, effects: &mut Effects) {
        // The files of one directory are at one end of the order.
        let ends = [self.files.first_key_value(), self.files.last_key_value()];
        let mut ends = ends.into_iter().flatten();
        if !ends.any(|(file, _)| file.directory() == directory)
            && !self.unlisted.contains(&directory)
            && self.unmarked.remove(&directory)
        {
            effects
                .disk
                .push(Request::File(FileRequest::Mark(directory)));
        }
    }

    /// The end of a turn: begins a round of probes if that is due.
    pub fn advance(&mut self, now: Instant, engine: &mut Engine, effects: &mut Effects) {
        if self.probe_at.take_if(|at| *at <= now).is_none() || self.files.is_empty() {
            return;
        }
        self.probe_at = Some(now.after(PROBE_PERIOD));
        self.log(now, engine.state(), effects);
        if self.probing == 0 {
            (0..PROBES_MAX.min(self.files.len())).for_each(|_| self.probe_next(engine, effects));
        }
    }

    fn log(&mut self, now: Instant, state: &State, effects: &mut Effects) {
        let mut unreadable = self.files.iter().filter_map(|(file, it)| match &it.cause {
            Cause::Unreadable(why) if has_file(state, *file) => Some((file, why)),
            _ => None,
        });
        let period = if self.is_logged {
            LOG_PERIOD
        } else {
            LOG_PERIOD / 6
        };
        if self.logged_at.is_none_or(|at| now.since(at) >= period)
            && let Some((file, why)) = unreadable.next()
        {
            let (file, cause, files) = (file.name(), why.clone(), self.files.len());
            Integrity::FilesUnavailable { file, cause, files }.log(effects);
            (self.logged_at, self.is_logged) = (Some(now), true);
        }
    }

    /// Probes the next file in turn, or forgets it if it is no longer in use.
    fn probe_next(&mut self, engine: &mut Engine, effects: &mut Effects) {
        let after = self.probed.map_or(Bound::Unbounded, Bound::Excluded);
        let mut files = self
            .files
            .range((after, Bound::Unbounded))
            .chain(&self.files);
        if let Some((&file, outage)) = files.next() {
            self.probed = Some(file);
            match has_file(engine.state(), file) {
                true => self.probe(file, outage.offset, outage.length, effects),
                false => self.remove(file, engine, effects),
            }
        }
    }

    fn probe(&mut self, file: File, offset: u64, length: u32, effects: &mut Effects) {
        self.probing += 1;
        let probe = FileRequest::Probe {
            file,
            offset,
            length,
        };
        effects.disk.push(Request::File(probe));
    }

    /// The disk has tried a file again.
    pub fn probed(
        &mut self,
        now: Instant,
        probed: Probed,
        engine: &mut Engine,
        effects: &mut Effects,
    ) {
        let file = probed.file;
        self.probing -= 1;
        if self.untried.is_some() {
            if !probed.is_readable && !self.files.contains_key(&file) && engine.state().needs(file)
            {
                self.add(
                    now,
                    file,
                    0,
                    Cause::Unreadable("it cannot be read".to_owned()),
                );
            }
            return self.try_files(engine, effects);
        }
        let Some(outage) = self.files.get_mut(&file) else {
            return;
        };
        let is_over = match outage.cause {
            Cause::Unreadable(_) => probed.is_readable,
            Cause::AwaitsCopy(asked) => now.since(asked) >= DAMAGE_LISTED,
        };
        if is_over || !has_file(engine.state(), file) {
            self.remove(file, engine, effects);
            if self.probing < self.files.len() {
                // A volume returns with all its files.
                self.probe_next(engine, effects);
            }
            return;
        }
        let since = outage.alone_since.unwrap_or(now);
        outage.alone_since = probed.is_volume_readable.then_some(since);
        let passes = probed.is_volume_readable && now.since(since) >= HOLD_MAX;
        engine.set_passed_over(file, passes.then_some(outage.offset));
        let is_new = !std::mem::replace(&mut outage.is_passed_over, passes && outage.is_awaited);
        let may_log = (self.passing_logged_at).is_none_or(|at| now.since(at) >= LOG_PERIOD);
        if is_new && outage.is_passed_over && may_log {
            self.passing_logged_at = Some(now);
            Integrity::FilePassedOver(file.name()).log(effects);
        }
    }

    /// An operator gives up the files that are unavailable now. A broker that `serves` first tries those that nobody has asked
    /// for; a replica lacks files until it has fetched them.
    pub fn give_up(&mut self, serves: bool, engine: &mut Engine, effects: &mut Effects) {
        let files = serves.then(|| engine.state().files());
        self.untried = Some(Vec::from_iter(files.unwrap_or_default()));
        self.try_files(engine, effects);
    }

    fn try_files(&mut self, engine: &mut Engine, effects: &mut Effects) {
        while self.probing < PROBES_MAX
            && let Some(file) = self.untried.as_mut().and_then(Vec::pop)
        {
            self.probe(file, 0, 1, effects);
        }
        if self.probing == 0 {
            self.untried = None;
            self.give_up_listed(engine, effects);
        }
    }

    /// A missing file is replaced by an empty one, so that the next start and the other brokers also take it for damaged.
    fn give_up_listed(&mut self, engine: &mut Engine, effects: &mut Effects) {
        let files = Vec::from_iter(self.files.keys().copied());
        let (first, count) = (files.first().map(|it| it.name()), files.len());
        Integrity::FilesGivenUp { first, count }.log(effects);
        self.given_up.retain(|it| has_file(engine.state(), *it));
        self.is_logged = false;
        for directory in BTreeSet::from_iter(files.iter().map(|it| it.directory())) {
            self.unmarked.remove(&directory);
            // The first makes the disk forget a marker that has gone with its volume.
            let adoption = [FileRequest::Expect(directory), FileRequest::Mark(directory)];
            effects.disk.extend(adoption.map(Request::File));
        }
        for file in files {
            self.remove(file, engine, effects);
            self.given_up.insert(file);
            if engine.state().needs(file) {
                effects.disk.push(file.patch(0, Bytes::new()));
            }
        }
    }
}
