// SPDX-License-Identifier: Apache-2.0
//! The values of the Core protocol: strings, tagged values and typed properties.
//!
//! They occur in Core packets, in the stored bodies of map and stream messages, and, with UTF-8 text, in the stored
//! [properties](crate::message::Properties) of every message. All numbers are big-endian.

mod cursor;
mod properties;
mod tagged;
mod text;

pub use cursor::{Cursor, DecodeError};
pub use properties::{Properties, PropertiesBuilder, put_properties};
pub use tagged::{Value, put_block, skip_value};
pub use text::{SimpleString, Utf16, put_java, put_simple, read_java};
