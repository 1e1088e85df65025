// SPDX-License-Identifier: Apache-2.0
//! Accepts a security context: checks a client's ticket and authenticator [RFC 4120 3.2.3]. It needs no KDC.

use hind_system::entropy;
use parking_lot::Mutex;

use super::crypto::{EncryptionType, Key};
use super::keytab::Entry;
use super::messages::{AUTHENTICATOR_USAGE, Authenticator, Request, TICKET_USAGE, Ticket};
use super::principal::Principal;
use super::replay_cache::{Recorded, ReplayCache};
use super::wrap::Protection;

/// The most keys that are tried on one ticket.
const CANDIDATES_MAX: usize = 4;
const WEAK_SESSION_KEY: &str =
    "the session key is not an AES key. Enable AES for the client and the service";

/// What a service judges a ticket by.
pub(super) struct Acceptor<'a> {
    pub keys: &'a [Entry],
    /// Whether `keys` are of one principal. A ticket may then name it by an alias.
    pub is_bound: bool,
    /// The time in seconds since 1970.
    pub now: u64,
    /// The allowed clock skew in seconds.
    pub skew: u64,
    pub replays: &'a Mutex<ReplayCache>,
}

/// An accepted context.
#[derive(Debug)]
pub(super) struct Context {
    pub client: Principal,
    pub protection: Protection,
    /// The first second since 1970 in which its ticket is refused.
    pub end: u64,
}

impl Acceptor<'_> {
    /// The context, and the reply if the client has asked for mutual authentication.
    ///
    /// # Errors
    /// Why the token is refused, for the log.
    pub fn accept(&self, token: &[u8]) -> Result<(Context, Option<Vec<u8>>), String> {
        let request = Request::read(token).ok_or("the token is no Kerberos 5 request")?;
        let (plain, service) = self.decrypt_ticket(&request)?;
        let ticket = Ticket::read(&plain).ok_or("the ticket is malformed")?;
        let client = ticket.client.clone();
        let checked = self.check_ticket(&ticket, service).map_err(str::to_owned);
        let accepted = checked.and_then(|()| self.accept_ticket(&request, ticket));
        accepted.map_err(|why| format!("client {client}: {why}"))
    }

    fn accept_ticket(
        &self,
        request: &Request<'_>,
        ticket: Ticket,
    ) -> Result<(Context, Option<Vec<u8>>), String> {
        let session_key = ticket.session_key.ok_or(WEAK_SESSION_KEY)?;
        let cipher = request.authenticator.cipher;
        let plain = session_key.decrypt(AUTHENTICATOR_USAGE, cipher);
        let authenticator = plain.and_then(|it| Authenticator::read(&it));
        let authenticator = authenticator.filter(|it| it.client == ticket.client);
        let authenticator =
            authenticator.ok_or("the authenticator does not belong to the ticket")?;
        self.check_freshness(&authenticator, cipher)?;
        let (protection, reply) = protect(&authenticator, session_key)?;
        let (client, end) = (ticket.client, ticket.end + self.skew + 1);
        Ok((
            Context {
                client,
                protection,
                end,
            },
            reply,
        ))
    }

    /// Also returns the principal of the key, because the name in a request is not protected.
    ///
    /// The version in a ticket only orders the keys: keytabs from Active Directory often state another one.
    fn decrypt_ticket(&self, request: &Request<'_>) -> Result<(Vec<u8>, &Principal), String> {
        let (service, ticket) = (&request.service, request.ticket);
        let kind = EncryptionType::of(ticket.kind).ok_or_else(|| {
            format!(
                "the ticket for {service} has the encryption type {}. Give the service AES keys",
                ticket.kind
            )
        })?;
        let fits = |it: &&Entry| {
            it.key.kind() == kind && (self.is_bound || it.principal.is_same_service(service))
        };
        let mut keys = Vec::from_iter(self.keys.iter().filter(fits));
        keys.sort_by_key(|it| (Some(it.version) != ticket.key_version, !it.version));
        let mut tried = keys.iter().take(CANDIDATES_MAX);
        let plain = tried
            .find_map(|it| Some((it.key.decrypt(TICKET_USAGE, ticket.cipher)?, &it.principal)));
        plain.ok_or_else(|| {
            let (version, kind) = (ticket.key_version.unwrap_or(0), ticket.kind);
            format!(
                "no key in the keytab decrypts the ticket for {service} (kvno {version}, encryption type {kind}). Check the \
                 host name that the client uses, and that the keytab is current"
            )
        })
    }

    fn check_ticket(&self, ticket: &Ticket, service: &Principal) -> Result<(), &'static str> {
        let has = |flag| ticket.flags & flag != 0;
        if ticket.end + self.skew < self.now {
            Err("the ticket has expired")
        } else if has(Ticket::INVALID) || ticket.start > self.now + self.skew {
            Err("the ticket is not valid yet. Check the clocks of the broker and the KDC")
        } else if has(Ticket::ANONYMOUS) {
            Err("the ticket is anonymous")
        } else if !has(Ticket::TRANSITED_POLICY_CHECKED) && !is_hierarchical(ticket, service) {
            Err("the ticket has passed through realms that the KDC has not checked")
        } else {
            Ok(())
        }
    }

    fn check_freshness(&self, authenticator: &Authenticator, cipher: &[u8]) -> Result<(), String> {
        let time = authenticator.time.to_unix_duration().as_secs();
        let (apart, skew) = (time.abs_diff(self.now), self.skew);
        if apart > skew {
            return Err(format!(
                "its time differs from the broker's by {apart} s, and the allowed clock skew is {skew} s. Check the clocks"
            ));
        }
        match self.replays.lock().record(cipher, time, self.now, skew) {
            Recorded::New => Ok(()),
            // The replay of a mutual login fails anyway, for lack of the new subkey.
            Recorded::Not if authenticator.is_mutual => Ok(()),
            Recorded::Not => Err(
                "the replay cache is full. Make the client ask for mutual authentication"
                    .to_owned(),
            ),
            Recorded::Replayed => Err("the request is a replay".to_owned()),
        }
    }
}

/// Whether the ticket has only passed through parents of the client's and the service's realms, which RFC 4120 (1.2) trusts by
/// default. Active Directory never marks a path as checked.
fn is_hierarchical(ticket: &Ticket, service: &Principal) -> bool {
    let mut realm = String::new();
    // An empty name stands for the hierarchy itself, and a final dot for the preceding name [RFC 4120 3.3.3.2].
    ticket
        .transited
        .split(',')
        .filter(|it| !it.is_empty())
        .all(|name| {
            if !name.ends_with('.') {
                realm.clear();
            }
            realm.insert_str(0, name);
            ticket.client.is_within(&realm) || service.is_within(&realm)
        })
}

/// The protection of the context, and the reply of a mutual authentication.
///
/// The reply has a new subkey, with which the client must protect its next message. A recorded login is therefore of no use
/// at another broker or after a restart, where the replay cache does not know it.
fn protect(
    authenticator: &Authenticator,
    session_key: Key,
) -> Result<(Protection, Option<Vec<u8>>), String> {
    let subkey = authenticator
        .subkey
        .clone()
        .map(|it| it.ok_or(WEAK_SESSION_KEY));
    let subkey = subkey.transpose()?;
    let peer_sequence = authenticator.sequence;
    if !authenticator.is_mutual {
        let protection = Protection {
            key: subkey.unwrap_or(session_key),
            is_acceptor_subkey: false,
            own_sequence: peer_sequence,
            peer_sequence,
        };
        return Ok((protection, None));
    }
    let kind = subkey.as_ref().unwrap_or(&session_key).kind();
    let key = Key::new(kind, &random::<32>()?[..kind.key_len()]).expect("it has the type's length");
    // Some clients read the number as signed.
    let own_sequence = u32::from_be_bytes(random()?) >> 2 | 1;
    let reply = authenticator.reply(&session_key, random()?, &key, own_sequence);
    let protection = Protection {
        key,
        is_acceptor_subkey: true,
        own_sequence,
        peer_sequence,
    };
    Ok((protection, Some(reply)))
}

fn random<const N: usize>() -> Result<[u8; N], String> {
    entropy::bytes().map_err(|error| format!("the system provides no random numbers: {error}"))
}
