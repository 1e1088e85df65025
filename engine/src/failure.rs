// SPDX-License-Identifier: Apache-2.0
//! The failure of a management operation.

use hind_model::event::Refusal;

/// The reason for a failed operation, as it is sent to the client. The broker always gives one; `None` would be sent as `null`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Failure(pub Option<String>);

impl Failure {
    /// A failure with a reason.
    pub fn new(why: impl Into<String>) -> Self {
        Self(Some(why.into()))
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::new(refusal.to_string())
    }
}
