// SPDX-License-Identifier: Apache-2.0
//! The messages by which a client authenticates to a service [RFC 4120 5.3, 5.5], in their GSS-API framing [RFC 4121 4.1].

use der::asn1::{AnyRef, GeneralizedTime};
use der::{Decode, Tag, TagNumber};

use super::crypto::{EncryptionType, Key};
use super::fields::{Fields, content, encoded, message, sequence, tagged};
use super::principal::Principal;

/// The encoded object identifier of Kerberos 5, 1.2.840.113554.1.2.2.
const MECHANISM: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
const VERSION: i64 = 5;

/// Key usage numbers [RFC 4120 7.5.1].
pub(super) const TICKET_USAGE: u32 = 2;
pub(super) const AUTHENTICATOR_USAGE: u32 = 11;
const REPLY_USAGE: u32 = 12;

/// `EncryptedData`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Encrypted<'a> {
    /// The number of the encryption type.
    pub kind: i64,
    pub key_version: Option<u32>,
    pub cipher: &'a [u8],
}

/// `AP-REQ`: all that can be read without a key. None of it is authentic.
#[derive(Debug)]
pub(super) struct Request<'a> {
    pub service: Principal,
    pub ticket: Encrypted<'a>,
    pub authenticator: Encrypted<'a>,
}

/// `EncTicketPart`: what the KDC states about a client. Times are in seconds since 1970.
#[derive(Debug)]
pub(super) struct Ticket {
    pub flags: u32,
    /// `None`: it is of an unsupported type.
    pub session_key: Option<Key>,
    pub client: Principal,
    /// The realms between the client's and the service's, as the ticket encodes them.
    pub transited: String,
    pub start: u64,
    pub end: u64,
}

/// `Authenticator`: the client's proof that it has the ticket's session key now.
#[derive(Debug)]
pub(super) struct Authenticator {
    pub client: Principal,
    /// The client asks the service to prove its identity too.
    pub is_mutual: bool,
    pub microseconds: i64,
    pub time: GeneralizedTime,
    /// The inner `None` is for a key of an unsupported type.
    pub subkey: Option<Option<Key>>,
    pub sequence: u32,
}

impl<'a> Request<'a> {
    /// Reads the first token of a context.
    pub fn read(token: &'a [u8]) -> Option<Self> {
        let framed = content(
            AnyRef::from_der(token).ok()?,
            TagNumber(0).application(true),
        )?;
        let request = framed.strip_prefix(MECHANISM)?.strip_prefix(&[1, 0])?;
        let request = Fields::of_message(request, 14)?;
        let ticket = request.message(3, 1)?;
        if [request.integer(0)?, request.integer(1)?, ticket.integer(0)?] != [VERSION, 14, VERSION]
        {
            return None;
        }
        Some(Self {
            service: principal(&ticket, 1, 2)?,
            ticket: encrypted(&ticket.sequence(3)?)?,
            authenticator: encrypted(&request.sequence(4)?)?,
        })
    }
}

impl Ticket {
    /// The ticket is postdated, and the KDC has not validated it yet.
    pub const INVALID: u32 = 1 << (31 - 7);
    pub const TRANSITED_POLICY_CHECKED: u32 = 1 << (31 - 12);
    /// RFC 8062.
    pub const ANONYMOUS: u32 = 1 << (31 - 16);

    pub fn read(plain: &[u8]) -> Option<Self> {
        let fields = Fields::of_message(plain, 3)?;
        let start = fields.optional(6, Fields::time)?.or(fields.time(5))?;
        Some(Self {
            flags: fields.flags(0)?,
            session_key: key(&fields, 1)?,
            client: principal(&fields, 2, 3)?,
            transited: String::from_utf8_lossy(fields.sequence(4)?.octets(1)?).into_owned(),
            start: start.to_unix_duration().as_secs(),
            end: fields.time(7)?.to_unix_duration().as_secs(),
        })
    }
}

impl Authenticator {
    pub fn read(plain: &[u8]) -> Option<Self> {
        /// The checksum type that carries the context's flags [RFC 4121 4.1.1].
        const GSS_CHECKSUM: i64 = 0x8003;
        const FLAGS_AT: usize = 20;
        const MUTUAL: u8 = 2;
        let fields = Fields::of_message(plain, 2)?;
        let checksum = fields.sequence(3)?;
        if [fields.integer(0)?, checksum.integer(0)?] != [VERSION, GSS_CHECKSUM] {
            return None;
        }
        Some(Self {
            client: principal(&fields, 1, 2)?,
            is_mutual: checksum.octets(1)?.get(FLAGS_AT)? & MUTUAL != 0,
            microseconds: fields.integer(4)?,
            time: fields.time(5)?,
            subkey: fields.optional(6, key)?,
            sequence: fields.optional(7, Fields::integer)?.unwrap_or(0) as u32,
        })
    }

    /// The token with the `AP-REP`, which gives the client the service's subkey and first sequence number.
    pub fn reply(
        &self,
        session_key: &Key,
        confounder: [u8; 16],
        subkey: &Key,
        first: u32,
    ) -> Vec<u8> {
        let part = [
            (0, encoded(&self.time)),
            (1, encoded(&self.microseconds)),
            (2, encode_key(subkey)),
            (3, encoded(&first)),
        ];
        let cipher = session_key.encrypt(REPLY_USAGE, confounder, &message(27, &part));
        let part = sequence(&[
            (0, encoded(&(session_key.kind() as u8))),
            (2, tagged(Tag::OctetString, &cipher)),
        ]);
        let reply = message(
            15,
            &[(0, encoded(&VERSION)), (1, encoded(&15u8)), (2, part)],
        );
        framed([2, 0], &reply)
    }
}

/// A context token of this kind.
pub(super) fn framed(kind: [u8; 2], message: &[u8]) -> Vec<u8> {
    let content = [MECHANISM, &kind, message].concat();
    tagged(TagNumber(0).application(true), &content)
}

pub(super) fn encode_key(key: &Key) -> Vec<u8> {
    sequence(&[
        (0, encoded(&(key.kind() as u8))),
        (1, tagged(Tag::OctetString, key.bytes())),
    ])
}

/// The inner `None` is for a key of an unsupported type.
pub(super) fn key(fields: &Fields<'_>, number: usize) -> Option<Option<Key>> {
    let key = fields.sequence(number)?;
    let (kind, bytes) = (EncryptionType::of(key.integer(0)?), key.octets(1)?);
    Some(kind.and_then(|kind| Key::new(kind, bytes)))
}

fn principal(fields: &Fields<'_>, realm: usize, name: usize) -> Option<Principal> {
    Principal::new(&fields.sequence(name)?.strings(1)?, fields.string(realm)?)
}

fn encrypted<'a>(fields: &Fields<'a>) -> Option<Encrypted<'a>> {
    Some(Encrypted {
        kind: fields.integer(0)?,
        key_version: fields.optional(1, Fields::integer)?.map(|it| it as u32),
        cipher: fields.octets(2)?,
    })
}
