// SPDX-License-Identifier: Apache-2.0
//! The id of an XA transaction branch.

use bytes::Bytes;

use super::field::body;

body! {
    /// Identifies a branch of a distributed transaction. The branch qualifier is encoded before the global id.
    Xid {
        /// The format of the other two fields; −1 is the null XID.
        format_id: i32,
        /// Identifies the branch. XA allows at most 64 bytes; that limit is not checked here.
        branch_qualifier: Bytes,
        /// Identifies the transaction, with the same unchecked limit.
        global_transaction_id: Bytes,
    }
}
