// SPDX-License-Identifier: Apache-2.0
//! Reads the files of users and roles that login modules name.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;
use std::{fs, io};

use hind_config::properties_file::PropertiesFile;
use hind_config::security::authentication::Tables;
use hind_config::security::login_chain::Chain;
use hind_config::security::login_config::PropertiesLogin;
use hind_config::security::users::{UserFiles, UserTable};
use hind_connections::login::UserFile;
use hind_logging::catalogue::security;
use hind_tls::FileStamp;

use crate::reloading::Reloading;

/// The users and roles of a realm.
#[derive(Clone, Debug, Default)]
pub(super) struct LoadedFiles {
    /// Shared with the logins under way.
    pub tables: Arc<Tables>,
    /// The two files of each module.
    pub files: Vec<[UserFile; 2]>,
}

/// What shows that one of the two files of a module has changed; `None` for a missing file.
pub(super) type Stamp = [Option<FileStamp>; 2];

impl LoadedFiles {
    /// Reads the files of a realm's modules. If one becomes unreadable later, its previous content stays in force.
    pub fn open(realm: &Chain, folder: &Path) -> io::Result<Reloading<Self>> {
        let (mut read, mut modules) = (Self::default(), Vec::new());
        for module in realm.files() {
            let stamp = stamp(folder, module);
            let (table, files) = table(folder, module, stamp)?;
            Arc::make_mut(&mut read.tables).put(module, table);
            read.files.push(files);
            modules.push((module.clone(), stamp));
        }
        let paths = Vec::from_iter(realm.files().flat_map(|it| reloaded_files(folder, it)));
        let folder = folder.to_owned();
        Ok(Reloading::new(read, &paths, move |read| {
            let mut changed = None;
            let modules = modules.iter_mut().enumerate();
            for (index, (module, known)) in modules.filter(|(_, it)| it.0.reload) {
                let before = std::mem::replace(known, stamp(&folder, module));
                if before != *known
                    && let Ok((table, files)) =
                        table(&folder, module, before).inspect_err(log_reload_failure)
                {
                    let read = changed.get_or_insert_with(|| read.clone());
                    read.files[index] = files;
                    Arc::make_mut(&mut read.tables).put(module, table);
                }
            }
            changed
        }))
    }
}

pub(super) fn log_reload_failure(error: &io::Error) {
    security::USER_RELOAD_FAILED.log(format!(
        "Cannot reload users and roles: {error}. The previous ones stay in force; correct the file."
    ));
}

fn files(folder: &Path, module: &PropertiesLogin) -> [PathBuf; 2] {
    let folder = module
        .base_dir
        .as_ref()
        .map_or_else(|| folder.to_owned(), |base| folder.join(base));
    [
        folder.join(&module.users_file),
        folder.join(&module.roles_file),
    ]
}

/// The files of a module if it reads them again.
pub(super) fn reloaded_files(folder: &Path, module: &PropertiesLogin) -> Vec<PathBuf> {
    Vec::from_iter(files(folder, module).into_iter().filter(|_| module.reload))
}

pub(super) fn stamp(folder: &Path, module: &PropertiesLogin) -> Stamp {
    files(folder, module).map(|path| FileStamp::of(&path))
}

fn table(
    folder: &Path,
    module: &PropertiesLogin,
    before: Stamp,
) -> io::Result<(UserTable, [UserFile; 2])> {
    let content = user_files(folder, module, before)?;
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let loaded = now.unwrap_or_default().as_millis();
    let files = [
        (&module.users_file, &content.users),
        (&module.roles_file, &content.roles),
    ];
    let files = files.map(|(path, file)| UserFile {
        name: path.rsplit('/').next().unwrap_or(path).to_owned(),
        checksum: file.checksum(),
        loaded,
    });
    Ok((UserTable::new(&content), files))
}

/// The content of a module's two files. One that is missing, and was missing at `before`, counts as empty.
///
/// # Errors
/// One has disappeared or cannot be understood; the text names it.
pub(super) fn user_files(
    folder: &Path,
    module: &PropertiesLogin,
    before: Stamp,
) -> io::Result<UserFiles> {
    let [users, roles] = files(folder, module);
    let read = |path: &Path, before: Option<FileStamp>| match fs::read(path) {
        Ok(bytes) => Ok(PropertiesFile::decode(&bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound && before.is_none() => {
            Ok(String::new())
        }
        Err(error) => Err(io::Error::new(
            error.kind(),
            format!("{}: {error}", path.display()),
        )),
    };
    let parsed = UserFiles::parse(&read(&users, before[0])?, &read(&roles, before[1])?);
    parsed.map_err(|(in_users, in_roles)| {
        let lines = |path: &Path, errors: Vec<hind_config::file_error::FileError>| {
            errors
                .into_iter()
                .map(|error| format!("{}:{error}", path.display()))
                .collect::<Vec<_>>()
        };
        let all = [lines(&users, in_users), lines(&roles, in_roles)].concat();
        io::Error::new(io::ErrorKind::InvalidData, all.join("\n"))
    })
}
