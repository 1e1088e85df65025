// SPDX-License-Identifier: Apache-2.0
//! Applies a request's inner path and size parameters to a result.

use hind_model::json::Json;

use super::options::Options;
use crate::mbean::class::Type;

/// Shapes one result, possibly in several parts.
#[derive(Debug)]
pub(super) struct Shape {
    options: Options,
    objects: usize,
}

impl Shape {
    pub fn new(options: Options) -> Self {
        Self {
            options,
            objects: 0,
        }
    }

    /// The part of a value that the path selects; `None` if it selects nothing. `depth` counts the levels around the value.
    pub fn apply(&mut self, value: Json, path: &[String], depth: usize) -> Option<Json> {
        let rest = match path.split_first() {
            Some((step, rest)) if step != "*" => {
                return self.apply(child(value, step)?, rest, depth + 1);
            }
            Some((_, rest)) => rest,
            None => path,
        };
        if self.objects > self.options.max_objects {
            return Some("[Object limit exceeded]".into());
        }
        self.objects += 1;
        if depth >= self.options.max_depth && value != Json::Null {
            return Some(value.to_word().into());
        }
        let longest = self.options.max_collection_size;
        match value {
            Json::List(items) if !items.is_empty() => {
                let items = items.into_iter().take(longest);
                let items: Vec<_> = items
                    .filter_map(|it| self.apply(it, rest, depth + 1))
                    .collect();
                (!items.is_empty()).then_some(Json::List(items))
            }
            Json::Object(members) if !members.is_empty() => {
                let shaped = |(key, it)| Some((key, self.apply(it, rest, depth + 1)?));
                let members: Vec<_> = members
                    .into_iter()
                    .take(longest)
                    .filter_map(shaped)
                    .collect();
                (!members.is_empty()).then_some(Json::Object(members))
            }
            _ => rest.is_empty().then_some(value),
        }
    }
}

/// The member with that name, or the item with that index.
pub(super) fn child(value: Json, step: &str) -> Option<Json> {
    match value {
        Json::List(items) => items.into_iter().nth(step.parse().ok()?),
        Json::Object(members) => members
            .into_iter()
            .find(|(key, _)| key == step)
            .map(|(_, it)| it),
        _ => None,
    }
}

/// A value of a Java type, with `serializeLong` applied.
pub(super) fn typed(value: Json, of: Type, options: &Options) -> Json {
    match (value, of.0) {
        (Json::Number(number), "long" | "Long") if options.long_as_text => {
            number.to_string().into()
        }
        (Json::Object(members), "CompositeData") => {
            let long = |(key, it)| (key, typed(it, Type("long"), options));
            Json::Object(members.into_iter().map(long).collect())
        }
        (value, _) => value,
    }
}

/// Writes the members of a JSON object as they arrive, which takes a fraction of the memory of a tree.
#[derive(Debug, Default)]
pub(super) struct ObjectText(String);

impl ObjectText {
    /// Appends a member whose value is JSON text, and returns the bytes that it takes.
    pub fn push(&mut self, key: &str, value: &str) -> usize {
        let before = self.0.len();
        let separator = if before == 0 { "{" } else { "," };
        let key = Json::from(key).to_string();
        self.0.extend([separator, key.as_str(), ":", value]);
        self.0.len() - before
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn finish(self) -> String {
        if self.is_empty() {
            "{}".to_owned()
        } else {
            self.0 + "}"
        }
    }
}
