// SPDX-License-Identifier: Apache-2.0
//! The limits of one HTTP request to Jolokia.

use super::error::Error;

/// Requests in a bulk.
pub(super) const BULK_MAX: usize = 10_000;
/// Levels of arrays and objects in a request.
pub(super) const NESTING_MAX: usize = 16;
/// Bytes of an ObjectName, an inner path, or the name of a member.
pub(super) const NAME_BYTES_MAX: usize = 4096;
/// Attributes that one read names.
pub(super) const ATTRIBUTES_MAX: usize = 256;
const ANSWER_BYTES_MAX: usize = 64 << 20;
const MBEANS_MAX: usize = 2_000_000;

/// What an HTTP request has used, for all the requests of a bulk together.
#[derive(Debug, Default)]
pub(super) struct Budget {
    /// Bytes of answers.
    pub bytes: usize,
    /// MBeans that were compared with a pattern.
    pub mbeans: usize,
}

impl Budget {
    /// Fails once a limit has been passed.
    pub fn check(&self) -> Result<(), Error> {
        let problem = if self.bytes > ANSWER_BYTES_MAX {
            format!("The answer exceeds {ANSWER_BYTES_MAX} bytes")
        } else if self.mbeans > MBEANS_MAX {
            format!("The patterns were compared with more than {MBEANS_MAX} MBeans")
        } else {
            return Ok(());
        };
        Err(Error::http(
            413,
            format!("{problem}; ask for fewer MBeans or attributes"),
        ))
    }
}
