// SPDX-License-Identifier: Apache-2.0
//! `consumer`: receives messages.

mod link;

use crate::client::Destination;
use crate::client::message_file::Export;
use crate::client::messages::{self, Shown, join, print_elapsed};
use crate::failure::{Failure, Outcome};
use crate::{position, print_line, terminal};
use hind_model::history::stream::{Start, StreamOptions};
use link::{AmqpLink, CoreLink, Link};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    messages: messages::Arguments,
    /// Use a durable subscription for a topic.
    #[arg(long)]
    durable: bool,
    /// The name of the durable subscription, and of the thread. Default: derived from the destination and the thread.
    #[arg(
        long = "subscriptionName",
        value_name = "name",
        allow_hyphen_values = true
    )]
    subscription_name: Option<String>,
    /// Stop when no message arrives within --receive-timeout.
    #[arg(long)]
    break_on_null: bool,
    /// How long to wait for a message, in milliseconds; -1: indefinitely.
    #[arg(long, default_value_t = 3000, allow_negative_numbers = true)]
    receive_timeout: i64,
    /// Only messages that this selector matches.
    #[arg(long)]
    filter: Option<String>,
    /// Read the address's history from here, and remove nothing: first, last, next, an offset, an age such as 10m, or a time such as 2026-12-30T08:00:00.
    #[arg(long, value_name = "POSITION", value_parser = position::start, conflicts_with_all = ["durable", "subscription_name"])]
    from: Option<Start>,
    /// Read the history under this name, and resume after its last message. --from applies only the first time.
    #[arg(long, value_name = "NAME", allow_hyphen_values = true, conflicts_with_all = ["durable", "subscription_name"])]
    stream_consumer: Option<String>,
    /// Write the messages to this file, as XML that `producer --data` reads.
    #[arg(long, value_name = "file")]
    data: Option<PathBuf>,
    /// Print each message as a line of JSON, and nothing else.
    #[arg(long)]
    json: bool,
}

impl Arguments {
    fn is_stream(&self) -> bool {
        self.from.is_some() || self.stream_consumer.is_some()
    }

    /// What is consumed. The broker takes the name of a stream for a queue.
    fn source(&self) -> Destination {
        let destination = self.messages.destination();
        let options = StreamOptions {
            start: self.from.unwrap_or_default(),
            consumer: self.stream_consumer.clone(),
            ..StreamOptions::default()
        };
        match self.is_stream() {
            true => Destination::queue(&options.name(&destination.name)),
            false => destination,
        }
    }
}

pub fn consumer(arguments: &Arguments) -> Outcome {
    let messages = &arguments.messages;
    if arguments.subscription_name.is_some() && messages.threads != 1 {
        return Err(Failure::new(
            "--subscriptionName needs --threads 1, because a durable subscription has one consumer at a time",
        ));
    }
    if arguments.stream_consumer.is_some() && messages.threads != 1 {
        return Err(Failure::new(
            "--stream-consumer needs --threads 1, because a name has one consumer at a time",
        ));
    }
    let mut broker = messages.broker(arguments.data.is_some(), arguments.json)?;
    if !arguments.json {
        let filter = arguments.filter.as_deref().unwrap_or("null");
        print_line!("Consumer:: filter = {filter}");
        if let Some(name) = &arguments.subscription_name {
            print_line!("Consumer:: subscription name = {name}");
        }
    }
    let is_anonymous =
        arguments.durable && messages.destination().topic && broker.client_id.is_none();
    if is_anonymous && messages.is_amqp() {
        return Err(Failure::new(
            "--durable needs --clientID, because the subscription could not be found again without it",
        ));
    }
    let data = arguments.data.as_deref().map(Export::create).transpose()?;
    let worker = Worker {
        name: String::new(),
        arguments: arguments.clone(),
        client_id: broker.client_id.clone(),
        data: data.map(|data| Arc::new(Mutex::new(data))),
        received: 0,
    };
    if messages.is_amqp() {
        let mut connection = broker.open_amqp()?;
        let sessions = connection.sessions(messages.threads, messages.batch().is_some())?;
        let received = worker.run_threads::<AmqpLink>(sessions);
        // Also after a failure, so that the acknowledgements of printed messages arrive.
        let closed = connection.close();
        return received.and(closed.map_err(Failure::from));
    }
    let sessions = broker.open_all(messages.mode(), messages.threads)?;
    let received = worker.run_threads::<CoreLink>(sessions);
    if let Some(data) = worker.data {
        data.lock().unwrap_or_else(PoisonError::into_inner).end()?;
    }
    received
}

/// One thread of the command.
#[derive(Clone)]
struct Worker {
    name: String,
    arguments: Arguments,
    client_id: Option<String>,
    data: Option<Arc<Mutex<Export>>>,
    received: u64,
}

impl Worker {
    /// Runs a copy of this worker for each session.
    fn run_threads<L: Link>(&self, sessions: Vec<L::Session>) -> Outcome {
        let mut threads = Vec::new();
        for (number, session) in sessions.into_iter().enumerate() {
            let name = self.arguments.subscription_name.clone();
            let name =
                name.unwrap_or_else(|| self.arguments.messages.thread_name("Consumer", number));
            let worker = Self {
                name: name.clone(),
                ..self.clone()
            };
            threads.push((name, thread::spawn(move || worker.run::<L>(session))));
        }
        join(threads).map(drop)
    }

    fn run<L: Link>(mut self, session: L::Session) -> Result<u64, Failure> {
        let count = self.arguments.messages.message_count;
        let timeout = match self.arguments.receive_timeout {
            -1 => "forever".to_owned(),
            time => format!("{time}ms"),
        };
        self.print(format_args!(
            "wait {timeout} until {count} messages are consumed"
        ));
        let mut link = L::open(session, &self)?;
        let start = Instant::now();
        self.receive_all(&mut link)?;
        if self.arguments.messages.batch().is_some() {
            link.commit()?;
        }
        link.close()?;
        let received = self.received;
        self.print(format_args!("Consumed: {received} messages"));
        if !self.arguments.json {
            print_elapsed(&self.name, start);
        }
        self.print(format_args!("Consumed: {received} messages"));
        self.print(format_args!("Consumer thread finished"));
        Ok(received)
    }

    /// The name of the durable subscription. Artemis's command names it after its thread, too.
    fn subscription(&self) -> Option<&str> {
        self.arguments.durable.then_some(&self.name)
    }

    fn receive_all(&mut self, link: &mut impl Link) -> Outcome {
        let timeout = u64::try_from(self.arguments.receive_timeout);
        let timeout = timeout.ok().map(Duration::from_millis);
        let mut transactions = 0;
        while self.received < self.arguments.messages.message_count {
            if !link.consume(self, timeout)? {
                if self.arguments.break_on_null {
                    break;
                }
                continue;
            }
            self.received += 1;
            let batch = self.arguments.messages.batch();
            if batch.is_some_and(|batch| self.received.is_multiple_of(batch)) {
                self.print(format_args!("Committing transaction: {transactions}"));
                transactions += 1;
                link.commit()?;
            }
            if let Some(pause) = self.arguments.messages.pause() {
                link.flush()?;
                thread::sleep(pause);
            }
        }
        Ok(())
    }

    fn shows(&self) -> bool {
        self.arguments.json || self.lists_offsets() || self.arguments.messages.connect.verbose
    }

    /// Whether each message gets a line with its offset. An export stays quiet.
    fn lists_offsets(&self) -> bool {
        self.arguments.is_stream() && self.data.is_none()
    }

    /// Fails if standard output is closed, so that this and all later messages stay on the queue.
    fn show(&self, delivery: &dyn Shown) -> Outcome {
        self.try_to_show(delivery)
            .then_some(())
            .ok_or_else(Failure::silent)
    }

    fn try_to_show(&self, delivery: &dyn Shown) -> bool {
        if self.arguments.json {
            return terminal::try_line(format_args!("{}", delivery.json_line()));
        }
        if let Some(offset) = self.lists_offsets().then(|| delivery.offset()).flatten() {
            let text = delivery.text();
            let text = text
                .as_deref()
                .unwrap_or("(no text; --json shows its body)");
            return terminal::try_line(format_args!("Offset {offset}: {text}"));
        }
        if !self.arguments.messages.connect.verbose {
            let received = self.received + 1;
            return !received.is_multiple_of(1000)
                || terminal::try_line(format_args!("Received {received}"));
        }
        let title = delivery.text().unwrap_or_else(|| delivery.id());
        let mut text = format!("{} Received {title}", self.name);
        text += &format!("\nJMS Message ID:{}", delivery.id());
        if let Some(size) = delivery.text_size() {
            text += &format!("\nReceived text sized at {size}");
        }
        terminal::try_lines(format_args!("{text}"))
    }

    fn print(&self, text: std::fmt::Arguments<'_>) {
        if !self.arguments.json {
            print_line!("{} {text}", self.name);
        }
    }
}
