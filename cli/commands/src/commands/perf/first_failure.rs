// SPDX-License-Identifier: Apache-2.0
//! The first error of several threads.

use crate::client::Error;
use std::sync::{Mutex, PoisonError};

/// The first thing that went wrong, if anything has.
#[derive(Debug, Default)]
pub struct FirstFailure(Mutex<Option<Error>>);

impl FirstFailure {
    /// Records `error` unless there is an earlier one.
    pub fn note(&self, error: Error) {
        let mut first = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        first.get_or_insert(error);
    }

    /// The recorded error.
    pub fn get(&self) -> Option<Error> {
        let first = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        first.clone()
    }
}
