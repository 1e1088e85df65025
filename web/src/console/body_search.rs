// SPDX-License-Identifier: Apache-2.0
//! The search for a text in the bodies of a queue. The engine only hands out stored bytes, a portion per call; inflating,
//! decoding and comparing happen here.

use std::ops::Range;
use std::task::Poll;

use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Resource};
use hind_model::selector::Selector;

use super::content::{Content, Format, Layout};
use super::context::invalid;
use super::record::Record;
use super::table::PAGE_SIZE;
use super::{text, typed_body};
use crate::broker::Management;

/// One step begins no further message after this many messages or bytes. One body is read up to as many bytes.
const MESSAGES_MAX: u64 = 10_000;
const BYTES_MAX: u64 = 64 << 20;
/// A map, stream or AMQP value is decoded as a whole, up to this size.
const TYPED_MAX: u64 = 1 << 20;
/// The characters of the text that is sought.
const WANTED_MAX: usize = 200;
/// The bytes of one part that are searched again with the next, so that a match may span both.
const OVERLAP: usize = 5 * WANTED_MAX;
/// The characters before a match that its excerpt shows.
const LEAD: usize = 16;

/// A line of a body, and the bytes of the match in it.
type Excerpt = (String, Range<usize>);

/// The result of one step.
#[derive(Debug, Default)]
pub struct BodySearch {
    /// The messages that match, and an excerpt of each.
    pub found: Vec<Record>,
    pub excerpts: Vec<Excerpt>,
    /// The messages that were not read to their end, and do not match so far.
    pub incomplete: Vec<Record>,
    /// The messages that the broker could not read from their page files.
    pub unreadable: u64,
    pub messages: u64,
    pub bytes: u64,
    /// Where the next step continues; `None` at the end of the queue.
    pub position: Option<String>,
}

enum Verdict {
    Found(Excerpt),
    Absent,
    Incomplete,
}

/// Whether a search is meant as a selector. Words such as `urgent` and `not found` are valid selectors, but rarely meant so.
pub fn is_selector(text: &str) -> bool {
    let is_operator = |word: &str| {
        matches!(word, "NOT" | "AND" | "OR")
            || matches!(
                &*word.to_uppercase(),
                "LIKE" | "IS" | "IN" | "BETWEEN" | "XPATH"
            )
    };
    text.contains(['=', '<', '>']) && !text.starts_with(['<', '{'])
        || text.split([' ', '(', '\'']).any(is_operator) && Selector::parse(text).is_ok()
}

/// The budget, as a sentence.
pub fn budget() -> String {
    format!(
        "One step ends after {} messages, {} MiB or {PAGE_SIZE} results.",
        text::count(MESSAGES_MAX),
        BYTES_MAX >> 20
    )
}

/// Why a body may be [incomplete](BodySearch::incomplete).
pub fn incomplete_reason() -> String {
    format!(
        "These bodies are damaged, or exceed {} MiB ({} MiB for a map or list).",
        BYTES_MAX >> 20,
        TYPED_MAX >> 20
    )
}

impl BodySearch {
    /// Searches the messages after a position, ignoring case.
    pub async fn step(
        management: Management<'_>,
        queue: &Resource,
        wanted: &str,
        after: &str,
    ) -> Result<Self, Fault> {
        if wanted.chars().nth(WANTED_MAX).is_some() {
            return Err(invalid(format!(
                "Enter at most {WANTED_MAX} characters to search for."
            )));
        }
        let (wanted, mut after, mut search) = (folded(wanted), after.to_owned(), Self::default());
        loop {
            let messages = match management
                .invoke(queue, "browseMessageBodies", vec![after.as_str().into()])
                .await?
            {
                Json::List(messages) if !messages.is_empty() => messages,
                _ => return Ok(search),
            };
            for message in messages.into_iter().map(Record) {
                if search.is_exhausted() {
                    return Ok(Self {
                        position: Some(after),
                        ..search
                    });
                }
                after = message.text("position");
                if let count @ 1.. = message.number("unreadable") {
                    search.unreadable += count;
                    continue;
                }
                search.messages += 1;
                match search.examine(management, queue, &message, &wanted).await? {
                    Verdict::Found(excerpt) => {
                        search.found.push(message);
                        search.excerpts.push(excerpt);
                    }
                    Verdict::Incomplete => search.incomplete.push(message),
                    Verdict::Absent => {}
                }
            }
        }
    }

    fn is_exhausted(&self) -> bool {
        self.messages >= MESSAGES_MAX
            || self.bytes >= BYTES_MAX
            || (self.found.len() + self.incomplete.len()) as u64 >= PAGE_SIZE
    }

    async fn examine(
        &mut self,
        management: Management<'_>,
        queue: &Resource,
        message: &Record,
        wanted: &str,
    ) -> Result<Verdict, Fault> {
        let layout = Layout::of(message);
        let is_typed = matches!(
            layout.format,
            Format::CoreMap | Format::CoreStream | Format::Amqp
        );
        let limit = if is_typed { TYPED_MAX } else { BYTES_MAX };
        let (mut content, mut window, before) =
            (Content::begun(message, layout), Vec::new(), self.bytes);
        while self.bytes - before < limit {
            let part = content.next(management, queue).await;
            self.bytes = before + content.processed();
            match part {
                Ok(Some(part)) => window.extend_from_slice(&part),
                Ok(None) => break,
                Err(fault) if fault.cause == Cause::NoResource => return Ok(Verdict::Absent),
                Err(fault) if fault.cause == Cause::Failed => return Ok(Verdict::Incomplete),
                Err(fault) => return Err(fault),
            }
            if layout.is_compressed {
                yield_now().await;
            }
            if !is_typed {
                if let Some(excerpt) = find(&String::from_utf8_lossy(&window), wanted) {
                    return Ok(Verdict::Found(excerpt));
                }
                window.drain(..window.len().saturating_sub(OVERLAP));
            }
        }
        let mut is_whole = content.is_at_end();
        if let Some((json, is_decoded)) = typed_body::to_json(layout.format, &window) {
            let quoted = Json::from(wanted).to_string();
            if let Some(excerpt) =
                find(&json, wanted).or_else(|| find(&json, &quoted[1..quoted.len() - 1]))
            {
                return Ok(Verdict::Found(excerpt));
            }
            is_whole &= is_decoded;
        }
        Ok(if is_whole {
            Verdict::Absent
        } else {
            Verdict::Incomplete
        })
    }
}

/// Lets other tasks run: what one call has fetched may inflate to a thousand times its size.
async fn yield_now() {
    let mut has_yielded = false;
    std::future::poll_fn(|task| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        task.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// In lower case. Sigma is the one letter whose lower case depends on its neighbours.
fn folded(text: &str) -> String {
    text.to_lowercase().replace('ς', "σ")
}

/// One line around the first occurrence of a [`folded`] text.
fn find(text: &str, wanted: &str) -> Option<Excerpt> {
    let place = folded(text).find(wanted)?;
    // Lower case can have another length, so the places are counted in characters of the original.
    let [start, end] = [place, place + wanted.len()].map(|place| {
        let mut length = 0;
        let before = text.chars().take_while(|it| {
            length += it.to_lowercase().map(char::len_utf8).sum::<usize>();
            length <= place
        });
        before.count()
    });
    let skipped = start.saturating_sub(LEAD);
    let shown = |end: usize| {
        let around = text.chars().take(end).skip(skipped);
        let around = around.map(|it| if it.is_control() { ' ' } else { it });
        let ellipsis = (skipped > 0).then_some('…');
        text::line(&String::from_iter(ellipsis.into_iter().chain(around)), 100)
    };
    Some((
        shown(skipped + WANTED_MAX),
        shown(start).len()..shown(end).len(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_comparison_or_an_operator_makes_a_search_a_selector() {
        for text in [
            "a = 1",
            "a = = ",
            "a like 'b%'",
            "a IS NULL",
            "a in('b')",
            "NOT paid",
        ] {
            assert!(is_selector(text), "{text}");
        }
        for text in [
            "urgent",
            "order-17",
            "not found",
            "made in Italy",
            "<id>7</id>",
            "\"id\": 7",
        ] {
            assert!(!is_selector(text), "{text}");
        }
    }

    #[test]
    fn an_excerpt_begins_before_the_match_even_if_lower_case_has_another_length() {
        let text = format!("{}ΟΔΟΣ\nend", "İ".repeat(40));
        assert_eq!(
            find(&text, &folded("οδοσ")),
            Some((format!("…{}ΟΔΟΣ end", "İ".repeat(LEAD)), 35..43))
        );
        assert_eq!(find(&text, "other"), None);
    }
}
