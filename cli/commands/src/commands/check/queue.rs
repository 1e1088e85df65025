// SPDX-License-Identifier: Apache-2.0
//! `check queue`: checks that a queue exists and that messages can be sent, browsed and consumed.

use super::run::{self, Assertion, Problem, attribute, run};
use crate::client::{
    Consumer, ConsumerOptions, Destination, Ids, OutgoingMessage, Producer, Session,
};
use crate::failure::{Failure, Outcome};
use crate::terminal;

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The queue's name. Default: input.
    #[arg(long)]
    name: Option<String>,
    /// Check that the queue exists and is not paused. This is the default if no other check is given.
    #[arg(long)]
    up: bool,
    /// Check that this many messages can be browsed; -1: only that a browser can be opened.
    #[arg(long, allow_negative_numbers = true)]
    browse: Option<i64>,
    /// Consume this many messages as a check; -1: only check that a consumer can be opened.
    #[arg(long, allow_negative_numbers = true)]
    consume: Option<i64>,
    /// Send this many messages as a check.
    #[arg(long)]
    produce: Option<i64>,
    #[command(flatten)]
    run: run::Arguments,
}

pub fn queue(arguments: &Arguments) -> Outcome {
    let name = match &arguments.name {
        Some(name) => name.clone(),
        None if arguments.run.connect.silent || !terminal::may_prompt() => {
            return Err(Failure::new("The name of the queue is required"));
        }
        None => terminal::ask("--name", "Name is a mandatory property for Queue check")?,
    };
    let mut assertions = Vec::new();
    if let Some(count) = arguments.produce {
        assertions.push(sending(&name, count)?);
    }
    if let Some(count) = arguments.browse {
        assertions.push(receiving(&name, count, true)?);
    }
    if let Some(count) = arguments.consume {
        assertions.push(receiving(&name, count, false)?);
    }
    if arguments.up || assertions.is_empty() {
        let text = format!("the queue {name} exists and is not paused");
        let up = Assertion::new(text, move |session| {
            if attribute(session, &format!("queue.{name}"), "Paused")? {
                return Err(Problem::Failure("The queue is paused.".to_owned()));
            }
            Ok(())
        });
        assertions.insert(0, up);
    }
    run("QueueCheck", &arguments.run, assertions)
}

fn sending(name: &str, count: i64) -> Result<Assertion, Failure> {
    if count <= 0 {
        return Err(Failure::new(format!(
            "Invalid number of messages to produce: {count}"
        )));
    }
    let text = format!("a producer can send {count} messages to the queue {name}");
    let queue = Destination::queue(name);
    Ok(Assertion::new(text, move |session| {
        let to = Destination::queue(&queue.prepare(session)?);
        let mut producer = Producer::open(session, &to.name)?;
        let mut ids = Ids::new();
        for _ in 0..count {
            let message = OutgoingMessage::text(&to, ids.next(), "CHECK_MESSAGE", true);
            producer.send(session, message, Some(0))?;
        }
        Ok(producer.close(session)?)
    }))
}

fn receiving(name: &str, count: i64, browse: bool) -> Result<Assertion, Failure> {
    let verb = if browse { "browse" } else { "consume" };
    let text = match count {
        -1 => format!("a consumer can {verb} the queue {name}"),
        1.. => format!("a consumer can {verb} {count} messages from the queue {name}"),
        _ => {
            return Err(Failure::new(format!(
                "Invalid number of messages to {verb}: {count}"
            )));
        }
    };
    let queue = Destination::queue(name);
    Ok(Assertion::new(text, move |session| {
        queue.prepare(session)?;
        let options = ConsumerOptions {
            queue: queue.name.clone(),
            filter: None,
            browse,
        };
        let mut consumer = Consumer::open(session, options)?;
        session.start()?;
        let received = receive(session, &mut consumer, count, browse);
        consumer.close(session)?;
        received
    }))
}

/// Waits for messages that are to be consumed; what can be browsed is there now.
fn receive(
    session: &mut Session,
    consumer: &mut Consumer,
    count: i64,
    browse: bool,
) -> Result<(), Problem> {
    for received in 0..count.max(1) {
        let delivery = if browse || count == -1 {
            consumer.receive_now(session)?
        } else {
            consumer.receive(session, None)?
        };
        match delivery {
            // With -1 the check must not remove a message.
            Some(delivery) if !browse && count > 0 => consumer.acknowledge(session, &delivery),
            Some(_) => {}
            None if count == -1 => {}
            None => {
                let verb = if browse { "browse" } else { "consume" };
                return Err(Problem::Failure(format!(
                    "Insufficient messages to {verb}: {received}"
                )));
            }
        }
    }
    Ok(())
}
