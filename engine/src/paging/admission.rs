// SPDX-License-Identifier: Apache-2.0
//! Applies an address's full policy together with its page limit and the broker's memory limit.

use hind_model::id::AddressId;

use super::PageStore;
use crate::address::full_policy::Admission;
use crate::address::registry::Address;
use crate::context::Context;

/// What the address's policy would do with a message now.
pub(crate) fn admission_of(cx: &Context, pages: &PageStore, address: &Address) -> Admission {
    address.admission(
        pages.page_limit_policy(&cx.state, address.record.id),
        || cx.is_globally_full(),
    )
}

/// Whether the address would drop a message now.
pub(crate) fn drops(cx: &Context, pages: &PageStore, id: AddressId) -> bool {
    let address = cx.state.addresses.get(id);
    address.is_some_and(|address| admission_of(cx, pages, address) == Admission::Drop)
}
