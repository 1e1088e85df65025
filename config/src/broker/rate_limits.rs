// SPDX-License-Identifier: Apache-2.0
//! Hind's limits on rates: those in `<resource-limit-settings>`, `<role-limit-settings>` and `login-throttling-…`.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use hind_model::security::rates::{RateSetting, RateSettings};

use crate::error::Findings;
use crate::xml::Element;
use crate::xml::reader::Reader;

const MESSAGES: &str = "max-messages-per-second";
const BYTES: &str = "max-bytes-per-second";
const LOGIN_THROTTLING: &str = "login-throttling-enabled";
const STRICT_THROTTLING: &str = "login-throttling-strict";

pub(crate) fn read(core: &Element, findings: &mut Findings) -> RateSettings {
    RateSettings {
        users: settings(
            core,
            "resource-limit-settings",
            "resource-limit-setting",
            findings,
        ),
        roles: settings(core, "role-limit-settings", "role-limit-setting", findings),
        is_login_throttle_off: !Reader::new(Some(core), "", findings).bool(LOGIN_THROTTLING, true),
    }
}

pub(crate) fn is_throttle_strict(core: &Element, findings: &mut Findings) -> bool {
    Reader::new(Some(core), "", findings).bool(STRICT_THROTTLING, false)
}

/// Whether an effective name is that of one of these settings, which all apply without a restart.
pub(crate) fn includes(name: &str) -> bool {
    matches!(
        name.rsplit('/').next(),
        Some(MESSAGES | BYTES | LOGIN_THROTTLING | STRICT_THROTTLING)
    )
}

/// The settings by name. Of two for the same name the last one counts.
fn settings(
    core: &Element,
    all: &str,
    one: &str,
    findings: &mut Findings,
) -> BTreeMap<String, RateSetting> {
    let mut settings = BTreeMap::new();
    for element in core.all(all).flat_map(|it| it.all(one)) {
        let Some(name) = element.attribute("match") else {
            continue;
        };
        let prefix = format!("{all}[{}]/", name.value);
        let mut reader = Reader::new(Some(element), &prefix, findings);
        let setting = RateSetting {
            messages: reader.given(MESSAGES, |it, name| {
                it.limit(name, None).and_then(NonZeroU64::new)
            }),
            bytes: reader.given(BYTES, |it, name| {
                it.byte_limit(name, None).and_then(NonZeroU64::new)
            }),
        };
        settings.insert(name.value.clone(), setting);
    }
    settings
}
