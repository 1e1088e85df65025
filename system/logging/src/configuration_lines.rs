// SPDX-License-Identifier: Apache-2.0
//! The log lines about the changes that management makes to the configuration.

use hind_engine::notice::configuration::ConfigurationEvent;

use super::catalogue::configuration::{CHANGE_SAVED, EDIT_HIDDEN, USER_CHANGED, USER_NOT_COPIED};
use super::line::Line;

pub(super) fn line(event: ConfigurationEvent) -> Line {
    match event {
        ConfigurationEvent::Saved { caller, kind, name, is_dropped, details } => {
            let verb = if is_dropped { "dropped the saved" } else { "saved the" };
            let colon = if details.is_empty() { "" } else { ": " };
            CHANGE_SAVED.line(format!("User {caller} has {verb} {kind} {name}{colon}{details}"))
        }
        ConfigurationEvent::Hidden { kind, name, details } => EDIT_HIDDEN.line(format!(
            "The {kind} {name} was saved at run time and wins over broker.xml: {details}. To apply the file, drop the saved \
             match with `hind config drop`"
        )),
        ConfigurationEvent::MoreHidden(count) => EDIT_HIDDEN.line(format!("{count} further saved matches win over broker.xml; `hind config diff` lists them")),
        ConfigurationEvent::User { caller, verb, name, is_paired: false } => USER_CHANGED.line(format!("User {caller} has {verb} the user {name}")),
        ConfigurationEvent::User { caller, verb, name, is_paired: true } => USER_NOT_COPIED.line(format!(
            "User {caller} has {verb} the user {name} on this broker only. After a failover, the files of the other broker \
             apply; make the same change there with `hind user`"
        )),
    }
}
