// SPDX-License-Identifier: Apache-2.0
//! Where the messages of a dead-letter queue came from and why, and how to examine and retry them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use hind_model::finding::Cause;
use hind_model::message::Message;
use hind_model::message::properties::{ORIGINAL_MESSAGE_ID, ORIGINAL_QUEUE};

use super::Subject;
use super::report::Report;
use super::wording::{counted, excerpt};
use crate::fate::DeadReason;
use crate::management::details::Death;

/// The most origins that are named.
const NAMED_MAX: usize = 3;
/// From this many messages of one queue that used up their attempts at the same moment, they count as a prefetched batch.
const BATCH_MIN: usize = 3;

/// The queue that a message came from, and the reason. Either may be empty.
type Origin<'a> = (&'a str, &'a str);

fn origin(message: &Message) -> Origin<'_> {
    let queue = message.properties.text(ORIGINAL_QUEUE).unwrap_or_default();
    (queue, Death::of(message).map_or("", |it| it.reason))
}

pub(super) fn report(of: Subject<'_>, report: &mut Report) {
    let messages = of.queue.entries().take(of.examined_max());
    let messages = Vec::from_iter(messages.map(|(_, it)| &*it.message));
    let mut origins = BTreeMap::<_, usize>::new();
    for message in &messages {
        *origins.entry(origin(message)).or_default() += 1;
    }
    let mut origins = Vec::from_iter(origins);
    origins.sort_by_key(|it| Reverse(it.1));
    let mut text = format!("The queue holds {}.", counted(of.messages, "dead letter"));
    if (1..of.messages).contains(&(messages.len() as u64)) {
        text += &format!(" Only the first {} were examined.", messages.len());
    }
    text.extend(
        origins
            .iter()
            .take(NAMED_MAX)
            .map(|(origin, count)| sentence(*origin, *count)),
    );
    if origins.len() > NAMED_MAX {
        text += " The console's page of dead letters lists the other origins.";
    }
    let call = |operation, parameters: &[_]| of.shell.manage(&of.resource(), operation, parameters);
    let mut remedy = format!(
        "Examine them with `{}`.",
        call("browse", &[1.into(), 10.into()])
    );
    if let Some((count, first)) = batch(&messages) {
        let queue = origin(first).0;
        text += &format!(
            " {count} from {} failed at the same moment, so they were probably prefetched behind one that stops its consumer: message {}.",
            excerpt(queue),
            first.id
        );
        let id = first
            .properties
            .get(ORIGINAL_MESSAGE_ID)
            .and_then(|it| it.as_integer());
        if let Some((selector, id)) = selector(queue).zip(id) {
            let others = format!("{selector} AND {ORIGINAL_MESSAGE_ID} <> {id}");
            remedy += &format!(
                " `{}` sends back all but that one.",
                call("retryMessages", &[others.into()])
            );
        }
        remedy += " With a prefetch of one message, such a message fails alone.";
    } else if let Some((queue, selector)) = origins
        .iter()
        .find_map(|((queue, _), _)| Some((queue, selector(queue)?)))
    {
        let retry = call("retryMessages", &[selector.into()]);
        remedy += &format!(" When the cause is mended, `{retry}` sends back those from {queue}.");
    }
    report.add(Cause::DeadLetters, text, remedy);
}

fn sentence((queue, reason): Origin<'_>, count: usize) -> String {
    let why = match reason {
        "" => String::new(),
        "attempts" => " after max-delivery-attempts failed deliveries".to_owned(),
        "rejected" => ", where a consumer rejected them".to_owned(),
        "operator" => " by a management operation".to_owned(),
        "unroutable" => ", because none took them".to_owned(),
        "expired" => ", where they expired".to_owned(),
        other => format!(" ({})", excerpt(other)),
    };
    match queue {
        "" => format!(" {count} came from no queue{why}."),
        _ => format!(" {count} came from {}{why}.", excerpt(queue)),
    }
}

/// The size and the first message of the largest prefetched batch.
fn batch<'a>(messages: &[&'a Message]) -> Option<(usize, &'a Message)> {
    let moment = |it: &Message| {
        Death::of(it)
            .filter(|it| it.reason == DeadReason::Attempts.word())?
            .time
    };
    let runs = messages
        .chunk_by(|a, b| moment(a).is_some() && moment(a) == moment(b) && origin(a) == origin(b));
    let longest = runs.min_by_key(|it| Reverse(it.len()))?;
    (longest.len() >= BATCH_MIN).then(|| (longest.len(), longest[0]))
}

/// Of the messages that came from a queue. `None` if the name is empty, or too long for a command.
fn selector(queue: &str) -> Option<String> {
    (!queue.is_empty() && excerpt(queue) == queue)
        .then(|| format!("{ORIGINAL_QUEUE} = '{}'", queue.replace('\'', "''")))
}
