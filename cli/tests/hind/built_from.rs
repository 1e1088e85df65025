// SPDX-License-Identifier: Apache-2.0
//! The commit that the build script finds, for each way in which the sources can arrive.

#[path = "../../build/commit.rs"]
mod commit;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use tempfile::TempDir;

const GIT: &str = "unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE
    export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
    git() { command git -c user.name=a -c user.email=a@example.invalid \"$@\"; }";

fn shell(folder: &Path, script: &str) -> String {
    let mut command = Command::new("sh");
    command.args(["-ec", &format!("{GIT}\n{script}")]);
    let output = command.current_dir(folder).output().expect("a shell");
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// A folder with a repository `clone` that is laid out like ours, and its commit.
fn repository() -> (TempDir, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let id = shell(
        folder.path(),
        "mkdir -p clone/cli/build; cd clone; git init -q -b main
        echo '$Format:%H$' >cli/build/archived-commit
        echo 'cli/build/archived-commit export-subst' >.gitattributes
        git add .; git commit -qm first; git rev-parse HEAD",
    );
    (folder, id)
}

fn id(package: &Path) -> Option<String> {
    commit::find(package, "").expect("nothing is given").id
}

/// The files at or below the paths, as Cargo compares them.
fn stamps(paths: &[PathBuf]) -> Vec<(PathBuf, Option<SystemTime>, Option<String>)> {
    let of = |path: &PathBuf| match fs::read_dir(path) {
        Ok(entries) => stamps(&entries.flatten().map(|it| it.path()).collect::<Vec<_>>()),
        Err(_) => {
            let modified = path.metadata().and_then(|it| it.modified()).ok();
            vec![(path.clone(), modified, fs::read_to_string(path).ok())]
        }
    };
    paths.iter().flat_map(of).collect()
}

#[test]
fn in_a_clone_a_commit_changes_a_watched_file_and_staging_does_not() {
    for (checkout, preparation) in [
        ("clone", "true"),
        ("clone", "git pack-refs --all"),
        ("clone", "git checkout -q --detach"),
        ("tree", "git worktree add -q -b topic/one ../tree"),
    ] {
        let (folder, first) = repository();
        shell(&folder.path().join("clone"), preparation);
        let package = folder.path().join(checkout).join("cli");
        let found = commit::find(&package, "").expect("nothing is given");
        assert_eq!(found.id, Some(first), "{preparation}");
        assert!(found.watched.iter().all(|path| path.exists()));

        let before = stamps(&found.watched);
        shell(&package, "touch new; git add new; git status; git tag v");
        assert_eq!(stamps(&found.watched), before, "{preparation}");
        let second = shell(&package, "git commit -qm second; git rev-parse HEAD");
        assert_ne!(stamps(&found.watched), before, "{preparation}");
        assert_eq!(id(&package), Some(second), "{preparation}");
    }
}

#[test]
fn an_archive_keeps_its_commit_when_a_packager_imports_it_into_git() {
    let (folder, first) = repository();
    shell(
        folder.path(),
        "mkdir other; git -C clone archive HEAD | tar -xC other
        cd other; git init -q; git add .; git commit -qm import",
    );
    assert_eq!(id(&folder.path().join("other/cli")), Some(first));
}

#[test]
fn a_copy_has_no_commit_inside_or_outside_an_unrelated_repository() {
    let (folder, _) = repository();
    shell(
        folder.path(),
        "mkdir -p plain other/vendor; cp -R clone/cli plain; cp -R clone/cli other/vendor
        cd other; git init -q; git add .; git commit -qm vendored; cp -R ../clone/cli .",
    );
    for package in ["plain/cli", "other/vendor/cli", "other/cli"] {
        assert_eq!(id(&folder.path().join(package)), None, "{package}");
    }
}

#[test]
fn a_cargo_package_has_the_commit_that_cargo_recorded() {
    let folder = tempfile::tempdir().expect("a folder");
    let record = r#"{ "git": { "sha1": "0123456789abcdef" }, "path_in_vcs": "cli" }"#;
    fs::write(folder.path().join(".cargo_vcs_info.json"), record).expect("written");
    assert_eq!(id(folder.path()).as_deref(), Some("0123456789abcdef"));
}

#[test]
fn a_given_commit_wins_and_must_be_an_id() {
    let (folder, _) = repository();
    let package = folder.path().join("clone/cli");
    let found = commit::find(&package, "abcdef0").expect("an id");
    assert_eq!(found.id.as_deref(), Some("abcdef0"));
    for wrong in ["abc", "main-branch", "abcdef0\n"] {
        let error = commit::find(&package, wrong).expect_err("no id");
        assert!(error.contains("HIND_COMMIT"), "{error}");
    }
}
