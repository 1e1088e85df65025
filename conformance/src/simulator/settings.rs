// SPDX-License-Identifier: Apache-2.0
//! The settings that all simulated brokers share. Sizes are small, so that a short run reaches every limit.

use hind_model::address::name::WildcardSyntax;
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::settings::Matches;

use super::depth::stomp::FORBIDDEN;

/// The role of every simulated client.
pub const ROLE: &str = "everything";

/// From this size on the body of a message goes to a file of its own.
pub const LARGE_FROM: u64 = 5_000;
/// The `max-size-messages` of an address that is to become full.
pub const FULL_FROM: u64 = 6;
/// Bytes of a journal segment.
pub const SEGMENT: usize = 64 * 1024;

pub(super) fn security() -> Matches<Permissions> {
    let mut everything = Permissions::default();
    for permission in Permission::ALL {
        everything.grant(*permission, ROLE);
    }
    let mut settings = Matches::new(WildcardSyntax::default(), None);
    settings.insert("#", everything).expect("a right pattern");
    settings
        .insert(FORBIDDEN, Permissions::default())
        .expect("a right pattern");
    settings
}
