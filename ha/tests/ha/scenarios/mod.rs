// SPDX-License-Identifier: Apache-2.0
//! Whole nodes in pairs, sets, shared stores and clusters: situation → outcome.

mod backup_deletion;
mod backup_lag;
mod backup_size;
mod damage;
mod histories;
mod levels;
mod membership;
mod merge;
mod merge_cut;
mod merge_resources;
mod min_in_sync;
mod pair_files;
mod pairs;
mod sets;
mod shared_store;
mod slow_line;
mod unavailable_files;
