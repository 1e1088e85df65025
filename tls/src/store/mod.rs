// SPDX-License-Identifier: Apache-2.0
//! Key stores and trust stores in JKS, JCEKS, PKCS #12 and PEM format.
//!
//! The format is detected from the first bytes: `keyStoreType` defaults to `JKS`, and keytool writes PKCS #12 whatever
//! the file is called.

mod jks;
mod pem;
mod pkcs12;
#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::error::Error;
use crate::options::{Secret, StoreFile};

/// At most this many bytes of a store are read.
const SIZE_MAX: u64 = 16 << 20;
/// The type of a file that only says where the others are.
const PEM_CONFIGURATION: &str = "PEMCFG";

/// A private key with its certificate chain.
#[derive(Debug)]
pub(crate) struct KeyEntry {
    pub alias: String,
    /// An unreadable key is an error only when it is used, because a trust store may hold keys too.
    pub key: Result<PrivateKeyDer<'static>, Problem>,
    pub chain: Vec<CertificateDer<'static>>,
}

/// The content of a key store or trust store.
#[derive(Debug, Default)]
pub(crate) struct Store {
    pub keys: Vec<KeyEntry>,
    /// Certificates without a key.
    pub certificates: Vec<CertificateDer<'static>>,
}

/// Why the content of a file cannot be used.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Problem {
    Password,
    KeyPassword,
    Damaged(&'static str),
    /// A library refused the content: what is wrong, and the library's error.
    Undecodable(&'static str, String),
}

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Password => f.write_str("the password is wrong, or the file is damaged"),
            Self::KeyPassword => f.write_str("the password of the key is wrong; check keyPassword"),
            Self::Damaged(what) => write!(f, "cannot read the store: {what}"),
            Self::Undecodable(what, cause) => write!(f, "cannot read the store: {what} ({cause})"),
        }
    }
}

/// Passwords that open a file.
#[derive(Clone, Copy, Debug)]
struct Passwords<'a> {
    /// `None`: unencrypted entries are read without an integrity check.
    store: Option<&'a str>,
    key: Option<&'a str>,
}

impl Store {
    /// The trusted certificates. As in Java, they include the certificates of the store's own keys.
    pub fn trusted(&self) -> impl Iterator<Item = &CertificateDer<'static>> {
        let own = self.keys.iter().filter_map(|entry| entry.chain.first());
        self.certificates.iter().chain(own)
    }

    /// Reads a store and returns it with its path. Relative names are looked up in the working directory, then in
    /// `folder`.
    ///
    /// # Errors
    /// The file is missing or malformed, or a password is wrong.
    pub fn open(
        path: &str,
        file: &StoreFile,
        key_password: Option<&Secret>,
        folder: &Path,
    ) -> Result<(PathBuf, Self), Error> {
        let path = find(path, folder)?;
        let store = file.password.as_ref().map(Secret::text);
        let passwords = Passwords {
            store,
            key: key_password.map(Secret::text).or(store),
        };
        let opened = if is_pem_configuration(file) {
            let mut all = Vec::new();
            for source in sources(&path)? {
                all.extend(read(&source)?);
                all.push(b'\n');
            }
            pem::read(&all, passwords)
        } else {
            Self::decode(&read(&path)?, passwords)
        };
        opened
            .map(|store| (path.clone(), store))
            .map_err(|problem| Error::about(&path, problem))
    }

    fn decode(bytes: &[u8], passwords: Passwords<'_>) -> Result<Self, Problem> {
        /// The DER tag with which a PKCS #12 file starts.
        const SEQUENCE: u8 = 0x30;
        match bytes {
            _ if jks::has_magic(bytes) => jks::read(bytes, passwords),
            [SEQUENCE, ..] => pkcs12::read(bytes, passwords),
            _ => pem::read(bytes, passwords),
        }
    }
}

/// Every file that the content of a store comes from, as far as they can be found.
pub(crate) fn files(file: &StoreFile, folder: &Path) -> Vec<PathBuf> {
    let path = file.path.as_deref().map(|path| find(path, folder));
    let Some(Ok(path)) = path else {
        return Vec::new();
    };
    let mut files = match is_pem_configuration(file) {
        true => sources(&path).unwrap_or_default(),
        false => Vec::new(),
    };
    files.push(path);
    files
}

fn is_pem_configuration(file: &StoreFile) -> bool {
    let kind = file.kind.as_deref().unwrap_or_default();
    kind.eq_ignore_ascii_case(PEM_CONFIGURATION)
}

/// The files that a `PEMCFG` names. Relative names are looked for in the working directory, then beside it.
fn sources(path: &Path) -> Result<Vec<PathBuf>, Error> {
    let text = read(path)?;
    let folder = path.parent().unwrap_or(Path::new(""));
    pem::sources(&String::from_utf8_lossy(&text))
        .map(|source| find(source, folder))
        .collect()
}

/// The content of a file that is named by a parameter.
///
/// # Errors
/// It cannot be read; the text says which.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, Error> {
    let content = || -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        File::open(path)?.take(SIZE_MAX).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    content().map_err(|error| Error::about(path, error))
}

/// Resolves the path in a parameter.
///
/// # Errors
/// No such file exists.
pub(crate) fn find(path: &str, folder: &Path) -> Result<PathBuf, Error> {
    let plain = path.strip_prefix("file:").unwrap_or(path);
    // file:///etc/keys has no host before its path.
    let plain = plain.strip_prefix("//").unwrap_or(plain);
    let all = [PathBuf::from(plain), folder.join(plain)];
    let is_there = |path: &&PathBuf| fs::metadata(path).is_ok_and(|it| it.is_file());
    all.iter().find(is_there).cloned().ok_or_else(|| {
        let wanted = if Path::new(plain).is_absolute() {
            String::new()
        } else {
            format!(" in the working directory or in {}", folder.display())
        };
        Error::new(format!("{path}: there is no such file{wanted}"))
    })
}
