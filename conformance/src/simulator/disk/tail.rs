// SPDX-License-Identifier: Apache-2.0
//! Setting aside and truncating the journal's tail, and what a crash during these operations leaves.

use hind_engine::journal::request::{Completion, Request, Segment};

use super::Disk;

impl Disk {
    pub(super) fn set_aside(&mut self, from: Segment, stem: &str) -> Completion {
        Completion::SetAside(self.copy(stem, |segment| *segment >= from))
    }

    pub(super) fn copy_aside(&mut self, segments: &[Segment]) -> Completion {
        let name = self.copy("oldreplica", |segment| segments.contains(segment));
        Completion::CopiedAside(Ok(name))
    }

    fn copy(&mut self, stem: &str, is_wanted: impl Fn(&Segment) -> bool) -> String {
        let number = |name: &String| name.strip_prefix(stem)?.strip_prefix('.')?.parse().ok();
        let last: u64 = self.aside.keys().filter_map(number).max().unwrap_or(0);
        let name = format!("{stem}.{}", last + 1);
        let mut copy = self.files.clone();
        copy.retain(|segment, _| is_wanted(segment));
        copy.values_mut().for_each(super::File::sync);
        self.aside.insert(name.clone(), copy);
        name
    }

    /// Ends the log at this byte; an error says that there is no such place.
    pub(super) fn cut_log(&mut self, segment: Segment, offset: u64) -> Result<Completion, String> {
        self.prepare_cut();
        self.files.retain(|it, _| *it <= segment);
        if offset == 0 {
            self.files.remove(&segment);
        } else {
            let file = self.files.get_mut(&segment);
            let file = file.ok_or_else(|| format!("{segment:?} is not there to be cut"))?;
            file.cut(usize::try_from(offset).expect("simulated files are small"));
        }
        Ok(Completion::Cut)
    }

    /// What is written is synced, and no file is left that could be used again with what is in it.
    fn prepare_cut(&mut self) {
        self.sync();
        self.directory_synced();
        self.pool.clear();
    }

    /// The process dies while the disk carries this out. Segments are copied whole or not at all, and cut from the newest
    /// one on.
    pub(super) fn interrupt(&mut self, request: Request) {
        match request {
            Request::SetAside { from, directory } if self.random.chance(50) => {
                self.set_aside(from, &directory);
            }
            Request::WriteManifest(bytes) => self.tear_manifest(&bytes),
            Request::Cut { segment, .. } => {
                self.prepare_cut();
                let behind = self.files.range(segment..).skip(1).count();
                for _ in 0..self.random.index(behind + 1) {
                    self.files.pop_last();
                }
            }
            _ => {}
        }
    }
}
