// SPDX-License-Identifier: Apache-2.0
//! The folders of the paging directory: one for each address that has paged.

use std::collections::BTreeMap;

use crate::context::Context;
use crate::{Directory, Entry, Error, FileName, Unreadable};

/// Holds the name of the folder's address, in one line.
const ADDRESS_FILE: &str = "address.txt";
const ADDRESS_FILE_MAX: u64 = 1 << 20;

#[derive(Debug)]
pub(crate) struct Page {
    pub number: u64,
    pub name: FileName,
    pub size: u64,
}

/// The pages of each address, in their order. Empty pages are left out.
pub(crate) type Folders = BTreeMap<String, Vec<Page>>;

pub(crate) fn list(cx: &mut Context<'_>) -> Result<Folders, Error> {
    let mut folders = Folders::new();
    let mut entries = cx.source.list(Directory::Paging, "")?;
    entries.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    for folder in entries.iter().filter(|it| it.size.is_none()) {
        let files = cx.source.list(Directory::Paging, &folder.name)?;
        let mut pages: Vec<Page> = files
            .iter()
            .filter_map(|it| page(&folder.name, it))
            .collect();
        if pages.is_empty() {
            continue;
        }
        pages.sort_unstable_by_key(|page| page.number);
        let name = file_name(&folder.name, ADDRESS_FILE);
        let size = files.iter().find(|it| it.name == ADDRESS_FILE);
        let text = match size.and_then(|it| it.size) {
            Some(size) => cx
                .source
                .read(&name, 0, size.min(ADDRESS_FILE_MAX) as usize)?,
            None => Default::default(),
        };
        let what = match str::from_utf8(&text).ok().and_then(|it| it.lines().next()) {
            None => "the folder has pages, but its address is missing or is not UTF-8".into(),
            Some(address) if folders.contains_key(address) => {
                format!("another folder also has pages of the address {address:?}")
            }
            Some(address) => {
                folders.insert(address.into(), pages);
                continue;
            }
        };
        cx.skip(Unreadable::at(&name, 0, what))?;
    }
    Ok(folders)
}

fn page(folder: &str, entry: &Entry) -> Option<Page> {
    Some(Page {
        number: entry.name.strip_suffix(".page")?.parse().ok()?,
        name: file_name(folder, &entry.name),
        size: entry.size.filter(|size| *size > 0)?,
    })
}

fn file_name(folder: &str, file: &str) -> FileName {
    FileName {
        directory: Directory::Paging,
        path: format!("{folder}/{file}"),
    }
}
