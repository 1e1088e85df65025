// SPDX-License-Identifier: Apache-2.0
//! The resource `address.NAME`: Artemis's `AddressControl`.

mod attributes;
mod control;

use hind_model::id::AddressId;

use super::handler::Handler;

pub(super) use attributes::ATTRIBUTES;

/// The operation tables of an address.
pub(super) const OPERATIONS: &[&[Handler<AddressId>]] =
    &[control::OPERATIONS, super::history::OF_ADDRESS];
