// SPDX-License-Identifier: Apache-2.0
//! The log lines about the connections to other sites, and their links.

use hind_engine::notice::site::SiteEvent;

use super::catalogue::bridges;
use super::line::Line;

/// The line for an event.
pub(super) fn line(event: SiteEvent) -> Line {
    match event {
        SiteEvent::Connection(connection, event) => {
            super::bridge_lines::line(&connection.name, event)
        }
        other => bridges::CONNECTION_FAILED.line(format!("{other:?}")),
    }
}
