// SPDX-License-Identifier: Apache-2.0
//! Reading messages, and the addresses and queues before them, from a file.

use super::NULL;
use crate::client::{Destination, Ids, OutgoingMessage};
use crate::failure::Failure;
use base64::Engine as _;
use base64::alphabet::{STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use hind_core::codec::{HeadBuilder, PropertiesBuilder, Uuid, Value, message_kind, text_body};
use hind_model::message::content::COMPRESSED;
use hind_model::message::properties::{DUPLICATE_ID, ROUTING_TYPE};
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

/// Attributes by their names.
type Attributes = BTreeMap<String, String>;

/// A message as it is in the file.
#[derive(Debug, Default)]
pub struct StoredMessage {
    /// Its number where it was exported.
    pub id: i64,
    /// The queues it was on; none in a file that `consumer --data` has written.
    pub queues: Vec<String>,
    attributes: Attributes,
    properties: Vec<Attributes>,
    /// `None`: the element has no CDATA section, as for a null text.
    body: Option<Vec<u8>>,
    is_large: bool,
}

/// An entry of an import file.
#[derive(Debug)]
pub enum Item {
    Address {
        name: String,
        routing_types: String,
    },
    Queue {
        name: String,
        address: String,
        filter: Option<String>,
        routing_type: String,
    },
    Message(Box<StoredMessage>),
}

/// An import file, read incrementally.
#[derive(Debug)]
pub struct Import {
    path: PathBuf,
    reader: Reader<BufReader<File>>,
    /// The elements that have begun and not ended.
    depth: usize,
}

impl Import {
    /// # Errors
    /// The file cannot be opened.
    pub fn open(path: &Path) -> Result<Self, Failure> {
        let file = File::open(path).map_err(|error| Failure::io("read", path, &error))?;
        Ok(Self {
            path: path.to_path_buf(),
            reader: Reader::from_reader(BufReader::new(file)),
            depth: 0,
        })
    }

    /// Checks, after the last item, that the file has its end tags.
    ///
    /// # Errors
    /// It does not.
    pub fn require_end(&self) -> Result<(), Failure> {
        const CUT: &str = "the file ends before its last end tag, so messages may be missing. Export again, and \
            check the output of that command for errors";
        match self.depth {
            0 => Ok(()),
            _ => Err(fault(&self.path, &self.reader, CUT)),
        }
    }

    /// The next thing; `None`: the file is at its end.
    ///
    /// # Errors
    /// The file is not what it should be there.
    pub fn next(&mut self) -> Result<Option<Item>, Failure> {
        let mut buffer = Vec::new();
        loop {
            buffer.clear();
            let event = self.reader.read_event_into(&mut buffer);
            let event =
                event.map_err(|error| fault(&self.path, &self.reader, &error.to_string()))?;
            match event {
                Event::Start(_) => self.depth += 1,
                Event::End(_) => self.depth = self.depth.saturating_sub(1),
                Event::Eof => return Ok(None),
                _ => {}
            }
            let (Event::Start(element) | Event::Empty(element)) = &event else {
                continue;
            };
            let mut given =
                attributes(element).map_err(|why| fault(&self.path, &self.reader, &why))?;
            let mut take = |name: &str| given.remove(name).unwrap_or_default();
            match element.local_name().as_ref() {
                "address-binding" => {
                    return Ok(Some(Item::Address {
                        name: take("name"),
                        routing_types: take("routing-types"),
                    }));
                }
                "queue-binding" => {
                    return Ok(Some(Item::Queue {
                        name: take("name"),
                        address: take("address"),
                        filter: Some(take("filter-string")).filter(|filter| !filter.is_empty()),
                        routing_type: take("routing-type"),
                    }));
                }
                "message" => {
                    let mut message = StoredMessage {
                        id: take("id").parse().unwrap_or_default(),
                        attributes: given,
                        ..StoredMessage::default()
                    };
                    self.read_message(&mut message)?;
                    self.depth = self.depth.saturating_sub(1);
                    return Ok(Some(Item::Message(Box::new(message))));
                }
                _ => {}
            }
        }
    }

    /// Up to the end of the message.
    fn read_message(&mut self, message: &mut StoredMessage) -> Result<(), Failure> {
        let mut buffer = Vec::new();
        loop {
            buffer.clear();
            let event = self.reader.read_event_into(&mut buffer);
            let event =
                event.map_err(|error| fault(&self.path, &self.reader, &error.to_string()))?;
            let taken = match &event {
                Event::Start(element) | Event::Empty(element) => message.take_element(element),
                Event::CData(text) => message.take_body(text),
                Event::End(element) if element.local_name().as_ref() == "message" => return Ok(()),
                Event::Eof => Err("the file ends within a message".to_owned()),
                _ => Ok(()),
            };
            taken.map_err(|why| fault(&self.path, &self.reader, &why))?;
        }
    }
}

impl StoredMessage {
    fn take_element(&mut self, element: &BytesStart<'_>) -> Result<(), String> {
        match element.local_name().as_ref() {
            "property" => self.properties.push(attributes(element)?),
            "queue" => self.queues.extend(attributes(element)?.remove("name")),
            "body" => {
                self.is_large = attributes(element)?
                    .get("isLarge")
                    .is_some_and(|it| it == "true");
            }
            _ => {}
        }
        Ok(())
    }

    fn take_body(&mut self, text: &str) -> Result<(), String> {
        let is_plain_text = self.is_plain_text();
        let body = self.body.get_or_insert_default();
        if is_plain_text {
            body.extend_from_slice(text.as_bytes());
        } else {
            body.extend(decode(text)?);
        }
        Ok(())
    }

    /// A large or compressed text is in Base64. So is every text of `data exp`, whose messages name their queues.
    fn is_plain_text(&self) -> bool {
        let is_compression = |property: &Attributes| {
            let text = |name: &str| property.get(name).map_or("", String::as_str);
            (text("name"), text("value"), text("type")) == (COMPRESSED, "true", "boolean")
        };
        self.kind() == message_kind::TEXT
            && !self.is_large
            && self.queues.is_empty()
            && !self.properties.iter().any(is_compression)
    }

    fn kind(&self) -> i8 {
        match self.attributes.get("type").map(String::as_str) {
            Some("object") => message_kind::OBJECT,
            Some("text") => message_kind::TEXT,
            Some("bytes") => message_kind::BYTES,
            Some("map") => message_kind::MAP,
            Some("stream") => message_kind::STREAM,
            _ => message_kind::DEFAULT,
        }
    }

    /// The message for that destination.
    ///
    /// # Errors
    /// A property is not of its type, or a text is none.
    pub fn to_outgoing(&self, to: &Destination, ids: &mut Ids) -> Result<OutgoingMessage, Failure> {
        self.build(to, ids, &[ROUTING_TYPE])
    }

    /// As [`Self::to_outgoing`], for another queue of the same address: with its duplicate id, the copy would be refused.
    ///
    /// # Errors
    /// As [`Self::to_outgoing`].
    pub fn to_further_copy(
        &self,
        to: &Destination,
        ids: &mut Ids,
    ) -> Result<OutgoingMessage, Failure> {
        self.build(to, ids, &[ROUTING_TYPE, DUPLICATE_ID])
    }

    fn build(
        &self,
        to: &Destination,
        ids: &mut Ids,
        without: &[&str],
    ) -> Result<OutgoingMessage, Failure> {
        let number = |name: &str| self.attributes.get(name).and_then(|text| text.parse().ok());
        let mut properties = PropertiesBuilder::default();
        for property in &self.properties {
            let text = |name: &str| property.get(name).map_or("", String::as_str);
            if without.contains(&text("name")) {
                continue;
            }
            push(&mut properties, text("name"), text("value"), text("type")).ok_or_else(|| {
                Failure::new(format!(
                    "message {}: property {} has the value '{}', which is not a valid {}",
                    self.id,
                    text("name"),
                    text("value"),
                    text("type")
                ))
            })?;
        }
        properties.push(ROUTING_TYPE, &Value::Byte(to.routing_type()));
        let user_id = self
            .attributes
            .get("user-id")
            .and_then(|id| Uuid::parse(id));
        let head = HeadBuilder {
            id: 0,
            address: Some(to.name.as_str().into()),
            user_id: user_id.or_else(|| Some(ids.next())),
            kind: self.kind(),
            durable: true,
            expiration: number("expiration").unwrap_or(0),
            timestamp: number("timestamp").unwrap_or(0),
            priority: number("priority")
                .and_then(|priority| i8::try_from(priority).ok())
                .unwrap_or(4),
            properties,
        };
        let body = if self.is_plain_text() {
            let text = self.body.as_deref().map(str::from_utf8).transpose();
            let text = text.map_err(|error| {
                Failure::new(format!(
                    "message {}: its text is not UTF-8: {error}",
                    self.id
                ))
            })?;
            text_body(text)
        } else {
            self.body.clone().unwrap_or_default().into()
        };
        Ok(OutgoingMessage {
            head: head.finish(),
            body,
        })
    }
}

/// `None`: the value is not of that type.
fn push(to: &mut PropertiesBuilder, name: &str, value: &str, kind: &str) -> Option<()> {
    if value == NULL {
        to.push(name, &Value::Null);
        return Some(());
    }
    let bytes;
    let value = match kind {
        "boolean" => Value::Boolean(value.parse().ok()?),
        "byte" => Value::Byte(value.parse().ok()?),
        "short" => Value::Short(value.parse().ok()?),
        "integer" => Value::Int(value.parse().ok()?),
        "long" => Value::Long(value.parse().ok()?),
        "float" => Value::Float(value.parse().ok()?),
        "double" => Value::Double(value.parse().ok()?),
        "bytes" => {
            bytes = decode(value).ok()?;
            Value::Bytes(&bytes)
        }
        _ => Value::Text(value),
    };
    to.push(name, &value);
    Some(())
}

/// Base64 of either alphabet, with or without its padding.
fn decode(text: &str) -> Result<Vec<u8>, String> {
    let padding = DecodePaddingMode::Indifferent;
    let lenient = GeneralPurposeConfig::new().with_decode_padding_mode(padding);
    let text: String = text.split_whitespace().collect();
    let alphabet = if text.contains(['+', '/']) {
        &STANDARD
    } else {
        &URL_SAFE
    };
    let decoded = GeneralPurpose::new(alphabet, lenient).decode(&text);
    decoded.map_err(|error| format!("a body is not Base64: {error}"))
}

fn attributes(element: &BytesStart<'_>) -> Result<Attributes, String> {
    let mut found = Attributes::new();
    for attribute in element.attributes() {
        let attribute = attribute.map_err(|error| error.to_string())?;
        let value = attribute
            .normalized_value(XmlVersion::Implicit1_0)
            .map_err(|error| error.to_string())?;
        let name = attribute.key.local_name().into_inner().to_owned();
        found.insert(name, value.into_owned());
    }
    Ok(found)
}

fn fault(path: &Path, reader: &Reader<BufReader<File>>, why: &str) -> Failure {
    Failure::new(format!(
        "{} at byte {}: {why}",
        path.display(),
        reader.buffer_position()
    ))
}
