// SPDX-License-Identifier: Apache-2.0
//! Writes run-time changes as sections of broker.xml. A variable stands for each secret.

use hind_model::json::Json;
use hind_model::settings::ADD_HEADERS;

use super::change::{ADDRESS, BRIDGE, CONNECTOR, Change, DIVERT, SECURITY};
use super::values::is_secret;
use crate::management::broker::members;

const SECTIONS: [&str; 5] = [CONNECTOR, SECURITY, ADDRESS, DIVERT, BRIDGE];
/// Management accepts -1 for these address settings, but in broker.xml it is invalid or means something else.
const NEVER_UNLIMITED: [&str; 4] = [
    "id-cache-size",
    "max-redelivery-delay",
    "prefetch-page-bytes",
    "prefetch-page-messages",
];

/// An export in progress.
#[derive(Debug, Default)]
pub(super) struct Export {
    /// The content of each of the [`SECTIONS`].
    sections: [String; 5],
    /// What the operator must do beyond copying the text.
    pub warnings: Vec<String>,
}

impl Export {
    /// Adds a change if it is in force and the files lack it.
    pub fn add(&mut self, change: &Change) {
        let (kind, name) = (change.kind, &change.name);
        match (change.state().0, SECTIONS.iter().position(|it| *it == kind)) {
            ("same" | "ignored", _) => {}
            ("added" | "overrides" | "changed", Some(place)) => {
                Writer {
                    change,
                    out: &mut self.sections[place],
                    warnings: &mut self.warnings,
                }
                .element();
            }
            (state, _) => self.warnings.push(format!(
                "{kind} {name}: it is {state}, which is not exported."
            )),
        }
    }

    /// The sections that have content.
    pub fn text(&self) -> String {
        let used = SECTIONS
            .iter()
            .zip(&self.sections)
            .filter(|it| !it.1.is_empty());
        Vec::from_iter(used.map(|(kind, content)| format!("<{kind}s>\n{content}</{kind}s>\n")))
            .concat()
    }
}

struct Writer<'a> {
    change: &'a Change,
    out: &'a mut String,
    warnings: &'a mut Vec<String>,
}

impl Writer<'_> {
    fn element(&mut self) {
        let change = self.change;
        let (kind, name, values) = (
            change.kind,
            self.escaped(&change.name),
            members(&change.values),
        );
        if kind == CONNECTOR {
            let url = self.url(values);
            return self.line(1, &format!("<{kind} name=\"{name}\">{url}</{kind}>"));
        }
        let key = if matches!(kind, ADDRESS | SECURITY) {
            "match"
        } else {
            "name"
        };
        self.line(1, &format!("<{kind} {key}=\"{name}\">"));
        for (name, value) in values {
            self.child(name, value);
        }
        self.line(1, &format!("</{kind}>"));
    }

    fn child(&mut self, name: &str, value: &Json) {
        match value {
            Json::List(roles) if self.change.kind == SECURITY => self.permission(name, roles),
            Json::List(connectors) => {
                self.line(2, "<static-connectors>");
                for connector in connectors {
                    let connector = self.escaped(&connector.to_word());
                    self.line(3, &format!("<connector-ref>{connector}</connector-ref>"));
                }
                self.line(2, "</static-connectors>");
            }
            Json::Object(headers) => {
                self.line(2, "<transformer>");
                self.line(3, &format!("<class-name>{ADD_HEADERS}</class-name>"));
                for (key, value) in headers {
                    let (key, value) = (self.escaped(key), self.value(key, &value.to_word()));
                    self.line(3, &format!("<property key=\"{key}\" value=\"{value}\"/>"));
                }
                self.line(2, "</transformer>");
            }
            Json::Number(-1) if NEVER_UNLIMITED.contains(&name) => {
                self.warn(&format!(
                    "{name} is left out, because broker.xml cannot set it to -1."
                ));
            }
            value => {
                let text = self.value(name, &value.to_word());
                let element = match name {
                    "filter" => format!("<filter string=\"{text}\"/>"),
                    "discovery-group-ref" => format!("<{name} discovery-group-name=\"{text}\"/>"),
                    _ => format!("<{name}>{text}</{name}>"),
                };
                self.line(2, &element);
            }
        }
    }

    /// broker.xml would read a role with a comma as several, and grant the permission to those.
    fn permission(&mut self, name: &str, roles: &[Json]) {
        let is_plain =
            |role: &&str| !role.contains(',') && !role.contains("${") && role.trim() == *role;
        let (plain, others): (Vec<&str>, Vec<&str>) =
            roles.iter().filter_map(Json::as_text).partition(is_plain);
        if !others.is_empty() {
            self.warn(&format!("{name} lacks the roles {others:?}, which broker.xml cannot list. Use a <role-mapping> for them."));
        }
        if !plain.is_empty() {
            let roles = self.escaped(&plain.join(","));
            self.line(
                2,
                &format!("<permission type=\"{name}\" roles=\"{roles}\"/>"),
            );
        }
    }

    fn url(&mut self, values: &[(String, Json)]) -> String {
        let parts = values.iter().enumerate().map(|(place, (name, value))| {
            if place == 0 {
                return self.escaped(&value.to_word());
            }
            // Only broker.xml decodes a parameter.
            let value = value
                .to_word()
                .replace('%', "%25")
                .replace('+', "%2B")
                .replace(' ', "%20")
                .replace('#', "%23");
            format!(
                "{}{}={}",
                if place == 1 { '?' } else { ';' },
                self.escaped(name),
                self.value(name, &value)
            )
        });
        parts.collect()
    }

    fn value(&mut self, name: &str, text: &str) -> String {
        if text.is_empty() || !is_secret(name, text) {
            return self.escaped(text);
        }
        let variable = format!("{}_{}_{name}", self.change.kind, self.change.name);
        let variable = variable
            .replace(|it: char| !it.is_ascii_alphanumeric(), "_")
            .to_ascii_uppercase();
        self.warn(&format!(
            "{name} is a secret. Set the variable {variable} to it."
        ));
        format!("${{{variable}}}")
    }

    /// The result is printable ASCII, so it suits a file of any encoding and a terminal.
    fn escaped(&mut self, text: &str) -> String {
        let is_illegal =
            |it: char| it < ' ' && !"\t\n\r".contains(it) || matches!(it, '\u{fffe}' | '\u{ffff}');
        if text.contains("${") || text.trim() != text || text.contains(is_illegal) {
            self.warn("broker.xml cannot hold a text with ${, a control character or a space at an end. Correct it by hand.");
        }
        let mut out = String::new();
        for letter in text.chars() {
            match letter {
                '&' => out.push_str("&amp;"),
                '<' => out.push_str("&lt;"),
                '>' => out.push_str("&gt;"),
                '"' => out.push_str("&quot;"),
                ' '..='~' => out.push(letter),
                _ => out.extend(["&#", &u32::from(letter).to_string(), ";"]),
            }
        }
        out
    }

    fn line(&mut self, depth: usize, text: &str) {
        self.out.extend(["   ".repeat(depth).as_str(), text, "\n"]);
    }

    fn warn(&mut self, text: &str) {
        let warning = format!("{} {}: {text}", self.change.kind, self.change.name);
        if self.warnings.last() != Some(&warning) {
            self.warnings.push(warning);
        }
    }
}
