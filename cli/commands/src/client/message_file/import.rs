// SPDX-License-Identifier: Apache-2.0
//! Reading messages, and the addresses and queues before them, from a file.

use super::NULL;
use super::body::{BodyReader, decode};
use crate::client::{Destination, Ids, OutgoingMessage};
use crate::failure::Failure;
use hind_config::encoding::Utf8Reader;
use hind_core::codec::{HeadBuilder, PropertiesBuilder, Uuid, Value, message_kind, text_body};
use hind_model::message::content::COMPRESSED;
use hind_model::message::properties::{DUPLICATE_ID, ROUTE_TO, ROUTING_TYPE};
use quick_xml::escape::resolve_xml_entity;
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
    /// `None`: the element has no content, as for a null text.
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
    reader: Reader<Utf8Reader<BufReader<File>>>,
    /// The elements that have begun and not ended.
    depth: usize,
    has_root: bool,
    /// The file's own lines end with CR LF. Otherwise a CR in a body is part of that body, as the export has written it.
    has_carriage_returns: bool,
}

impl Import {
    /// # Errors
    /// The file cannot be opened.
    pub fn open(path: &Path) -> Result<Self, Failure> {
        let file = File::open(path).and_then(|it| Utf8Reader::new(BufReader::new(it)));
        let mut reader =
            Reader::from_reader(file.map_err(|error| Failure::io("read", path, &error))?);
        reader.config_mut().expand_empty_elements = true;
        Ok(Self {
            path: path.to_path_buf(),
            reader,
            depth: 0,
            has_root: false,
            has_carriage_returns: false,
        })
    }

    /// The next item; `None`: the file is at its end.
    ///
    /// # Errors
    /// The file is no export, or is cut off.
    pub fn next(&mut self) -> Result<Option<Item>, Failure> {
        self.read_item().map_err(|why| {
            let (path, position) = (self.path.display(), self.reader.buffer_position());
            Failure::new(format!("{path} at byte {position}: {why}"))
        })
    }

    fn read_item(&mut self) -> Result<Option<Item>, String> {
        const AGAIN: &str = "Export again, and check the output of that command for errors";
        let mut buffer = Vec::new();
        loop {
            buffer.clear();
            let event = self.reader.read_event_into(&mut buffer);
            let element = match event.map_err(|error| error.to_string())? {
                Event::Start(element) => element,
                Event::End(_) => {
                    self.depth = self.depth.saturating_sub(1);
                    continue;
                }
                Event::Text(text) => {
                    self.has_carriage_returns |= text.contains('\r');
                    continue;
                }
                Event::Eof if !self.has_root => {
                    return Err(format!(
                        "the file is no export, because it has no XML element. {AGAIN}"
                    ));
                }
                Event::Eof if self.depth > 0 => {
                    return Err(format!(
                        "the file ends before its last end tag, so messages may be missing. {AGAIN}"
                    ));
                }
                Event::Eof => return Ok(None),
                _ => continue,
            };
            (self.depth, self.has_root) = (self.depth + 1, true);
            let mut given = attributes(&element)?;
            let mut take = |name: &str| given.remove(name).unwrap_or_default();
            return Ok(Some(match element.local_name().as_ref() {
                "address-binding" => Item::Address {
                    name: take("name"),
                    routing_types: take("routing-types"),
                },
                // Artemis 1.x and HornetQ write the second form.
                "queue-binding" | "binding" => Item::Queue {
                    name: take("name") + &take("queue-name"),
                    address: take("address"),
                    filter: Some(take("filter-string")).filter(|filter| !filter.is_empty()),
                    routing_type: take("routing-type"),
                },
                "message" => {
                    let id = take("id").parse().unwrap_or_default();
                    let mut message = StoredMessage {
                        id,
                        attributes: given,
                        ..StoredMessage::default()
                    };
                    self.read_message(&mut message)?;
                    self.depth -= 1;
                    Item::Message(Box::new(message))
                }
                name if self.depth == 1 && name != "messages" && !name.ends_with("-journal") => {
                    return Err(format!(
                        "the file is no export, because its root element is <{name}>"
                    ));
                }
                _ => continue,
            }));
        }
    }

    /// Up to the end of the message.
    fn read_message(&mut self, message: &mut StoredMessage) -> Result<(), String> {
        let (mut buffer, mut body) = (Vec::new(), None::<BodyReader>);
        loop {
            buffer.clear();
            let event = self.reader.read_event_into(&mut buffer);
            let lines = |text: &str| match self.has_carriage_returns {
                true => text.replace("\r\n", "\n"),
                false => text.to_owned(),
            };
            match (event.map_err(|error| error.to_string())?, &mut body) {
                (Event::Start(element), _) => {
                    message.take_element(&element)?;
                    if element.local_name().as_ref() == "body" {
                        body = Some(BodyReader::new(!message.is_plain_text()));
                    }
                }
                (Event::CData(text), Some(body)) => body.content(&lines(&text))?,
                (Event::Text(text), Some(body)) => body.text(&lines(&text))?,
                (Event::GeneralRef(name), Some(body)) => {
                    let character = name.resolve_char_ref().map_err(|error| error.to_string())?;
                    let text = character
                        .map(String::from)
                        .or_else(|| resolve_xml_entity(&name).map(String::from));
                    body.content(
                        &text.ok_or_else(|| format!("the entity &{}; is not defined", &*name))?,
                    )?;
                }
                (Event::CData(_), None) => {
                    return Err("a message has content outside of its <body>".to_owned());
                }
                (Event::End(element), _) if element.local_name().as_ref() == "message" => {
                    return Ok(());
                }
                (Event::End(_), Some(_)) => {
                    message.body = body.take().map_or(Ok(None), BodyReader::finish)?
                }
                (Event::Eof, _) => return Err("the file ends within a message".to_owned()),
                _ => {}
            }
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
                    .is_some_and(|it| it == "true")
            }
            "properties" | "queues" => {}
            name => return Err(format!("a message has the unknown element <{name}>")),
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
        self.build(to, None, ids, &[ROUTING_TYPE])
    }

    /// As [`Self::to_outgoing`], for one queue. Only the first copy keeps its duplicate id, or the others would be refused.
    ///
    /// # Errors
    /// As [`Self::to_outgoing`].
    pub fn to_copy(
        &self,
        to: &Destination,
        queue: Option<u64>,
        is_first: bool,
        ids: &mut Ids,
    ) -> Result<OutgoingMessage, Failure> {
        let without = [ROUTING_TYPE, ROUTE_TO, DUPLICATE_ID];
        self.build(to, queue, ids, &without[..if is_first { 2 } else { 3 }])
    }

    fn build(
        &self,
        to: &Destination,
        queue: Option<u64>,
        ids: &mut Ids,
        without: &[&str],
    ) -> Result<OutgoingMessage, Failure> {
        let number = |name: &str| {
            let text = self
                .attributes
                .get(name)
                .map(|it| it.trim().parse::<i64>().map_err(|_| it));
            text.transpose().map_err(|text| {
                Failure::new(format!(
                    "message {}: its {name} '{text}' is not a number",
                    self.id
                ))
            })
        };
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
        if let Some(queue) = queue {
            properties.push(ROUTE_TO, &Value::Bytes(&queue.to_be_bytes()));
        }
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
            expiration: number("expiration")?.unwrap_or(0),
            timestamp: number("timestamp")?.unwrap_or(0),
            priority: number("priority")?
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
