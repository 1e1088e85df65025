// SPDX-License-Identifier: Apache-2.0
//! `producer`: sends messages.

mod content;

use serde_json::json;

use crate::client::message_file::{Import, Item};
use crate::client::messages::{self, join, print_elapsed};
use crate::client::{Destination, Ids, Mode, Producer, Session};
use crate::failure::{Failure, Outcome};
use crate::json;
use crate::print_line;
use content::Content;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Instant;

/// How many messages may wait for the broker's answer while the next ones are sent.
const UNCONFIRMED_MAX: usize = 200;

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    messages: messages::Arguments,
    #[command(flatten)]
    content: content::Arguments,
    /// Send non-persistent messages.
    #[arg(long)]
    non_persistent: bool,
    /// Send the messages of this file, which `consumer --data` has written. Other message options are ignored.
    #[arg(long, value_name = "file")]
    data: Option<PathBuf>,
    /// Print a summary as one JSON object, and nothing else.
    #[arg(long)]
    json: bool,
}

pub fn producer(arguments: &Arguments) -> Outcome {
    let content = Content::new(&arguments.content)?;
    let messages = &arguments.messages;
    let mut broker = messages.connect.broker(arguments.json)?;
    if let Some(file) = &arguments.data {
        return send_file(arguments, file, broker.open(Mode::Transacted)?);
    }
    let sessions = broker.open_all(messages.mode(), messages.threads)?;
    let start = Instant::now();
    let mut threads = Vec::new();
    for (number, session) in sessions.into_iter().enumerate() {
        let destination = messages.destination();
        let name = format!("Producer {destination}, thread={number}");
        let worker = Worker {
            name: name.clone(),
            arguments: arguments.clone(),
            content: content.clone(),
            destination,
        };
        threads.push((name, thread::spawn(move || worker.run(session))));
    }
    let produced = join(threads)?;
    if arguments.json {
        json::print(&json!({"produced": produced, "elapsedMillis": start.elapsed().as_millis()}));
    }
    Ok(())
}

/// All of a file or nothing.
fn send_file(arguments: &Arguments, file: &Path, mut session: Session) -> Outcome {
    let destination = arguments.messages.destination();
    let to = Destination {
        name: destination.prepare(&mut session)?,
        topic: destination.topic,
    };
    let mut producer = Producer::open(&mut session, &to.name)?;
    let mut file = Import::open(file)?;
    let mut ids = Ids::new();
    let mut sent = 0;
    while let Some(item) = file.next()? {
        if let Item::Message(message) = item {
            let message = message.to_outgoing(&to, &mut ids)?;
            producer.send(&mut session, message, None)?;
            sent += 1;
        }
    }
    session.commit()?;
    session.close()?;
    if arguments.json {
        json::print(&json!({"produced": sent}));
    } else {
        print_line!("Sent {sent} Messages.");
    }
    Ok(())
}

/// One thread of the command.
struct Worker {
    name: String,
    arguments: Arguments,
    content: Content,
    destination: Destination,
}

impl Worker {
    fn run(&self, mut session: Session) -> Result<u64, Failure> {
        let address = session.retry(|session| self.destination.prepare(session))?;
        let mut producer = Producer::open(&mut session, &address)?;
        if !self.arguments.json {
            print_line!("{} Started to calculate elapsed time ...\n", self.name);
        }
        let start = Instant::now();
        let sent = self.send_all(&mut session, &mut producer, &address);
        let sent = sent.and_then(|()| Ok(producer.confirm(&mut session, self.unconfirmed(0))?));
        if let Err(failure) = sent {
            let taken = session.confirmed();
            return Err(Failure::new(format!(
                "{failure} (the broker confirmed {taken} messages before the failure)"
            )));
        }
        if self.arguments.messages.batch().is_some() {
            session.commit()?;
        }
        let count = self.arguments.messages.message_count;
        producer.close(&mut session)?;
        session.close()?;
        self.print(format_args!("Produced: {count} messages"));
        if !self.arguments.json {
            print_elapsed(&self.name, start);
        }
        Ok(count)
    }

    fn send_all(
        &self,
        session: &mut Session,
        producer: &mut Producer,
        address: &str,
    ) -> Result<(), Failure> {
        let messages = &self.arguments.messages;
        let mut ids = Ids::new();
        let mut transactions = 0;
        let durable = !self.arguments.non_persistent;
        // With --verbose or --sleep each message is confirmed before the next.
        let careful = messages.connect.verbose || messages.pause().is_some();
        let unconfirmed = self.unconfirmed(if careful { 0 } else { UNCONFIRMED_MAX });
        for number in 0..messages.message_count {
            let id = ids.next();
            let to = Destination {
                name: address.to_owned(),
                topic: self.destination.topic,
            };
            let resumable = session.is_resumable();
            let message = self
                .content
                .message(&to, id, number, &self.name, durable, resumable);
            producer.send(session, message, unconfirmed)?;
            if messages.connect.verbose {
                let title = self
                    .content
                    .title(number)
                    .unwrap_or_else(|| format!("ID:{id}"));
                self.print(format_args!("Sent: {title}"));
            }
            // The first transaction has one more, as it always had.
            if messages
                .batch()
                .is_some_and(|batch| number > 0 && number % batch == 0)
            {
                self.print(format_args!("Committing transaction: {transactions}"));
                transactions += 1;
                session.commit()?;
            }
            if let Some(pause) = messages.pause() {
                session.flush()?;
                thread::sleep(pause);
            }
        }
        Ok(())
    }

    /// Only messages that are to survive, and are not part of a transaction, are answered one by one.
    fn unconfirmed(&self, max: usize) -> Option<usize> {
        let one_by_one =
            !self.arguments.non_persistent && self.arguments.messages.batch().is_none();
        one_by_one.then_some(max)
    }

    fn print(&self, text: std::fmt::Arguments<'_>) {
        if !self.arguments.json {
            print_line!("{} {text}", self.name);
        }
    }
}
