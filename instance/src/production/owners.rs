// SPDX-License-Identifier: Apache-2.0
// SPDX-License-Identifier: Apache-2.0
//! The rule `shared-names`: the settings that keep one user from another's sessions, client ids and queues.
//!
//! They can refuse what permissions grant, so they are required only where the security settings show that users are kept apart.

use hind_config::{Level, Settings};
use hind_model::security::rights::OwnershipPolicy;

use crate::configuration::Remark;

pub(super) const RULE: &str = "shared-names";

pub(super) fn violations(settings: &Settings) -> Vec<Remark> {
    if separates_users(settings) {
        missing(settings)
    } else {
        Vec::new()
    }
}

pub(super) fn recommendations(settings: &Settings) -> Vec<Remark> {
    if separates_users(settings) {
        return Vec::new();
    }
    Vec::from_iter(missing(settings).into_iter().map(|it| Remark {
        level: Level::Info,
        element: RULE.to_owned(),
        text: format!("{RULE}: {} if users do not trust each other", it.text),
        ..it
    }))
}

fn separates_users(settings: &Settings) -> bool {
    settings.node().engine.security.has_personal()
}

fn missing(settings: &Settings) -> Vec<Remark> {
    if !settings.security.enabled {
        return Vec::new();
    }
    let access = &settings.access;
    super::switches(
        settings,
        [
            (
                access.ownership == OwnershipPolicy::Permissions,
                "ownership-policy",
                "is permissions, so a user who may read a topic can read other users' subscriptions; set it to strict",
            ),
            (
                access.client_ids.is_none(),
                "allowed-client-ids",
                "is not set, so a user can take the client id of another; set it to a pattern such as {user}",
            ),
            (
                !access.has_private_temporary_queues,
                "temporary-queues-private",
                "is false, so a user who may read temporary queues can read other users' replies; set it to true",
            ),
        ],
    )
}
