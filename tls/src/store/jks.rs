// SPDX-License-Identifier: Apache-2.0
//! The key stores of old JDKs, `JKS`, and the certificates in `JCEKS`.
//!
//! ```text
//! u32 magic   u32 version: 1 or 2   u32 count
//! count ×     u32 1: a key           text alias   u64 when   u32 length   key, encrypted   u32 count × certificate
//!             u32 2: a certificate   text alias   u64 when   certificate
//! certificate text type, from version 2 on   u32 length   DER
//! SHA-1 of the password, a phrase and everything before
//! text        u16 length   UTF-8 with zeros of two bytes
//! ```
//!
//! A key is a PKCS #8 structure around 20 bytes of salt, the key xor a chain of SHA-1 that begins with password and salt, and the
//! SHA-1 of password and key. Passwords count as UTF-16.

use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use sha1::{Digest, Sha1};
use subtle::ConstantTimeEq;
use x509_parser::asn1_rs::{Any, FromDer, Oid};

use super::{KeyEntry, Passwords, Problem, Store};

const JKS: u32 = 0xFEED_FEED;
const JCEKS: u32 = 0xCECE_CECE;
const PHRASE: &[u8] = b"Mighty Aphrodite";
const DIGEST: usize = 20;
/// How the keys of a JKS are encrypted.
const SUN_PROTECTION: &str = "1.3.6.1.4.1.42.2.17.1.1";

/// Whether the file starts with the magic number of JKS or JCEKS.
pub(super) fn has_magic(file: &[u8]) -> bool {
    let magic = file.first_chunk().map(|first| u32::from_be_bytes(*first));
    matches!(magic, Some(JKS | JCEKS))
}

/// Reads a JKS or JCEKS store.
///
/// # Errors
/// A password is wrong, or the file is damaged.
pub(super) fn read(file: &[u8], passwords: Passwords<'_>) -> Result<Store, Problem> {
    let cut = file.len().checked_sub(DIGEST);
    let (content, digest) = file.split_at(cut.ok_or(Problem::Damaged("the file is truncated"))?);
    if let Some(password) = passwords.store {
        let expected = sum(&[&utf16(password), PHRASE, content]);
        if !bool::from(expected.ct_eq(digest)) {
            return Err(Problem::Password);
        }
    }
    let mut reader = Reader(content);
    let (_, version, count) = (reader.u32()?, reader.u32()?, reader.u32()?);
    if !(1..=2).contains(&version) {
        return Err(Problem::Damaged("unknown JKS version"));
    }
    let mut store = Store::default();
    for _ in 0..count {
        let (tag, alias) = (reader.u32()?, reader.text()?);
        reader.take(8)?;
        match tag {
            1 => {
                let key = reader.block()?;
                let chain = (0..reader.u32()?).map(|_| reader.certificate(version));
                store.keys.push(KeyEntry {
                    alias,
                    chain: chain.collect::<Result<_, _>>()?,
                    key: unlock(key, passwords.key.unwrap_or_default()),
                });
            }
            2 => store.certificates.push(reader.certificate(version)?),
            _ => {
                return Err(Problem::Damaged(
                    "an entry is neither a key nor a certificate",
                ));
            }
        }
    }
    Ok(store)
}

fn unlock(info: &[u8], password: &str) -> Result<PrivateKeyDer<'static>, Problem> {
    let damaged = || Problem::Damaged("a key is truncated");
    let (scheme, sealed) = envelope(info).ok_or_else(damaged)?;
    if scheme != SUN_PROTECTION {
        return Err(Problem::Damaged(
            "JCEKS keys are not supported; convert the store with `keytool -importkeystore -deststoretype PKCS12`",
        ));
    }
    let (salt, rest) = sealed.split_first_chunk::<DIGEST>().ok_or_else(damaged)?;
    let (key, check) = rest.split_last_chunk::<DIGEST>().ok_or_else(damaged)?;
    let password = utf16(password);
    let (mut key, mut link) = (key.to_vec(), *salt);
    for block in key.chunks_mut(DIGEST) {
        link = sum(&[&password, &link]);
        block
            .iter_mut()
            .zip(link)
            .for_each(|(byte, mask)| *byte ^= mask);
    }
    if !bool::from(sum(&[&password, &key]).ct_eq(check)) {
        return Err(Problem::KeyPassword);
    }
    Ok(PrivatePkcs8KeyDer::from(key).into())
}

/// The OID of a key's encryption scheme, and the encrypted key.
fn envelope(info: &[u8]) -> Option<(String, &[u8])> {
    let (_, outer) = Any::from_der(info).ok()?;
    let (rest, scheme) = Any::from_der(outer.data).ok()?;
    let (_, oid) = Oid::from_der(scheme.data).ok()?;
    let (_, sealed) = Any::from_der(rest).ok()?;
    Some((oid.to_id_string(), sealed.data))
}

fn sum(parts: &[&[u8]]) -> [u8; DIGEST] {
    let mut hash = Sha1::new();
    parts.iter().for_each(|part| hash.update(part));
    hash.finalize().into()
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

/// What is left to read.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], Problem> {
        let cut = self.0.split_at_checked(length);
        let (taken, rest) = cut.ok_or(Problem::Damaged("an entry is truncated"))?;
        self.0 = rest;
        Ok(taken)
    }

    fn u32(&mut self) -> Result<u32, Problem> {
        let bytes = self.take(4)?;
        Ok(bytes
            .iter()
            .fold(0, |all, byte| all << 8 | u32::from(*byte)))
    }

    fn block(&mut self) -> Result<&'a [u8], Problem> {
        let length = self.u32()?;
        self.take(length as usize)
    }

    fn text(&mut self) -> Result<String, Problem> {
        let length = self.take(2)?;
        let text = self.take(usize::from(length[0]) << 8 | usize::from(length[1]))?;
        Ok(String::from_utf8_lossy(text).into_owned())
    }

    fn certificate(&mut self, version: u32) -> Result<CertificateDer<'static>, Problem> {
        if version > 1 {
            self.text()?;
        }
        Ok(CertificateDer::from(self.block()?.to_vec()))
    }
}
