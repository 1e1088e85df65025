// SPDX-License-Identifier: Apache-2.0
//! Reading and deleting histories. [`paging::history`](crate::paging::history) appends to them.

pub(crate) mod cursor;
pub(crate) mod lag;
pub(crate) mod names;
pub(crate) mod offsets;
pub(crate) mod retention;
pub(crate) mod sessions;
pub(crate) mod streams;
