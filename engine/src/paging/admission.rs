// SPDX-License-Identifier: Apache-2.0
//! Applies an address's full policy together with its page limit and the broker's memory limit.

use hind_model::id::AddressId;

use super::PageStore;
use crate::address::full_policy::Admission;
use crate::address::registry::Address;
use crate::store::Store;

/// What the address's policy would do with a message now.
pub(crate) fn admission_of(store: &Store, pages: &PageStore, address: &Address) -> Admission {
    address.admission(
        pages.page_limit_policy(store.state(), address.record.id),
        || store.is_globally_full(),
    )
}

/// Whether the address would drop a message now.
pub(crate) fn drops(store: &Store, pages: &PageStore, id: AddressId) -> bool {
    let address = store.address(id);
    address.is_some_and(|address| admission_of(store, pages, address) == Admission::Drop)
}
