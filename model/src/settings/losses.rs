// SPDX-License-Identifier: Apache-2.0
//! The address settings that discard messages. `check config --production` and the console's preview both report them.

use crate::address::name::split_fqqn;
use crate::address::settings::{
    AddressFullPolicy, AddressSettings, DiskFullPolicy, PageFullPolicy,
};

/// The rule about messages that exceed `max-delivery-attempts`.
pub const NO_DEAD_LETTER: &str = "no-dead-letter";
/// The rule about full addresses and expired messages.
pub const DROPS_MESSAGES: &str = "drops-messages";

/// One way in which an address discards messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The name that `--except` takes.
    pub rule: &'static str,
    /// Condition, consequence and remedy. It continues a sentence that begins with the address.
    pub text: String,
}

/// The losses under the merged settings of an address. `is_bound` says whether another address has a queue or a divert.
pub fn losses(settings: &AddressSettings, is_bound: &dyn Fn(&str) -> bool) -> Vec<Loss> {
    let mut found = Vec::new();
    let mut add = |rule, text| found.push(Loss { rule, text });
    let lacks_queue = |name: &str| !is_bound(split_fqqn(name).0);
    if settings.max_delivery_attempts.is_some_and(|max| max > 0) {
        let effect = "so a message is discarded after max-delivery-attempts";
        match settings.dead_letter_address.as_deref() {
            None | Some("") => add(
                NO_DEAD_LETTER,
                format!("has no dead-letter-address, {effect}; set one"),
            ),
            Some(to) if !settings.auto_create_dead_letter_resources && lacks_queue(to) => add(
                NO_DEAD_LETTER,
                format!(
                    "has the dead-letter address {to}, which has no queue, {effect}; declare one, or set auto-create-dead-letter-resources"
                ),
            ),
            Some(_) => {}
        }
    }
    // Without an expiry address, discarding is what the sender has asked for.
    if let Some(to) = settings
        .expiry_address
        .as_deref()
        .filter(|it| !it.is_empty())
        && !settings.auto_create_expiry_resources
        && lacks_queue(to)
    {
        add(
            DROPS_MESSAGES,
            format!(
                "has the expiry address {to}, which has no queue, so expired messages are discarded; declare one, or set auto-create-expiry-resources"
            ),
        );
    }
    for (limit, drops) in [
        (
            "address",
            settings.address_full_policy == AddressFullPolicy::Drop,
        ),
        (
            "page",
            settings.page_full_policy == Some(PageFullPolicy::Drop),
        ),
        (
            "disk",
            settings.disk_full_policy == Some(DiskFullPolicy::Drop),
        ),
    ] {
        if drops {
            add(
                DROPS_MESSAGES,
                format!(
                    "has the {limit}-full-policy DROP, so a message beyond the limit is confirmed and discarded; choose another policy"
                ),
            );
        }
    }
    found
}
