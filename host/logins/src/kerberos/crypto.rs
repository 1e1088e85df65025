// SPDX-License-Identifier: Apache-2.0
//! The AES encryption types of Kerberos: RFC 3962 with HMAC-SHA-1, and RFC 8009 with HMAC-SHA-2.

use std::fmt;

use aes::{Aes128, Aes256};
use cts::cipher::BlockCipherEncrypt;
use cts::{CbcCs3, Decrypt, Encrypt, KeyInit, KeyIvInit};
use hmac::{Hmac, Mac};
use sha1::Sha1;
use sha2::{Sha256, Sha384};
use subtle::ConstantTimeEq;

/// The length of an AES block and of a confounder, in bytes.
const BLOCK: usize = 16;
const ZERO_IV: [u8; BLOCK] = [0; BLOCK];
/// A key has the length of its type, and so has each key that is derived for AES.
const SIZED: &str = "the key has the length of its type";

/// An encryption type, with its number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum EncryptionType {
    Aes128Sha1 = 17,
    Aes256Sha1 = 18,
    Aes128Sha256 = 19,
    Aes256Sha384 = 20,
}

/// What a key is derived for. The value ends the derivation's constant [RFC 3961 5.3].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Checksum = 0x99,
    Encryption = 0xAA,
    Integrity = 0x55,
}

impl EncryptionType {
    pub const ALL: [Self; 4] = [
        Self::Aes128Sha1,
        Self::Aes256Sha1,
        Self::Aes128Sha256,
        Self::Aes256Sha384,
    ];

    pub fn of(number: i64) -> Option<Self> {
        Self::ALL.into_iter().find(|it| *it as i64 == number)
    }

    pub const fn key_len(self) -> usize {
        match self {
            Self::Aes128Sha1 | Self::Aes128Sha256 => 16,
            Self::Aes256Sha1 | Self::Aes256Sha384 => 32,
        }
    }

    pub const fn checksum_len(self) -> usize {
        match self {
            Self::Aes128Sha1 | Self::Aes256Sha1 => 12,
            Self::Aes128Sha256 => 16,
            Self::Aes256Sha384 => 24,
        }
    }

    const fn uses_sha1(self) -> bool {
        matches!(self, Self::Aes128Sha1 | Self::Aes256Sha1)
    }

    /// The first `length` bytes of the HMAC of the joined parts.
    fn hmac(self, key: &[u8], parts: &[&[u8]], length: usize) -> Vec<u8> {
        fn of<M: Mac + KeyInit>(key: &[u8], parts: &[&[u8]], length: usize) -> Vec<u8> {
            let mut mac = M::new_from_slice(key).expect("HMAC takes keys of any length");
            parts.iter().for_each(|part| mac.update(part));
            mac.finalize().into_bytes()[..length].to_vec()
        }
        match self {
            Self::Aes128Sha1 | Self::Aes256Sha1 => of::<Hmac<Sha1>>(key, parts, length),
            Self::Aes128Sha256 => of::<Hmac<Sha256>>(key, parts, length),
            Self::Aes256Sha384 => of::<Hmac<Sha384>>(key, parts, length),
        }
    }
}

/// A key of a service or of a session. Each operation takes the key usage number of its message.
#[derive(Clone)]
pub(super) struct Key {
    kind: EncryptionType,
    bytes: Vec<u8>,
}

/// The key never reaches a log.
impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Key")
            .field(&self.kind)
            .finish_non_exhaustive()
    }
}

impl Key {
    /// `None` if the length does not fit the type.
    pub fn new(kind: EncryptionType, bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.to_vec();
        (bytes.len() == kind.key_len()).then_some(Self { kind, bytes })
    }

    pub fn kind(&self) -> EncryptionType {
        self.kind
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Encrypts `plain`, which is not empty, behind a random confounder.
    pub fn encrypt(&self, usage: u32, confounder: [u8; BLOCK], plain: &[u8]) -> Vec<u8> {
        assert!(!plain.is_empty(), "`cts` needs more than one block");
        let whole = [&confounder[..], plain].concat();
        let (key, mut cipher) = (self.derive(usage, Purpose::Encryption), whole.clone());
        let encrypted = match key.len() {
            16 => cts::<CbcCs3<Aes128>>(&key).encrypt(&mut cipher),
            _ => cts::<CbcCs3<Aes256>>(&key).encrypt(&mut cipher),
        };
        encrypted.expect("the confounder fills a block");
        let mac = self.integrity(usage, &whole, &cipher);
        [cipher, mac].concat()
    }

    /// `None` if the message is empty, was changed, or is not for this key and usage.
    pub fn decrypt(&self, usage: u32, message: &[u8]) -> Option<Vec<u8>> {
        let length = message.len().checked_sub(self.kind.checksum_len());
        let (cipher, mac) = message.split_at(length.filter(|it| *it > BLOCK)?);
        let (key, mut whole) = (self.derive(usage, Purpose::Encryption), cipher.to_vec());
        let decrypted = match key.len() {
            16 => cts::<CbcCs3<Aes128>>(&key).decrypt(&mut whole),
            _ => cts::<CbcCs3<Aes256>>(&key).decrypt(&mut whole),
        };
        decrypted.ok()?;
        let is_intact = self.integrity(usage, &whole, cipher).ct_eq(mac);
        bool::from(is_intact).then(|| whole.split_off(BLOCK))
    }

    /// The checksum of the joined parts.
    pub fn checksum(&self, usage: u32, parts: &[&[u8]]) -> Vec<u8> {
        let key = self.derive(usage, Purpose::Checksum);
        self.kind.hmac(&key, parts, self.kind.checksum_len())
    }

    /// RFC 3962 protects the plaintext with its confounder, and RFC 8009 the ciphertext.
    fn integrity(&self, usage: u32, plain: &[u8], cipher: &[u8]) -> Vec<u8> {
        let (kind, key) = (self.kind, self.derive(usage, Purpose::Integrity));
        match kind.uses_sha1() {
            true => kind.hmac(&key, &[plain], kind.checksum_len()),
            false => kind.hmac(&key, &[&ZERO_IV, cipher], kind.checksum_len()),
        }
    }

    fn derive(&self, usage: u32, purpose: Purpose) -> Vec<u8> {
        let constant = [&usage.to_be_bytes()[..], &[purpose as u8]].concat();
        if self.kind.uses_sha1() {
            return self.derive_by_aes(&constant);
        }
        // [RFC 8009 3, 5]
        let length = match purpose {
            Purpose::Encryption => self.kind.key_len(),
            Purpose::Checksum | Purpose::Integrity => self.kind.checksum_len(),
        };
        let bits = (8 * length as u32).to_be_bytes();
        let parts = [&1u32.to_be_bytes()[..], &constant, &[0], &bits];
        self.kind.hmac(&self.bytes, &parts, length)
    }

    /// [RFC 3961 5.1]
    fn derive_by_aes(&self, constant: &[u8]) -> Vec<u8> {
        let mut block = aes::Block::from(n_fold(constant));
        let mut derived = Vec::new();
        while derived.len() < self.bytes.len() {
            match self.bytes.len() {
                16 => (Aes128::new_from_slice(&self.bytes).expect(SIZED)).encrypt_block(&mut block),
                _ => (Aes256::new_from_slice(&self.bytes).expect(SIZED)).encrypt_block(&mut block),
            }
            derived.extend_from_slice(&block);
        }
        derived
    }
}

fn cts<M: KeyIvInit>(key: &[u8]) -> M {
    M::new_from_slices(key, &ZERO_IV).expect(SIZED)
}

/// Stretches 1 to 8 bytes to a block: copies, each rotated 13 bits further, are added in ones' complement [RFC 3961 5.1].
fn n_fold(input: &[u8]) -> [u8; BLOCK] {
    let bits = 8 * input.len() as u32;
    let mut copy = input.iter().fold(0, |all, it| all << 8 | u128::from(*it));
    let mut copies = Vec::new();
    while copies.is_empty() || !copies.len().is_multiple_of(BLOCK) {
        copies.extend_from_slice(&copy.to_be_bytes()[BLOCK - input.len()..]);
        let by = 13 % bits;
        copy = (copy >> by | copy << (bits - by)) & ((1 << bits) - 1);
    }
    let add = |sum: u128, block: &[u8; BLOCK]| {
        let (sum, carry) = sum.overflowing_add(u128::from_be_bytes(*block));
        sum + u128::from(carry)
    };
    copies.as_chunks().0.iter().fold(0, add).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_derivations_give_the_values_of_rfc_3961_and_rfc_8009() {
        let folded = u128::from_be_bytes(n_fold(b"kerberos"));
        assert_eq!(folded, 0x6b657262_65726f73_7b9b5b2b_93132b93);
        let base = 0x3705D960_80C17728_A0E800EA_B6E0D23C_u128.to_be_bytes();
        let key = Key::new(EncryptionType::Aes128Sha256, &base).expect("fits");
        let rows = [
            (
                Purpose::Checksum,
                0xB31A018A_48F54776_F403E9A3_96325DC3_u128,
            ),
            (Purpose::Encryption, 0x9B197DD1_E8C5609D_6E67C3E3_7C62C72E),
            (Purpose::Integrity, 0x9FDA0E56_AB2D85E1_569A6886_96C26A6C),
        ];
        for (purpose, expected) in rows {
            assert_eq!(key.derive(2, purpose), expected.to_be_bytes());
        }
    }

    #[test]
    fn a_message_of_any_length_opens_only_unchanged_and_with_its_usage() {
        for kind in EncryptionType::ALL {
            let key = Key::new(kind, &[7; 32][..kind.key_len()]).expect("fits");
            for length in 1..=33 {
                let plain = vec![length; usize::from(length)];
                let mut message = key.encrypt(2, [9; BLOCK], &plain);
                assert_eq!(key.decrypt(2, &message), Some(plain));
                assert_eq!(key.decrypt(3, &message), None);
                assert_eq!(key.decrypt(2, &message[..usize::from(length)]), None);
                message[usize::from(length)] ^= 1;
                assert_eq!(key.decrypt(2, &message), None);
            }
            assert_eq!(format!("{key:?}"), format!("Key({kind:?}, ..)"));
        }
    }
}
