// SPDX-License-Identifier: Apache-2.0
//! `backup`: fetches the archive of a running broker.

use std::fs::{self, File};
use std::io::{self, BufWriter, IsTerminal, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use bytes::{Buf, Bytes};
use hind_acceptors::archive::{self, Description, Etc};
use hind_acceptors::disk::{data_directory, page_cache};
use hind_engine::management::archive::{BEGIN, READ, RESOURCE};
use indicatif::HumanBytes;

use crate::client::{Error, Management, Mode, connect};
use crate::failure::{Failure, Outcome};
use crate::instance::{self, Instance};
use crate::temporary::Temporary;
use crate::{interruption, metered, terminal};

/// A file is synced after so many bytes. One long sync at its end would delay a journal on the same device.
const SYNC_BYTES: usize = 8 << 20;

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The file to write, or - for standard output.
    #[arg(value_name = "archive")]
    archive: PathBuf,
    /// Add the configuration from this local directory, with its passwords and keys. Default: the instance's etc.
    #[arg(long, value_name = "directory", num_args = 0..=1, require_equals = true)]
    etc: Option<Vec<PathBuf>>,
    /// Replace an existing file, once the new archive is complete.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    connect: connect::Arguments,
}

pub fn backup(arguments: &Arguments) -> Outcome {
    let (path, etc) = (&arguments.archive, read_etc(arguments)?);
    let mut connect = arguments.connect.clone();
    let is_silent = connect.silent;
    // A prompt would become part of the archive.
    connect.silent |= path == "-";
    let mut session = connect.broker(true)?.open(Mode::AutoCommit)?;
    let management = Management::open(&mut session)?;
    interruption::catch()?;
    let mut output = Output::open(path, arguments.force)?;
    let description = fetch(management, &etc, &mut output, is_silent).map_err(failed)?;
    output
        .finish()
        .map_err(|error| Failure::io("write", path, &error))?;
    // The archive is complete, whatever becomes of the connection.
    let _ = session.close();
    if !is_silent {
        let (size, broker) = (
            HumanBytes(description.bytes),
            description.broker.escape_debug(),
        );
        terminal::warn(format_args!(
            "Backed up {size} of the broker {broker}, up to journal record {}.",
            description.end.0
        ));
    }
    Ok(())
}

fn failed(why: impl std::fmt::Display) -> Failure {
    Failure::new(format!("The backup has failed: {why}"))
}

fn read_etc(arguments: &Arguments) -> Result<Etc, Failure> {
    let directory = match arguments.etc.as_deref() {
        None => return Ok(Etc::default()),
        Some([directory]) => directory.clone(),
        Some([]) if let Some(it) = instance::from_environment() => Instance::at(&it)?.etc,
        Some(_) => {
            return Err(Failure::new(
                "--etc needs one directory: give --etc=DIRECTORY, or start the command as INSTANCE/bin/artemis",
            ));
        }
    };
    Etc::read(&directory).map_err(failed)
}

fn fetch(
    management: Management<'_>,
    etc: &Etc,
    output: &mut Output,
    is_silent: bool,
) -> io::Result<Description> {
    let mut parts = Parts {
        management,
        rest: Bytes::new(),
        has_ended: false,
    };
    parts
        .management
        .request(RESOURCE, BEGIN)
        .map_err(|it| refused(&it))?;
    let reader = metered::open(parts, is_silent)?;
    let description = reader.description.clone();
    archive::copy(reader, etc, BufWriter::new(output))?;
    Ok(description)
}

fn refused(error: &Error) -> io::Error {
    io::Error::other(match error.to_string() {
        text if text.contains("AMQ229067") => {
            "this broker cannot be backed up while it runs; that needs Hind 0.5.0".to_owned()
        }
        text => text,
    })
}

/// The broker's replies as one stream.
struct Parts<'a> {
    management: Management<'a>,
    rest: Bytes,
    has_ended: bool,
}

impl Parts<'_> {
    fn receive(&mut self) -> Result<(), Error> {
        self.rest = self.management.bytes()?;
        self.has_ended = self.rest.try_get_u8() != Ok(archive::MORE_PARTS);
        match self.has_ended {
            true => Ok(()),
            // The broker reads the next part while this one is written.
            false => self.management.request(RESOURCE, READ),
        }
    }
}

impl Read for Parts<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if interruption::count() > 0 {
            return Err(io::Error::other("it was interrupted"));
        }
        if self.rest.is_empty() && !self.has_ended {
            self.receive().map_err(|it| refused(&it))?;
        }
        (&mut self.rest).reader().read(buffer)
    }
}

/// Where the archive goes. A file gets its name only when it is complete.
struct Output {
    file: File,
    is_regular: bool,
    /// The temporary and the final name.
    names: Option<(Temporary, PathBuf)>,
    unsynced: usize,
}

impl Output {
    fn open(path: &Path, replaces: bool) -> Result<Self, Failure> {
        let mut names = None;
        let file = match fs::metadata(path) {
            _ if path == "-" => io::stdout().as_fd().try_clone_to_owned().map(File::from),
            // A pipe or a device.
            Ok(it) if !it.is_file() => File::options().write(true).open(path),
            Ok(_) if !replaces => {
                return Err(Failure::new(format!(
                    "{} exists. To replace it, add --force",
                    path.display()
                )));
            }
            _ => path
                .canonicalize()
                .or_else(|_| std::path::absolute(path))
                .and_then(|path| {
                    let partial = path.with_added_extension(format!(
                        "{:08x}.partial",
                        getrandom::u32().unwrap_or_default()
                    ));
                    let mut options = File::options();
                    options.write(true).create_new(true).mode(0o600);
                    let (partial, file) = Temporary::create(partial, |it| options.open(it))?;
                    names = Some((partial, path));
                    Ok(file)
                }),
        };
        let file = file.map_err(|error| Failure::io("write", path, &error))?;
        if file.is_terminal() {
            return Err(Failure::new(
                "An archive is not written to a terminal. Name a file, or redirect the output",
            ));
        }
        Ok(Self {
            is_regular: file.metadata().is_ok_and(|it| it.is_file()),
            file,
            names,
            unsynced: 0,
        })
    }

    fn finish(self) -> io::Result<()> {
        self.names.as_ref().map_or(Ok(()), |(partial, path)| {
            fs::rename(partial.path(), path)?;
            path.parent().map_or(Ok(()), data_directory::sync)
        })
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unsynced >= SYNC_BYTES {
            self.flush()?;
        }
        let length = self.file.write(bytes).map_err(|it| unwritten(&it))?;
        self.unsynced += length;
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.unsynced = 0;
        if self.is_regular {
            self.file.sync_data().map_err(|it| unwritten(&it))?;
            // This is only advice.
            let _ = page_cache::release(&self.file, 0, None);
        }
        Ok(())
    }
}

fn unwritten(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot write the archive: {error}"))
}
