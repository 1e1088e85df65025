// SPDX-License-Identifier: Apache-2.0
//! The appenders of the log, and the lines that the broker writes to them.

pub mod escape;
pub(crate) mod integrity_lines;
pub mod limit_lines;
pub mod lines;
pub mod log;
pub(crate) mod network_check_lines;
pub mod pair_lines;
pub mod quota;
