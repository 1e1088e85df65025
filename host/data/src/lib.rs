// SPDX-License-Identifier: Apache-2.0
//! The data of a stopped broker: the import from Artemis, recovery, and the data tools.
#![forbid(unsafe_code)]

pub mod import;
pub mod recovery;
pub mod stored;
