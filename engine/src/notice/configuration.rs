// SPDX-License-Identifier: Apache-2.0
//! Events about the changes that management makes to the configuration. They contain no secrets.

use std::sync::Arc;

use super::Notice;

/// In each event, `kind` is an element of broker.xml, and `caller` a user with its address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConfigurationEvent {
    /// A change was saved, or a saved change was dropped.
    Saved {
        caller: String,
        kind: &'static str,
        name: Arc<str>,
        is_dropped: bool,
        details: String,
    },
    /// A saved match keeps values of the files from taking effect.
    Hidden {
        kind: &'static str,
        name: Arc<str>,
        details: String,
    },
    /// So do this many further matches.
    MoreHidden(usize),
    /// The users file or the roles file has changed. `verb` is in the past tense.
    User {
        caller: String,
        verb: &'static str,
        name: Arc<str>,
        is_paired: bool,
    },
}

impl From<ConfigurationEvent> for Notice {
    fn from(event: ConfigurationEvent) -> Self {
        Self::Configuration(Box::new(event))
    }
}
