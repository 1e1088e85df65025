// SPDX-License-Identifier: Apache-2.0
//! Messages in an XML file, in the format that Artemis exports and imports.
//!
//! A small text stands as it is, and any other body in Base64 (its URL-safe alphabet). A large body is written in parts.

mod body;
mod export;
mod import;

pub use export::{Export, attribute, is_xml_character, typed};
pub use import::{Import, Item, StoredMessage};

/// What stands for a property that is there without a value.
pub const NULL: &str = "_AMQ_NULL";
