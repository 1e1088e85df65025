// SPDX-License-Identifier: Apache-2.0
//! An address: routing types, queues bound to it, and the settings that rule it.

pub mod divert;
pub mod full_policy;
pub mod ledger;
pub(crate) mod origins;
pub mod page;
pub mod pages;
pub mod paging;
pub mod registry;
pub mod wildcard;

#[doc(hidden)]
pub use crate::compat::address::*;
