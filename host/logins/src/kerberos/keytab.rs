// SPDX-License-Identifier: Apache-2.0
//! A keytab file: the keys of services, in the format that MIT Kerberos, Heimdal, Java and `ktpass` write.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use bytes::Buf;

use super::crypto::{EncryptionType, Key};
use super::principal::Principal;

/// The largest keytab, in bytes.
const BYTES_MAX: usize = 1 << 20;
const FORMAT: [u8; 2] = [5, 2];

/// One key of a service.
#[derive(Debug)]
pub(super) struct Entry {
    pub principal: Principal,
    /// The key version number (kvno).
    pub version: u32,
    pub key: Key,
}

/// The AES keys in a file.
///
/// # Errors
/// Why the file cannot be used.
pub(super) fn read(path: &Path) -> Result<Vec<Entry>, String> {
    let mut bytes = Vec::new();
    let file = File::open(path).map(|file| file.take(BYTES_MAX as u64 + 1));
    let read = file.and_then(|mut file| file.read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? > BYTES_MAX {
        return Err(format!("it exceeds {} MiB", BYTES_MAX >> 20));
    }
    parse(&bytes).ok_or_else(|| "it is no keytab, or is damaged".to_owned())
}

pub(super) fn parse(bytes: &[u8]) -> Option<Vec<Entry>> {
    let mut rest = bytes.strip_prefix(&FORMAT)?;
    let mut entries = Vec::new();
    while !rest.is_empty() {
        let size = rest.try_get_i32().ok()?;
        let record = rest.split_off(..size.unsigned_abs() as usize)?;
        match size {
            0 => break,
            // A hole, where an entry was removed.
            ..0 => {}
            1.. => entries.extend(entry(record)?),
        }
    }
    Some(entries)
}

/// The inner `None` is for a key of another type.
fn entry(mut record: &[u8]) -> Option<Option<Entry>> {
    let count = record.try_get_u16().ok()?;
    let realm = counted(&mut record)?;
    let components: Option<Vec<_>> = (0..count).map(|_| counted(&mut record)).collect();
    // The name's type and the entry's time.
    record.split_off(..8)?;
    let short_version = record.try_get_u8().ok()?;
    let kind = EncryptionType::of(record.try_get_i16().ok()?.into());
    let key = counted(&mut record)?;
    let version = record.try_get_u32().ok().filter(|it| *it != 0);
    let (Some(kind), Some(principal)) = (kind, Principal::new(&components?, realm)) else {
        return Some(None);
    };
    Some(Some(Entry {
        principal,
        version: version.unwrap_or(short_version.into()),
        key: Key::new(kind, key)?,
    }))
}

fn counted<'a>(record: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = record.try_get_u16().ok()?;
    record.split_off(..usize::from(length))
}
