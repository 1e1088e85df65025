// SPDX-License-Identifier: Apache-2.0
//! The repository as tidy sees it: every tracked file, with its text.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::source::Source;

/// Folders that are built, not written.
const NOT_SOURCES: &[&str] = &[
    ".git",
    "target",
    "hind-instance",
    "__pycache__",
    ".ruff_cache",
    ".mypy_cache",
    "node_modules",
];

/// One file, named by its path from the workspace root with `/` between the parts.
pub struct File {
    pub path: String,
    pub text: String,
}

impl File {
    pub fn new(path: &str, text: &str) -> File {
        File {
            path: path.to_owned(),
            text: text.to_owned(),
        }
    }

    pub fn is_rust(&self) -> bool {
        self.path.ends_with(".rs")
    }

    /// Whether the whole file is test code: integration tests, benches, and modules called `tests`.
    pub fn is_test(&self) -> bool {
        let parts: Vec<&str> = self.path.split('/').collect();
        let folders = &parts[..parts.len() - 1];
        folders
            .iter()
            .any(|part| matches!(*part, "tests" | "benches" | "fuzz"))
            || parts
                .last()
                .is_some_and(|name| *name == "tests.rs" || name.ends_with("_tests.rs"))
    }
}

/// The Rust files that are not test code, neither by their path nor by a `#[cfg(test)] mod name;` above them.
pub fn live_sources(files: &[File]) -> Vec<&File> {
    let sources = || {
        files
            .iter()
            .filter(|file| file.is_rust() && !file.is_test())
    };
    let mut test_modules = Vec::new();
    for file in sources().filter(|file| file.text.contains("#[cfg(test)]")) {
        let endings = ["/mod.rs", "/lib.rs", "/main.rs", ".rs"];
        let folder = endings.iter().find_map(|end| file.path.strip_suffix(end));
        let folder = folder.expect("a Rust file ends with .rs");
        let source = Source::new(&file.text);
        for (_, name) in source.items("mod").filter(|(at, _)| source.in_test(*at)) {
            test_modules.extend([format!("{folder}/{name}.rs"), format!("{folder}/{name}/")]);
        }
    }
    sources()
        .filter(|file| !test_modules.iter().any(|test| file.path.starts_with(test)))
        .collect()
}

/// The workspace root.
pub fn root() -> PathBuf {
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let root = folders.nth(3).expect("conformance/tests/tidy lies in it");
    root.to_path_buf()
}

/// Every text file of the repository, sorted by path. Files that are not UTF-8 are left out.
pub fn files() -> Vec<File> {
    static PATHS: LazyLock<Vec<PathBuf>> = LazyLock::new(|| paths(&root()));
    let root = root();
    let read = |path: &PathBuf| {
        let text = fs::read_to_string(path).ok()?;
        let path = relative(&root, path);
        Some(File { path, text })
    };
    let regular = PATHS.iter().filter(|path| !path.is_symlink());
    let mut found: Vec<File> = regular.filter_map(read).collect();
    found.sort_by(|a, b| a.path.cmp(&b.path));
    assert!(
        found.iter().any(|file| file.path == "Cargo.toml"),
        "no Cargo.toml at {}",
        root.display()
    );
    found
}

/// The files in git's index, so that a user's own files do not count. Outside a clone, all files.
fn paths(root: &Path) -> Vec<PathBuf> {
    tracked(root).unwrap_or_else(|| {
        let mut found = Vec::new();
        collect(root, &mut found);
        found
    })
}

fn tracked(root: &Path) -> Option<Vec<PathBuf>> {
    let listed = git(root).args(["ls-files", "-z"]).output().ok()?;
    let names = String::from_utf8_lossy(&listed.stdout);
    // A source archive may have been unpacked inside another repository, which lists nothing here.
    let is_clone = listed.status.success() && !names.is_empty();
    let paths = names.split_terminator('\0').map(|name| root.join(name));
    is_clone.then(|| paths.collect())
}

fn git(folder: &Path) -> Command {
    let mut git = Command::new("git");
    // A hook sets these, and they would override the folder.
    git.env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE");
    git.current_dir(folder);
    git
}

fn collect(folder: &Path, found: &mut Vec<PathBuf>) {
    let entries =
        fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    for entry in entries {
        let entry = entry.expect("a folder that was just opened can be listed");
        if NOT_SOURCES.iter().any(|name| entry.file_name() == *name) {
            continue;
        }
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            collect(&entry.path(), found);
        } else {
            found.push(entry.path());
        }
    }
}

fn relative(root: &Path, path: &Path) -> String {
    let inside = path.strip_prefix(root).expect("collected below the root");
    inside.to_string_lossy().replace('\\', "/")
}

/// A data file of tidy: its rows without comments, each split at white space. An indented line continues a row.
pub fn table(name: &str) -> Vec<Vec<String>> {
    let path = root().join("conformance/tests/tidy").join(name);
    let text =
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    rows(&text)
}

fn rows(text: &str) -> Vec<Vec<String>> {
    let mut rows: Vec<Vec<String>> = Vec::new();
    for line in text.lines() {
        let line = line.split('#').next().unwrap_or_default();
        let words = line.split_whitespace().map(str::to_owned);
        match rows.last_mut() {
            _ if line.trim().is_empty() => {}
            Some(row) if line.starts_with(char::is_whitespace) => row.extend(words),
            _ => rows.push(words.collect()),
        }
    }
    rows
}

/// Ends a check: every finding in one message, with what to do about it.
pub fn report(findings: &[String], advice: &str) {
    assert!(
        findings.is_empty(),
        "{} finding(s):\n  {}\n{advice}",
        findings.len(),
        findings.join("\n  ")
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_git_does_not_track_is_left_out_of_a_clone() {
        let name = format!("untracked-{}", std::process::id());
        let folder = std::env::temp_dir().join(name);
        fs::create_dir_all(&folder).expect("a folder");
        for name in ["Cargo.toml", "saved.log"] {
            fs::write(folder.join(name), "").expect("written");
        }
        let in_archive = paths(&folder).len();
        let succeeds = |words: &[&str]| {
            let done = git(&folder).args(words).output();
            done.is_ok_and(|it| it.status.success())
        };
        let has_git = succeeds(&["init"]) && succeeds(&["add", "Cargo.toml"]);
        let in_clone = paths(&folder);
        fs::remove_dir_all(&folder).expect("removed");
        assert_eq!(in_archive, 2);
        // The tests need only a Rust toolchain.
        if has_git {
            assert_eq!(in_clone, [folder.join("Cargo.toml")]);
        }
    }

    #[test]
    fn an_indented_line_continues_the_row_above() {
        let text = "# head\na b # one\n  # two\n    c\n\nd\n";
        assert_eq!(rows(text), [vec!["a", "b", "c"], vec!["d"]]);
    }
}
