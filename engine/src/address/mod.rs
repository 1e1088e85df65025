// SPDX-License-Identifier: Apache-2.0
//! An address: its routing types, queues, settings, pages and diverts.

pub mod divert;
pub(crate) mod filters;
pub mod full_policy;
#[doc(hidden)]
pub mod histories;
pub(crate) mod history_part;
pub mod ledger;
pub(crate) mod offset_owners;
pub(crate) mod origins;
pub mod page;
pub mod pages;
pub mod paging;
pub mod registry;
pub(crate) mod usage;
pub mod wildcard;

#[doc(hidden)]
pub use crate::compat::address::*;
