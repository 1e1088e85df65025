// SPDX-License-Identifier: Apache-2.0
//! Finds the commit of the sources, and the files that change when it does.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// `git archive` replaces the content of this file with the commit id (`export-subst`).
const ARCHIVED: &str = "build/archived-commit";

/// The commit of the sources. Uncommitted changes are not noticed, since that would take a rebuild after every edit.
#[derive(Debug, Default)]
pub struct Commit {
    pub id: Option<String>,
    /// Only existing paths: Cargo runs a build script every time if a watched path is missing.
    pub watched: Vec<PathBuf>,
}

/// Takes the first of: `given` by a packager, a Git archive, a Cargo package, and the clone that `package` belongs to.
///
/// # Errors
/// `given` is neither empty nor a commit id.
pub fn find(package: &Path, given: &str) -> Result<Commit, String> {
    if !given.is_empty() && !is_id(given) {
        return Err(format!(
            "HIND_COMMIT is '{given}'; set it to a commit id of 7 to 64 hexadecimal digits, or unset it"
        ));
    }
    let read = |name: &str| fs::read_to_string(package.join(name)).unwrap_or_default();
    let (archived, packaged) = (read(ARCHIVED), read(".cargo_vcs_info.json"));
    let packaged = packaged.split('"').skip_while(|it| *it != "sha1").nth(2);
    let stated = [given, archived.trim(), packaged.unwrap_or_default()];
    let mut commit = match stated.into_iter().find(|it| is_id(it)) {
        Some(id) => Commit {
            id: Some(id.to_owned()),
            watched: Vec::new(),
        },
        None => of_clone(package).unwrap_or_default(),
    };
    commit.watched.push(package.join(ARCHIVED));
    commit.watched.retain(|path| path.exists());
    Ok(commit)
}

fn is_id(text: &str) -> bool {
    (7..=64).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn of_clone(package: &Path) -> Option<Commit> {
    // A copy of the sources may lie in an unrelated repository. Ours tracks the package directly below its root.
    let tracked = git(package, &["ls-files", "--full-name", ARCHIVED])?;
    if tracked != format!("cli/{ARCHIVED}") {
        return None;
    }
    let path = |name: &str| Some(package.join(git(package, &["rev-parse", "--git-path", name])?));
    let mut watched = vec![path("HEAD")?, path("reftable")?];
    if let Some(branch) = git(package, &["symbolic-ref", "--quiet", "HEAD"]) {
        // A packed branch has no file until its next commit, so its folder is watched instead.
        let file = path(&branch)?;
        watched.extend(file.ancestors().find(|it| it.exists()).map(Path::to_owned));
    }
    let id = git(package, &["rev-parse", "--verify", "HEAD"]);
    Some(Commit { id, watched })
}

fn git(folder: &Path, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new("git");
    // A hook of another repository sets these.
    for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
        command.env_remove(name);
    }
    let output = command.current_dir(folder).args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim_end().to_owned())
}
