// SPDX-License-Identifier: Apache-2.0
//! Recognises a message that a link from another site brings again, by its [`LinkStamp`].
//!
//! The ids are in [caches like those of bridges](crate::state::bridge_id_cache): a few for each site and user.

use std::sync::Arc;

use bytes::Bytes;
use crc32c::{crc32c, crc32c_append};
use hind_model::message::Message;
use hind_model::site::LinkStamp;
use smallvec::SmallVec;

use super::bridge_id::add_to_cache;
use crate::clients::Clients;
use crate::keys::SessionKey;
use crate::state::bridge_id_cache::Stream;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The caches for one site. More would keep more ids, so that a busy link displaces those of fewer others.
const CACHES: u32 = 8;
/// How much of a body is part of its id.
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
    // A site that was restored from a backup gives ids to other messages again.
    let start = message
        .body
        .inline()
        .map_or(&[][..], |it| &it[..it.len().min(FINGERPRINT)]);
    let content = [message.timestamp, message.body.len()]
        .iter()
        .fold(crc32c(start), |sum, it| {
            crc32c_append(sum, &it.to_be_bytes())
        });
    let id = Bytes::from([stamp.id, &link.to_be_bytes(), &content.to_be_bytes()].concat());
    let mut name = SmallVec::from_slice(&[b'a' + (link % CACHES) as u8, b'@']);
    name.extend_from_slice(stamp.node.as_bytes());
    let cache: Arc<str> = Stream::Other([0; 16], name).cache_name(&session.identity);
    add_to_cache(store, cache, id, turn)
}
