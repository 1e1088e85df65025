// SPDX-License-Identifier: Apache-2.0
//! Verifies the pages and large bodies that a recovered journal refers to.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use hind_disk::data_directory;
use hind_engine::journal::file::{FIRST_HISTORY_PAGE, File, HISTORY_PREFIX, is_history};
use hind_engine::journal::index_set::IndexSet;
use hind_engine::journal::page::Entries;
use hind_engine::journal::part::{Part, Reading};
use hind_engine::state::State;
use hind_model::id::{LargeId, PageId};
use hind_startup::options::Directories;

use super::{LostMessages, Report};

/// Lists the messages that damaged files have lost. A missing file is replaced by an empty one: the broker then starts,
/// and treats it as any damaged file. A file that cannot be read is listed without messages, because it may be intact.
pub(super) fn check(
    state: &State,
    directories: &Directories,
    report: &mut Report,
) -> io::Result<()> {
    let mut bodies = BTreeMap::new();
    for file in state.files() {
        let is_missing = replace_if_missing(file, directories)?;
        let why = match verify(file, state, directories) {
            _ if is_missing => "the file was missing".to_owned(),
            Reading::Intact(()) => continue,
            Reading::Damaged(why) => why,
            Reading::Unavailable(why) => {
                report.lost_messages.push(LostMessages {
                    file: file.name(),
                    queue: None,
                    count: 0,
                    why,
                });
                continue;
            }
        };
        match file {
            File::Page(page) => lost_in_page(page, &why, state, directories, report)?,
            File::Body(body) => drop(bodies.insert(body, why)),
        }
    }
    lost_bodies(bodies, state, report);
    Ok(())
}

/// Returns whether the file was missing. No error of the disk can make this empty a file that exists.
fn replace_if_missing(file: File, directories: &Directories) -> io::Result<bool> {
    let (usual, aside) = names(file, directories);
    if usual.try_exists()? || aside.try_exists()? {
        return Ok(false);
    }
    usual.parent().map_or(Ok(()), data_directory::create)?;
    fs::File::create_new(&usual)?.sync_all()?;
    Ok(true)
}

/// The file's usual path, and that which a broker gives a damaged one.
fn names(file: File, directories: &Directories) -> (PathBuf, PathBuf) {
    let directory = match file {
        File::Page(_) => &directories.paging,
        File::Body(_) => &directories.large_messages,
    };
    (
        directory.join(file.name()),
        directory.join(file.name() + ".damaged"),
    )
}

/// The file, under the name that a broker gives a damaged one if it has that.
pub(crate) fn path(file: File, directories: &Directories) -> PathBuf {
    let (usual, aside) = names(file, directories);
    if !usual.exists() && aside.exists() {
        aside
    } else {
        usual
    }
}

fn verify(file: File, state: &State, directories: &Directories) -> Reading<()> {
    let read_all = || -> io::Result<Reading<()>> {
        let opened = fs::File::open(path(file, directories))?;
        let size = opened.metadata()?.len();
        let mut next = Some(Part::first(file, state.file_size(file)));
        while let Some(part) = next {
            let mut bytes =
                vec![0; size.saturating_sub(part.offset).min(part.length.into()) as usize];
            opened.read_exact_at(&mut bytes, part.offset)?;
            match part.verify(&bytes.into()) {
                Ok(following) => next = following,
                Err(why) => return Ok(Reading::Damaged(why)),
            }
        }
        Ok(Reading::Intact(()))
    };
    read_all().unwrap_or_else(|error| Reading::Unavailable(error.to_string()))
}

fn lost_in_page(
    page: PageId,
    why: &str,
    state: &State,
    directories: &Directories,
    report: &mut Report,
) -> io::Result<()> {
    let bytes = read_page(page, directories)?;
    let mut intact = IndexSet::default();
    for entry in Entries::new(page, 0, &bytes, true) {
        intact.insert(entry.index);
    }
    let Some(known) = state.pages.get(page) else {
        return Ok(());
    };
    let is_lost = |index: &u32| !intact.contains(*index);
    let of_queues = known.shares().map(|(queue, share)| {
        let queue = state.queues.get(*queue).map(|it| it.name().to_string());
        (queue, share.pending.iter().filter(is_lost).count() as u64)
    });
    let of_history =
        is_history(page).then(|| (None, (0..known.messages).filter(is_lost).count() as u64));
    for (queue, count) in of_queues.chain(of_history) {
        report
            .lost_messages
            .extend((count > 0).then(|| LostMessages {
                file: File::Page(page).name(),
                queue,
                count,
                why: why.to_owned(),
            }));
    }
    Ok(())
}

fn lost_bodies(bodies: BTreeMap<LargeId, String>, state: &State, report: &mut Report) {
    let mut queues: BTreeMap<LargeId, Vec<Option<String>>> = BTreeMap::new();
    for queue in state.queues.iter().filter(|_| !bodies.is_empty()) {
        let large = queue
            .entries()
            .filter_map(|(_, entry)| entry.message.body.large());
        for body in large.filter(|it| bodies.contains_key(&it.id)) {
            queues
                .entry(body.id)
                .or_default()
                .push(Some(queue.name().to_string()));
        }
    }
    for (body, why) in bodies {
        let queues = queues.remove(&body).unwrap_or_else(|| vec![None]);
        report
            .lost_messages
            .extend(queues.into_iter().map(|queue| LostMessages {
                file: File::Body(body).name(),
                queue,
                count: 1,
                why: why.clone(),
            }));
    }
}

/// The pages of queues and histories that have a file, ascending.
pub(super) fn pages(directories: &Directories) -> io::Result<Vec<PageId>> {
    let mut pages = Vec::new();
    if directories.paging.try_exists()? {
        for entry in fs::read_dir(&directories.paging)? {
            let name = entry?.file_name();
            let id = |(prefix, first): (&str, u64)| {
                let number = name.to_str()?.strip_prefix(prefix)?.strip_suffix(".hpg")?;
                first.checked_add(number.parse().ok()?).map(PageId)
            };
            let kinds = [("hind-page-", 0), (HISTORY_PREFIX, FIRST_HISTORY_PAGE.0)];
            pages.extend(kinds.into_iter().find_map(id));
        }
    }
    pages.sort_unstable();
    Ok(pages)
}

pub(super) fn read_page(page: PageId, directories: &Directories) -> io::Result<Bytes> {
    fs::read(path(File::Page(page), directories)).map(Bytes::from)
}

/// The name of the address in a page's header.
pub(super) fn address_of(page: PageId, directories: &Directories) -> Option<Arc<str>> {
    let bytes = read_page(page, directories).ok()?;
    let mut entries = Entries::new(page, 0, &bytes, true);
    entries.next();
    entries.header().map(|header| header.name.as_str().into())
}
