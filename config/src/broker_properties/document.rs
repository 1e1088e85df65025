// SPDX-License-Identifier: Apache-2.0
//! A JSON or YAML document, and the broker properties that its nested keys stand for.

use std::rc::Rc;

use serde_json::Value;

/// The keys that choose the quote for parts of keys, in their order of precedence.
pub(super) const SURROUND_KEYS: [&str; 2] = ["key.surround", "brokerPropertiesKeySurround"];

/// The most bytes of keys and values that a document may expand to.
pub(super) const EXPANDED_BYTES_MAX: usize = 16 << 20;

/// One property.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub key: String,
    pub value: String,
    /// From 1.
    pub line: u32,
    /// Why Artemis ignores it, if the form of the file is the reason.
    pub dead: Option<&'static str>,
}

/// A value. The aliases of a YAML anchor share its node.
#[derive(Debug)]
pub(super) enum Node {
    /// Sets no property.
    Null,
    /// A scalar, or a list of scalars with commas between them.
    Text(String),
    Mapping(Vec<Field>),
}

#[derive(Clone, Debug)]
pub(super) struct Field {
    pub key: Rc<str>,
    /// From 1.
    pub line: u32,
    pub value: Rc<Node>,
}

impl Node {
    /// serde_json has limited the depth, and keeps no lines.
    pub fn of_json(value: &Value) -> Self {
        let scalar = |value: &Value| match value {
            Value::String(text) => text.clone(),
            Value::Null => String::new(),
            value => value.to_string(),
        };
        let field = |(key, value): (&String, &Value)| Field {
            key: key.as_str().into(),
            line: 1,
            value: Rc::new(Self::of_json(value)),
        };
        match value {
            Value::Object(fields) => Self::Mapping(fields.iter().map(field).collect()),
            Value::Array(values) => {
                Self::Text(values.iter().map(scalar).collect::<Vec<_>>().join(","))
            }
            value => Self::Text(scalar(value)),
        }
    }
}

/// The properties of a top-level mapping. Nested keys are joined with dots, and one that contains a dot is quoted. No
/// setting's own name has a dot, so a top-level key with dots is a whole key, as in a `.properties` file.
///
/// # Errors
/// The line at which the properties exceed [`EXPANDED_BYTES_MAX`].
pub(super) fn entries(fields: &[Field]) -> Result<Vec<Entry>, u32> {
    let text = |key: &&str| match &*fields.iter().find(|it| *it.key == **key)?.value {
        Node::Text(text) => Some(text.as_str()),
        _ => None,
    };
    let mut flat = Flat {
        surround: SURROUND_KEYS.iter().find_map(text).unwrap_or("\""),
        entries: Vec::new(),
        bytes: 0,
    };
    for field in fields {
        let before = flat.entries.len();
        flat.add(field.key.to_string(), field)?;
        let dead = field
            .key
            .contains('.')
            .then_some("it does not split a top-level key of YAML or JSON at its dots");
        flat.entries[before..]
            .iter_mut()
            .for_each(|it| it.dead = dead);
    }
    Ok(flat.entries)
}

struct Flat<'a> {
    surround: &'a str,
    entries: Vec<Entry>,
    /// Also counts the keys of mappings, so that aliases of empty ones cannot take unlimited time.
    bytes: usize,
}

impl Flat<'_> {
    fn add(&mut self, key: String, field: &Field) -> Result<(), u32> {
        self.bytes += key.len();
        if let Node::Text(value) = &*field.value {
            self.bytes += value.len();
        }
        if self.bytes > EXPANDED_BYTES_MAX {
            return Err(field.line);
        }
        match &*field.value {
            Node::Null => {}
            Node::Text(value) => self.entries.push(Entry {
                key,
                value: value.clone(),
                line: field.line,
                dead: None,
            }),
            Node::Mapping(fields) => {
                for inner in fields {
                    let (name, quote) = (&inner.key, self.quote_of(&inner.key));
                    self.add(format!("{key}.{quote}{name}{quote}"), inner)?;
                }
            }
        }
        Ok(())
    }

    fn quote_of(&self, name: &str) -> &str {
        let is_quoted = name.starts_with(self.surround) && name.ends_with(self.surround);
        match name.contains('.') && !is_quoted {
            true => self.surround,
            false => "",
        }
    }
}
