// SPDX-License-Identifier: Apache-2.0
//! [`Owner`]: lets root write into a directory as the user who owns it.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::{Gid, Uid, User, getegid, geteuid, setegid, seteuid};

/// While it lives, the whole process has the rights of another user. That user's broker can use the files that it creates, and
/// no link of that user leads it to a file of root.
#[derive(Debug)]
pub struct Owner {
    /// The groups of root.
    group: Gid,
    groups: Vec<Gid>,
}

impl Owner {
    /// Becomes the owner of `directory`, or of its nearest ancestor that exists. `None` if that is root, or the process is not.
    ///
    /// # Errors
    /// The system refuses the change.
    pub fn assume(directory: &Path) -> io::Result<Option<Self>> {
        let found = directory.ancestors().find_map(|it| it.metadata().ok());
        let Some(found) = found.filter(|it| it.uid() != 0 && geteuid().is_root()) else {
            return Ok(None);
        };
        let (uid, gid) = (Uid::from_raw(found.uid()), Gid::from_raw(found.gid()));
        let user = User::from_uid(uid).ok().flatten();
        let change = || {
            let owner = Self {
                group: getegid(),
                groups: replace_groups(&groups_of(user.as_ref(), gid))?,
            };
            setegid(gid)?;
            seteuid(uid).map(|()| Some(owner))
        };
        change().map_err(|error| {
            io::Error::other(format!(
                "cannot become the user {uid}, who owns {}: {error}. Run the command as that user",
                directory.display()
            ))
        })
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        // After a failure the process only has fewer rights.
        let _ = seteuid(Uid::from_raw(0))
            .and_then(|()| setegid(self.group))
            .and_then(|()| replace_groups(&self.groups));
    }
}

#[cfg(target_os = "linux")]
fn groups_of(user: Option<&User>, gid: Gid) -> Vec<Gid> {
    let name = user.and_then(|it| std::ffi::CString::new(it.name.as_str()).ok());
    let groups = name.and_then(|it| nix::unistd::getgrouplist(&it, gid).ok());
    groups.unwrap_or_default()
}

/// Sets the supplementary groups, and returns the former ones.
#[cfg(target_os = "linux")]
fn replace_groups(groups: &[Gid]) -> nix::Result<Vec<Gid>> {
    let former = nix::unistd::getgroups()?;
    nix::unistd::setgroups(groups).map(|()| former)
}

#[cfg(not(target_os = "linux"))]
fn groups_of(_: Option<&User>, _: Gid) -> Vec<Gid> {
    Vec::new()
}

#[cfg(not(target_os = "linux"))]
fn replace_groups(_: &[Gid]) -> nix::Result<Vec<Gid>> {
    Ok(Vec::new())
}
