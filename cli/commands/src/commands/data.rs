// SPDX-License-Identifier: Apache-2.0
//! The `data` commands, and `data imp`: it sends an export of a broker's messages to a running broker, addresses and queues included.

mod compact;
mod export;
mod give_up;
pub(super) mod location;
mod print;
mod recover;
mod runtime_settings;

use hind_migration::mqtt::{subscription_filter, subscription_name};
use hind_model::address::name::WildcardSyntax;
use serde_json::json;

use crate::client::connect;
use crate::client::message_file::{Import, Item, StoredMessage};
use crate::client::{
    Destination, Ids, Management, Mode, OutgoingMessage, Producer, Session, create_address,
};
use crate::failure::{Failure, Outcome};
use crate::json;
use crate::{print_line, terminal};
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::PathBuf;

/// How HornetQ and Artemis 1.x named the addresses of queues and topics.
const PREFIXES: [&str; 2] = ["jms.queue.", "jms.topic."];
/// The queues in which Artemis keeps MQTT sessions and retained messages. Hind refuses these names.
const MQTT_STATE: &str = "$sys.mqtt.";

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Import all messages from an XML file into a running broker. The file has no histories.
    Imp(Box<ImportArguments>),
    /// Export the addresses, queues and messages of a stopped broker or an archive as XML, for `data imp` of Hind or Artemis.
    Exp(Box<export::ExportArguments>),
    /// List what the data of a stopped broker or an archive holds.
    Print(Box<print::PrintArguments>),
    /// Compact the journal of a stopped broker.
    Compact(Box<location::Directories>),
    /// Rebuild the damaged journal of a stopped broker from its intact records, and list what is lost.
    Recover(Box<recover::RecoverArguments>),
    /// Give up the messages of pages and large bodies that are missing or cannot be read.
    GiveUp(Box<super::stop::Arguments>),
}

#[derive(Debug, Clone, clap::Args)]
pub struct ImportArguments {
    /// The file that `data exp` of Hind or Artemis has written.
    #[arg(long, default_value = "exp.dmp")]
    input: PathBuf,
    /// Keep the prefixes jms.queue. and jms.topic. of old exports.
    #[arg(long)]
    legacy_prefixes: bool,
    /// Send the messages in the order of their ids; all of them are held in memory.
    #[arg(long)]
    sort: bool,
    /// Commit after this many messages.
    #[arg(long, default_value = "1000")]
    commit_interval: NonZeroU64,
    /// Send all messages in one transaction, so that a failed import leaves none of them.
    #[arg(long)]
    transaction: bool,
    /// The older way to name the broker. As in Artemis, it overrides --url.
    #[arg(long, hide = true)]
    host: Option<String>,
    /// The port on --host.
    #[arg(long, hide = true, default_value_t = 61616)]
    port: u16,
    /// Print a summary as one JSON object, and nothing else.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connect: connect::Arguments,
}

/// The state of a running import.
struct Importer<'a> {
    session: Session,
    /// `None` if the user may not manage the broker.
    management: Option<Management<'a>>,
    has_warned: bool,
    ids: Ids,
    legacy_prefixes: bool,
    /// `None`: commit only at the end.
    commit_interval: Option<NonZeroU64>,
    /// How each queue of the file is reached: by its address and its id, or else by its fully qualified name.
    queues: BTreeMap<String, (Destination, Option<u64>)>,
    producers: BTreeMap<String, Producer>,
    sent: u64,
}

pub fn data(command: &Command) -> Outcome {
    match command {
        Command::Imp(arguments) => import(arguments),
        Command::Exp(arguments) => export::export(arguments),
        Command::Print(arguments) => print::print(arguments),
        Command::Compact(directories) => compact::compact(directories),
        Command::Recover(arguments) => recover::recover(arguments),
        Command::GiveUp(broker) => give_up::give_up(broker),
    }
}

fn import(arguments: &ImportArguments) -> Outcome {
    let mut file = Import::open(&arguments.input)?;
    let mut connect = arguments.connect.clone();
    if let Some(host) = &arguments.host {
        connect.set_host(host, arguments.port);
    }
    let mut broker = connect.broker(arguments.json)?;
    let session = broker.open(Mode::Transacted)?;
    let mut own_session = broker.open_another(Mode::AutoCommit).ok();
    let mut importer = Importer {
        session,
        management: own_session
            .as_mut()
            .and_then(|it| Management::open(it).ok()),
        has_warned: false,
        ids: Ids::new(),
        legacy_prefixes: arguments.legacy_prefixes,
        commit_interval: (!arguments.transaction).then_some(arguments.commit_interval),
        queues: BTreeMap::new(),
        producers: BTreeMap::new(),
        sent: 0,
    };
    let mut waiting = Vec::new();
    let mut skipped = 0_u64;
    while let Some(item) = file.next()? {
        match item {
            Item::Address { name, .. } | Item::Queue { name, .. }
                if name.starts_with(MQTT_STATE) => {}
            Item::Message(message)
                if message.queues.iter().any(|it| it.starts_with(MQTT_STATE)) =>
            {
                skipped += 1
            }
            Item::Message(message) if arguments.sort => waiting.push(message),
            Item::Message(message) => importer.send(&message)?,
            Item::Address {
                name,
                routing_types,
            } => importer.make_address(&name, &routing_types)?,
            Item::Queue {
                name,
                address,
                filter,
                routing_type,
            } => importer.bind(&name, &address, filter.as_deref(), &routing_type)?,
        }
    }
    waiting.sort_by_key(|message| message.id);
    for message in &waiting {
        importer.send(message)?;
    }
    importer.session.commit()?;
    importer.session.close()?;
    if skipped > 0 {
        terminal::warn(format!(
            "Warning: {skipped} retained MQTT messages and session records were not imported: a Core client cannot store them"
        ));
    }
    if arguments.json {
        json::print(&json!({"imported": importer.sent}));
    } else {
        print_line!("Imported {} messages", importer.sent);
    }
    Ok(())
}

impl Importer<'_> {
    fn make_address(&mut self, name: &str, routing_types: &str) -> Outcome {
        let types = ["MULTICAST", "ANYCAST"].map(|known| routing_types.contains(known));
        let name = self.renamed(name);
        Ok(create_address(&mut self.session, &name, types)?)
    }

    fn bind(
        &mut self,
        name: &str,
        address: &str,
        filter: Option<&str>,
        routing_type: &str,
    ) -> Outcome {
        let topic = routing_type == "MULTICAST" || address.starts_with(PREFIXES[1]);
        let (name, address) = (self.renamed(name), self.renamed(address));
        if self.queues.contains_key(&name) {
            // An export declares a wildcard subscription again for each topic. The queue stays on its own address.
            return Ok(());
        }
        // An MQTT client that subscribes again would replace a queue with Artemis's filter, and lose its messages.
        let syntax = WildcardSyntax::default();
        let for_mqtt = filter
            .filter(|_| topic)
            .and_then(|it| subscription_filter(it, &address, syntax));
        let mqtt_name = for_mqtt.and_then(|_| subscription_name(&name, &address, syntax));
        let queue = mqtt_name.as_deref().unwrap_or(&name);
        let filter = for_mqtt.or(filter).filter(|it| !it.is_empty());
        let mut at = Destination {
            name: address,
            topic,
        };
        at.bind(&mut self.session, queue, filter)?;
        let id = (!syntax.is_wildcard(&at.name))
            .then(|| self.id_of(queue))
            .flatten();
        if id.is_none() {
            at.name = format!("{}::{queue}", at.name);
        }
        self.queues.insert(name, (at, id));
        Ok(())
    }

    /// With its id, a queue gets a message whose destination is the address alone, as applications expect it.
    fn id_of(&mut self, queue: &str) -> Option<u64> {
        let answer = self
            .management
            .as_mut()
            .map(|it| it.attribute(&format!("queue.{queue}"), "ID"));
        let id = answer.and_then(Result::ok);
        if id.is_none() && !std::mem::replace(&mut self.has_warned, true) {
            terminal::warn(format!(
                "Warning: cannot read the id of the queue {queue}, so its messages get the destination ADDRESS::QUEUE. To keep their \
                 addresses, import as a user with the permission manage"
            ));
        }
        id
    }

    /// One copy for each queue that it was on, and for no other.
    fn send(&mut self, message: &StoredMessage) -> Outcome {
        if message.queues.is_empty() {
            return Err(Failure::new(format!(
                "Message {} of the file names no queue. If `consumer --data` has written the file, send it with `producer --data`",
                message.id
            )));
        }
        for (copy, queue) in message.queues.iter().enumerate() {
            let queue = self.renamed(queue);
            let (to, id) = match self.queues.get(&queue) {
                Some(known) => known.clone(),
                None => {
                    let to = Destination::queue(&queue);
                    to.prepare(&mut self.session)?;
                    (to, None)
                }
            };
            let message = message.to_copy(&to, id, copy == 0, &mut self.ids)?;
            self.send_to(&to.name, message)?;
        }
        self.sent += 1;
        if self.commit_interval.is_some_and(|it| self.sent % it == 0) {
            self.session.commit()?;
        }
        Ok(())
    }

    fn send_to(&mut self, address: &str, message: OutgoingMessage) -> Outcome {
        if !self.producers.contains_key(address) {
            let producer = Producer::open(&mut self.session, address)?;
            self.producers.insert(address.to_owned(), producer);
        }
        let producer = self.producers.get_mut(address);
        let producer = producer.ok_or_else(|| {
            Failure::new("internal error: the producer for an address was not created")
        })?;
        Ok(producer.send(&mut self.session, message, None)?)
    }

    fn renamed(&self, name: &str) -> String {
        let old = PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix));
        old.filter(|_| !self.legacy_prefixes)
            .unwrap_or(name)
            .to_owned()
    }
}
