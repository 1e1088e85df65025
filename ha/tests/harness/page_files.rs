// SPDX-License-Identifier: Apache-2.0
//! The disk's side of the requests about pages, and of those that are the same for large bodies.

use hind_engine::journal::file::File;
use hind_engine::journal::request::{Completion, FileRequest, PageCompletion, PageRequest, Probed};

use crate::harness::broker::Broker;
use crate::harness::large_files::{part, patch};

impl Broker {
    pub(super) fn page(&mut self, request: PageRequest) -> Option<PageCompletion> {
        Some(match request {
            PageRequest::List => PageCompletion::Pages(self.pages.keys().copied().collect()),
            PageRequest::Append {
                page,
                offset,
                pieces,
            } => {
                assert!(!self.sealed.contains(&page), "{page} stands on the disk");
                let bytes = pieces.concat();
                let file = self.pages.entry(page).or_default();
                if offset == 0 {
                    file.clear();
                }
                assert_eq!(file.len() as u64, offset, "appends follow one another");
                file.extend(&bytes);
                PageCompletion::Appended(page, bytes.len() as u64)
            }
            PageRequest::Seal(page) => {
                self.sealed.insert(page);
                self.large.staged.remove(&File::Page(page));
                PageCompletion::Sealed(page)
            }
            PageRequest::Read { page, offset, .. } if self.failing_reads > 0 => {
                self.failing_reads -= 1;
                PageCompletion::Unreadable {
                    page,
                    offset,
                    why: "an error of the device".into(),
                }
            }
            PageRequest::Read {
                page,
                offset,
                length,
            } => match self.pages.get(&page) {
                Some(file) => {
                    self.reads.push(page);
                    let bytes = part(file, offset, length);
                    self.bytes_read += bytes.len();
                    PageCompletion::Read {
                        page,
                        offset,
                        bytes,
                    }
                }
                None => PageCompletion::Unreadable {
                    page,
                    offset,
                    why: "no such file".into(),
                },
            },
            PageRequest::Patch {
                page,
                offset,
                bytes,
            } => {
                patch(self.pages.entry(page).or_default(), offset, &bytes);
                return None;
            }
            PageRequest::Delete(page) => {
                self.pages.remove(&page);
                self.sealed.remove(&page);
                return None;
            }
            PageRequest::SetAside(page) => {
                self.aside.push(page);
                PageCompletion::SetAside(page, format!("{page}.damaged"))
            }
        })
    }

    pub(super) fn common(&mut self, request: FileRequest) -> Option<Completion> {
        match request {
            FileRequest::Reopen(_) | FileRequest::Expect(_) | FileRequest::Mark(_) => {}
            FileRequest::Stage(file) => {
                self.remove_file(file);
                self.large.staged.insert(file);
            }
            FileRequest::Probe { file, .. } => {
                let (is_readable, has_files) = match file {
                    File::Page(page) => (self.pages.contains_key(&page), !self.pages.is_empty()),
                    File::Body(body) => {
                        let files = &self.large.files;
                        (files.contains_key(&body), !files.is_empty())
                    }
                };
                return Some(Completion::Probed(Probed {
                    file,
                    is_readable,
                    is_volume_readable: has_files,
                }));
            }
        }
        None
    }

    pub(super) fn remove_file(&mut self, file: File) {
        match file {
            File::Page(page) => {
                self.pages.remove(&page);
                self.sealed.remove(&page);
            }
            File::Body(body) => drop(self.large.files.remove(&body)),
        }
    }
}
