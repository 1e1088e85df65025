// SPDX-License-Identifier: Apache-2.0
//! The error type of commands.

pub use hind_instance::failure::{Failure, Outcome};

use crate::client;

impl From<client::Error> for Failure {
    fn from(error: client::Error) -> Self {
        Self::new(error.to_string())
    }
}
