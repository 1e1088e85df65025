// SPDX-License-Identifier: Apache-2.0
//! The limits of one HTTP request to Jolokia.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use super::error::Error;

/// Requests in a bulk.
pub(super) const BULK_MAX: usize = 10_000;
/// Levels of arrays and objects in a request.
pub(super) const NESTING_MAX: usize = 16;
/// Bytes of an ObjectName, an inner path, or the name of a member.
pub(super) const NAME_BYTES_MAX: usize = 4096;
/// Attributes that one read names.
pub(super) const ATTRIBUTES_MAX: usize = 256;
const ANSWER_BYTES_MAX: usize = 128 << 20;
/// Bytes of the large answers that are being built or sent, for all clients together.
const SHARED_BYTES_MAX: usize = 256 << 20;
/// A smaller answer is never refused because of other requests.
const LARGE_BYTES: usize = 1 << 20;
const MBEANS_MAX: usize = 2_000_000;

/// What an HTTP request has used, for all the requests of a bulk together.
#[derive(Debug)]
pub(super) struct Budget {
    /// Bytes of answers.
    pub bytes: usize,
    /// MBeans that were compared with a pattern.
    pub mbeans: usize,
    /// A limit of the broker has cut the result of the current call short.
    pub is_truncated: bool,
    shared: Arc<AtomicUsize>,
    /// This request's part of `shared`.
    reserved: usize,
    /// The request has found the shared limit reached. It stays refused, because its answer has gaps from then on.
    is_refused: bool,
}

impl Budget {
    /// `shared` counts the bytes of all large answers.
    pub fn new(shared: Arc<AtomicUsize>) -> Self {
        Self {
            bytes: 0,
            mbeans: 0,
            is_truncated: false,
            shared,
            reserved: 0,
            is_refused: false,
        }
    }

    /// Fails once a limit has been passed.
    pub fn check(&mut self) -> Result<(), Error> {
        if self.bytes > self.reserved + LARGE_BYTES {
            let more = self.bytes - self.reserved;
            self.reserved = self.bytes;
            self.is_refused |=
                self.shared.fetch_add(more, Ordering::Relaxed) + more > SHARED_BYTES_MAX;
        }
        let problem = if self.bytes > ANSWER_BYTES_MAX {
            format!("The answer exceeds {ANSWER_BYTES_MAX} bytes")
        } else if self.mbeans > MBEANS_MAX {
            format!("The patterns were compared with more than {MBEANS_MAX} MBeans")
        } else if self.is_refused {
            return Err(Error::http(
                429,
                "Too many large answers are in progress; try again later",
            ));
        } else {
            return Ok(());
        };
        Err(Error::http(
            413,
            format!("{problem}; ask for fewer MBeans or attributes"),
        ))
    }

    /// A body that keeps its part of the shared limit until it has been sent.
    pub fn into_body(self, text: String) -> Bytes {
        struct Body {
            text: String,
            _budget: Budget,
        }

        impl AsRef<[u8]> for Body {
            fn as_ref(&self) -> &[u8] {
                self.text.as_bytes()
            }
        }

        Bytes::from_owner(Body {
            text,
            _budget: self,
        })
    }
}

impl Drop for Budget {
    fn drop(&mut self) {
        self.shared.fetch_sub(self.reserved, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsent_large_answers_refuse_further_large_ones_only() {
        let shared = Arc::default();
        let answer = |bytes| {
            let mut budget = Budget::new(Arc::clone(&shared));
            budget.bytes = bytes;
            let outcome = budget.check().map_err(|error| error.status);
            outcome.map(|()| budget.into_body("{}".to_owned()))
        };
        assert_eq!(answer(ANSWER_BYTES_MAX + 1), Err(413));
        let unsent = [answer(ANSWER_BYTES_MAX), answer(ANSWER_BYTES_MAX)];
        assert_eq!(answer(LARGE_BYTES + 1), Err(429));
        assert!(answer(LARGE_BYTES).is_ok());
        drop(unsent);
        assert!(answer(ANSWER_BYTES_MAX).is_ok());
    }
}
