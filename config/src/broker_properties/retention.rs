// SPDX-License-Identifier: Apache-2.0
//! `journalRetentionPeriod` and `journalRetentionMaxBytes`, which are attributes of `<journal-retention-directory>` in broker.xml.

use super::place::{PropertyError, Setting};
use crate::value;
use crate::xml::Element;
use crate::xml::check::shown;

const ELEMENT: &str = "journal-retention-directory";

/// Applies the property `name` of `core`, if it is one of the two.
pub(super) fn put(
    core: &mut Element,
    name: &str,
    setting: Setting<'_>,
) -> Option<Result<(), PropertyError>> {
    let is_period = name.eq_ignore_ascii_case("journalRetentionPeriod");
    (is_period || name.eq_ignore_ascii_case("journalRetentionMaxBytes"))
        .then(|| put_limit(core, is_period, setting))
}

fn put_limit(
    core: &mut Element,
    is_period: bool,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    setting.end()?;
    let Some(number) = value::bytes(setting.value) else {
        let problem = format!("{} is not a valid value", shown(setting.value));
        return Err(PropertyError::wrong(problem, "a whole number"));
    };
    // Artemis exports 0 for a limit that is not set.
    let limit = u64::try_from(number).ok().filter(|it| *it > 0);
    if limit.is_none() && core.child(ELEMENT).is_none() {
        return Ok(());
    }
    let (element, position) = (core.make(ELEMENT, setting.position), setting.position);
    match (limit, is_period) {
        (None, true) => element.attributes.retain(|it| it.name != "period"),
        (None, false) => element.attributes.retain(|it| it.name != "storage-limit"),
        (Some(millis), true) => {
            let seconds = millis.div_ceil(1_000).min(i32::MAX.unsigned_abs().into());
            element.set_attribute("period", &seconds.to_string(), position);
            element.set_attribute("unit", "SECONDS", position);
        }
        (Some(bytes), false) => {
            element.set_attribute("storage-limit", &bytes.to_string(), position)
        }
    }
    Ok(())
}
