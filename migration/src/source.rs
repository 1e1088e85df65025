// SPDX-License-Identifier: Apache-2.0
//! Read access to Artemis's files.

use std::{fmt, io};

use bytes::Bytes;

/// One of the directories that broker.xml names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Directory {
    /// `bindings-directory`.
    Bindings,
    /// `journal-directory`.
    Journal,
    /// `paging-directory`.
    Paging,
    /// `large-messages-directory`.
    LargeMessages,
}

/// A file in one of the directories.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FileName {
    /// The directory.
    pub directory: Directory,
    /// The path within it, with `/` after a folder.
    pub path: String,
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let directory = match self.directory {
            Directory::Bindings => "bindings",
            Directory::Journal => "journal",
            Directory::Paging => "paging",
            Directory::LargeMessages => "large-messages",
        };
        write!(f, "{directory}/{}", self.path.escape_debug())
    }
}

/// An entry of a folder.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// Its name, without the folder's.
    pub name: String,
    /// The size of a file in bytes; `None` for a folder.
    pub size: Option<u64>,
}

/// The files of an Artemis broker. They do not change during an import.
pub trait Source {
    /// The entries of a folder in a directory, or with an empty `folder` of the directory itself. A missing one is empty.
    ///
    /// # Errors
    /// It cannot be listed.
    fn list(&mut self, directory: Directory, folder: &str) -> io::Result<Vec<Entry>>;

    /// `length` bytes from `offset` on, or fewer at the end of the file.
    ///
    /// # Errors
    /// The file is missing (`NotFound`) or cannot be read.
    fn read(&mut self, file: &FileName, offset: u64, length: usize) -> io::Result<Bytes>;
}
