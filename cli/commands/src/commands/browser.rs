// SPDX-License-Identifier: Apache-2.0
//! `browser`: shows the messages of a queue, which stay there.

use crate::client::messages::{self, SHOWN_MAX, join, json_line, title};
use crate::client::{Consumer, ConsumerOptions, Destination, Session, filter};
use crate::failure::{Failure, Outcome};
use crate::{print_line, terminal};
use std::thread;

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    messages: messages::Arguments,
    /// Only messages that this selector matches.
    #[arg(long)]
    filter: Option<String>,
    /// Print each message as a line of JSON, and nothing else.
    #[arg(long)]
    json: bool,
}

pub fn browser(arguments: &Arguments) -> Outcome {
    let messages = &arguments.messages;
    let destination = messages.destination();
    if destination.topic {
        return Err(Failure::new(format!(
            "{destination} cannot be browsed: a topic stores no messages; browse a queue that is bound to it"
        )));
    }
    let mut broker = messages.connect.broker(arguments.json)?;
    if !arguments.json {
        let filter = arguments.filter.as_deref().unwrap_or("null");
        print_line!("Consumer:: filter = {filter}");
    }
    let sessions = broker.open_all(messages.mode(), messages.threads)?;
    let mut threads = Vec::new();
    for (number, session) in sessions.into_iter().enumerate() {
        let name = format!("Consumer {destination}, thread={number}");
        let worker = Worker {
            name: name.clone(),
            arguments: arguments.clone(),
            destination: destination.clone(),
        };
        threads.push((name, thread::spawn(move || worker.run(session))));
    }
    join(threads).map(drop)
}

/// One thread of the command.
struct Worker {
    name: String,
    arguments: Arguments,
    destination: Destination,
}

impl Worker {
    fn run(&self, mut session: Session) -> Result<u64, Failure> {
        let count = self.arguments.messages.message_count;
        self.print(format_args!("trying to browse {count} messages"));
        self.destination.prepare(&mut session)?;
        let options = ConsumerOptions {
            queue: self.destination.name.clone(),
            filter: self.arguments.filter.as_deref().map(filter),
            browse: true,
        };
        let mut consumer = Consumer::open(&mut session, options)?;
        session.start()?;
        let browsed = self.browse_all(&mut session, &mut consumer)?;
        consumer.close(&mut session)?;
        session.close()?;
        self.print(format_args!("browsed: {browsed} messages"));
        self.print(format_args!("Browser thread finished"));
        Ok(browsed)
    }

    fn browse_all(&self, session: &mut Session, consumer: &mut Consumer) -> Result<u64, Failure> {
        let mut browsed = 0;
        while browsed < self.arguments.messages.message_count {
            let Some(mut delivery) = consumer.receive_now(session)? else {
                break;
            };
            consumer.complete(session, &mut delivery, SHOWN_MAX)?;
            let delivery = delivery.inflated(SHOWN_MAX);
            let shown = if self.arguments.json {
                terminal::try_line(format_args!("{}", json_line(&delivery)))
            } else {
                terminal::try_lines(format_args!("{} browsing {}", self.name, title(&delivery)))
            };
            if !shown {
                return Err(Failure::silent());
            }
            browsed += 1;
            if self.arguments.messages.connect.verbose && !self.arguments.json {
                print_line!("...{}", json_line(&delivery));
            }
            if let Some(pause) = self.arguments.messages.pause() {
                session.flush()?;
                thread::sleep(pause);
            }
        }
        let is_at_limit = browsed == self.arguments.messages.message_count;
        if is_at_limit && consumer.receive_now(session)?.is_some() {
            terminal::warn(format_args!(
                "WARNING: {} has more than the {browsed} messages shown; raise --message-count to browse more.",
                self.destination
            ));
        }
        Ok(browsed)
    }

    fn print(&self, text: std::fmt::Arguments<'_>) {
        if !self.arguments.json {
            print_line!("{} {text}", self.name);
        }
    }
}
