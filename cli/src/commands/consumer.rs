// SPDX-License-Identifier: Apache-2.0
//! `consumer`: receives messages.

use crate::client::message_file::Export;
use crate::client::messages::{self, SHOWN_MAX, id, join, json_line, print_elapsed, title};
use crate::client::{
    self, Consumer, ConsumerOptions, Delivery, Destination, Session, Subscription, filter,
};
use crate::failure::{Failure, Outcome};
use crate::{print_line, terminal};
use hind_core::codec::{Body, message_kind};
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
    /// Stop when no message arrives within --receive-timeout.
    #[arg(long)]
    break_on_null: bool,
    /// How long to wait for a message, in milliseconds; -1: indefinitely.
    #[arg(long, default_value_t = 3000, allow_negative_numbers = true)]
    receive_timeout: i64,
    /// Only messages that this selector matches.
    #[arg(long)]
    filter: Option<String>,
    /// Write the messages to this file, as XML that `producer --data` reads.
    #[arg(long, value_name = "file")]
    data: Option<PathBuf>,
    /// Print each message as a line of JSON, and nothing else.
    #[arg(long)]
    json: bool,
}

pub fn consumer(arguments: &Arguments) -> Outcome {
    let messages = &arguments.messages;
    let mut broker = messages.connect.broker(arguments.json)?;
    if !arguments.json {
        let filter = arguments.filter.as_deref().unwrap_or("null");
        print_line!("Consumer:: filter = {filter}");
    }
    let data = arguments.data.as_deref().map(Export::create).transpose()?;
    let data = data.map(|data| Arc::new(Mutex::new(data)));
    let sessions = broker.open_all(messages.mode(), messages.threads)?;
    let mut threads = Vec::new();
    for (number, session) in sessions.into_iter().enumerate() {
        let destination = messages.destination();
        let name = format!("Consumer {destination}, thread={number}");
        let worker = Worker {
            name: name.clone(),
            arguments: arguments.clone(),
            destination,
            client_id: broker.client_id.clone(),
            data: data.clone(),
            received: 0,
        };
        threads.push((name, thread::spawn(move || worker.run(session))));
    }
    let received = join(threads);
    if let Some(data) = data {
        data.lock().unwrap_or_else(PoisonError::into_inner).end()?;
    }
    received.map(drop)
}

/// One thread of the command.
struct Worker {
    name: String,
    arguments: Arguments,
    destination: Destination,
    client_id: Option<String>,
    data: Option<Arc<Mutex<Export>>>,
    received: u64,
}

impl Worker {
    fn run(mut self, mut session: Session) -> Result<u64, Failure> {
        let count = self.arguments.messages.message_count;
        let timeout = match self.arguments.receive_timeout {
            -1 => "forever".to_owned(),
            time => format!("{time}ms"),
        };
        self.print(format_args!(
            "wait {timeout} until {count} messages are consumed"
        ));
        let mut consumer = session.retry(|session| self.subscribe(session))?;
        session.start()?;
        let start = Instant::now();
        self.receive_all(&mut session, &mut consumer)?;
        if self.arguments.messages.batch().is_some() {
            session.commit()?;
        }
        consumer.close(&mut session)?;
        session.close()?;
        let received = self.received;
        self.print(format_args!("Consumed: {received} messages"));
        if !self.arguments.json {
            print_elapsed(&self.name, start);
        }
        self.print(format_args!("Consumed: {received} messages"));
        self.print(format_args!("Consumer thread finished"));
        Ok(received)
    }

    fn subscribe(&self, session: &mut Session) -> Result<Consumer, client::Error> {
        let filter = self.arguments.filter.as_deref().map(filter);
        // Artemis's command names the subscription after its thread, too.
        let subscription = if self.arguments.durable {
            Subscription::Durable(self.name.clone())
        } else {
            Subscription::Plain
        };
        let queue = self.destination.subscribe(
            session,
            &subscription,
            self.client_id.as_deref(),
            filter.as_deref(),
        )?;
        let options = ConsumerOptions {
            queue,
            filter,
            browse: false,
        };
        Consumer::open(session, options)
    }

    fn receive_all(&mut self, session: &mut Session, consumer: &mut Consumer) -> Outcome {
        let timeout = u64::try_from(self.arguments.receive_timeout);
        let timeout = timeout.ok().map(Duration::from_millis);
        let mut transactions = 0;
        while self.received < self.arguments.messages.message_count {
            let Some(mut delivery) = consumer.receive(session, timeout)? else {
                if self.arguments.break_on_null {
                    break;
                }
                continue;
            };
            let is_shown = if self.shows() {
                consumer.complete(session, &mut delivery, SHOWN_MAX)?;
                self.show(&delivery.inflated(SHOWN_MAX))
            } else {
                self.show(&delivery)
            };
            if !is_shown {
                // Standard output is closed: this and all later messages stay on the queue.
                return Err(Failure::silent());
            }
            if let Some(data) = &self.data {
                let mut data = data.lock().unwrap_or_else(PoisonError::into_inner);
                data.write(session, consumer, &delivery)?;
            }
            consumer.acknowledge(session, &delivery);
            self.received += 1;
            let batch = self.arguments.messages.batch();
            if batch.is_some_and(|batch| self.received.is_multiple_of(batch)) {
                self.print(format_args!("Committing transaction: {transactions}"));
                transactions += 1;
                session.commit()?;
            }
            if let Some(pause) = self.arguments.messages.pause() {
                session.flush()?;
                thread::sleep(pause);
            }
        }
        Ok(())
    }

    const fn shows(&self) -> bool {
        self.arguments.json || self.arguments.messages.connect.verbose
    }

    /// False: standard output is closed.
    fn show(&self, delivery: &Delivery) -> bool {
        if self.arguments.json {
            return terminal::try_line(format_args!("{}", json_line(delivery)));
        }
        if !self.arguments.messages.connect.verbose {
            let received = self.received + 1;
            return !received.is_multiple_of(1000)
                || terminal::try_line(format_args!("Received {received}"));
        }
        let mut text = format!("{} Received {}", self.name, title(delivery));
        text += &format!("\nJMS Message ID:{}", id(delivery));
        if let Some(size) = text_size(delivery) {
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

/// In characters as Java counts them.
fn text_size(delivery: &Delivery) -> Option<usize> {
    match Body::of(delivery.head.kind(), &delivery.body) {
        Body::Text(Some(text)) => Some(text.units().count()),
        _ if delivery.head.kind() == message_kind::TEXT => Some(0),
        _ => None,
    }
}
