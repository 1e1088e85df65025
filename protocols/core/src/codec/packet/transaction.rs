// SPDX-License-Identifier: Apache-2.0
//! Packets of local and XA transactions.

use crate::codec::Xid;
use crate::codec::field::{Since, body};

body! {
    /// Commits the session's local transaction.
    Commit {
        /// The correlation id for the response; missing if the client does not wait for one.
        correlation: Since<132, i64>,
    }

    /// Rolls back the session's local transaction.
    Rollback {
        /// The message that the application is processing counts as a delivery attempt, although it is not acknowledged.
        consider_last_message_as_delivered: bool,
    }

    /// Ends the work on a branch.
    XaEnd {
        /// The branch.
        xid: Xid,
        /// The branch can only be rolled back.
        failed: bool,
    }

    /// Commits a branch.
    XaCommit {
        /// The branch.
        xid: Xid,
        /// The branch is committed without being prepared.
        one_phase: bool,
    }

    /// The response to an XA request.
    XaResponse {
        /// The request has failed.
        error: bool,
        /// The XA return code; see [`xa`].
        code: i32,
        /// The error text.
        message: Option<String>,
        /// Not sent by Artemis.
        correlation: Since<130, i64>,
    }

    /// The transaction timeout of a session, as set or as queried.
    XaTimeout {
        /// In seconds.
        seconds: i32,
    }

    /// The response to setting the transaction timeout.
    XaSetTimeoutResponse {
        /// The timeout was set.
        ok: bool,
    }
}

/// The XA return codes.
pub mod xa {
    /// Success.
    pub const OK: i32 = 0;
    /// Nothing was done in the branch, so nothing needs to be committed.
    pub const READ_ONLY: i32 = 3;
    /// The branch was committed heuristically.
    pub const HEURISTIC_COMMIT: i32 = 7;
    /// The branch was rolled back heuristically.
    pub const HEURISTIC_ROLLBACK: i32 = 6;
    /// The resource manager failed.
    pub const RESOURCE_MANAGER_ERROR: i32 = -3;
    /// The resource manager cannot handle the request now.
    pub(crate) const RESOURCE_MANAGER_UNAVAILABLE: i32 = -7;
    /// No such branch.
    pub const NOT_A_BRANCH: i32 = -4;
    /// The arguments are invalid.
    pub const INVALID: i32 = -5;
    /// The request is not valid in the branch's state.
    pub const PROTOCOL: i32 = -6;
    /// A branch with that XID already exists.
    pub const DUPLICATE: i32 = -8;
    /// It can only be rolled back.
    pub const ROLLED_BACK: i32 = 100;
}
