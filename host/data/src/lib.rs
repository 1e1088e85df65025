// SPDX-License-Identifier: Apache-2.0
//! The data of a stopped broker: the import from Artemis, recovery, and the data tools. Also the archives of a running one.
#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod archive;
pub mod import;
pub mod recovery;
pub mod stored;
