// SPDX-License-Identifier: Apache-2.0
//! [`Xml`]: the elements of an export.

use super::losses::{Loss, Losses};
use super::routing_name;
use crate::client::message_file::{NULL, attribute, is_xml_character, typed};
use crate::client::messages::kind;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use bytes::Bytes;
use hind_acceptors::stored::QueueRecord;
use hind_core::codec::{Head, Value};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::Message;
use std::io::{self, Write};

/// The body bytes in one CDATA section.
const SECTION: usize = 6 * 1024;

/// A queue as the export declares it.
#[derive(Clone, Copy, Debug)]
pub struct Binding<'a> {
    pub name: &'a str,
    pub address: &'a str,
    pub routing: RoutingType,
    filter: &'a str,
    id: u64,
}

impl<'a> Binding<'a> {
    pub fn of(queue: &'a QueueRecord, address: &'a str) -> Self {
        Self {
            name: &queue.name,
            address,
            routing: queue.routing,
            filter: &queue.filter,
            id: queue.id.0,
        }
    }

    /// The queue in which Artemis keeps a retained message.
    pub fn retained(name: &'a str, message: &Message) -> Self {
        Self {
            name,
            address: name,
            routing: RoutingType::Multicast,
            filter: "",
            id: message.id.0,
        }
    }
}

/// Writes the elements in the order of the calls.
pub struct Xml<'a> {
    out: &'a mut dyn Write,
    pub losses: Losses,
}

impl<'a> Xml<'a> {
    pub fn new(out: &'a mut dyn Write) -> Self {
        let losses = Losses::default();
        Self { out, losses }
    }

    pub fn begin(&mut self) -> io::Result<()> {
        writeln!(self.out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>")?;
        writeln!(self.out, "<activemq-journal>\n   <bindings>")
    }

    pub fn address(
        &mut self,
        name: &str,
        id: u64,
        types: impl IntoIterator<Item = RoutingType>,
    ) -> io::Result<()> {
        let types = Vec::from_iter(types.into_iter().map(routing_name)).join(",");
        let name = self.name(name);
        writeln!(
            self.out,
            "      <address-binding routing-types=\"{types}\" name=\"{name}\" id=\"{id}\"/>"
        )
    }

    pub fn queue(&mut self, queue: &Binding<'_>) -> io::Result<()> {
        let [address, filter, name] =
            [queue.address, queue.filter, queue.name].map(|it| self.name(it));
        let (id, routing) = (queue.id, routing_name(queue.routing));
        writeln!(
            self.out,
            "      <queue-binding address=\"{address}\" filter-string=\"{filter}\" name=\"{name}\" id=\"{id}\" \
             routing-type=\"{routing}\"/>"
        )
    }

    pub fn begin_messages(&mut self) -> io::Result<()> {
        writeln!(self.out, "   </bindings>\n   <messages>")
    }

    /// The properties follow, then the [queues](Self::queue_names) and the [body](Self::body).
    pub fn begin_message(&mut self, id: u64, head: &Head) -> io::Result<()> {
        write!(
            self.out,
            "      <message id=\"{id}\" priority=\"{}\" expiration=\"{}\" timestamp=\"{}\" type=\"{}\"",
            head.priority(),
            head.expiration(),
            head.timestamp(),
            kind(head.kind())
        )?;
        if let Some(id) = head.user_id() {
            write!(self.out, " user-id=\"{id}\"")?;
        }
        writeln!(self.out, ">\n         <properties>")
    }

    pub fn property(&mut self, name: &str, value: &Value<'_>) -> io::Result<()> {
        let (mut kind, mut text) = typed(value);
        let is_text = matches!(value, Value::Text(_) | Value::Char(_));
        if is_text && (text == NULL || !text.chars().all(is_xml_character)) {
            self.losses.add(Loss::TextAsBytes, 1);
            (kind, text) = typed(&Value::Bytes(text.as_bytes()));
        } else if matches!(value, Value::Char(_)) {
            self.losses.add(Loss::CharAsText, 1);
        }
        let (name, text) = (self.name(name), attribute(&text));
        writeln!(
            self.out,
            "            <property name=\"{name}\" value=\"{text}\" type=\"{kind}\"/>"
        )
    }

    pub fn queue_names(&mut self, queues: &[Binding<'_>]) -> io::Result<()> {
        writeln!(self.out, "         </properties>\n         <queues>")?;
        for queue in queues {
            let name = self.name(queue.name);
            writeln!(self.out, "            <queue name=\"{name}\"/>")?;
        }
        writeln!(self.out, "         </queues>")
    }

    /// Ends the message. Artemis decodes a section when it meets the white space behind it.
    pub fn body(
        &mut self,
        is_large: bool,
        parts: impl IntoIterator<Item = io::Result<Bytes>>,
    ) -> io::Result<()> {
        let large = if is_large { " isLarge=\"true\"" } else { "" };
        writeln!(self.out, "         <body{large}>")?;
        for part in parts {
            for section in part?.chunks(SECTION) {
                writeln!(
                    self.out,
                    "            <![CDATA[{}]]>",
                    URL_SAFE.encode(section)
                )?;
            }
        }
        writeln!(self.out, "         </body>\n      </message>")
    }

    pub fn end(&mut self) -> io::Result<()> {
        writeln!(self.out, "   </messages>\n</activemq-journal>")
    }

    fn name(&mut self, name: &str) -> String {
        let is_changed = !name.chars().all(is_xml_character);
        self.losses.add(Loss::EscapedName, is_changed.into());
        attribute(name)
    }
}
