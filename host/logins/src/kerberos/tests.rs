// SPDX-License-Identifier: Apache-2.0
//! The checks of a ticket, with tickets that no KDC would issue. The interop suite has a real KDC and real clients.

use std::fs;
use std::time::Duration;

use der::Tag;
use der::asn1::GeneralizedTime;

use super::crypto::{EncryptionType, Key};
use super::fields::{Fields, encoded, message, sequence, tagged};
use super::messages::{self, AUTHENTICATOR_USAGE, Authenticator, TICKET_USAGE, Ticket, encode_key};
use super::wrap::{self, INITIATOR_USAGE};
use super::*;
use crate::mutation::mutants;

const REALM: &str = "EXAMPLE.ORG";
const SERVICE: &str = "amqp/host";
const NOW: u64 = 1_800_000_000;
const SKEW: u64 = 300;
const SEQUENCE: u32 = 77;

fn key(byte: u8) -> Key {
    Key::new(EncryptionType::Aes256Sha1, &[byte; 32]).expect("fits")
}

/// A keytab with a hole, a key of another type, and these names, versions and keys.
fn keytab_file(entries: &[(&str, u32, u8)]) -> Vec<u8> {
    let counted = |bytes: &[u8]| [&(bytes.len() as u16).to_be_bytes(), bytes].concat();
    let mut file = vec![5, 2, 0xFF, 0xFF, 0xFF, 0xFE, 0, 0];
    let typed = entries.iter().map(|entry| (18, *entry));
    for (kind, (name, version, byte)) in [(23, (SERVICE, 1, 0))].into_iter().chain(typed) {
        let mut record = vec![0, name.split('/').count() as u8];
        record.extend(
            [REALM]
                .into_iter()
                .chain(name.split('/'))
                .flat_map(|it| counted(it.as_bytes())),
        );
        record.extend([0, 0, 0, 1, 0, 0, 0, 0, version as u8, 0, kind]);
        record.extend(
            counted(key(byte).bytes())
                .into_iter()
                .chain(version.to_be_bytes()),
        );
        file.extend(
            (record.len() as u32)
                .to_be_bytes()
                .into_iter()
                .chain(record),
        );
    }
    file
}

/// A client's first token.
#[derive(Clone, Copy)]
struct Login {
    service: &'static str,
    service_key: u8,
    version: u32,
    flags: u32,
    transited: &'static str,
    start: u64,
    end: u64,
    client: &'static str,
    /// The following are the authenticator's.
    claimed: &'static str,
    proof_key: u8,
    time: u64,
    is_mutual: bool,
}

const SESSION_KEY: u8 = 9;
const VALID: Login = Login {
    service: SERVICE,
    service_key: 1,
    version: 300,
    flags: 0,
    transited: "",
    start: NOW - 1000,
    end: NOW + 1000,
    client: "ann",
    claimed: "ann",
    proof_key: SESSION_KEY,
    time: NOW,
    is_mutual: true,
};

fn string(text: &str) -> Vec<u8> {
    tagged(Tag::GeneralString, text.as_bytes())
}

fn name(text: &str) -> Vec<u8> {
    let components = Vec::from_iter(text.split('/').flat_map(string));
    sequence(&[(0, encoded(&1)), (1, tagged(Tag::Sequence, &components))])
}

fn time(seconds: u64) -> Vec<u8> {
    encoded(&GeneralizedTime::from_unix_duration(Duration::from_secs(seconds)).expect("in range"))
}

fn typed_octets(kind: i32, bytes: &[u8]) -> Vec<u8> {
    sequence(&[(0, encoded(&kind)), (1, tagged(Tag::OctetString, bytes))])
}

fn flags(flags: u32) -> Vec<u8> {
    tagged(Tag::BitString, &[&[0][..], &flags.to_be_bytes()].concat())
}

impl Login {
    fn ticket(self) -> Vec<u8> {
        let fields = [
            (0, flags(self.flags)),
            (1, encode_key(&key(SESSION_KEY))),
            (2, string(REALM)),
            (3, name(self.client)),
            (4, typed_octets(1, self.transited.as_bytes())),
            (5, time(self.start)),
            (7, time(self.end)),
        ];
        message(3, &fields)
    }

    fn authenticator(self) -> Vec<u8> {
        let mut checksum = [0; 24];
        (checksum[0], checksum[20]) = (16, 2 * u8::from(self.is_mutual));
        let fields = [
            (0, encoded(&5)),
            (1, string(REALM)),
            (2, name(self.claimed)),
            (3, typed_octets(0x8003, &checksum)),
            (4, encoded(&0)),
            (5, time(self.time)),
            (7, encoded(&SEQUENCE)),
        ];
        message(2, &fields)
    }

    fn token(self) -> Vec<u8> {
        let encrypted = |byte, usage, plain: Vec<u8>| {
            let cipher = key(byte).encrypt(usage, [0; 16], &plain);
            sequence(&[
                (0, encoded(&18)),
                (1, encoded(&self.version)),
                (2, tagged(Tag::OctetString, &cipher)),
            ])
        };
        let ticket = [
            (0, encoded(&5)),
            (1, string(REALM)),
            (2, name(self.service)),
            (3, encrypted(self.service_key, TICKET_USAGE, self.ticket())),
        ];
        let request = [
            (0, encoded(&5)),
            (1, encoded(&14)),
            (2, flags(0)),
            (3, message(1, &ticket)),
            (
                4,
                encrypted(self.proof_key, AUTHENTICATOR_USAGE, self.authenticator()),
            ),
        ];
        messages::framed([1, 0], &message(14, &request))
    }
}

fn accept(
    token: &[u8],
    replays: &Mutex<ReplayCache>,
) -> Result<(Context, Option<Vec<u8>>), String> {
    let file = keytab_file(&[(SERVICE, 299, 2), (SERVICE, 300, 1), ("other", 300, 3)]);
    let acceptor = Acceptor {
        keys: &keytab::parse(&file).expect("valid"),
        is_bound: false,
        now: NOW,
        skew: SKEW,
        replays,
    };
    acceptor.accept(token)
}

/// The client's Wrap token with a checksum.
fn wrapped(key: &Key, flags: u8, sequence: u32, data: &[u8]) -> Vec<u8> {
    let mut header = wrap::header(flags, sequence.into());
    let checksum = key.checksum(INITIATOR_USAGE, &[data, &header]);
    header[5] = 12;
    [&header, data, &checksum].concat()
}

#[test]
#[rustfmt::skip]
fn a_ticket_is_accepted_only_with_its_key_in_its_time_and_from_its_client() {
    let ann = "ann@EXAMPLE.ORG";
    let rows = [
        (VALID, Ok(ann)),
        (Login { service_key: 2, version: 299, ..VALID }, Ok(ann)),
        (Login { version: 7, ..VALID }, Ok(ann)),
        (Login { service: "other", service_key: 3, ..VALID }, Ok(ann)),
        (Login { service_key: 3, ..VALID }, Err("no key in the keytab decrypts the ticket for amqp/host@EXAMPLE.ORG (kvno 300")),
        (Login { end: NOW - SKEW, ..VALID }, Ok(ann)),
        (Login { end: NOW - SKEW - 1, ..VALID }, Err("has expired")),
        (Login { start: NOW + SKEW, ..VALID }, Ok(ann)),
        (Login { start: NOW + SKEW + 1, ..VALID }, Err("not valid yet")),
        (Login { flags: Ticket::INVALID, ..VALID }, Err("not valid yet")),
        (Login { flags: Ticket::ANONYMOUS, ..VALID }, Err("anonymous")),
        (Login { transited: "B", ..VALID }, Err("has not checked")),
        (Login { transited: "ORG,example.", ..VALID }, Ok(ann)),
        (Login { transited: "ORG,OTHER.", ..VALID }, Err("has not checked")),
        (Login { transited: "PLE.ORG", ..VALID }, Err("has not checked")),
        (Login { transited: "B", flags: Ticket::TRANSITED_POLICY_CHECKED, ..VALID }, Ok(ann)),
        (Login { claimed: "bob", ..VALID }, Err("does not belong to the ticket")),
        (Login { proof_key: 8, ..VALID }, Err("does not belong to the ticket")),
        (Login { time: NOW - SKEW, ..VALID }, Ok(ann)),
        (Login { time: NOW - SKEW - 1, ..VALID }, Err("by 301 s")),
        (Login { time: NOW + SKEW + 1, ..VALID }, Err("by 301 s")),
        (Login { client: "a@B/c", claimed: "a@B/c", ..VALID }, Ok("a\\@B/c@EXAMPLE.ORG")),
    ];
    for (index, (login, expected)) in rows.into_iter().enumerate() {
        match (accept(&login.token(), &Mutex::default()), expected) {
            (Ok((context, _)), Ok(client)) => assert_eq!(context.client.to_string(), client),
            (Err(why), Err(part)) => assert!(why.contains(part), "row {index}: {why}"),
            (found, _) => panic!("row {index}: {found:?}"),
        }
    }
}

#[test]
fn a_replay_is_refused_and_with_mutual_authentication_fails_without_the_cache_too() {
    let replays = Mutex::default();
    let (first, reply) = accept(&VALID.token(), &replays).expect("valid");
    let why = accept(&VALID.token(), &replays).expect_err("replayed");
    assert!(why.contains("replay"), "{why}");

    let reply = reply.expect("mutual");
    let start = reply
        .windows(3)
        .position(|it| it == [2, 0, 0x6f])
        .expect("an AP-REP")
        + 2;
    let cipher = Fields::of_message(&reply[start..], 15).and_then(|it| it.sequence(2)?.octets(2));
    let plain = key(SESSION_KEY)
        .decrypt(12, cipher.expect("a part"))
        .expect("for the client");
    let subkey = Fields::of_message(&plain, 27).and_then(|it| messages::key(&it, 2)?);
    let last = wrapped(&subkey.expect("a subkey"), 4, SEQUENCE, b"data");
    assert_eq!(first.protection.unwrap(&last), Some(b"data".to_vec()));
    let (elsewhere, _) = accept(&VALID.token(), &Mutex::default()).expect("unknown there");
    assert_eq!(elsewhere.protection.unwrap(&last), None);
}

#[test]
fn the_last_message_must_be_the_clients_next_and_ask_for_nothing() {
    let login = Login {
        is_mutual: false,
        ..VALID
    };
    let (context, reply) = accept(&login.token(), &Mutex::default()).expect("valid");
    assert_eq!(reply, None);
    let key = key(SESSION_KEY);
    let plain = |flags, sequence, data: &[u8]| wrapped(&key, flags, sequence, data);
    // Encrypted, padded and rotated, as Windows does it.
    let mut header = wrap::header(2, SEQUENCE.into());
    header[5] = 2;
    let mut sealed = key.encrypt(
        INITIATOR_USAGE,
        [0; 16],
        &[&b"\x01\0\0\0xx"[..], &header].concat(),
    );
    sealed.rotate_right(28);
    header[7] = 28;
    let rows = [
        (plain(0, SEQUENCE, b"\x01\0\0\0"), true),
        (plain(0, SEQUENCE, b"\x01\0\0\0ann@EXAMPLE.ORG"), true),
        ([&header[..], &sealed].concat(), true),
        (plain(0, SEQUENCE, b"\x01\0\0\0bob@EXAMPLE.ORG"), false),
        (plain(0, SEQUENCE, b"\x04\0\0\0"), false),
        (plain(0, SEQUENCE, b"\x01"), false),
        (plain(0, SEQUENCE + 1, b"\x01\0\0\0"), false),
        (plain(1, SEQUENCE, b"\x01\0\0\0"), false),
        (context.protection.wrap(b"\x01\0\0\0"), false),
    ];
    for (index, (token, is_valid)) in rows.iter().enumerate() {
        let checked = check_choice(&context, "ann@EXAMPLE.ORG", token);
        assert_eq!(checked.is_ok(), *is_valid, "row {index}: {checked:?}");
    }
    for (token, _) in &rows[..3] {
        let data = context.protection.unwrap(token);
        for (seed, mutant) in mutants(token, 300) {
            let found = context.protection.unwrap(&mutant);
            assert!(found.is_none() || found == data, "seed {seed}");
        }
    }
}

#[test]
fn a_changed_keytab_is_read_again_and_a_damaged_one_leaves_the_keys() {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = KerberosService {
        scope: "scope".to_owned(),
        principal: Some(SERVICE.to_owned()),
        keytab: folder.path().join("keytab"),
        clock_skew: Duration::from_secs(SKEW),
        outlives_ticket: false,
    };
    let service = Service::new(settings.clone());
    assert!(service.keys().is_empty() && check_keytab(&settings).is_err());
    let one = keytab_file(&[(SERVICE, 1, 1), ("other", 5, 1)]);
    let rows = [
        (one.clone(), &[1][..], ""),
        (one[..one.len() - 1].to_vec(), &[1], "is damaged"),
        (
            keytab_file(&[("other", 5, 1)]),
            &[1],
            "no AES key of amqp/host",
        ),
        (vec![0; (1 << 20) + 1], &[1], "exceeds 1 MiB"),
        (
            keytab_file(&[(SERVICE, 2, 1), (SERVICE, 300, 2)]),
            &[2, 300],
            "",
        ),
    ];
    for (file, versions, problem) in rows {
        fs::write(&settings.keytab, file).expect("written");
        assert_eq!(
            Vec::from_iter(service.keys().iter().map(|it| it.version)),
            versions
        );
        let found = check_keytab(&settings).err().unwrap_or_default();
        assert!(
            found.contains(problem) && found.is_empty() == problem.is_empty(),
            "{found}"
        );
    }
}

#[test]
fn mutated_input_causes_no_panic_and_proves_no_other_client() {
    let replays = Mutex::default();
    accept(&VALID.token(), &replays).expect("valid");
    // Whatever is changed outside the encrypted parts, it stays the same request.
    for (seed, mutant) in mutants(&VALID.token(), 2000) {
        assert!(accept(&mutant, &replays).is_err(), "seed {seed}");
    }
    // A client can encrypt any authenticator, and a KDC any ticket.
    let refused = |original: Vec<u8>, parses: fn(&[u8]) -> bool| {
        assert!(parses(&original));
        mutants(&original, 2000)
            .filter(|(_, it)| !parses(it))
            .count()
    };
    assert!(
        refused(VALID.authenticator(), |it| Authenticator::read(it)
            .is_some())
            > 1000
    );
    assert!(refused(VALID.ticket(), |it| Ticket::read(it).is_some()) > 1000);
    assert!(
        refused(keytab_file(&[(SERVICE, 1, 1)]), |it| keytab::parse(it)
            .is_some())
            > 1000
    );
}
