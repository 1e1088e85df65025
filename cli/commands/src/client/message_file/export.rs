// SPDX-License-Identifier: Apache-2.0
//! Writing messages to a file.

use super::NULL;
use crate::client::messages::kind;
use crate::client::{Consumer, Delivery, Session};
use crate::failure::{Failure, Outcome};
use crate::template;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use hind_acceptors::logging::escape;
use hind_core::codec::{Body, Value, message_kind};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

/// A file that messages are written to, one behind the other.
#[derive(Debug)]
pub struct Export {
    path: PathBuf,
    out: BufWriter<File>,
}

impl Export {
    /// # Errors
    /// The file cannot be created.
    pub fn create(path: &Path) -> Result<Self, Failure> {
        let file = File::create(path).map_err(|error| Failure::io("write", path, &error))?;
        let mut export = Self {
            path: path.to_path_buf(),
            out: BufWriter::new(file),
        };
        export.put("<?xml version=\"1.0\"?>\n<messages>")?;
        Ok(export)
    }

    /// Appends a message and flushes the file, so that the caller may acknowledge the message.
    ///
    /// # Errors
    /// The file cannot be written, or the rest of the body does not arrive.
    pub fn write(
        &mut self,
        session: &mut Session,
        consumer: &mut Consumer,
        delivery: &Delivery,
    ) -> Outcome {
        self.put(&head(delivery))?;
        if delivery.large.is_some() {
            self.put("\n      <body isLarge=\"true\">")?;
            // A body that was shown has been put together.
            let mut part = Some(delivery.body.clone());
            while let Some(bytes) = part {
                if !bytes.is_empty() {
                    self.put(&format!(
                        "\n         <![CDATA[{}]]>",
                        URL_SAFE.encode(&bytes)
                    ))?;
                }
                part = consumer.next_part(session)?;
            }
        } else {
            self.put(&small_body(delivery))?;
        }
        self.put("\n      </body>\n   </message>")?;
        self.sync()
    }

    /// The file is complete.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn end(&mut self) -> Outcome {
        self.put("\n</messages>")?;
        self.sync()
    }

    fn put(&mut self, text: &str) -> Outcome {
        let written = self.out.write_all(text.as_bytes());
        written.map_err(|error| Failure::io("write", &self.path, &error))
    }

    fn sync(&mut self) -> Outcome {
        let flushed = self.out.flush();
        flushed.map_err(|error| Failure::io("write", &self.path, &error))
    }
}

/// The element of a body that has arrived whole, without its end tag.
fn small_body(delivery: &Delivery) -> String {
    let kind = delivery.head.kind();
    let (attribute, content) = match Body::of(kind, &delivery.body) {
        Body::Text(None) => return "\n      <body>".to_owned(),
        // The end of a section cannot stand inside of one.
        Body::Text(Some(text)) => ("", text.to_text_lossy().replace("]]>", "]]]]><![CDATA[>")),
        // A compressed or malformed text. The attribute tells a reader that it is in Base64.
        _ if kind == message_kind::TEXT => (" isLarge=\"true\"", URL_SAFE.encode(&delivery.body)),
        _ => ("", URL_SAFE.encode(&delivery.body)),
    };
    format!("\n      <body{attribute}>\n         <![CDATA[{content}]]>")
}

/// Everything before the body.
fn head(delivery: &Delivery) -> String {
    let head = &delivery.head;
    let mut out = format!(
        "\n   <message id=\"{}\" priority=\"{}\" expiration=\"{}\" timestamp=\"{}\" type=\"{}\"",
        delivery.id,
        head.priority(),
        head.expiration(),
        head.timestamp(),
        kind(head.kind())
    );
    if let Some(id) = head.user_id() {
        out += &format!(" user-id=\"{id}\"");
    }
    out += ">\n      <properties>";
    for (name, value) in head.properties().iter() {
        let (kind, value) = typed(&value);
        out += &format!(
            "\n         <property name=\"{}\" value=\"{}\" type=\"{kind}\"/>",
            attribute(&name.to_text_lossy()),
            attribute(&value)
        );
    }
    out + "\n      </properties>"
}

/// The name of a property's type, and its value as text.
pub fn typed(value: &Value<'_>) -> (&'static str, String) {
    match value {
        Value::Null => ("bytes", NULL.to_owned()),
        Value::Boolean(value) => ("boolean", value.to_string()),
        Value::Byte(value) => ("byte", value.to_string()),
        Value::Bytes(value) => ("bytes", URL_SAFE.encode(value)),
        Value::Short(value) => ("short", value.to_string()),
        Value::Int(value) => ("integer", value.to_string()),
        Value::Long(value) => ("long", value.to_string()),
        Value::Float(value) => ("float", value.to_string().replace("inf", "Infinity")),
        Value::Double(value) => ("double", value.to_string().replace("inf", "Infinity")),
        Value::Text(value) => ("simple-string", value.to_text_lossy()),
        // Artemis's format has no such type; the text is what is left of it there, too.
        Value::Char(unit) => ("simple-string", String::from_utf16_lossy(&[*unit])),
    }
}

/// A text as the value of an attribute. Control characters become references, so that a parser keeps white space and a
/// terminal shows the rest; those that XML cannot hold even so become `\uXXXX`.
pub fn attribute(text: &str) -> String {
    let text = template::xml(text);
    if !text.contains(|it| escape::is_control(it) || !is_xml_character(it)) {
        return text;
    }
    let escaped = text.chars().map(|character| match u32::from(character) {
        number if !is_xml_character(character) => format!("\\u{number:04x}"),
        number if escape::is_control(character) => format!("&#{number};"),
        _ => character.to_string(),
    });
    escaped.collect()
}

/// XML 1.0, production 2.
pub const fn is_xml_character(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}
