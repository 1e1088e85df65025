// SPDX-License-Identifier: Apache-2.0
//! The configuration of the log.

pub mod log4j2;
