// SPDX-License-Identifier: Apache-2.0
//! The arguments by which `data print`, `data exp` and `data compact` find a broker's data and their output.

use crate::commands::stop;
use crate::failure::{Failure, Outcome};
use crate::temporary::Temporary;
use crate::{interruption, metered, terminal};
use hind_acceptors::archive;
use hind_acceptors::disk::foreign::named;
use hind_acceptors::stored::{Locking, StoredData};
use hind_config::Settings;
use hind_instance::configuration::{Configuration, Overrides};
use std::fs::{DirBuilder, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Args)]
pub struct Directories {
    /// The journal directory. Default: that of broker.xml.
    #[arg(long, value_name = "directory")]
    journal: Option<PathBuf>,
    /// The paging directory. Default: that of broker.xml.
    #[arg(long, value_name = "directory")]
    paging: Option<PathBuf>,
    /// The directory of large messages. Default: that of broker.xml.
    #[arg(long, value_name = "directory")]
    large_messages: Option<PathBuf>,
    /// Has no effect: Hind keeps bindings in the journal.
    #[arg(long, value_name = "directory")]
    bindings: Option<PathBuf>,
    #[command(flatten)]
    broker: stop::Arguments,
}

impl Directories {
    /// The broker's settings with these directories, and the instance that its other paths are relative to.
    pub fn settings(&self) -> Result<(Settings, PathBuf), Failure> {
        let (mut settings, instance) = configured(&self.broker)?;
        let paths = &mut settings.paths;
        if self.journal.is_some() {
            // The configured lock guards another journal.
            paths.lock = None;
        }
        for (given, path) in [
            (&self.journal, &mut paths.journal),
            (&self.paging, &mut paths.paging),
            (&self.large_messages, &mut paths.large_messages),
        ] {
            if let Some(given) = given {
                let absolute = std::path::absolute(given);
                let absolute = absolute.map_err(|error| Failure::io("find", given, &error))?;
                *path = absolute.to_string_lossy().into_owned();
            }
        }
        Ok((settings, instance))
    }
}

/// The settings of a broker that keeps data, and the directory of its instance.
pub fn configured(broker: &stop::Arguments) -> Result<(Settings, PathBuf), Failure> {
    let instance = broker.instance.find()?;
    let overrides = Overrides {
        bootstrap: broker.configuration.as_deref(),
        broker_xml: broker.broker.as_deref(),
    };
    let configuration = Configuration::load(&instance, overrides)
        .map_err(|problems| Failure::remarks(&problems))?;
    let settings = configuration.loaded.settings.clone();
    if !settings.persistence_enabled {
        return Err(Failure::new(
            "persistence-enabled is false: this broker keeps no data to recover or to read",
        ));
    }
    Ok((settings, instance.directory))
}

/// What `data print` and `data exp` have in common.
#[derive(Debug, clap::Args)]
pub struct Reading {
    /// Write to this file instead of standard output.
    #[arg(long, value_name = "file")]
    output: Option<PathBuf>,
    /// Read this archive of `backup`, or - for standard input. This needs no instance, but the archive's size in TMPDIR.
    #[arg(long, value_name = "file", conflicts_with_all = ["ignore_lock", "journal", "paging", "large_messages"])]
    archive: Option<PathBuf>,
    /// Read the data although a broker is running on it. The result may be incomplete.
    #[arg(long = "f")]
    ignore_lock: bool,
    #[arg(long, hide = true, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    jdbc: Option<bool>,
    #[arg(long, hide = true, aliases = JDBC_OPTIONS, action = clap::ArgAction::Append)]
    jdbc_connection_url: Vec<String>,
    #[command(flatten)]
    directories: Directories,
}

const JDBC_OPTIONS: [&str; 8] = [
    "jdbc-bindings-table-name",
    "jdbc-message-table-name",
    "jdbc-large-message-table-name",
    "jdbc-page-store-table-name",
    "jdbc-node-manager-table-name",
    "jdbc-driver-class-name",
    "jdbc-user",
    "jdbc-password",
];

/// The data that [`Reading`] names.
pub struct Opened {
    pub data: StoredData,
    pub settings: Settings,
    /// The files of an archive.
    pub unpacked: Option<Temporary>,
}

impl Reading {
    pub fn open(&self) -> Result<Opened, Failure> {
        if self.jdbc == Some(true) || !self.jdbc_connection_url.is_empty() {
            return Err(Failure::new(
                "Hind has no JDBC store: use the command of an Artemis distribution for data in a database. \
                 `hind data imp` loads the file that its `data exp` writes",
            ));
        }
        if let Some(archive) = &self.archive {
            return self.open_archive(archive);
        }
        let (settings, instance) = self.directories.settings()?;
        let locking = if self.ignore_lock {
            terminal::warn(
                "Warning: if a broker is running on this data, the result may be incomplete.",
            );
            Locking::None
        } else {
            Locking::Shared
        };
        let data = StoredData::open(&settings, &instance, locking);
        let data = data.map_err(|error| Failure::new(format!("Cannot read the data: {error}")))?;
        Ok(Opened {
            data,
            settings,
            unpacked: None,
        })
    }

    fn open_archive(&self, path: &Path) -> Result<Opened, Failure> {
        let settings = match self.directories.broker.instance.directory() {
            Ok(_) => self.directories.settings()?.0,
            Err(_) => default_settings(),
        };
        interruption::catch_as_exit()?;
        let open = || {
            let reader = metered::open(metered::input(path)?, false)?;
            let name = format!("hind-archive.{:016x}", getrandom::u64().unwrap_or_default());
            let (unpacked, ()) = Temporary::create(std::env::temp_dir().join(name), |it| {
                DirBuilder::new()
                    .mode(0o700)
                    .create(it)
                    .map_err(named("create", it))
            })?;
            let settings = archive::extract(reader, &settings, unpacked.path())?;
            Ok(Opened {
                data: StoredData::open(&settings, unpacked.path(), Locking::None)?,
                settings,
                unpacked: Some(unpacked),
            })
        };
        open().map_err(|error| Failure::io("read", path, &error))
    }

    /// Has `write` produce the output, and passes its result to `then` unless the reader has closed the pipe.
    pub fn write<T>(
        &self,
        write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
        then: impl FnOnce(T) -> Outcome,
    ) -> Outcome {
        let written = match &self.output {
            Some(path) => File::create(path).and_then(|file| {
                let result = buffered(&file, write)?;
                // The operator may delete the data next.
                if file.metadata()?.is_file() {
                    file.sync_all()?;
                }
                Ok(result)
            }),
            None => buffered(io::stdout().lock(), write),
        };
        match written {
            Ok(result) => then(result),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            Err(error) => {
                let path = self
                    .output
                    .as_deref()
                    .unwrap_or(Path::new("standard output"));
                Err(Failure::io("write", path, &error))
            }
        }
    }
}

fn default_settings() -> Settings {
    const XML: &str =
        r#"<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core"/></configuration>"#;
    let loaded = hind_config::load("broker.xml", &mut |_| Ok(XML.to_owned()), &|_| None);
    loaded.expect("an empty <core> is valid").settings
}

fn buffered<T>(
    out: impl Write,
    write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    let mut out = BufWriter::with_capacity(64 * 1024, out);
    let result = write(&mut out)?;
    out.flush()?;
    Ok(result)
}
