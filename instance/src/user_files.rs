// SPDX-License-Identifier: Apache-2.0
//! The users and roles files on disk: edited by one program at a time, each replaced as a whole.

use crate::failure::{Failure, Outcome};
use crate::instance::Instance;
use crate::realms::{self, user_files};
use crate::variables;
use hind_config::properties_file::PropertiesFile;
use hind_config::security::bootstrap::{BootstrapUsers, Security};
use hind_config::security::login_config::{LoginConfig, Realm};
use hind_config::security::users::UserFiles;
use hind_tls::FileStamp;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Where the first properties module of the instance's security domain has its files.
#[derive(Debug)]
pub struct UserFilesOnDisk {
    users: PathBuf,
    roles: PathBuf,
    lock: PathBuf,
}

/// Which file is replaced first, so that a reader between the two writes sees too few permissions, never too many.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteFirst {
    Users,
    Roles,
}

impl UserFilesOnDisk {
    pub fn find(instance: &Instance) -> Result<Self, Failure> {
        let Security::Domains { domain, .. } = instance.bootstrap(None)?.security else {
            return Self::basic(instance);
        };
        let login_config = instance.login_config();
        let text = fs::read(&login_config)
            .map(|bytes| PropertiesFile::decode(&bytes))
            .map_err(|error| Failure::io("read", &login_config, &error))?;
        let realm = LoginConfig::parse(&text, &|name| variables::variable(instance, name))
            .and_then(|config| config.chain(&domain))
            .map_err(|errors| Failure::file(&login_config, &errors))?;
        Self::of_realm(instance, &realm)
    }

    /// Those of the basic security manager.
    pub fn basic(instance: &Instance) -> Result<Self, Failure> {
        Self::of_realm(instance, &realms::basic(instance))
    }

    /// Those of the realm's first properties module.
    pub fn of_realm(instance: &Instance, realm: &Realm) -> Result<Self, Failure> {
        let module = realm.properties_logins().next().ok_or_else(|| {
            Failure::new(format!(
                "{}: the security domain {} has no PropertiesLoginModule whose files could be edited",
                instance.login_config().display(),
                realm.name
            ))
        })?;
        let (users, roles) = user_files(instance, module);
        Ok(Self::at(instance, &users, &roles))
    }

    /// The two files there.
    pub fn at(instance: &Instance, users: &Path, roles: &Path) -> Self {
        // A link, as a mounted secret is, stays a link: what it leads to is replaced.
        let real = |path: &Path| fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        Self {
            users: real(users),
            roles: real(roles),
            lock: instance.directory.join("lock").join("users.lock"),
        }
    }

    /// What changes when one of the files changes.
    #[doc(hidden)]
    pub fn stamps(&self) -> [Option<FileStamp>; 2] {
        [FileStamp::of(&self.users), FileStamp::of(&self.roles)]
    }

    pub fn read(&self) -> Result<UserFiles, Failure> {
        let text = |path: &Path| match fs::read(path) {
            Ok(bytes) => Ok(PropertiesFile::decode(&bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            Err(error) => Err(Failure::io("read", path, &error)),
        };
        UserFiles::parse(&text(&self.users)?, &text(&self.roles)?).map_err(|(users, roles)| {
            let faults = [(&self.users, users), (&self.roles, roles)];
            let texts = faults.iter().filter(|(_, errors)| !errors.is_empty());
            let texts: Vec<String> = texts
                .map(|(path, errors)| Failure::file(path, errors).to_string())
                .collect();
            Failure::new(texts.join("\n"))
        })
    }

    /// Reads, lets `change` edit, and writes, while no other program does the same.
    pub fn edit(
        &self,
        first: WriteFirst,
        change: impl FnOnce(&mut UserFiles) -> Outcome,
    ) -> Outcome {
        let _lock = self.lock()?;
        let before = self.read()?;
        let mut after = before.clone();
        change(&mut after)?;
        let users = (&self.users, &before.users, &after.users);
        let roles = (&self.roles, &before.roles, &after.roles);
        let order = if first == WriteFirst::Users {
            [users, roles]
        } else {
            [roles, users]
        };
        for (path, before, after) in order {
            if before != after || !path.exists() {
                replace(path, &after.to_string())
                    .map_err(|error| Failure::io("write", path, &error))?;
            }
        }
        Ok(())
    }

    /// Held until the value is dropped; the system lets it go when the program dies.
    fn lock(&self) -> Result<File, Failure> {
        let lock = || {
            if let Some(folder) = self.lock.parent() {
                fs::create_dir_all(folder)?;
            }
            let file = File::options()
                .create(true)
                .truncate(false)
                .write(true)
                .open(&self.lock)?;
            file.lock()?;
            Ok(file)
        };
        lock().map_err(|error| Failure::io("lock", &self.lock, &error))
    }
}

/// Adds or resets the bootstrap users of the basic security manager, and keeps its other users.
pub fn add_bootstrap_users(instance: &Instance, users: &BootstrapUsers) -> Outcome {
    let known = match users {
        BootstrapUsers::None => UserFiles::default(),
        BootstrapUsers::One {
            name,
            password,
            role,
        } => {
            let mut one = UserFiles::default();
            one.add(name, password, std::slice::from_ref(role))
                .map_err(|error| failed("create bootstrap", name, &error))?;
            one
        }
        BootstrapUsers::InFiles { users, roles } => UserFilesOnDisk::at(
            instance,
            &instance.etc.join(users),
            &instance.etc.join(roles),
        )
        .read()?,
    };
    UserFilesOnDisk::basic(instance)?.edit(WriteFirst::Roles, |files| {
        for user in known.list() {
            let stored = known.users.get(&user.name).unwrap_or_default();
            let is_new = files.users.get(&user.name).is_none();
            match is_new {
                true => files.add(&user.name, stored, &user.roles),
                false => files.reset(&user.name, Some(stored), Some(&user.roles)),
            }
            .map_err(|error| failed("create bootstrap", &user.name, &error))?;
        }
        Ok(())
    })
}

/// The failure of an edit, in Artemis's words.
pub fn failed(doing: &str, name: &str, reason: &dyn Display) -> Failure {
    Failure::new(format!("Failed to {doing} user {name}. Reason: {reason}"))
}

/// Writes a file beside the old one, with its permissions (or for the owner alone), and puts it in its place: a reader
/// sees the old text or the new one, also after a crash.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    let folder = path.parent().ok_or(io::ErrorKind::InvalidInput)?;
    let name = path
        .file_name()
        .ok_or(io::ErrorKind::InvalidInput)?
        .to_string_lossy();
    let new = folder.join(format!(".{name}.new"));
    let written = write_new(&new, path, text).and_then(|()| fs::rename(&new, path));
    if written.is_err() {
        // Nothing was changed; the leftover is of no use and would only be found later.
        let _ = fs::remove_file(&new);
    }
    written?;
    File::open(folder)?.sync_all()
}

fn write_new(new: &Path, old: &Path, text: &str) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
    let mut file = File::options()
        .create(true)
        .truncate(true)
        .write(true)
        .mode(0o600)
        .open(new)?;
    if let Ok(metadata) = fs::metadata(old) {
        file.set_permissions(fs::Permissions::from_mode(metadata.mode() & 0o777))?;
        // Only root may change the owner; for other users this fails harmlessly.
        let _ = std::os::unix::fs::fchown(&file, Some(metadata.uid()), Some(metadata.gid()));
    }
    file.write_all(&encoded_like(&fs::read(old).unwrap_or_default(), text))?;
    file.sync_all()
}

/// `text` in ISO-8859-1 if `old` was, since Artemis reads no other encoding; else in UTF-8.
fn encoded_like(old: &[u8], text: &str) -> Vec<u8> {
    let latin1 = |text: &str| {
        text.chars()
            .map(u8::try_from)
            .collect::<Result<Vec<u8>, _>>()
            .ok()
    };
    let was_latin1 = latin1(&PropertiesFile::decode(old)).is_some_and(|bytes| bytes == old);
    latin1(text)
        .filter(|_| was_latin1)
        .unwrap_or_else(|| text.into())
}
