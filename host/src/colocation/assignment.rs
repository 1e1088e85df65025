// SPDX-License-Identifier: Apache-2.0
//! Which node a hosted backup belongs to, and where its data is.
//!
//! An assignment is the file `colocated.state` in the backup's own journal directory, so the two are kept or deleted together. With
//! a shared store that directory holds nothing else.
//!
//! ```text
//! file   a frame of the request protocol with the fields: u32 slot (0: released), primary
//! ```

use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

use hind_config::broker::colocated::{BACKUPS_MAX, Placement};
use hind_config::broker::journal::Paths;
use hind_disk::options::Directories;
use hind_disk::{atomic_file, data_directory, fence};
use hind_engine::journal::layout::{Reader, Sink};
use hind_ha::identity::NodeState;
use hind_logging::catalogue::colocation;

use super::protocol::{self, Primary};

const FILE: &str = "colocated.state";
/// The most sets of directories, including those of released backups.
const DIRECTORIES_MAX: u16 = 256;

/// One hosted backup, as its host records it.
///
/// *Invariant*: directories that hold anything are never assigned to another node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Assignment {
    /// Numbers its name and directories.
    index: u16,
    /// Numbers its ports, from 1; `None` once it is released.
    pub slot: Option<u16>,
    pub primary: Primary,
}

impl Assignment {
    /// The assignments of this host. A file that cannot be read is logged and left out.
    pub fn load_all(host: &Directories) -> Vec<Self> {
        let load = |index| {
            let path = own_directory(&host.journal, index).join(FILE);
            let cause = match fs::read(&path).map(|bytes| Self::decode(index, &bytes)) {
                Ok(Some(assignment)) => return Some(assignment),
                Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
                Ok(None) => "it is damaged, or from a later release".to_owned(),
                Err(error) => error.to_string(),
            };
            colocation::ASSIGNMENT_UNREADABLE.log(format!(
                "Cannot read {}: {cause}. The colocated backup in that directory is not started, and its data is kept; \
                 restore the file, or delete the directories once its primary is active.",
                path.display()
            ));
            None
        };
        (0..DIRECTORIES_MAX).filter_map(load).collect()
    }

    /// An assignment, not yet stored, of the first directories that are empty or missing.
    pub fn unused(host: &Directories, primary: Primary) -> Option<Self> {
        let is_unused = |index: &u16| {
            let all = [
                &host.journal,
                &host.bindings,
                &host.paging,
                &host.large_messages,
            ];
            all.iter().all(|it| is_empty(&own_directory(it, *index)))
        };
        Some(Self {
            index: (0..DIRECTORIES_MAX).find(is_unused)?,
            slot: None,
            primary,
        })
    }

    pub fn name(&self) -> String {
        name(self.index)
    }

    /// Writes and syncs the file.
    pub fn store(&self, host: &Directories) -> io::Result<()> {
        let directory = own_directory(&host.journal, self.index);
        data_directory::create(&directory)?;
        atomic_file::replace(&directory.join(FILE), &self.encode())
    }

    /// `None` if it is released.
    pub fn placement(&self, host: &Directories) -> Option<Placement> {
        let own = |path: &PathBuf| own_directory(path, self.index).display().to_string();
        let paths = self.primary.store.clone().unwrap_or_else(|| Paths {
            journal: own(&host.journal),
            bindings: own(&host.bindings),
            paging: own(&host.paging),
            large_messages: own(&host.large_messages),
            lock: None,
            create_bindings: true,
            create_journal: true,
        });
        Some(Placement {
            name: self.name(),
            primary: self.primary.address.clone(),
            slot: self.slot?,
            paths,
        })
    }

    fn encode(&self) -> Vec<u8> {
        protocol::frame(|out| {
            out.u32(self.slot.unwrap_or(0).into());
            self.primary.encode(out);
        })
    }

    fn decode(index: u16, bytes: &[u8]) -> Option<Self> {
        let mut reader = Reader(protocol::fields(bytes)?);
        let slot = u16::try_from(reader.u32()?).ok();
        let assignment = Self {
            index,
            slot: Some(slot.filter(|it| *it <= BACKUPS_MAX)?).filter(|it| *it > 0),
            primary: Primary::decode(&mut reader)?,
        };
        reader.end().map(|()| assignment)
    }
}

/// Artemis appends the digit 1 to the number of earlier backups: `colocated_backup_01`, `colocated_backup_11`, and so on.
fn name(index: u16) -> String {
    format!("colocated_backup_{index}1")
}

/// As in Artemis, the name is appended to the host's directory without a separator. If the parent is read-only, it names a
/// directory inside. One that exists is used wherever it is.
fn own_directory(host: &Path, index: u16) -> PathBuf {
    let mut beside = host.components().collect::<PathBuf>().into_os_string();
    beside.push(name(index));
    let (beside, inside) = (PathBuf::from(beside), host.join(name(index)));
    let is_inside =
        !beside.exists() && (inside.exists() || data_directory::has_read_only_parent(host));
    if is_inside { inside } else { beside }
}

fn is_empty(directory: &Path) -> bool {
    match fs::read_dir(directory) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

/// The directories of this broker's shared store, as another one needs them.
pub(super) fn shared_paths(own: &Directories) -> Paths {
    let absolute = |path: &PathBuf| {
        let has_parent = path.components().any(|it| it == Component::ParentDir);
        // Links stay where possible, as they may lead to another mount point on the host.
        let absolute = match has_parent {
            true => path.canonicalize(),
            false => std::path::absolute(path),
        };
        absolute.as_ref().unwrap_or(path).display().to_string()
    };
    Paths {
        journal: absolute(&own.journal),
        bindings: absolute(&own.bindings),
        paging: absolute(&own.paging),
        large_messages: absolute(&own.large_messages),
        lock: own.lock.as_ref().map(absolute),
        create_bindings: false,
        create_journal: false,
    }
}

/// Checks that paths from another broker lead to the store that this node is using now. A backup deletes files in them, and the
/// same path may be another directory on this machine. The error is the reason for the refusal.
pub(super) fn check_store(store: &Paths, node_id: &str) -> Result<(), String> {
    let fenced = [&store.journal, &store.paging, &store.large_messages];
    for text in fenced
        .into_iter()
        .chain([&store.bindings])
        .chain(&store.lock)
    {
        let path = Path::new(text);
        if !path.is_absolute() || path.components().any(|it| it == Component::ParentDir) {
            return Err(format!("{text} is not an absolute path without .."));
        }
        if !path.is_dir() {
            return Err(format!("it has no directory {text}; mount the store there"));
        }
    }
    let state = fs::read(Path::new(&store.journal).join("node.state")).ok();
    let state = state.and_then(|bytes| NodeState::decode(&bytes).ok());
    if state.is_none_or(|it| it.node_id.to_string() != node_id) {
        return Err(format!(
            "its directory {} is not the journal of node {node_id}; give each node a directory of its own on the shared disk",
            store.journal
        ));
    }
    if !fence::is_one_store(fenced.map(Path::new)) {
        return Err(format!(
            "its directories {} and {} do not belong to that journal; put them on the shared disk",
            store.paging, store.large_messages
        ));
    }
    let lock = store.lock.as_ref().unwrap_or(&store.journal);
    if !hind_disk::store_lock::is_signed_by(Path::new(lock), node_id) {
        return Err(format!(
            "its directory {lock} does not hold the lock of node {node_id}; put it on the shared disk"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use hind_ha::identity::{BrokerId, NodeId};

    use super::*;
    use crate::colocation::protocol::tests::primary;

    fn directories(root: &Path) -> Directories {
        Directories {
            journal: root.join("journal/"),
            bindings: root.join("bindings"),
            paging: root.join("paging"),
            large_messages: root.join("large"),
            ..Directories::default()
        }
    }

    #[test]
    fn an_assignment_has_these_bytes_in_the_directory_that_artemis_names() {
        let root = tempfile::tempdir().expect("a directory");
        let host = directories(root.path());
        let mut assignment = Assignment::unused(&host, primary("n", "a:1")).expect("free");
        assignment.slot = Some(2);
        assignment.store(&host).expect("writes");
        let file = root.path().join("journalcolocated_backup_01").join(FILE);
        let expected = b"HINDCOLO\x01\0\0\0\x11\0\0\0\x02\0\0\0\x01\0\0\0n\x03\0\0\0a:1\0";
        assert_eq!(fs::read(file).expect("exists"), expected);
        assert_eq!(Assignment::load_all(&host), [assignment]);
    }

    #[test]
    fn a_backup_inside_its_hosts_directory_is_found_although_the_parent_is_writable() {
        let root = tempfile::tempdir().expect("a directory");
        let host = directories(root.path());
        let mut assignment = Assignment::unused(&host, primary("n", "a:1")).expect("free");
        assignment.slot = Some(1);
        let inside = host.journal.join("colocated_backup_01");
        fs::create_dir_all(&inside).expect("creates");
        fs::write(inside.join(FILE), assignment.encode()).expect("writes");
        let placement = assignment.placement(&host).expect("has a slot");
        assert_eq!(Path::new(&placement.paths.journal), inside);
        assert_eq!(Assignment::load_all(&host), [assignment]);
    }

    #[test]
    fn directories_with_data_or_a_damaged_assignment_are_not_assigned() {
        let root = tempfile::tempdir().expect("a directory");
        let host = directories(root.path());
        for file in [
            "journalcolocated_backup_01/colocated.state",
            "pagingcolocated_backup_11/page",
        ] {
            let file = root.path().join(file);
            fs::create_dir(file.parent().expect("has one")).expect("creates");
            fs::write(file, "data").expect("writes");
        }
        assert_eq!(Assignment::load_all(&host), []);
        let assignment = Assignment::unused(&host, primary("n", "a:1")).expect("free");
        assert_eq!(assignment.name(), "colocated_backup_21");
    }

    #[test]
    fn only_the_directories_of_the_requesters_store_are_accepted() {
        let root = tempfile::tempdir().expect("a directory");
        let own = directories(root.path());
        for directory in [&own.journal, &own.paging, &own.large_messages] {
            fs::create_dir_all(directory.join("hind-fence-1")).expect("creates");
        }
        fs::create_dir_all(own.bindings.join("hind-fence-2")).expect("creates");
        let state = NodeState::first(BrokerId([1; 16]), NodeId([2; 16]));
        fs::write(own.journal.join("node.state"), state.encode()).expect("writes");
        let node_id = state.node_id.to_string();
        let lock = hind_disk::store_lock::StoreLock::new(&own.journal, true, None);
        lock.poll(hind_system::clock::Clock::start().monotonic());
        let signature = hind_ha::shared_store::Signature {
            node_id: node_id.as_str().into(),
            ..Default::default()
        };
        lock.sign(&signature).expect("is locked");
        let store = shared_paths(&own);
        assert_eq!(check_store(&store, &node_id), Ok(()));
        let refusal = |change: &dyn Fn(&mut Paths)| {
            let mut store = store.clone();
            change(&mut store);
            check_store(&store, &node_id).expect_err("is refused")
        };
        assert!(refusal(&|it| it.paging = "paging".to_owned()).contains("not an absolute path"));
        assert!(refusal(&|it| it.paging += "/../paging").contains("not an absolute path"));
        assert!(refusal(&|it| it.paging += "/missing").contains("has no directory"));
        assert!(refusal(&|it| it.paging = it.bindings.clone()).contains("do not belong"));
        assert!(refusal(&|it| it.lock = Some(it.paging.clone())).contains("not hold the lock"));
        let foreign = check_store(&store, "other").expect_err("is refused");
        assert!(foreign.contains("is not the journal of node other"));
    }
}
