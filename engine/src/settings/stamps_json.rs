// SPDX-License-Identifier: Apache-2.0
//! The stamps of address settings as JSON. Artemis does not have them, so they follow its members.

use hind_model::address::stamps::{Stamp, Stamps};
use hind_model::json::Json;

use crate::failure::Failure;

/// The object `settings` with these stamps added under `name`: [`Stamp::member`] or [`Stamp::element`].
pub(crate) fn added_to(
    mut settings: Json,
    stamps: impl IntoIterator<Item = (Stamp, bool)>,
    name: fn(Stamp) -> &'static str,
) -> Json {
    if let Json::Object(members) = &mut settings {
        let stamps = stamps.into_iter();
        members.extend(stamps.map(|(stamp, is_on)| (name(stamp).to_owned(), is_on.into())));
    }
    settings
}

/// The stamp that a member of the JSON of `addAddressSettings` sets.
pub(super) fn named(member: &str) -> Option<Stamp> {
    Stamp::ALL.into_iter().find(|it| it.member() == member)
}

/// Reads the stamps among named values; `null` leaves a stamp unset.
///
/// # Errors
/// The value of a stamp is not a boolean.
pub(crate) fn read(members: &[(String, Json)]) -> Result<Stamps, Failure> {
    let mut stamps = Stamps::default();
    for (name, value) in members.iter().filter(|(_, value)| *value != Json::Null) {
        let Some(stamp) = named(name) else { continue };
        let invalid = || {
            Failure::new(format!(
                "Invalid address settings: {name} cannot be {value}"
            ))
        };
        stamps.set(stamp, value.as_flag().ok_or_else(invalid)?);
    }
    Ok(stamps)
}

/// The text that the journal stores.
pub(crate) fn stored(stamps: Stamps) -> String {
    added_to(Json::Object(Vec::new()), stamps.written(), Stamp::member).to_string()
}

/// The inverse of [`stored`].
pub(crate) fn from_stored(text: &str) -> Option<Stamps> {
    match Json::parse(text) {
        Ok(Json::Object(members)) => read(&members).ok(),
        _ => None,
    }
}
