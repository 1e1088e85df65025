// SPDX-License-Identifier: Apache-2.0
//! An address: routing types, queues bound to it, and the settings that rule it.

pub mod disk_budget;
pub(crate) mod disk_full;
pub mod divert;
pub mod full_policy;
pub mod ledger;
pub mod lifecycle;
pub(crate) mod origins;
pub mod page;
mod page_limit;
pub mod pages;
pub mod paging;
pub mod registry;
pub mod resource;
pub(crate) mod retroactive;
mod undeploy;

#[doc(hidden)]
pub use crate::compat::address::*;
