// SPDX-License-Identifier: Apache-2.0
//! A row of a list, a message, or the attributes of a resource.

use hind_model::json::Json;
use hind_model::management::{Cause, Fault};

use super::widget::Html;
use super::{prose, text};

/// A JSON object of the management API. Lists return most numbers and flags as text, so the getters accept both; a missing
/// member is empty, zero or false.
#[derive(Clone, Debug)]
pub struct Record(pub Json);

impl Record {
    /// Reads the result of an operation that returns JSON as text.
    pub fn parse(result: &Json) -> Result<Self, Fault> {
        let parsed = Json::parse(result.as_text().unwrap_or_default());
        let fault = |why| {
            Fault::new(
                Cause::Failed,
                format!("The broker's answer is not JSON: {why}"),
            )
        };
        parsed.map(Self).map_err(fault)
    }

    /// A member as text.
    pub fn text(&self, name: &str) -> String {
        self.0.get(name).map(Json::to_word).unwrap_or_default()
    }

    /// A member as a count. The API's -1 for "none" is zero.
    pub fn number(&self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or(0)
    }

    /// A member as a flag.
    pub fn flag(&self, name: &str) -> bool {
        self.text(name) == "true"
    }

    /// The items of a member that is a list.
    pub fn list(&self, name: &str) -> Vec<Self> {
        self.0.get(name).map(Self::items).unwrap_or_default()
    }

    /// The items of a member that is a list, as text.
    pub fn words(&self, name: &str) -> Vec<String> {
        self.list(name).iter().map(|it| it.0.to_word()).collect()
    }

    /// The names and values in a member that is an object.
    pub fn members(&self, name: &str) -> Vec<(String, Json)> {
        match self.0.get(name) {
            Some(Json::Object(members)) => members.clone(),
            _ => Vec::new(),
        }
    }

    /// The remarks of an explanation.
    pub fn notes(&self) -> Vec<Html> {
        let notes = self.words("notes").into_iter();
        Vec::from_iter(notes.map(|note| prose::statement(&text::line(&note, 1_000))))
    }

    /// The items of a list.
    pub fn items(list: &Json) -> Vec<Self> {
        match list {
            Json::List(items) => items.iter().cloned().map(Self).collect(),
            _ => Vec::new(),
        }
    }
}
