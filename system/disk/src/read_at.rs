// SPDX-License-Identifier: Apache-2.0
//! Reads a part of a file, for the tools that work on the data of a stopped broker.

use std::fs;
use std::io;
use std::os::unix::fs::FileExt;

use bytes::Bytes;

/// At most `length` bytes; fewer at the end of the file.
#[doc(hidden)]
pub fn read_at(file: &fs::File, offset: u64, length: usize) -> io::Result<Bytes> {
    let rest = file.metadata()?.len().saturating_sub(offset);
    let mut bytes = vec![0; rest.min(length as u64) as usize];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes.into())
}
