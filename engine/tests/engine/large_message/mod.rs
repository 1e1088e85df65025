// SPDX-License-Identifier: Apache-2.0
//! Bodies in files of their own.

pub(crate) mod bodies;
mod downloads;
mod limits;
