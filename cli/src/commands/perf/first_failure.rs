// SPDX-License-Identifier: Apache-2.0
//! What several threads find wrong, of which only the first is told.

use crate::client::Error;
use std::sync::{Mutex, PoisonError};

/// The first thing that went wrong, if anything has.
#[derive(Debug, Default)]
pub struct FirstFailure(Mutex<Option<Error>>);

impl FirstFailure {
    /// Something went wrong.
    pub fn note(&self, error: Error) {
        let mut first = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        first.get_or_insert(error);
    }

    /// What it was.
    pub fn get(&self) -> Option<Error> {
        let first = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        first.clone()
    }
}
