// SPDX-License-Identifier: Apache-2.0
//! Local and XA transactions.

mod golden_parts;
mod keep_on_rollback;
mod large_branches;
mod local;
pub(crate) mod xa;
