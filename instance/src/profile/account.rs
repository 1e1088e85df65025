// SPDX-License-Identifier: Apache-2.0
//! The account under which a profile's commands run. Reading an instance must not give its owner the reader's rights.

use nix::unistd::{Uid, User};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

const NOBODY: u32 = 65534;

/// A user other than root and the current one who can change a script.
#[derive(Debug, PartialEq, Eq)]
pub struct Account {
    pub uid: u32,
    gid: u32,
    /// The file or folder by which the user can.
    pub path: PathBuf,
}

impl Account {
    /// The nearest other owner of these files or of the folders above them. If root owns a file that others may write, root
    /// runs it as `nobody` in the file's group.
    pub fn other_than(current: u32, files: &[&Path]) -> Option<Self> {
        let real = files.iter().filter_map(|it| fs::canonicalize(it).ok());
        let all: Vec<PathBuf> = real.chain(files.iter().map(PathBuf::from)).collect();
        let paths = all.iter().flat_map(|file| file.ancestors());
        let found: Vec<_> = paths
            .filter_map(|path| Some((path, fs::symlink_metadata(path).ok()?)))
            .collect();
        let is_open = |it: &fs::Metadata| {
            let is_sticky = it.is_dir() && it.mode() & 0o1000 != 0;
            let writers = if it.gid() == 0 { 0o002 } else { 0o022 };
            current == 0 && it.mode() & writers != 0 && !is_sticky && !it.is_symlink()
        };
        let owned = found
            .iter()
            .find(|(_, it)| ![0, current].contains(&it.uid()));
        let (path, metadata) = owned.or_else(|| found.iter().find(|(_, it)| is_open(it)))?;
        let or_nobody = |id| if id == 0 { NOBODY } else { id };
        Some(Self {
            uid: or_nobody(metadata.uid()),
            gid: or_nobody(metadata.gid()),
            path: path.to_path_buf(),
        })
    }

    /// A command by which root runs `shell` under this account, as the leader of a process group.
    pub fn command(&self, shell: &[String]) -> Command {
        let user = User::from_uid(Uid::from_raw(self.uid)).ok().flatten();
        let user = user.filter(|_| self.uid != NOBODY);
        let gid = user.as_ref().map_or(self.gid, |user| user.gid.as_raw());
        // Without a session of its own, the script could type into root's terminal.
        let session = ["/usr/bin/setsid", "/bin/setsid"].map(str::to_owned);
        let mut words = Vec::from_iter(session.into_iter().find(|it| Path::new(it).exists()));
        let has_session = !words.is_empty();
        // `Command` cannot set supplementary groups, and a file that the profile reads may need one.
        let has_groups = user.as_ref().is_some_and(has_supplementary_groups);
        if has_groups {
            let (uid, gid) = (format!("--reuid={}", self.uid), format!("--regid={gid}"));
            words.extend(["/usr/bin/setpriv".into(), uid, gid, "--init-groups".into()]);
        }
        words.extend_from_slice(shell);
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        if !has_groups {
            command.uid(self.uid).gid(gid);
        }
        if !has_session {
            command.process_group(0);
        }
        command
    }

    /// The variables that describe the account.
    pub fn environment(&self) -> [(&'static str, String); 3] {
        let (name, home) = match User::from_uid(Uid::from_raw(self.uid)) {
            Ok(Some(user)) => (user.name, user.dir.to_string_lossy().into_owned()),
            _ => (self.uid.to_string(), "/".to_owned()),
        };
        [("USER", name.clone()), ("LOGNAME", name), ("HOME", home)]
    }
}

/// Whether `path` is a user's link to a file that this user cannot read. Its text must not reach that user's shell.
pub fn leads_to_secret(path: &Path) -> bool {
    let (Ok(link), Ok(file)) = (path.symlink_metadata(), path.metadata()) else {
        return false;
    };
    let readers = if link.gid() == file.gid() {
        0o044
    } else {
        0o004
    };
    ![0, file.uid()].contains(&link.uid()) && file.mode() & readers == 0
}

#[cfg(target_os = "linux")]
fn has_supplementary_groups(user: &User) -> bool {
    let name = std::ffi::CString::new(user.name.as_str()).unwrap_or_default();
    nix::unistd::getgrouplist(&name, user.gid).is_ok_and(|groups| groups.len() > 1)
}

/// Other systems have no `setpriv`.
#[cfg(not(target_os = "linux"))]
fn has_supplementary_groups(_: &User) -> bool {
    false
}
