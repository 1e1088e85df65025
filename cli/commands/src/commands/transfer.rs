// SPDX-License-Identifier: Apache-2.0
//! `transfer`: moves or copies messages from a queue or subscription to another place, on this broker or another.

use serde_json::json;

use crate::client::connect::{self, Broker};
use crate::client::{
    Consumer, ConsumerOptions, Delivery, Destination, Error, Login, Mode, OutgoingMessage,
    Producer, Session, Subscription, filter, without_passwords,
};
use crate::failure::{Failure, Outcome};
use crate::json;
use crate::print_line;
use bytes::{Buf, Bytes};
use hind_core::codec::{Head, PropertiesBuilder, Value};
use std::io::Read;
use std::time::Duration;

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The source broker's URL. Default: the instance's acceptor, else tcp://localhost:61616.
    #[arg(long)]
    source_url: Option<String>,
    /// The acceptor in the instance's broker.xml from which the default source URL is built.
    #[arg(long, default_value = "artemis")]
    source_acceptor: String,
    /// The user for the source broker.
    #[arg(long, allow_hyphen_values = true)]
    source_user: Option<String>,
    /// The password for the source broker.
    #[arg(long, allow_hyphen_values = true)]
    source_password: Option<String>,
    /// The client ID for the source connection.
    #[arg(long)]
    source_client_id: Option<String>,
    /// The protocol to use. Only core is supported.
    #[arg(long, default_value = "core")]
    source_protocol: String,
    /// The source queue.
    #[arg(long, conflicts_with = "source_topic")]
    source_queue: Option<String>,
    /// The source topic. Needs --durable-consumer, --shared-durable-subscription or --shared-subscription.
    #[arg(long)]
    source_topic: Option<String>,
    /// Only messages that this selector matches.
    #[arg(long)]
    source_filter: Option<String>,
    /// The name of a durable subscription.
    #[arg(long)]
    durable_consumer: Option<String>,
    /// The name of a shared durable subscription.
    #[arg(long)]
    shared_durable_subscription: Option<String>,
    /// The name of a shared subscription.
    #[arg(long)]
    shared_subscription: Option<String>,
    /// No effect: this command never receives its own messages.
    #[arg(long = "no-Local")]
    no_local: bool,
    /// The target broker's URL. Default: the instance's acceptor 'artemis', else tcp://localhost:61616.
    #[arg(long)]
    target_url: Option<String>,
    /// The user for the target broker.
    #[arg(long, allow_hyphen_values = true)]
    target_user: Option<String>,
    /// The password for the target broker.
    #[arg(long, allow_hyphen_values = true)]
    target_password: Option<String>,
    /// The protocol to use. Only core is supported.
    #[arg(long, default_value = "core")]
    target_protocol: String,
    /// The queue to send to.
    #[arg(long, conflicts_with = "target_topic")]
    target_queue: Option<String>,
    /// The topic to send to.
    #[arg(long)]
    target_topic: Option<String>,
    /// The number of messages to transfer. Default: all.
    #[arg(long)]
    message_count: Option<u64>,
    /// The number of messages per transaction.
    #[arg(long, default_value_t = 1000)]
    commit_interval: u64,
    /// Copy the messages instead of moving them.
    #[arg(long)]
    copy: bool,
    /// How long to wait for another message, in milliseconds; -1: indefinitely.
    #[arg(long, default_value_t = 5000, allow_negative_numbers = true)]
    receive_timeout: i64,
    /// Never prompt: use defaults for missing values, or fail.
    #[arg(long)]
    silent: bool,
    /// Print additional information.
    #[arg(long)]
    verbose: bool,
    /// Print a summary as one JSON object, and nothing else.
    #[arg(long)]
    json: bool,
}

pub fn transfer(arguments: &Arguments) -> Outcome {
    let (from, to) = (arguments.source()?, arguments.target()?);
    for protocol in [&arguments.source_protocol, &arguments.target_protocol] {
        if !protocol.eq_ignore_ascii_case("core") {
            return Err(Failure::new(format!(
                "Protocol {protocol} is not supported by this command yet; use core"
            )));
        }
    }
    let login = |user: &Option<String>, password: &Option<String>| Login {
        user: user.clone(),
        password: password.clone(),
    };
    let source_url = match &arguments.source_url {
        Some(url) => url.clone(),
        None => connect::default_url(Some(&arguments.source_acceptor))?,
    };
    let target_url = match &arguments.target_url {
        Some(url) => url.clone(),
        None => connect::default_url(None)?,
    };
    if source_url == target_url && from == to {
        let url = without_passwords(&source_url);
        return Err(Failure::new(format!(
            "You cannot transfer between {url}/{from} and {url}/{to}: source and target are the same, \
             so the transfer would never end"
        )));
    }
    if !arguments.json {
        print_line!("Connection brokerURL = {}", without_passwords(&source_url));
    }
    let source_login = login(&arguments.source_user, &arguments.source_password);
    let target_login = login(&arguments.target_user, &arguments.target_password);
    let mut source = Broker::new(&source_url, source_login, arguments.silent)?;
    source.client_id.clone_from(&arguments.source_client_id);
    let mut source = source.open(Mode::Transacted)?;
    let mut target =
        Broker::new(&target_url, target_login, arguments.silent)?.open(Mode::Transacted)?;
    let total = arguments.move_messages(&mut source, &from, &mut target, &to)?;
    source.close()?;
    target.close()?;
    if arguments.json {
        json::print(&json!({"transferred": total}));
    } else {
        print_line!("Transferred a total of {total} messages");
    }
    Ok(())
}

impl Arguments {
    fn source(&self) -> Result<Destination, Failure> {
        destination("source", &self.source_queue, &self.source_topic)
    }

    fn target(&self) -> Result<Destination, Failure> {
        destination("target", &self.target_queue, &self.target_topic)
    }

    fn subscription(&self, from: &Destination) -> Result<Subscription, Failure> {
        let named = [
            self.durable_consumer.clone().map(Subscription::Durable),
            self.shared_durable_subscription
                .clone()
                .map(Subscription::SharedDurable),
            self.shared_subscription.clone().map(Subscription::Shared),
        ];
        match named.into_iter().flatten().next() {
            Some(subscription) => Ok(subscription),
            None if !from.topic => Ok(Subscription::Plain),
            None => Err(Failure::new(
                "you must specify either --durable-consumer, --shared-durable-subscription or --shared-subscription with a JMS topic",
            )),
        }
    }

    /// Transfers the messages. The target commits before the source does, so none is lost.
    fn move_messages(
        &self,
        source: &mut Session,
        from: &Destination,
        target: &mut Session,
        to: &Destination,
    ) -> Result<u64, Failure> {
        let filter = self.source_filter.as_deref().map(filter);
        let client_id = self.source_client_id.as_deref();
        let queue = from.subscribe(
            source,
            &self.subscription(from)?,
            client_id,
            filter.as_deref(),
        )?;
        // A copy looks at the messages: a rollback would count as a failed attempt to consume them.
        let options = ConsumerOptions {
            queue,
            filter,
            browse: self.copy,
        };
        let mut consumer = Consumer::open(source, options)?;
        source.start()?;
        let address = to.prepare(target)?;
        let mut producer = Producer::open(target, &address)?;
        let to = Destination {
            name: address,
            topic: to.topic,
        };
        let (mut total, mut pending) = (0, 0);
        while self.message_count.is_none_or(|count| total < count) {
            let Some(delivery) = self.receive(source, &mut consumer)? else {
                break;
            };
            forward(source, &mut consumer, &delivery, target, &mut producer, &to)?;
            consumer.acknowledge(source, &delivery);
            total += 1;
            pending += 1;
            if pending >= self.commit_interval {
                self.commit(source, target)?;
                if !self.json {
                    print_line!("Transferred {pending} messages of {total}");
                }
                pending = 0;
            }
        }
        self.commit(source, target)?;
        Ok(total)
    }

    fn receive(
        &self,
        source: &mut Session,
        consumer: &mut Consumer,
    ) -> Result<Option<Delivery>, Error> {
        match u64::try_from(self.receive_timeout) {
            Ok(0) => consumer.receive_now(source),
            _ if self.copy => consumer.receive_now(source),
            Ok(time) => consumer.receive(source, Some(Duration::from_millis(time))),
            Err(_) => consumer.receive(source, None),
        }
    }

    fn commit(&self, source: &mut Session, target: &mut Session) -> Result<(), Error> {
        target.commit()?;
        if self.copy {
            return Ok(());
        }
        source.commit()
    }
}

fn destination(
    role: &str,
    queue: &Option<String>,
    topic: &Option<String>,
) -> Result<Destination, Failure> {
    match (queue, topic) {
        (Some(queue), _) => Ok(Destination::queue(queue)),
        (None, Some(topic)) => Ok(Destination {
            name: topic.clone(),
            topic: true,
        }),
        (None, None) => Err(Failure::new(format!(
            "You need to pass either a topic or a queue as {role}"
        ))),
    }
}

/// Sends a message on as it is; a long body part by part.
fn forward(
    source: &mut Session,
    consumer: &mut Consumer,
    delivery: &Delivery,
    target: &mut Session,
    producer: &mut Producer,
    to: &Destination,
) -> Result<(), Error> {
    let head = readdressed(&delivery.head, to);
    if delivery.large.is_none() {
        let body = delivery.body.clone();
        return producer.send(target, OutgoingMessage { head, body }, None);
    }
    let mut body = Parts {
        source,
        consumer,
        part: Bytes::new(),
    };
    producer.send_parts(target, &head, &mut body, None)
}

/// The same message for another address.
fn readdressed(head: &Head, to: &Destination) -> Head {
    let mut builder = head.to_builder();
    builder.id = 0;
    builder.address = Some(to.name.clone().into());
    let mut properties = PropertiesBuilder::default();
    for (name, value) in head.properties().iter() {
        if name != *"_AMQ_ROUTING_TYPE" {
            properties.copy(name, &value);
        }
    }
    properties.push("_AMQ_ROUTING_TYPE", &Value::Byte(to.routing_type()));
    builder.properties = properties;
    builder.finish()
}

/// A body as it comes.
struct Parts<'a> {
    source: &'a mut Session,
    consumer: &'a mut Consumer,
    part: Bytes,
}

impl Read for Parts<'_> {
    fn read(&mut self, out: &mut [u8]) -> std::io::Result<usize> {
        while self.part.is_empty() {
            match self.consumer.next_part(self.source) {
                Ok(Some(part)) => self.part = part,
                Ok(None) => return Ok(0),
                Err(error) => return Err(std::io::Error::other(error)),
            }
        }
        let length = self.part.len().min(out.len());
        self.part.copy_to_slice(&mut out[..length]);
        Ok(length)
    }
}
