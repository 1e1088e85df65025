// SPDX-License-Identifier: Apache-2.0
//! An ordered map and an ordered set that are quick to compile.
//!
//! The standard library's B-tree generates about 8,000 lines of LLVM IR for each pair of key and value types, and the engine
//! has some 150 such pairs. These types generate a fraction of that. Their methods behave as those of the same names on
//! `BTreeMap` and `BTreeSet`.

mod entry;
mod iter;
mod map;
mod set;
#[cfg(test)]
mod tests;

pub use entry::{Entry, OccupiedEntry, VacantEntry};
pub use iter::{IntoIter, Iter, IterMut, Keys, Values};
pub use map::OrderedMap;
pub use set::OrderedSet;
