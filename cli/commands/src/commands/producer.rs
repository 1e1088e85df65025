// SPDX-License-Identifier: Apache-2.0
//! `producer`: sends messages.

mod content;
mod link;

use serde_json::json;

use crate::client::message_file::{Import, Item};
use crate::client::messages::{self, join, print_elapsed};
use crate::client::{Destination, Error, Ids, Mode, Producer, Session};
use crate::failure::{Failure, Outcome};
use crate::json;
use crate::print_line;
use content::Content;
use link::{AmqpLink, CoreLink, Link};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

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
    let mut broker = messages.broker(arguments.data.is_some(), arguments.json)?;
    if let Some(file) = &arguments.data {
        return send_file(arguments, file, broker.open(Mode::Transacted)?);
    }
    let (produced, elapsed) = if messages.is_amqp() {
        let mut connection = broker.open_amqp()?;
        let sessions = connection.sessions(messages.threads, messages.batch().is_some())?;
        let outcome = run_threads::<AmqpLink>(arguments, &content, sessions)?;
        connection.close()?;
        outcome
    } else {
        let sessions = broker.open_all(messages.mode(), messages.threads)?;
        run_threads::<CoreLink>(arguments, &content, sessions)?
    };
    if arguments.json {
        json::print(&json!({"produced": produced, "elapsedMillis": elapsed.as_millis()}));
    }
    Ok(())
}

/// Returns the number of messages that were sent, and the time that it took.
fn run_threads<L: Link>(
    arguments: &Arguments,
    content: &Content,
    sessions: Vec<L::Session>,
) -> Result<(u64, Duration), Failure> {
    let start = Instant::now();
    let mut threads = Vec::new();
    for (number, session) in sessions.into_iter().enumerate() {
        let name = arguments.messages.thread_name("Producer", number);
        let worker = Worker {
            name: name.clone(),
            arguments: arguments.clone(),
            content: content.clone(),
        };
        threads.push((name, thread::spawn(move || worker.run::<L>(session))));
    }
    Ok((join(threads)?, start.elapsed()))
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
}

impl Worker {
    fn run<L: Link>(&self, session: L::Session) -> Result<u64, Failure> {
        let mut link = L::open(session, &self.arguments)?;
        if !self.arguments.json {
            print_line!("{} Started to calculate elapsed time ...\n", self.name);
        }
        let start = Instant::now();
        if let Err(error) = self.send_all(&mut link).and_then(|()| link.confirm()) {
            let taken = link.confirmed();
            return Err(Failure::new(format!(
                "{error} (the broker confirmed {taken} messages before the failure)"
            )));
        }
        if self.arguments.messages.batch().is_some() {
            link.commit()?;
        }
        link.close()?;
        let count = self.arguments.messages.message_count;
        self.print(format_args!("Produced: {count} messages"));
        if !self.arguments.json {
            print_elapsed(&self.name, start);
        }
        Ok(count)
    }

    fn send_all(&self, link: &mut impl Link) -> Result<(), Error> {
        let messages = &self.arguments.messages;
        let mut ids = Ids::new();
        let mut transactions = 0;
        // With --verbose or --sleep each message is confirmed before the next.
        let careful = messages.connect.verbose || messages.pause().is_some();
        let unconfirmed_max = if careful { 0 } else { UNCONFIRMED_MAX };
        for number in 0..messages.message_count {
            let id = ids.next();
            link.send(self, id, number, unconfirmed_max)?;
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
                link.commit()?;
            }
            if let Some(pause) = messages.pause() {
                link.flush()?;
                thread::sleep(pause);
            }
        }
        Ok(())
    }

    fn print(&self, text: std::fmt::Arguments<'_>) {
        if !self.arguments.json {
            print_line!("{} {text}", self.name);
        }
    }
}
