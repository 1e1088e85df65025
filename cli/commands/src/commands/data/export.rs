// SPDX-License-Identifier: Apache-2.0
//! `data exp`: writes the addresses, queues and messages of a stopped broker or an archive as the XML that Artemis's `data imp` reads.
//!
//! That importer sends each message once, to the address of its first queue, and names the queues in a header. The
//! export is arranged so that Artemis neither drops nor refuses such a send.

mod inflated;
mod losses;
mod queues;
mod recent_ids;
mod xml;

use super::location::{Opened, Reading};
use super::runtime_settings::not_exported;
use crate::client::now_millis;
use crate::failure::{Failure, Outcome};
use crate::terminal;
use hind_acceptors::stored::{Item, MessageRecord, Selection, StoredAddress, StoredData};
use hind_core::codec::{Head, Value};
use hind_core::exported;
use hind_model::address::name::{WildcardSyntax, split_fqqn};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::content::{COMPRESSED, LARGE_SIZE};
use hind_model::message::properties::{DUPLICATE_ID, ROUTE_TO, ROUTING_TYPE, SCHEDULED_DELIVERY};
use hind_model::message::{Body, Message};
use hind_model::protocol::Scratch;
use inflated::Inflated;
use losses::{Loss, Losses};
use queues::{Queues, retained_name};
use recent_ids::RecentIds;
use std::collections::BTreeMap;
use std::io::{self, Write};
use xml::{Binding, Xml};

/// The Core client's default `minLargeMessageSize`; it refuses to send a head of that size.
const LARGE_FROM: usize = 100 * 1024;

#[derive(Debug, clap::Args)]
pub struct ExportArguments {
    /// Export only this queue, with its address and its messages. May be repeated. Default: all queues.
    #[arg(long = "queue", value_name = "name")]
    queues: Vec<String>,
    /// Report the progress on standard error after this many messages; 0 or less for never.
    #[arg(long, default_value_t = 10_000, allow_negative_numbers = true)]
    log_interval: i64,
    /// Has no effect: Hind stores no message without its queue.
    #[arg(long, value_name = "prefix")]
    undefined_prefix: Option<String>,
    #[command(flatten)]
    reading: Reading,
}

pub fn export(arguments: &ExportArguments) -> Outcome {
    let Opened {
        data,
        settings,
        unpacked,
    } = arguments.reading.open()?;
    if data.has_unfinished_commit() {
        return Err(Failure::new(match unpacked {
            Some(_) => {
                "Cannot export: the archive was made during the commit of a large transaction. Restore it with --trial, \
                 start and stop that broker, and export its data"
            }
            None => {
                "Cannot export: the broker stopped while it was committing a large transaction. Start it to complete that, \
                 stop it, and export again"
            }
        }));
    }
    let queues = Queues::select(&data, &arguments.queues);
    for name in queues.unknown() {
        terminal::warn(format!(
            "Warning: queue {name:?} was not found, so nothing is exported for it. `data print` lists the queues"
        ));
    }
    let write = |out: &mut dyn Write| {
        let mut export = Export {
            data: &data,
            queues: &queues,
            xml: Xml::new(out),
            wildcards: settings.wildcards,
            now: now_millis(),
            log_interval: u64::try_from(arguments.log_interval).unwrap_or(0),
            scratch: Scratch::default(),
            duplicate_ids: unpacked.is_none().then(RecentIds::default),
            written: 0,
            exported: 0,
        };
        export.all()?;
        Ok((export.exported, export.xml.losses))
    };
    let report = |(exported, losses)| report(&data, &queues, exported, losses);
    arguments.reading.write(write, report)
}

fn report(data: &StoredData, queues: &Queues<'_>, exported: u64, mut losses: Losses) -> Outcome {
    losses.add_state(data, queues);
    losses.lines().for_each(terminal::warn);
    if queues.is_all() {
        data.settings().map(not_exported).for_each(terminal::warn);
    }
    let stored = queues.message_count(data);
    if exported != stored {
        return Err(Failure::new(format!(
            "The export is incomplete: it has {exported} of {stored} messages"
        )));
    }
    terminal::warn(format!("Exported {exported} messages"));
    Ok(())
}

/// The name of a routing type in Artemis.
pub const fn routing_name(routing: RoutingType) -> &'static str {
    match routing {
        RoutingType::Anycast => "ANYCAST",
        RoutingType::Multicast => "MULTICAST",
    }
}

struct Export<'a> {
    data: &'a StoredData,
    queues: &'a Queues<'a>,
    xml: Xml<'a>,
    wildcards: WildcardSyntax,
    now: i64,
    log_interval: u64,
    scratch: Scratch,
    /// `None` for an archive, whose messages return to a broker that remembers their ids.
    duplicate_ids: Option<RecentIds>,
    /// The `message` elements so far.
    written: u64,
    /// The messages so far, counted once for each queue.
    exported: u64,
}

impl Export<'_> {
    fn all(&mut self) -> io::Result<()> {
        let data = self.data;
        let Queues {
            addresses,
            retained,
            ..
        } = self.queues;
        self.xml.begin()?;
        for address in addresses {
            let record = address.record;
            let types = [
                (record.multicast, RoutingType::Multicast),
                (record.anycast, RoutingType::Anycast),
            ];
            let types = types.into_iter().filter_map(|(has, it)| has.then_some(it));
            self.xml.address(&record.name, record.id.0, types)?;
        }
        for message in retained {
            let name = retained_name(message);
            self.xml
                .address(&name, message.id.0, [RoutingType::Multicast])?;
        }
        for address in addresses {
            for queue in &address.queues {
                self.xml.queue(&Binding::of(queue, &address.record.name))?;
            }
        }
        for message in retained {
            self.xml
                .queue(&Binding::retained(&retained_name(message), message))?;
        }
        self.xml.begin_messages()?;
        for address in addresses {
            data.messages(address.record.id, Selection::ALL, &mut |item| {
                self.item(address, item)
            })?;
        }
        for message in retained {
            let name = retained_name(message);
            self.message(message, &[Binding::retained(&name, message)], 0)?;
        }
        self.xml.end()
    }

    fn item(&mut self, address: &StoredAddress<'_>, item: Item) -> io::Result<()> {
        match item {
            Item::Message(record, _) => self.queued(&address.record.name, &record),
            Item::Lost { queue, .. } if !self.queues.contains(queue) => Ok(()),
            Item::Lost {
                queue,
                count,
                cause,
            } => {
                let queue = self.data.queue(queue).map_or("", |it| &it.name);
                terminal::warn(format!(
                    "Left out: {count} messages of queue {queue:?}: {}",
                    cause.0
                ));
                Ok(())
            }
        }
    }

    /// Writes a message once for each time at which it is due on its queues.
    fn queued(&mut self, address: &str, record: &MessageRecord) -> io::Result<()> {
        let data = self.data;
        let message = &*record.message;
        let sent_to = split_fqqn(&message.address).0;
        let is_matched =
            self.wildcards.is_wildcard(address) && self.wildcards.matches(address, sent_to);
        let mut by_time = BTreeMap::<i64, Vec<Binding<'_>>>::new();
        let selected = self.queues;
        for route in record
            .routes
            .iter()
            .filter(|it| selected.contains(it.queue))
        {
            self.xml
                .losses
                .add(Loss::DeliveryCount, (route.count > 0).into());
            let due = i64::try_from(route.scheduled).unwrap_or(i64::MAX);
            let queues = by_time
                .entry(if due > self.now { due } else { 0 })
                .or_default();
            let address = if is_matched { sent_to } else { address };
            queues.extend(data.queue(route.queue).map(|it| Binding::of(it, address)));
        }
        for (due, queues) in by_time {
            if let Some(first) = queues
                .first()
                .filter(|_| self.wildcards.is_wildcard(address))
            {
                // The importer does not create a queue again, but sends to this address from now on. So a message of a
                // wildcard subscription keeps its topic.
                self.xml.queue(first)?;
            }
            self.message(message, &queues, due)?;
        }
        Ok(())
    }

    fn message(&mut self, message: &Message, queues: &[Binding<'_>], due: i64) -> io::Result<()> {
        let data = self.data;
        if let Some(size) = inflated::size(data, message) {
            // Artemis's importer would state the compressed length as that of the body, and consumers would read no more.
            let mut plain = message.clone();
            plain.body = Body::default();
            plain.properties = message
                .properties
                .without(&[COMPRESSED, LARGE_SIZE])
                .finish();
            let head = exported::inline(&plain, &mut self.scratch).head;
            self.head(message, &head, queues, due)?;
            self.xml
                .body(size >= LARGE_FROM as u64, Inflated::new(data, message))?;
        } else if let Some(body) = message.body.large() {
            let mut large = exported::Large::new(message);
            let measured = data
                .body(body)
                .try_for_each(|part| part.map(|it| large.measure(&it)));
            if let Err(cause) = measured {
                for Binding { name, .. } in queues {
                    terminal::warn(format!(
                        "Left out: message {} of queue {name:?}: {}",
                        message.id.0, cause.0
                    ));
                }
                return Ok(());
            }
            let head = large.head(&mut self.scratch);
            self.head(message, &head, queues, due)?;
            let parts = data.body(body).map(|part| match part {
                Ok(part) => Ok(large.convert(part)),
                Err(cause) => Err(io::Error::other(cause.0)),
            });
            self.xml.body(true, parts)?;
        } else {
            let converted = exported::inline(message, &mut self.scratch);
            self.head(message, &converted.head, queues, due)?;
            self.xml.body(false, [Ok(converted.body)])?;
        }
        self.exported += queues.len() as u64;
        if self.written.is_multiple_of(self.log_interval) {
            terminal::warn(format!("Exported {} messages so far", self.exported));
        }
        Ok(())
    }

    fn head(
        &mut self,
        message: &Message,
        head: &Head,
        queues: &[Binding<'_>],
        due: i64,
    ) -> io::Result<()> {
        let losses = &mut self.xml.losses;
        let is_forwarded = message
            .properties
            .has_name(|it| it.starts_with(ROUTE_TO.as_bytes()));
        losses.add(Loss::Forwarding, is_forwarded.into());
        losses.add(Loss::AmqpEncoding, message.original.is_some().into());
        losses.add(Loss::LongHead, (head.encoded_len() >= LARGE_FROM).into());
        // Not the stored id: a message can be written several times, and `data imp --sort` keeps one for each id.
        self.written += 1;
        self.xml.begin_message(self.written, head)?;
        for (name, value) in head.properties().iter() {
            let name = name.to_text_lossy();
            if self.keeps(&name, &value, queues, due) {
                self.xml.property(&name, &value)?;
            }
        }
        if due != 0 {
            self.xml.property(SCHEDULED_DELIVERY, &Value::Long(due))?;
        }
        self.xml.queue_names(queues)
    }

    /// Whether a property can stay without keeping the message from its queues.
    fn keeps(&mut self, name: &str, value: &Value<'_>, queues: &[Binding<'_>], due: i64) -> bool {
        match (name, value) {
            (SCHEDULED_DELIVERY, Value::Long(at)) => due == 0 && *at <= self.now,
            (SCHEDULED_DELIVERY, _) => due == 0,
            // Artemis skips a queue of the other routing type, which a divert or an operator may have moved it to.
            (ROUTING_TYPE, Value::Byte(number)) => {
                let is_anycast = |queue: &Binding<'_>| queue.routing == RoutingType::Anycast;
                queues.iter().all(|it| i8::from(is_anycast(it)) == *number)
            }
            // A duplicate would roll back the importer's transaction.
            (DUPLICATE_ID, _) => {
                let address = queues.first().map_or("", |it| it.address);
                let Some(recent) = &mut self.duplicate_ids else {
                    self.xml.losses.add(Loss::ArchivedDuplicateId, 1);
                    return false;
                };
                let is_new = recent.insert(address, value);
                self.xml
                    .losses
                    .add(Loss::RepeatedDuplicateId, (!is_new).into());
                is_new
            }
            _ => true,
        }
    }
}
