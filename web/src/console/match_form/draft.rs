// SPDX-License-Identifier: Apache-2.0
//! The user's edits on top of the current values of a match.
//!
//! The broker replaces a match as a whole. A form therefore carries the texts that it was opened with, and a field that the user
//! has not edited takes the broker's current value, never the form's.

use hind_model::json::Json;
use hind_model::management::Fault;

use crate::console::context::invalid;
use crate::console::parameters::Parameters;
use crate::console::record::Record;
use crate::console::text;

/// The address settings that a form shows even if the match does not set them.
const COMMON: [&str; 9] = [
    "address-full-policy",
    "auto-create-queues",
    "auto-delete-queues",
    "dead-letter-address",
    "expiry-address",
    "expiry-delay",
    "max-delivery-attempts",
    "max-size-bytes",
    "redelivery-delay",
];
/// The bytes of an edited field.
const TEXT_MAX: usize = 4_096;
/// A line for each field: its name, a colon, and what it means.
const HELP: &str = include_str!("help.txt");
const EMPTY_TEXT: &str = "\"\"";

#[derive(Debug)]
pub struct Draft {
    /// The broker's description of the match.
    pub described: Record,
    pub settings: Vec<Setting>,
    pub is_removal: bool,
    /// The match has changed since the posted page was made.
    pub is_stale: bool,
}

/// An address setting or a permission.
#[derive(Debug)]
pub struct Setting {
    pub name: String,
    /// The content of its field.
    pub text: String,
    /// Its text in the broker when the posted page was made.
    pub was: String,
    pub choices: Vec<String>,
    /// Its name in the operation's JSON.
    member: String,
    /// `null` if the match does not set it.
    current: Json,
    /// What applies at present. It also gives the type.
    effective: Json,
}

impl Draft {
    fn new(described: Record) -> Self {
        let setting = |field: &Record| {
            let name = field.text("name");
            let current = Json::from(
                described
                    .0
                    .get("values")
                    .and_then(|it| it.get(&name))
                    .cloned(),
            );
            let effective = Json::from(field.0.get("effective").cloned());
            Setting {
                name,
                text: to_text(&current),
                was: to_text(&current),
                choices: match effective {
                    Json::Flag(_) => vec!["true".to_owned(), "false".to_owned()],
                    _ => field.words("choices"),
                },
                member: field.text("member"),
                current,
                effective,
            }
        };
        let mut settings = Vec::from_iter(described.list("fields").iter().map(setting));
        if !settings.iter().any(Setting::is_permission) {
            settings.sort_by(|one, other| one.name.cmp(&other.name));
        }
        Self {
            described,
            settings,
            is_removal: false,
            is_stale: false,
        }
    }

    /// Without edits. Permissions do not merge, so a new match starts with those that it replaces.
    pub fn opened(described: Record) -> Self {
        let mut draft = Self::new(described);
        for setting in &mut draft.settings {
            if setting.is_permission() && setting.current == Json::Null {
                setting.text = to_text(&setting.effective);
            }
        }
        draft
    }

    pub fn posted(described: Record, posted: &Parameters) -> Self {
        let mut draft = Self::new(described);
        draft.is_removal = !posted.get("remove").is_empty();
        draft.is_stale = posted.get("revision") != draft.revision();
        for setting in &mut draft.settings {
            posted
                .get(&format!("was.{}", setting.name))
                .clone_into(&mut setting.was);
            let entered = posted.get(&setting.name);
            // A browser removes the line breaks from a field.
            let is_untouched =
                entered == setting.was || entered == setting.was.replace(['\r', '\n'], "");
            if !draft.is_removal && !is_untouched {
                entered.trim().clone_into(&mut setting.text);
            }
        }
        draft
    }

    pub fn revision(&self) -> String {
        self.described.text("revision")
    }

    /// Whether management has set the match.
    pub fn is_stored(&self) -> bool {
        self.described.flag("stored")
    }

    /// Whether broker.xml has the match.
    pub fn is_configured(&self) -> bool {
        matches!(self.described.0.get("configured"), Some(Json::Object(_)))
    }

    /// The current state of the match, for the next [`Draft::posted`].
    pub fn baseline(&self) -> Parameters {
        let revision = Parameters::default().with("revision", &self.revision());
        self.settings.iter().fold(revision, |all, it| {
            all.with(&format!("was.{}", it.name), &it.current_text())
        })
    }

    /// The same with the fields.
    pub fn parameters(&self) -> Parameters {
        self.settings
            .iter()
            .fold(self.baseline(), |all, it| all.with(&it.name, &it.text))
    }

    /// The parameter of `addAddressSettings` or `addSecuritySettings`.
    pub fn to_json(&self) -> Result<Json, Fault> {
        let set = self.settings.iter().filter(|it| !it.text.is_empty());
        let members: Result<_, Fault> =
            set.map(|it| Ok((it.member.clone(), it.value()?))).collect();
        members.map(Json::Object)
    }
}

impl Setting {
    fn is_permission(&self) -> bool {
        matches!(self.effective, Json::List(_))
    }

    fn is_size(&self) -> bool {
        self.name.contains("-bytes")
            || matches!(
                &*self.name,
                "default-consumer-window-size" | "management-message-attribute-size-limit"
            )
    }

    pub fn help(&self) -> &'static str {
        let found = HELP
            .lines()
            .find_map(|it| it.strip_prefix(&*self.name)?.strip_prefix(": "));
        found.unwrap_or_default()
    }

    pub fn is_prominent(&self) -> bool {
        self.is_permission()
            || !self.text.is_empty()
            || self.current != Json::Null
            || COMMON.contains(&&*self.name)
    }

    pub fn is_chosen(&self, choice: &str) -> bool {
        self.text == choice
    }

    pub fn current_text(&self) -> String {
        to_text(&self.current)
    }

    /// What an empty field means.
    pub fn placeholder(&self) -> String {
        match self.effective.to_word() {
            _ if self.is_permission() => "no role".to_owned(),
            inherited if inherited.is_empty() || self.current != Json::Null => "not set".to_owned(),
            inherited => format!("not set ({})", text::line(&inherited, 40)),
        }
    }

    fn value(&self) -> Result<Json, Fault> {
        let (name, text) = (&self.name, self.text.as_str());
        let expected = match (&self.effective, Json::parse(text)) {
            _ if text == self.current_text() => return Ok(self.current.clone()),
            _ if text.len() > TEXT_MAX => &format!("at most {TEXT_MAX} bytes"),
            _ if self.is_size() => match hind_config::parse_bytes(text) {
                Some(bytes) => return Ok(bytes.into()),
                None => "a whole number of bytes, or a size such as 512K, 10M or 2G",
            },
            (Json::Flag(_), Ok(value @ Json::Flag(_)))
            | (Json::Number(_) | Json::Fraction(_), Ok(value @ Json::Number(_)))
            | (Json::Fraction(_), Ok(value @ Json::Fraction(_)))
            | (Json::List(_), Ok(value @ Json::List(_))) => return Ok(value),
            (Json::Flag(_), _) => "true or false",
            (Json::Number(_), _) => "a whole number without a unit",
            (Json::Fraction(_), _) => "a number such as 1.5",
            (Json::List(_), _) if text.starts_with('[') => r#"a list such as ["one", "other"]"#,
            (Json::List(_), _) => {
                let roles = text.split(',').map(str::trim).filter(|it| !it.is_empty());
                return Ok(Vec::from_iter(roles).into());
            }
            _ => return Ok(if text == EMPTY_TEXT { "" } else { text }.into()),
        };
        Err(invalid(format!(
            "{name} cannot be {}. Enter {expected}.",
            text::line(text, 40)
        )))
    }
}

/// A value as its field has it. Roles that commas cannot separate, such as LDAP's names, are written in JSON.
pub fn to_text(value: &Json) -> String {
    let is_plain = |role: &str| {
        !role.is_empty() && role == role.trim() && !role.contains([',', '[', '\r', '\n'])
    };
    match value {
        Json::Text(text) if text.is_empty() => EMPTY_TEXT.to_owned(),
        Json::List(roles) if roles.iter().filter_map(Json::as_text).all(is_plain) => {
            Vec::from_iter(roles.iter().map(Json::to_word)).join(", ")
        }
        _ => value.to_word(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn saved(values: &str, form: &str) -> String {
        let described = format!(
            r#"{{"values":{values},"fields":[{{"name":"n","member":"N","effective":1}},{{"name":"t","member":"T","effective":""}},
                {{"name":"r","member":"R","effective":[]}}]}}"#
        );
        let draft = Draft::posted(
            Record(Json::parse(&described).expect("JSON")),
            &Parameters::parse(form.as_bytes()),
        );
        draft
            .to_json()
            .map_or_else(|fault| fault.message, |it| it.to_string())
    }

    #[test]
    fn only_edited_fields_replace_the_current_values() {
        for (values, form, expected) in [
            (
                r#"{"t":"","r":["a,b"]}"#,
                "n=2",
                r#"{"N":2,"T":"","R":["a,b"]}"#,
            ),
            (r#"{"n":7}"#, "was.n=1&n=1&t=5", r#"{"N":7,"T":"5"}"#),
            (r#"{"n":7}"#, "was.n=7&n=&r=a,+b,", r#"{"R":["a","b"]}"#),
            (r#"{"t":" a\nb"}"#, "was.t=+a%0Ab&t=+ab", r#"{"T":" a\nb"}"#),
            ("null", r#"t=""&r=["a,b"]"#, r#"{"T":"","R":["a,b"]}"#),
            (
                "null",
                "n=1.5",
                "n cannot be 1.5. Enter a whole number without a unit.",
            ),
        ] {
            assert_eq!(saved(values, form), expected, "{form}");
        }
    }
}
