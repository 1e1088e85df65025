// SPDX-License-Identifier: Apache-2.0
//! The directories in `conformance/golden/artemis`, which killed brokers have left.

use std::fs;
use std::path::Path;

use hind_migration::Directory;

use crate::files::Files;
use crate::mutation::check_mutations;

const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../conformance/golden/artemis");

fn add_folder(mut files: Files, directory: Directory, folder: &Path, prefix: &str) -> Files {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = format!("{prefix}{}", entry.file_name().display());
        files = match fs::read(entry.path()) {
            Ok(bytes) => files.with(directory, &path, bytes),
            Err(_) => add_folder(files, directory, &entry.path(), &(path + "/")),
        };
    }
    files
}

pub fn read(data: &Path) -> Files {
    let directories = [
        (Directory::Bindings, "bindings"),
        (Directory::Journal, "journal"),
        (Directory::Paging, "paging"),
        (Directory::LargeMessages, "large-messages"),
    ];
    let add = |files, (directory, name)| add_folder(files, directory, &data.join(name), "");
    directories.into_iter().fold(Files::default(), add)
}

#[test]
fn every_recorded_directory_is_readable_and_its_mutations_are_handled() {
    let entries = fs::read_dir(RECORDED).expect("it exists").flatten();
    let versions = Vec::from_iter(entries.map(|it| it.path()).filter(|it| it.is_dir()));
    assert!(!versions.is_empty());
    for version in versions {
        let files = read(&version);
        let imported = files.clone().import();
        assert!(imported.state.logged_messages() > 0 && !imported.paged.is_empty());
        assert!(!imported.state.prepared.is_empty());
        check_mutations(&files, 25);
    }
}
