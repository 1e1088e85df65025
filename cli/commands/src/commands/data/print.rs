// SPDX-License-Identifier: Apache-2.0
//! `data print`: lists what a stopped broker's data holds, one line for each thing.

use super::location::Reading;
use super::runtime_settings::element_and_name;
use crate::client::messages::kind;
use crate::failure::{Failure, Outcome};
use hind_acceptors::logging::escape;
use hind_acceptors::stored::{
    Item, MessageRecord, PagePlace, QueueRecord, Selection, StoredAddress, StoredData,
};
use hind_model::id::QueueId;
use hind_model::message::content::COMPRESSED;
use hind_model::message::{Kind, Message, Value};
use std::io::{self, Write};

/// How many bytes of a text body or a binary value are shown.
const SHOWN_MAX: usize = 256;

#[derive(Debug, clap::Args)]
pub struct PrintArguments {
    /// Show no user data: no bodies, properties, filters, user names, client ids or duplicate ids.
    #[arg(long)]
    safe: bool,
    /// The most pages to read of each address; -1 for all.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    max_pages: i64,
    /// Do not list the addresses, queues and settings.
    #[arg(long)]
    skip_bindings: bool,
    /// Do not list the journal's messages and other items; addresses, queues, settings and paged messages are still listed.
    #[arg(long)]
    skip_journal: bool,
    #[arg(long, hide = true)]
    reclaimed: bool,
    #[command(flatten)]
    reading: Reading,
}

pub fn print(arguments: &PrintArguments) -> Outcome {
    if arguments.reclaimed {
        return Err(Failure::new(
            "--reclaimed is not supported: Hind prints what is live, and does not read released journal files",
        ));
    }
    let opened = arguments.reading.open()?;
    let data = &opened.data;
    let write = |out: &mut dyn Write| {
        let mut listing = Listing {
            data,
            out,
            is_safe: arguments.safe,
            lost: 0,
        };
        listing.all(arguments)?;
        Ok(listing.lost)
    };
    arguments.reading.write(write, |lost| match lost {
        0 => Ok(()),
        _ => Err(Failure::new(format!(
            "{lost} paged messages cannot be read"
        ))),
    })
}

struct Listing<'a> {
    data: &'a StoredData,
    out: &'a mut dyn Write,
    is_safe: bool,
    lost: u64,
}

impl Listing<'_> {
    fn all(&mut self, arguments: &PrintArguments) -> io::Result<()> {
        let data = self.data;
        let (identity, journal) = (data.identity(), data.footprint());
        self.line(&format!(
            "node {} epoch={}",
            identity.node_id, identity.epoch
        ))?;
        self.line(&format!(
            "journal files={} bytes={} live-bytes={}",
            journal.segments, journal.total_bytes, journal.live_bytes
        ))?;
        if !arguments.skip_bindings {
            data.addresses().try_for_each(|it| self.address(&it))?;
            self.settings()?;
        }
        let selection = Selection {
            journal: !arguments.skip_journal,
            pages: usize::try_from(arguments.max_pages).unwrap_or(usize::MAX),
        };
        for address in data.addresses() {
            data.messages(address.record.id, selection, &mut |item| self.item(item))?;
        }
        if !arguments.skip_journal {
            self.branches()?;
            self.mqtt()?;
            self.histories()?;
            for (address, id) in data.duplicate_ids() {
                let id = self.private("id", || binary(id));
                self.line(&format!("duplicate-id address={address:?}{id}"))?;
            }
        }
        Ok(())
    }

    fn address(&mut self, address: &StoredAddress<'_>) -> io::Result<()> {
        let record = address.record;
        let flags = flags(&[
            ("anycast", record.anycast),
            ("multicast", record.multicast),
            ("auto-created", record.auto_created),
            ("paused", record.paused),
        ]);
        self.line(&format!(
            "address {:?} id={}{flags}",
            record.name, record.id.0
        ))?;
        address.queues.iter().try_for_each(|it| self.queue(it))
    }

    fn queue(&mut self, queue: &QueueRecord) -> io::Result<()> {
        let mut line = format!(
            "  queue {:?} id={} {} messages={}",
            queue.name,
            queue.id.0,
            super::export::routing_name(queue.routing).to_lowercase(),
            self.data.message_count(queue.id)
        );
        line += &flags(&[
            ("auto-created", queue.auto_created),
            ("paused", queue.paused),
        ]);
        for (name, value) in [("filter", &queue.filter), ("user", &queue.user)] {
            if !value.is_empty() {
                line += &self.private(name, || format!("{value:?}"));
            }
        }
        for (name, value) in &queue.options {
            line += &format!(" {name}={value:?}");
        }
        self.line(&line)
    }

    /// Values are left out: those of bridges and connectors hold passwords.
    fn settings(&mut self) -> io::Result<()> {
        let data = self.data;
        for setting in data.settings() {
            let (kind, name) = element_and_name(setting);
            self.line(&format!("{kind} {name:?}"))?;
        }
        Ok(())
    }

    fn item(&mut self, item: Item) -> io::Result<()> {
        match item {
            Item::Message(record, place) => self.queued(&record, place),
            Item::Lost {
                queue,
                count,
                cause,
            } => {
                self.lost += count;
                let queue = self.queue_name(queue);
                self.line(&format!(
                    "unreadable messages={count} queue={queue} {}",
                    cause.0
                ))
            }
        }
    }

    fn queued(&mut self, record: &MessageRecord, place: Option<PagePlace>) -> io::Result<()> {
        let mut line = format!("message {}", record.message.id.0);
        if let Some(PagePlace { page, index }) = place {
            line += &format!(" page={}:{index}", page.0);
        }
        for route in &record.routes {
            line += &format!(" queue={}", self.queue_name(route.queue));
            line += &unless_zero("delivery-count", route.count.into());
            line += &unless_zero("scheduled", route.scheduled);
        }
        self.line(&(line + &self.describe(&record.message)))
    }

    fn branches(&mut self) -> io::Result<()> {
        let data = self.data;
        for branch in data.branches() {
            let record = branch.record;
            let outcome = record.heuristic.map(|it| format!(" heuristic={it:?}"));
            let xid = self.private("xid", || record.xid.to_string());
            let (id, outcome) = (record.id.0, outcome.unwrap_or_default());
            self.line(&format!("prepared {id} at={}{outcome}{xid}", record.at))?;
            for message in branch.sends {
                self.line(&format!(
                    "  sends {}{}",
                    message.id.0,
                    self.describe(message)
                ))?;
            }
            for (queue, message) in &record.acknowledged {
                let queue = self.queue_name(*queue);
                self.line(&format!("  acknowledges {} queue={queue}", message.0))?;
            }
        }
        Ok(())
    }

    fn mqtt(&mut self) -> io::Result<()> {
        let data = self.data;
        for message in data.retained() {
            self.line(&format!(
                "retained {}{}",
                message.id.0,
                self.describe(message)
            ))?;
        }
        for session in data.sessions() {
            self.line(&format!(
                "mqtt-session subscriptions={}{}{}{}",
                session.filters.len(),
                flags(&[("will", session.has_will)]),
                self.private("client-id", || format!("{:?}", session.client_id)),
                self.private("filters", || format!("{:?}", session.filters))
            ))?;
        }
        Ok(())
    }

    /// Their messages are left out: there may be millions, and a consumer can read them.
    fn histories(&mut self) -> io::Result<()> {
        for (history, offsets) in self.data.histories() {
            let (bounds, pages) = (history.bounds(), history.pages().count());
            self.line(&format!(
                "history {:?} first={} next={} pages={pages} bytes={}{}",
                bounds.address,
                bounds.first,
                bounds.next,
                history.bytes(),
                unless_zero("last-time", bounds.time)
            ))?;
            for stored in offsets {
                let name = self.private("consumer", || format!("{:?}", stored.name));
                self.line(&format!("  stored-offset {}{name}", stored.offset))?;
            }
        }
        Ok(())
    }

    fn describe(&self, message: &Message) -> String {
        let mut text = format!(
            " address={:?} type={} size={} priority={}",
            message.address,
            kind((message.kind as u8).cast_signed()),
            message.body.len(),
            message.priority
        );
        text += &unless_zero("timestamp", message.timestamp);
        text += &unless_zero("expiration", message.expiration);
        text += &unless_zero("large", message.body.large().map_or(0, |it| it.id.0));
        if self.is_safe {
            return text;
        }
        if let Some(id) = &message.user_id {
            text += &format!(" user-id={id:?}");
        }
        let properties = message.all_properties().map(|(name, value)| match value {
            Value::Null => format!("{name:?}: null"),
            Value::Text(value) => format!("{name:?}: {value:?}"),
            Value::Bytes(value) => format!("{name:?}: {}", binary(value)),
            value => format!("{name:?}: {}", value.to_text()),
        });
        text += &format!(" properties={{{}}}", Vec::from_iter(properties).join(", "));
        let is_text = message.kind == Kind::Text && message.properties.get(COMPRESSED).is_none();
        match message.body.inline() {
            Some(body) if is_text => {
                let (shown, more) = beginning(body);
                text + &format!(" body={:?}{more}", String::from_utf8_lossy(shown))
            }
            Some(body) if !body.is_empty() => text + &format!(" body={}", binary(body)),
            _ => text,
        }
    }

    fn queue_name(&self, id: QueueId) -> String {
        let queue = self.data.queue(id);
        queue.map_or_else(|| id.0.to_string(), |it| format!("{:?}", it.name))
    }

    /// A field that `--safe` leaves out.
    fn private(&self, name: &str, value: impl FnOnce() -> String) -> String {
        match self.is_safe {
            true => String::new(),
            false => format!(" {name}={}", value()),
        }
    }

    fn line(&mut self, text: &str) -> io::Result<()> {
        writeln!(self.out, "{}", escape::line(text))
    }
}

fn flags(all: &[(&str, bool)]) -> String {
    let set = all.iter().filter(|(_, is_set)| *is_set);
    set.flat_map(|(name, _)| [" ", name]).collect()
}

fn unless_zero(name: &str, value: u64) -> String {
    match value {
        0 => String::new(),
        _ => format!(" {name}={value}"),
    }
}

fn binary(bytes: &[u8]) -> String {
    let (shown, more) = beginning(bytes);
    format!("b\"{}\"{more}", shown.escape_ascii())
}

/// The bytes that are shown, and a mark if there are more.
fn beginning(bytes: &[u8]) -> (&[u8], &'static str) {
    match bytes.get(..SHOWN_MAX).filter(|it| it.len() < bytes.len()) {
        Some(shown) => (shown, "…"),
        None => (bytes, ""),
    }
}
