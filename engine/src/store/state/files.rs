// SPDX-License-Identifier: Apache-2.0
//! Which files the durable state needs: a replica keeps these and no others.

use std::collections::BTreeSet;

use hind_model::id::LargeId;

use super::State;
use crate::address::pages::Stage;
use crate::journal::file::File;

/// Messages in memory and in pages have separate reference counts.
impl State {
    /// The number of references to a body.
    pub fn large_count(&self, body: LargeId) -> u64 {
        self.large.count(body) + self.pages.large.count(body)
    }

    /// All referenced bodies, ascending.
    pub fn large_bodies(&self) -> BTreeSet<LargeId> {
        let bodies = self.large.bodies().chain(self.pages.large.bodies());
        bodies.collect()
    }

    /// The bodies that were released since the last call and have no reference now.
    pub(crate) fn take_unneeded_bodies(&mut self) -> Vec<LargeId> {
        let mut unneeded = self.large.take_released();
        unneeded.extend(self.pages.large.take_released());
        unneeded.retain(|body| self.large_count(*body) == 0);
        unneeded.sort_unstable();
        unneeded.dedup();
        unneeded
    }

    /// Whether [`State::take_unneeded_bodies`] has a body to check.
    #[inline]
    pub(crate) fn has_released_bodies(&self) -> bool {
        self.large.has_released() || self.pages.large.has_released()
    }
}

impl State {
    /// Whether the durable state refers to the file.
    pub fn needs(&self, file: File) -> bool {
        match file {
            File::Page(id) => {
                let page = self.pages.get(id);
                page.is_some_and(|page| page.stage == Stage::Sealed)
            }
            File::Body(body) => self.large_count(body) > 0,
        }
    }

    /// The size of a page's file, once that is final.
    pub fn file_size(&self, file: File) -> Option<u64> {
        let File::Page(id) = file else { return None };
        let page = self
            .pages
            .get(id)
            .filter(|page| page.stage == Stage::Sealed);
        page.map(|page| page.written)
    }

    /// All files that the durable state refers to.
    pub fn files(&self) -> BTreeSet<File> {
        let pages = self
            .pages
            .iter()
            .chain(self.pages.of_histories())
            .map(|(id, _)| File::Page(id));
        let pages = pages.filter(|page| self.needs(*page));
        let bodies = self.large_bodies().into_iter().map(File::Body);
        pages.chain(bodies).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn a_body_is_unneeded_after_its_last_release_unless_it_is_acquired_again() {
        let mut state = State::new(Arc::default());
        let references = &mut state.large;
        let (one, two, unclaimed) = (LargeId(1), LargeId(2), LargeId(3));
        references.acquire(one);
        references.acquire(one);
        references.acquire(two);
        references.release(one);
        assert_eq!(state.take_unneeded_bodies(), []);
        let references = &mut state.large;
        state.pages.large.acquire(one);
        references.release(two);
        references.acquire(two);
        references.release(one);
        references.offered(unclaimed);
        assert_eq!(state.take_unneeded_bodies(), [unclaimed]);
        state.pages.large.release(one);
        assert_eq!(state.take_unneeded_bodies(), [one]);
        assert_eq!((state.large_count(one), state.large_count(two)), (0, 1));
    }
}
