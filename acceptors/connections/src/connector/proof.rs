// SPDX-License-Identifier: Apache-2.0
//! How two Hind brokers prove the cluster password to each other without sending it. The exchange precedes the connection's own
//! protocol, in which [`PROVED_PASSWORD`](hind_model::security::login::PROVED_PASSWORD) then stands for the password.
//!
//! ```text
//! dialler   one of the two openings
//! acceptor  "HINDPROF", salt (16 bytes, the same until it restarts), nonce (16)
//! dialler   nonce (16), bool discovered, u16 length and text of the dialled address, tag (32), proof (32)
//! acceptor  proof (32); it closes the connection if it refuses
//!
//! key       PBKDF2-HMAC-SHA256 of the password, salted with the user
//! tag       HMAC(key, "tag", salt)
//! proof     HMAC(key, "dialler" or "acceptor", salt, both nonces, discovered, address)
//! ```
//! The dialler proves first, so that a client which merely connects gets nothing to guess against. The tag lets the throttle
//! recognise a repeated wrong password. The address keeps a broker that a forged broadcast names from passing the proof on: the
//! real broker has not announced that address.

use std::fmt;
use std::num::NonZeroU32;
use std::sync::{LazyLock, OnceLock};

use aws_lc_rs::{constant_time, hmac, pbkdf2};
use bytes::{Buf, BytesMut};
use hind_ha::peer::codec::Greeting;
use hind_system::entropy;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

const MAGIC: &[u8; 8] = b"HINDPROF";
const RANDOM: usize = 16;
const MAC: usize = 32;
const ADDRESS_MAX: usize = 512;
const ITERATIONS: NonZeroU32 = NonZeroU32::new(10_000).expect("not 0");

/// The first bytes of the exchange. Each is harmless to the brokers that may receive it and do not know it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Opening {
    /// Before Core. Artemis and earlier releases answer it with a ping.
    Core,
    /// Before replication, votes and requests for a backup. Earlier releases close the connection at once, even while passive.
    Own,
}

impl Opening {
    fn bytes(self) -> &'static [u8] {
        static CORE: LazyLock<BytesMut> = LazyLock::new(hind_core::proof_opening);
        match self {
            Self::Core => &CORE,
            Self::Own => b"HINDVOTE\x04\0\0\0",
        }
    }

    /// Takes an opening off the front of `input`, and returns whether there was one; `None`: more bytes are needed.
    pub fn take(input: &mut BytesMut) -> Option<bool> {
        let all = [Self::Core, Self::Own].map(Self::bytes);
        if let Some(found) = all.iter().find(|it| input.starts_with(it)) {
            input.advance(found.len());
            return Some(true);
        }
        all.iter().all(|it| !it.starts_with(input)).then_some(false)
    }
}

/// Why the dialler has no proof.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Unproved {
    /// The other broker does not know the exchange, or has no cluster credentials.
    Unsupported,
    /// It has refused this broker's proof, or its own is wrong.
    Refused,
}

/// What the dialler has claimed.
#[derive(Debug)]
pub struct Claim<'a> {
    /// Stands for its password: equal passwords give equal tags.
    pub tag: &'a str,
    /// Whether it knows the password.
    pub is_right: bool,
    /// The address that it has dialled, if it has that from a broadcast.
    pub discovered: Option<&'a str>,
}

/// The cluster credentials, as both sides of the exchange need them.
pub struct Secret {
    pub member: Greeting,
    /// Derived at the first use, which takes some milliseconds.
    key: OnceLock<hmac::Key>,
    salt: OnceLock<[u8; RANDOM]>,
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.member.fmt(f)
    }
}

impl Secret {
    pub const fn new(member: Greeting) -> Self {
        Self {
            member,
            key: OnceLock::new(),
            salt: OnceLock::new(),
        }
    }

    fn mac(&self, parts: &[&[u8]]) -> hmac::Tag {
        let key = self.key.get_or_init(|| {
            let (salt, mut key) = (format!("hind cluster {}", self.member.user), [0; MAC]);
            let password = self.member.password.as_bytes();
            pbkdf2::derive(
                pbkdf2::PBKDF2_HMAC_SHA256,
                ITERATIONS,
                salt.as_bytes(),
                password,
                &mut key,
            );
            hmac::Key::new(hmac::HMAC_SHA256, &key)
        });
        hmac::sign(key, &parts.concat())
    }

    fn is_mac(&self, sent: &[u8], parts: &[&[u8]]) -> bool {
        constant_time::verify_slices_are_equal(sent, self.mac(parts).as_ref()).is_ok()
    }

    /// The dialler's side, on a new connection to `address`.
    pub(super) async fn offer(
        &self,
        socket: &mut (impl AsyncRead + AsyncWrite + Unpin),
        opening: Opening,
        address: &str,
        is_discovered: bool,
    ) -> Result<(), Unproved> {
        let mut magic = [0; MAGIC.len()];
        let answered = async {
            send(socket, opening.bytes()).await?;
            socket.read_exact(&mut magic).await.ok()
        };
        if answered.await.is_none() || magic != *MAGIC {
            return Err(Unproved::Unsupported);
        }
        let exchange = async {
            let (mut challenge, mut answer) = ([0; 2 * RANDOM], [0; MAC]);
            socket.read_exact(&mut challenge).await.ok()?;
            let claim = claim(entropy::bytes().ok()?, address, is_discovered)?;
            send(socket, &self.response(&challenge, &claim)).await?;
            socket.read_exact(&mut answer).await.ok()?;
            self.is_mac(&answer, &[b"acceptor", &challenge, &claim])
                .then_some(())
        };
        exchange.await.ok_or(Unproved::Refused)
    }

    fn response(&self, challenge: &[u8; 2 * RANDOM], claim: &[u8]) -> Vec<u8> {
        let tag = self.mac(&[b"tag", &challenge[..RANDOM]]);
        let proof = self.mac(&[b"dialler", challenge, claim]);
        [claim, tag.as_ref(), proof.as_ref()].concat()
    }

    /// The acceptor's side, after the opening. `admits` has the last word on a claim, and must refuse one that is not right.
    /// `None`: the connection is to be closed.
    pub async fn verify(
        &self,
        socket: &mut (impl AsyncRead + AsyncWrite + Unpin),
        admits: impl FnOnce(Claim<'_>) -> bool,
    ) -> Option<()> {
        let (salt, nonce): ([u8; RANDOM], [u8; RANDOM]) =
            (entropy::bytes().ok()?, entropy::bytes().ok()?);
        let challenge = [*self.salt.get_or_init(|| salt), nonce].concat();
        send(socket, &[MAGIC, &challenge[..]].concat()).await?;
        let mut claim = vec![0; RANDOM + 3];
        socket.read_exact(&mut claim).await.ok()?;
        let length = usize::from(u16::from_be_bytes([claim[RANDOM + 1], claim[RANDOM + 2]]));
        let mut rest = vec![0; Some(length).filter(|it| *it <= ADDRESS_MAX)? + 2 * MAC];
        socket.read_exact(&mut rest).await.ok()?;
        let (address, macs) = rest.split_at(length);
        claim.extend_from_slice(address);
        let (tag, proof) = macs.split_at(MAC);
        // A wrong tag fails whatever the proof, or a guesser would repeat one tag with many passwords.
        let is_right = self.is_mac(tag, &[b"tag", &challenge[..RANDOM]])
            & self.is_mac(proof, &[b"dialler", &challenge, &claim]);
        let address = String::from_utf8_lossy(address);
        let is_admitted = admits(Claim {
            tag: &format!("{tag:02x?}"),
            is_right,
            discovered: (claim[RANDOM] != 0).then_some(&address),
        });
        let answer =
            (is_right && is_admitted).then(|| self.mac(&[b"acceptor", &challenge, &claim]))?;
        send(socket, answer.as_ref()).await
    }
}

/// The part of the dialler's message that both proofs cover.
fn claim(nonce: [u8; RANDOM], address: &str, is_discovered: bool) -> Option<Vec<u8>> {
    let length = u16::try_from(address.len()).ok()?.to_be_bytes();
    Some(
        [
            &nonce[..],
            &[u8::from(is_discovered)],
            &length,
            address.as_bytes(),
        ]
        .concat(),
    )
}

async fn send(socket: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> Option<()> {
    socket.write_all(bytes).await.ok()?;
    socket.flush().await.ok()
}

#[cfg(test)]
mod tests {
    use tokio::io::duplex;

    use super::*;

    fn secret(password: &str) -> Secret {
        let (user, password) = ("cluster".to_owned(), password.to_owned());
        Secret::new(Greeting { user, password })
    }

    /// The dialler's result, and the tag, verdict and discovered address that the acceptor has seen.
    async fn exchange(
        dialler: &Secret,
        acceptor: &Secret,
    ) -> (Result<(), Unproved>, (String, bool, Option<String>)) {
        let ((mut near, mut far), mut seen) = (duplex(4096), None);
        let accepting = async {
            let mut input = BytesMut::new();
            while Opening::take(&mut input).is_none() {
                far.read_buf(&mut input).await.expect("read");
            }
            let admits = |it: Claim<'_>| {
                seen = Some((
                    it.tag.to_owned(),
                    it.is_right,
                    it.discovered.map(str::to_owned),
                ));
                true
            };
            acceptor.verify(&mut far, admits).await;
            drop(far);
        };
        let (result, ()) = tokio::join!(
            dialler.offer(&mut near, Opening::Core, "a:1", true),
            accepting
        );
        (result, seen.expect("a claim"))
    }

    #[tokio::test]
    async fn only_the_same_password_is_proved_and_a_wrong_one_keeps_its_tag() {
        let acceptor = secret("right");
        let (result, (_, is_right, discovered)) = exchange(&secret("right"), &acceptor).await;
        assert_eq!(
            (result, is_right, discovered.as_deref()),
            (Ok(()), true, Some("a:1"))
        );
        let (result, first) = exchange(&secret("old"), &acceptor).await;
        assert_eq!((result, first.1), (Err(Unproved::Refused), false));
        assert_eq!(exchange(&secret("old"), &acceptor).await.1, first);
        assert_ne!(exchange(&secret("other"), &acceptor).await.1, first);
    }

    #[tokio::test]
    async fn an_acceptor_that_does_not_know_the_password_is_not_believed() {
        let ping = b"\0\0\0\x11\x0a\0\0\0\0".to_vec();
        let forged = [&MAGIC[..], &[7; 2 * RANDOM + MAC]].concat();
        for (answer, expected) in [(ping, Unproved::Unsupported), (forged, Unproved::Refused)] {
            let (mut near, mut far) = duplex(4096);
            far.write_all(&answer).await.expect("written");
            let result = secret("right")
                .offer(&mut near, Opening::Own, "a:1", false)
                .await;
            assert_eq!(result, Err(expected));
        }
    }

    #[tokio::test]
    async fn a_recorded_proof_is_refused_with_any_byte_changed_and_as_it_is() {
        let (secret, claim) = (
            secret("right"),
            claim([3; RANDOM], "a:1", true).expect("short"),
        );
        let recorded = secret.response(&[1; 2 * RANDOM], &claim);
        for at in 0..=recorded.len() {
            let ((mut near, mut far), mut sent) = (duplex(4096), recorded.clone());
            sent.get_mut(at).into_iter().for_each(|byte| *byte ^= 0x41);
            near.write_all(&sent).await.expect("written");
            near.shutdown().await.expect("closed");
            assert_eq!(secret.verify(&mut far, |_| true).await, None, "{at}");
        }
    }

    /// Golden data of format level 4, computed with Python's hashlib.
    #[test]
    fn the_bytes_of_the_exchange_stay_as_they_are() {
        let claim = claim([3; RANDOM], "a:1", true).expect("short");
        let response = secret("right").response(&[1; 2 * RANDOM], &claim);
        let hex = String::from_iter(response.iter().map(|byte| format!("{byte:02x}")));
        assert_eq!(
            hex,
            concat!(
                "03030303030303030303030303030303010003613a31",
                "90b774f16630cf1af830276b16e19b9a64bcc043b3f893855327bedbe890bd8c",
                "ab648bbb88975fa5d66900de4c12f116626b6b137890893330d2e19828c90255"
            )
        );
        assert!(Opening::Core.bytes().starts_with(b"ARTEMIS"));
    }
}
