// SPDX-License-Identifier: Apache-2.0
//! The ids of XA branches.

use bytes::Bytes;
use hind_model::id::*;

/// What a session calls the branch that it is at work on.
pub(crate) const WORK: TransactionId = TransactionId(70);
pub(crate) const IN: Option<TransactionId> = Some(WORK);

pub(crate) fn xid(name: &'static str) -> Xid {
    Xid {
        format: 7,
        global: Bytes::from_static(name.as_bytes()),
        branch: Bytes::from_static(b"b"),
    }
}
