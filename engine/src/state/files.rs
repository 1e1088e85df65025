// SPDX-License-Identifier: Apache-2.0
//! Which files the durable state needs: a replica keeps these and no others.

use std::collections::BTreeSet;

use super::State;
use crate::address::pages::Stage;
use crate::engine::Engine;
use crate::storage::file::File;

impl State {
    /// Whether something that the log says needs the file.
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

    /// All files that it needs.
    pub fn files(&self) -> BTreeSet<File> {
        let pages = self.pages.iter().map(|(id, _)| File::Page(id));
        let pages = pages.filter(|page| self.needs(*page));
        let bodies = self.large_bodies().into_iter().map(File::Body);
        pages.chain(bodies).collect()
    }
}

impl Engine {
    /// Files that nothing in the log needs any more since the last look: for a replica, which has nothing but its log.
    pub fn files_let_go(&mut self) -> Vec<File> {
        let pages = self.state.pages.take_done().into_iter();
        let bodies = self.state.take_unneeded_bodies().into_iter();
        let pages = pages.map(|(id, _)| File::Page(id));
        pages.chain(bodies.map(File::Body)).collect()
    }
}
