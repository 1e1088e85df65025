// SPDX-License-Identifier: Apache-2.0
//! Converts between OpenWire's id of an XA branch and the engine's.

use bytes::Bytes;
use hind_model::id::Xid;

use crate::codec::XaTransactionId;

pub(crate) fn to_xid(id: &XaTransactionId) -> Xid {
    let bytes =
        |part: &Option<Vec<u8>>| Bytes::copy_from_slice(part.as_deref().unwrap_or_default());
    Xid {
        format: id.format_id,
        global: bytes(&id.global_transaction_id),
        branch: bytes(&id.branch_qualifier),
    }
}

pub(crate) fn from_xid(xid: &Xid) -> XaTransactionId {
    XaTransactionId {
        format_id: xid.format,
        global_transaction_id: Some(xid.global.to_vec()),
        branch_qualifier: Some(xid.branch.to_vec()),
    }
}
