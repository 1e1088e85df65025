// SPDX-License-Identifier: Apache-2.0
//! SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677), the broker's side: a client proves that it knows a password which
//! neither of the two sends or keeps.

mod client;

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256, Sha512};
use subtle::ConstantTimeEq;

use crate::security::masked;
use crate::security::users::UserFiles;

#[doc(hidden)]
pub use client::ScramClient;

/// How often a password is hashed with its salt.
pub const ITERATIONS: u32 = 4096;
/// The most iterations accepted, so that an entry in the users file cannot keep the broker busy.
const ITERATIONS_MAX: u32 = 10_000_000;

/// The hash function of a SCRAM mechanism.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Hash {
    Sha256,
    Sha512,
}

impl Hash {
    pub const ALL: [Self; 2] = [Self::Sha512, Self::Sha256];

    /// What clients call the mechanism.
    #[must_use]
    pub const fn mechanism(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// What follows a user's name and `|` in the users' file.
    const fn suffix(self) -> &'static str {
        match self {
            Self::Sha256 => "SHA256",
            Self::Sha512 => "SHA512",
        }
    }

    fn mac(self, key: &[u8], text: &[u8]) -> Vec<u8> {
        const ANY: &str = "HMAC accepts keys of any length";
        match self {
            Self::Sha256 => {
                let mut mac = Hmac::<Sha256>::new_from_slice(key).expect(ANY);
                mac.update(text);
                mac.finalize().into_bytes().to_vec()
            }
            Self::Sha512 => {
                let mut mac = Hmac::<Sha512>::new_from_slice(key).expect(ANY);
                mac.update(text);
                mac.finalize().into_bytes().to_vec()
            }
        }
    }

    fn digest(self, bytes: &[u8]) -> Vec<u8> {
        match self {
            Self::Sha256 => Sha256::digest(bytes).to_vec(),
            Self::Sha512 => Sha512::digest(bytes).to_vec(),
        }
    }

    fn salted(self, password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
        // What cannot be prepared is taken as it is.
        let password = stringprep::saslprep(password).unwrap_or(password.into());
        let mut out = vec![0; if self == Self::Sha256 { 32 } else { 64 }];
        match self {
            Self::Sha256 => {
                pbkdf2::pbkdf2_hmac::<Sha256>(password.as_bytes(), salt, iterations, &mut out);
            }
            Self::Sha512 => {
                pbkdf2::pbkdf2_hmac::<Sha512>(password.as_bytes(), salt, iterations, &mut out);
            }
        }
        out
    }
}

/// The stored SCRAM keys of a password: enough to verify a login, not to perform one.
#[derive(Clone, PartialEq, Eq)]
pub struct Keys {
    salt: Vec<u8>,
    iterations: u32,
    server: Vec<u8>,
    stored: Vec<u8>,
}

/// Keys never reach a log.
impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

impl Keys {
    /// Derives the keys of a password.
    #[must_use]
    pub fn of(hash: Hash, password: &str, salt: &[u8], iterations: u32) -> Self {
        let salted = hash.salted(password, salt, iterations);
        Self {
            salt: salt.to_vec(),
            iterations,
            server: hash.mac(&salted, b"Server Key"),
            stored: hash.digest(&hash.mac(&salted, b"Client Key")),
        }
    }

    /// Keys for an unknown user, which no proof matches. The salt derives from `secret` and the name, so repeated
    /// attempts get the same one.
    fn decoy(hash: Hash, name: &str, secret: &[u8]) -> Self {
        let salt = hash.mac(secret, name.as_bytes());
        Self {
            stored: hash.mac(&salt, secret),
            server: hash.mac(secret, &salt),
            iterations: ITERATIONS,
            salt: salt[..32].to_vec(),
        }
    }

    /// Reads `salt:iterations:serverKey:storedKey`, as Artemis's tool writes it.
    fn read(text: &str) -> Option<Self> {
        let mut parts = text.split(':');
        let bytes = |part: Option<&str>| STANDARD.decode(part?).ok();
        let (salt, iterations) = (bytes(parts.next())?, parts.next()?.parse().ok()?);
        let (server, stored) = (bytes(parts.next())?, bytes(parts.next())?);
        let fits = (1..=ITERATIONS_MAX).contains(&iterations) && parts.next().is_none();
        fits.then_some(Self {
            salt,
            iterations,
            server,
            stored,
        })
    }

    /// As it stands in the users' file: `NAME|SHA256 = ENC(…)`.
    #[must_use]
    pub fn line(&self, hash: Hash, name: &str) -> String {
        let code = |bytes: &[u8]| STANDARD.encode(bytes);
        format!(
            "{name}|{} = ENC({}:{}:{}:{})",
            hash.suffix(),
            code(&self.salt),
            self.iterations,
            code(&self.server),
            code(&self.stored)
        )
    }
}

/// The users of a `SCRAMPropertiesLoginModule`.
#[derive(Clone, Default)]
pub struct ScramUsers {
    users: BTreeMap<String, String>,
    roles: BTreeMap<String, Vec<String>>,
}

/// Passwords never reach a log.
impl fmt::Debug for ScramUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.users.keys()).finish()
    }
}

impl ScramUsers {
    #[must_use]
    pub fn new(files: &UserFiles) -> Self {
        let entries = files.users.entries();
        let users: BTreeMap<String, String> = entries
            .map(|entry| (entry.key.to_owned(), entry.value.to_owned()))
            .collect();
        let names = users.keys().map(|key| key.split('|').next().unwrap_or(key));
        let roles = names.map(|name| (name.to_owned(), files.roles_of(name)));
        Self {
            roles: roles.collect(),
            users,
        }
    }

    fn entry(&self, hash: Hash, name: &str) -> Option<&String> {
        let own = self.users.get(&format!("{name}|{}", hash.suffix()));
        own.or_else(|| self.users.get(name))
    }

    /// A value that changes with the user's password or keys for `hash`. Without `secret` it tells nothing about them.
    #[doc(hidden)]
    pub fn fingerprint(&self, hash: Hash, name: &str, secret: &[u8]) -> Option<u64> {
        let mac = hash.mac(secret, self.entry(hash, name)?.as_bytes());
        mac.first_chunk().copied().map(u64::from_be_bytes)
    }

    /// The user's keys for `hash`, or decoy keys for an unknown user. Deriving them from a plain password takes some
    /// milliseconds.
    fn keys(&self, hash: Hash, name: &str, secret: &[u8]) -> Keys {
        let found = self.entry(hash, name);
        let keys = found.and_then(|text| match masked::enclosed(text) {
            Some(inside) => {
                Keys::read(inside).filter(|keys| keys.stored.len() == keys.server.len())
            }
            None => {
                let salt = hash.mac(secret, name.as_bytes());
                Some(Keys::of(hash, text, &salt[..32], ITERATIONS))
            }
        });
        keys.unwrap_or_else(|| Keys::decoy(hash, name, secret))
    }

    pub fn roles(&self, name: &str) -> &[String] {
        self.roles.get(name).map_or(&[], Vec::as_slice)
    }
}

/// The server's state after its first SCRAM message, awaiting the client's proof.
#[derive(Debug)]
pub struct Challenge {
    hash: Hash,
    keys: Keys,
    /// The user name that the client claims.
    pub user: String,
    /// The start of the `AuthMessage`: the client's first message without its GS2 header, and the server's first
    /// message.
    auth_message: String,
    header: String,
    nonce: String,
}

impl Challenge {
    /// Reads the client's first message and returns the reply. `secret` is per process, `nonce` per exchange. `None` if
    /// the message is malformed or requests channel binding or an authorization identity.
    #[must_use]
    pub fn begin(
        hash: Hash,
        message: &[u8],
        users: &ScramUsers,
        secret: &[u8],
        nonce: &str,
    ) -> Option<(Self, String)> {
        let text = std::str::from_utf8(message).ok()?;
        let mut parts = text.splitn(3, ',');
        let (binding, act_for, bare) = (parts.next()?, parts.next()?, parts.next()?);
        if !matches!(binding, "n" | "y") || !act_for.is_empty() {
            return None;
        }
        let mut fields = bare.split(',');
        let user = fields.next()?.strip_prefix("n=")?.to_owned();
        let of_client = fields.next()?.strip_prefix("r=")?;
        let is_plain = of_client.bytes().all(|it| it.is_ascii_graphic());
        if user.is_empty() || of_client.is_empty() || !is_plain {
            return None;
        }
        let keys = users.keys(hash, &user, secret);
        let nonce = format!("{of_client}{nonce}");
        let salt = STANDARD.encode(&keys.salt);
        let answer = format!("r={nonce},s={salt},i={}", keys.iterations);
        let challenge = Self {
            hash,
            keys,
            user,
            auth_message: format!("{bare},{answer}"),
            header: format!("{binding},,"),
            nonce,
        };
        Some((challenge, answer))
    }

    /// Reads the last message; the broker's own proof, if the client's is right.
    #[must_use]
    pub fn prove(&self, message: &[u8]) -> Option<String> {
        let text = std::str::from_utf8(message).ok()?;
        let (without_proof, proof) = text.rsplit_once(",p=")?;
        let mut fields = without_proof.split(',');
        let header = STANDARD.decode(fields.next()?.strip_prefix("c=")?).ok()?;
        let nonce = fields.next()?.strip_prefix("r=")?;
        if header != self.header.as_bytes() || nonce != self.nonce {
            return None;
        }
        let auth_message = format!("{},{without_proof}", self.auth_message);
        let signature = self.hash.mac(&self.keys.stored, auth_message.as_bytes());
        let proof = STANDARD.decode(proof).ok()?;
        if proof.len() != signature.len() {
            return None;
        }
        let key: Vec<u8> = proof.iter().zip(&signature).map(|(a, b)| a ^ b).collect();
        let is_right = self.hash.digest(&key).ct_eq(&self.keys.stored);
        let own = self.hash.mac(&self.keys.server, auth_message.as_bytes());
        bool::from(is_right).then(|| format!("v={}", STANDARD.encode(own)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn users(lines: &str) -> ScramUsers {
        let files = UserFiles::parse(lines, "amq = user,ann\n").expect("readable");
        ScramUsers::new(&files)
    }

    /// RFC 7677, section 3.
    #[test]
    fn rfc_7677_3_the_exchange_of_the_specification() {
        let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("base64");
        let keys = Keys::of(Hash::Sha256, "pencil", &salt, 4096);
        let users = users(&keys.line(Hash::Sha256, "user"));
        let first = b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
        let nonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let begun = Challenge::begin(Hash::Sha256, first, &users, b"s", nonce);
        let (challenge, answer) = begun.expect("a first message");
        let expected = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
        assert_eq!(answer, expected);
        let last = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                    p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        let proof = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
        assert_eq!(challenge.prove(last.as_bytes()).as_deref(), Some(proof));
        let wrong = last.replace("p=dHz", "p=eHz");
        assert_eq!(challenge.prove(wrong.as_bytes()), None);
    }

    /// The entry for ann is from Artemis's tests.
    #[test]
    fn passwords_are_found_by_hash_and_in_the_clear() {
        let line = "ann|SHA256 = ENC(yNekJSAvbunYIIHKni32oXgg7uCSUZSzvgNq3pLL3so=:4096:45p4iB+tgMB2b2FM6MmuzyTF63QOfQroQLwNXxhCZ48=:PXUabvM/90DWQsl/p9Cp7wYlavCTPJZnzdU9PFUuiXc=)\nuser = pencil\n";
        let users = users(line);
        assert_eq!(users.roles("ann"), ["amq"]);
        let stored = |name| users.keys(Hash::Sha256, name, b"secret");
        assert_eq!(stored("ann").iterations, 4096);
        let clear = stored("user");
        assert_eq!(
            clear,
            Keys::of(Hash::Sha256, "pencil", &clear.salt, ITERATIONS)
        );
        // Repeated attempts do not reveal that a user is unknown.
        assert_eq!(stored("eve"), stored("eve"));
        assert_ne!(stored("eve").salt, stored("eva").salt);
    }

    #[test]
    fn malformed_scram_messages_are_refused() {
        let users = users("user = pencil\n");
        for message in [
            "",
            "n,,",
            "p=tls-unique,,n=user,r=x",
            "n,a=other,n=user,r=x",
            "n,,n=,r=x",
            "n,,n=user,r=",
            "n,,r=x,n=user",
            "n,,n=user,r=a b",
        ] {
            let begun = Challenge::begin(Hash::Sha512, message.as_bytes(), &users, b"s", "n");
            assert!(begun.is_none(), "{message}");
        }
        let begun = Challenge::begin(Hash::Sha512, b"n,,n=user,r=x", &users, b"s", "n");
        let (challenge, _) = begun.expect("a first message");
        for message in [
            "",
            "c=biws,r=xn",
            "c=biws,r=x,p=AAAA",
            "c=eSws,r=xn,p=AAAA",
            "c=biws,r=xn,p=?",
        ] {
            assert_eq!(challenge.prove(message.as_bytes()), None, "{message}");
        }
    }
}
