// SPDX-License-Identifier: Apache-2.0
//! The resource `address.NAME`: Artemis's `AddressControl`.

mod attributes;
mod control;

use hind_model::id::AddressId;

use super::operation::{Arguments, Call, Operation, Outcome, Type};

pub(super) use attributes::ATTRIBUTES;

/// The operation tables of an address.
pub(super) const OPERATIONS: &[&[Operation<AddressId>]] = &[control::OPERATIONS];

const fn operation(
    name: &'static str,
    takes: &'static [Type],
    does: fn(&mut Call<'_, '_>, AddressId, Arguments<'_>) -> Outcome,
) -> Operation<AddressId> {
    Operation { name, takes, does }
}
