// SPDX-License-Identifier: Apache-2.0
//! Makes the [`Receipt`] for a message of a federation or an AMQP bridge, from its [`LinkStamp`].
//!
//! The ids are in [caches like those of bridges](crate::state::bridge_id_cache): a few for each site and user.

use std::sync::Arc;

use crc32c::{crc32c, crc32c_append};
use hind_model::message::Message;
use hind_model::security::user::Identity;
use hind_model::site::{LinkStamp, TransferName};
use hind_model::uuid::Uuid;
use smallvec::SmallVec;

use crate::clients::Clients;
use crate::keys::SessionKey;
use crate::state::State;
use crate::state::bridge_id_cache::{Stream, named_cache};
use crate::store::Store;
use crate::store::receipts::{Caches, Receipt};
use crate::turn::{Turn, Unit};

/// The caches for one site. More would keep more ids, so that a busy link displaces those of fewer others.
const CACHES: u32 = 8;
/// How much of a body is part of the id of a message without a name.
const FINGERPRINT: usize = 256;

/// The records that remember the message; none if it has no id. `None`: it is a repetition.
pub(super) fn remember(
    store: &mut Store,
    clients: &Clients,
    caller: SessionKey,
    message: &Message,
    stamp: LinkStamp<'_>,
    turn: &mut Turn<'_>,
) -> Option<Unit> {
    let Some(session) = clients
        .get(caller.connection)
        .and_then(|it| it.sessions.get(&caller.session))
        .filter(|_| !stamp.id.is_empty())
    else {
        return Some(Unit::new());
    };
    let link = crc32c_append(crc32c(stamp.source.as_bytes()), message.address.as_bytes());
    // A site that was restored from a backup gives ids to other messages again, and only a name has an incarnation.
    let start = message
        .body
        .inline()
        .map_or(&[][..], |it| &it[..it.len().min(FINGERPRINT)]);
    let content = [message.timestamp, message.body.len()]
        .iter()
        .fold(crc32c(start), |sum, it| {
            crc32c_append(sum, &it.to_be_bytes())
        });
    let plain: SmallVec<[u8; 16]> = [stamp.id, &link.to_be_bytes(), &content.to_be_bytes()]
        .into_iter()
        .flatten()
        .copied()
        .collect();
    let node = stamp.name.map(|it| it.node.to_string());
    let cache = cache_name(
        node.as_deref().unwrap_or(stamp.node),
        link % CACHES,
        &session.identity,
    );
    let key = stamp
        .name
        .map(|it| key_of(it, address_digest(&message.address), link));
    let receipt = Receipt {
        caches: &Caches::new(cache, message.priority),
        plain: &plain,
        key: key.as_ref().map(|it| &it[..]),
        incarnation: stamp.name.map(|it| it.incarnation),
    };
    store.remember(receipt, turn)
}

/// Stands for the address or FQQN to which a link sends.
pub(crate) fn address_digest(address: &str) -> u32 {
    crc32c(address.as_bytes())
}

/// The caches that have receipts for the named transfers of a node.
pub(crate) fn named_caches(state: &State, node: Uuid, user: &Identity) -> Vec<String> {
    let node = node.to_string();
    let plain = (0..CACHES).map(|index| cache_name(&node, index, user));
    let named = plain.flat_map(|it| (0..=9).map(move |priority| named_cache(&it, priority)));
    named.filter(|it| state.duplicates().len(it) > 0).collect()
}

/// Whether one of the [`named_caches`] shows that a message has arrived at the address with this digest, by whichever link.
pub(crate) fn has_arrived(state: &State, cache: &str, name: TransferName, address: u32) -> bool {
    let key = key_of(name, address, 0);
    let mut ids = state.duplicates().with_prefix(cache, &key[..12]);
    ids.any(|it| it.ends_with(&name.incarnation.to_be_bytes()))
}

fn key_of(name: TransferName, address: u32, link: u32) -> [u8; 16] {
    (u128::from(name.number) << 64 | u128::from(address) << 32 | u128::from(link)).to_be_bytes()
}

fn cache_name(node: &str, index: u32, user: &Identity) -> Arc<str> {
    let mut name = SmallVec::from_slice(&[b'a' + index as u8, b'@']);
    name.extend_from_slice(node.as_bytes());
    Stream::Other([0; 16], name).cache_name(user)
}
