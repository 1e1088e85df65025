// SPDX-License-Identifier: Apache-2.0
//! `check mirror`: compares the queues and histories of a mirror's source with those of its target. Either may be Artemis.

mod histories;
mod identities;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use hind_acceptors::logging::escape;
use hind_model::site::mirror::{filter_selects, is_mirror_queue};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::client::connect::{self, Broker};
use crate::client::{Login, Management, Mode, Session};
use crate::failure::{Failure, Outcome};
use crate::{json, print_line};

use identities::Identities;

/// The rows in one request.
const PAGE: usize = 1_000;
/// The pause between two comparisons.
const PAUSE: Duration = Duration::from_millis(200);
/// The starts of the addresses that brokers keep for themselves by default.
const OWN: [&str; 5] = [
    "$.artemis.internal",
    "$sys.",
    "activemq.management",
    "activemq.notifications",
    "ActiveMQ.Advisory.",
];

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    connect: connect::Arguments,
    /// The URL of the mirror's target. --url is that of its source.
    #[arg(long)]
    target_url: String,
    /// The user at the target. Default: that at the source.
    #[arg(long, allow_hyphen_values = true)]
    target_user: Option<String>,
    /// That user's password. Default: that at the source, unless --target-user is given.
    #[arg(long, allow_hyphen_values = true)]
    target_password: Option<String>,
    /// The mirror's address-filter: prefixes separated by commas, of which `!` excludes one. Default: all addresses.
    #[arg(long, default_value = "", hide_default_value = true)]
    address_filter: String,
    /// Compare again until both sides are equal, for at most this many milliseconds.
    #[arg(long, default_value_t = 0)]
    wait: u64,
    /// Print the result as one JSON object, and nothing else.
    #[arg(long)]
    json: bool,
}

/// A row of `listQueues`, which has every value as text.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    name: String,
    address: String,
    routing_type: String,
    #[serde(default)]
    filter: String,
    message_count: String,
    temporary: String,
    #[serde(default)]
    internal_queue: String,
}

#[derive(Deserialize)]
struct Page<T> {
    data: Vec<T>,
    /// Where the next page begins. Artemis and older releases take only its number, and pass over all queues for each page.
    next: Option<Value>,
}

/// What is compared of a queue.
#[derive(PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
struct Queue {
    address: String,
    routing_type: String,
    filter: String,
    messages: u64,
}

/// The mirrored queues and histories of one broker, and the events that wait on its mirrors' queues.
#[derive(Default)]
struct Side {
    queues: BTreeMap<String, Queue>,
    histories: histories::Histories,
    events: u64,
}

pub fn mirror(arguments: &Arguments) -> Outcome {
    let mut broker = arguments.connect.broker(arguments.json)?;
    let mut source = broker.open(Mode::AutoCommit)?;
    let same_password = broker
        .login
        .password
        .filter(|_| arguments.target_user.is_none());
    let login = Login {
        user: arguments.target_user.clone().or(broker.login.user),
        password: arguments.target_password.clone().or(same_password),
    };
    let mut target = Broker::new(&arguments.target_url, login, arguments.connect.silent)?
        .open(Mode::AutoCommit)?;
    let start = Instant::now();
    loop {
        let here = Side::of(&mut source, &arguments.address_filter)?;
        let there = Side::of(&mut target, &arguments.address_filter)?;
        // Different counts say enough, and a comparison would repair them before they are reported.
        let identities = match here.queues == there.queues {
            true => identities::compare(&mut source, &mut target)?,
            false => None,
        };
        let is_equal = here.queues == there.queues
            && identities.as_ref().is_none_or(Identities::are_equal)
            && histories::differences(&here.histories, &there.histories).is_empty();
        if is_equal || start.elapsed() >= Duration::from_millis(arguments.wait) {
            return report(&here, &there, identities.as_ref(), arguments.json);
        }
        std::thread::sleep(PAUSE);
    }
}

impl Side {
    fn of(session: &mut Session, filter: &str) -> Result<Self, Failure> {
        let (mut management, mut side) = (Management::open(session)?, Self::default());
        let mut options = json!({"after": "", "field": "", "value": "", "operation": "", "sortField": "name", "sortOrder": "asc"});
        for number in 1.. {
            let parameters = [json!(options.to_string()), json!(number), json!(PAGE)];
            let text: String = management.call("broker", "listQueues", &parameters)?;
            let unreadable =
                |error| Failure::new(format!("Cannot read the broker's list of queues: {error}"));
            let page: Page<Row> = serde_json::from_str(&text).map_err(unreadable)?;
            let is_last = page.data.len() < PAGE;
            for row in page.data {
                side.add(row, filter)?;
            }
            match page.next {
                Some(next) => options["after"] = next,
                None if is_last => break,
                None => {}
            }
        }
        side.histories = histories::list(&mut management, filter)?;
        Ok(side)
    }

    fn add(&mut self, row: Row, filter: &str) -> Outcome {
        let unreadable = |_| {
            Failure::new(format!(
                "Queue {} has no message count",
                escape::line(&row.name)
            ))
        };
        let messages: u64 = row.message_count.parse().map_err(unreadable)?;
        let is_own =
            row.internal_queue == "true" || OWN.iter().any(|it| row.address.starts_with(it));
        if is_mirror_queue(&row.name) {
            self.events += messages;
        } else if !is_own && row.temporary != "true" && filter_selects(filter, &row.address) {
            let queue = Queue {
                address: row.address,
                routing_type: row.routing_type,
                filter: row.filter,
                messages,
            };
            self.queues.insert(row.name, queue);
        }
        Ok(())
    }
}

fn report(source: &Side, target: &Side, identities: Option<&Identities>, as_json: bool) -> Outcome {
    let only_there = target
        .queues
        .keys()
        .filter(|it| !source.queues.contains_key(*it));
    let names = Vec::from_iter(source.queues.keys().chain(only_there));
    let pairs = names
        .iter()
        .map(|it| (it, source.queues.get(*it), target.queues.get(*it)));
    let different = Vec::from_iter(pairs.filter(|(_, here, there)| here != there));
    let histories = histories::differences(&source.histories, &target.histories);
    if as_json {
        let listed = different
            .iter()
            .map(|(name, here, there)| json!({"queue": name, "source": here, "target": there}));
        json::print(
            &json!({"queues": names.len(), "waitingEvents": source.events, "differences": Vec::from_iter(listed), "identities": identities, "differentHistories": histories}),
        );
    } else {
        for (name, here, there) in &different {
            print_line!(
                "{}",
                escape::line(&format!("{name}: {}", difference(*here, *there)))
            );
        }
        for history in &histories {
            print_line!("{}", escape::line(&history.to_string()));
        }
        print_line!(
            "Queues compared: {}, different: {}, events waiting at the source: {}",
            names.len(),
            different.len(),
            source.events
        );
        if let Some(identities) = identities {
            print_line!("{}", escape::line(&identities.to_string()));
        }
    }
    match different.len() {
        0 if !histories.is_empty() => Err(Failure::new(format!(
            "MirrorCheck failed. Reason: {} of the histories differ",
            histories.len()
        ))),
        0 if identities.is_some_and(|it| !it.are_equal()) => Err(Failure::new(
            "MirrorCheck failed. Reason: the queues have other messages",
        )),
        0 => Ok(()),
        count => Err(Failure::new(format!(
            "MirrorCheck failed. Reason: {count} of {} queues differ",
            names.len()
        ))),
    }
}

fn difference(source: Option<&Queue>, target: Option<&Queue>) -> String {
    let definition = |it: &Queue| {
        format!(
            "{} on {} with filter '{}'",
            it.routing_type, it.address, it.filter
        )
    };
    match (source, target) {
        (Some(here), Some(there)) if definition(here) != definition(there) => {
            format!(
                "{} at the source, {} at the target",
                definition(here),
                definition(there)
            )
        }
        (Some(here), Some(there)) => format!(
            "{} messages at the source, {} at the target",
            here.messages, there.messages
        ),
        (Some(_), None) => "missing at the target".to_owned(),
        (None, _) => "only at the target".to_owned(),
    }
}
