// SPDX-License-Identifier: Apache-2.0
//! The archives of a log file: their names, numbers and compression.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use hind_config::logging::log4j2::{Numbering, Part, Rollover};
use jiff::Zoned;

/// The archives that carry one date.
///
/// An archive is `<name>` until it has been compressed, then `<name>.gz`. Either occupies its index.
pub(super) struct Archives<'a> {
    pub rollover: &'a Rollover,
    pub date: &'a Zoned,
}

impl Archives<'_> {
    /// Renumbers or deletes older archives as configured, and returns the name for a new one.
    pub fn make_room(&self) -> io::Result<PathBuf> {
        let pattern = &self.rollover.pattern;
        let (min, max) = self.rollover.indexes.clone().into_inner();
        if !pattern.has_index() {
            let name = self.name(min);
            // Log4j overwrites it in either case. With a date that would lose most of a day's lines.
            return Ok(match pattern.unit().is_some() && exists(&name) {
                true => first_free(1, |number| with_suffix(&name, &format!(".{number}"))),
                false => name,
            });
        }
        match self.rollover.numbering {
            Numbering::NoMax => Ok(first_free(min, |index| self.name(index))),
            Numbering::Max => match (min..=max).rfind(|index| exists(&self.name(*index))) {
                None => Ok(self.name(min)),
                Some(highest) if highest < max => Ok(self.name(highest + 1)),
                Some(_) => self.shift(min, min + 1..=max),
            },
            Numbering::Min => self.shift(max, (min..max).rev()),
        }
    }

    /// Deletes the archive `oldest`, moves each of `others` to the index before it, and returns the name that is free.
    fn shift(&self, oldest: u32, others: impl Iterator<Item = u32>) -> io::Result<PathBuf> {
        let mut free = self.name(oldest);
        for form in forms(&free) {
            unless_missing(fs::remove_file(form))?;
        }
        for index in others {
            let next = self.name(index);
            for (from, to) in forms(&next).iter().zip(forms(&free)) {
                if from.exists() {
                    move_file(from, &to)?;
                }
            }
            free = next;
        }
        Ok(free)
    }

    fn name(&self, index: u32) -> PathBuf {
        let parts = self.rollover.pattern.parts.iter().map(|part| match part {
            Part::Text(text) => text.clone(),
            Part::Date(conversion, _) => self.date.strftime(*conversion).to_string(),
            Part::Index(width) => format!("{index:0width$}"),
        });
        parts.collect::<String>().into()
    }
}

/// Renames a file, or copies it if the target is on another file system. Creates the target's directory.
pub(super) fn move_file(from: &Path, to: &Path) -> io::Result<()> {
    if let Some(directory) = to.parent() {
        fs::create_dir_all(directory)?;
    }
    match fs::rename(from, to) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
            fs::copy(from, to)?;
            fs::remove_file(from)
        }
        renamed => renamed,
    }
}

/// Replaces an archive by `<name>.gz`. If that is interrupted, the archive stays.
pub(super) fn compress(archive: &Path) -> io::Result<()> {
    let unfinished = with_suffix(archive, ".gz.tmp");
    let mut encoder = GzEncoder::new(File::create(&unfinished)?, Compression::default());
    io::copy(&mut File::open(archive)?, &mut encoder)?;
    encoder.finish()?.sync_all()?;
    fs::rename(unfinished, with_suffix(archive, ".gz"))?;
    fs::remove_file(archive)
}

fn first_free(mut number: u32, name: impl Fn(u32) -> PathBuf) -> PathBuf {
    while exists(&name(number)) {
        number += 1;
    }
    name(number)
}

fn forms(name: &Path) -> [PathBuf; 2] {
    [name.to_owned(), with_suffix(name, ".gz")]
}

fn exists(name: &Path) -> bool {
    forms(name).iter().any(|form| form.exists())
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
