// SPDX-License-Identifier: Apache-2.0
//! The broker's resources as Artemis's MBeans: their names and their members. Jolokia serves them, and access rules select them.

pub mod class;
mod names;
pub mod object_name;
#[cfg(test)]
mod reference_page;

pub use names::Names;
pub(crate) use names::{KINDS, naming_attributes};
