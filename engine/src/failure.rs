// SPDX-License-Identifier: Apache-2.0
//! Why a management operation has failed.

use hind_model::event::Refusal;

/// Why something was not done, as the client is told; `None`: no reason is given.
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
