// SPDX-License-Identifier: Apache-2.0
//! Message selectors: the conditional expressions of JMS 2.0 §3.8 with the identifiers of Artemis's manual, chapter
//! "Filter Expressions". Consumers, queues, diverts, bridges and management calls all use this one language.
//!
//! ```
//! use hind_model::selector::{Fields, Selector, Value};
//!
//! struct Order;
//! impl Fields for Order {
//!     fn field<'a>(&'a self, name: &str) -> Option<Value<'a>> {
//!         match name {
//!             "colour" => Some(Value::Text("red")),
//!             "AMQPriority" => Some(Value::Integer(7)),
//!             _ => None,
//!         }
//!     }
//! }
//! let urgent = Selector::parse("JMSPriority > 5 AND colour IN ('red', 'blue')")?.expect("not blank");
//! assert!(urgent.matches(&Order));
//! # Ok::<(), hind_model::selector::SelectorError>(())
//! ```

mod equalities;
mod error;
mod evaluate;
mod expression;
mod lexer;
mod like;
pub mod no_local;
mod parser;
#[doc(hidden)]
pub mod required_role;
mod steps;
mod xpath;

#[doc(hidden)]
pub use equalities::Equality;
pub use error::{Reason, SelectorError};
pub use evaluate::Truth;

use evaluate::Evaluation;
use expression::Expression;
use lexer::Lexer;
use parser::Parser;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use steps::Steps;

/// The longest selector text accepted, in bytes. Generated `IN` lists of several thousand ids fit; a peer cannot make
/// the broker keep and walk an expression of megabytes for every message.
pub const MAX_LENGTH: usize = 256 * 1024;

/// How deeply an expression may nest. Parsing, evaluating and dropping recurse once per level, so this bounds the
/// stack a peer can make the broker use; hand-written selectors stay under ten, generated chains of `AND` and `OR`
/// count as one level whatever their length.
pub const MAX_DEPTH: usize = 200;

/// The steps in one unit of [`Selector::take_work`].
const STEPS_PER_UNIT: u64 = 128;

/// One value a selector can see. A missing or null property is `None` in [`Fields::field`].
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Value<'a> {
    Boolean(bool),
    /// byte, short, int and long properties, widened
    Integer(i64),
    /// float and double properties, widened
    Float(f64),
    Text(&'a str),
}

/// What a selector is evaluated against: a message, or any named values (a management filter sees a map).
pub trait Fields {
    /// The value of `name`, or `None` when it is missing, null, or of a type selectors cannot see (bytes).
    ///
    /// `name` is a message property or one of `AMQUserID`, `AMQAddress`, `AMQGroupID`, `AMQGroupSequence`,
    /// `AMQPriority`, `AMQExpiration`, `AMQDurable` (`DURABLE` or `NON_DURABLE`), `AMQTimestamp` and `AMQSize`:
    /// [`core_identifier`] has already replaced the JMS header names.
    fn field<'a>(&'a self, name: &str) -> Option<Value<'a>>;

    /// Whether `name` has a value of a type that [`field`](Self::field) cannot return; only `IS NULL` sees it.
    fn is_opaque(&self, name: &str) -> bool {
        let _ = name;
        false
    }

    /// How many fields a lookup may have to pass.
    #[doc(hidden)]
    fn count(&self) -> usize {
        0
    }

    /// The body that `XPATH` reads: that of a text message, unless it is a large message.
    fn text_body(&self) -> Option<&[u8]> {
        None
    }
}

/// A parsed selector, ready to be evaluated any number of times; cloning shares it.
///
/// *Invariants*: nests at most [`MAX_DEPTH`] levels; evaluation never fails and never allocates, with two exceptions:
/// `+` with a text operand joins texts, into at most 64 KiB, and `XPATH` parses the body. Its work on one message is
/// bounded, and beyond the bound the outcome is UNKNOWN.
///
/// Two selectors are equal when their texts are.
#[derive(Debug, Clone)]
pub struct Selector {
    parsed: Arc<Parsed>,
}

#[derive(Debug)]
struct Parsed {
    text: Box<str>,
    condition: Expression,
    converts_text: bool,
    /// The steps of costly evaluations since [`Selector::take_work`].
    steps: AtomicU64,
}

impl Selector {
    /// Parses `text`; blank text selects everything and is `None`.
    ///
    /// The prefixes `convert_string_expressions:` (text is compared with numbers as a number) and
    /// `hyphenated_props:` (identifiers may contain `-`) are honoured, also repeated, combined, or revoked by their
    /// `no_` forms. `XPATH 'expression'` tests an XML body; `XQUERY 'text'` is always FALSE, as in Artemis.
    pub fn parse(text: &str) -> Result<Option<Selector>, SelectorError> {
        let text = text.trim_matches(|c: char| c <= ' ');
        if text.is_empty() {
            return Ok(None);
        }
        if text.len() > MAX_LENGTH {
            return Err(SelectorError {
                column: 1,
                reason: Reason::TooLong { bytes: text.len() },
            });
        }
        let prefixes = Prefixes::of(text);
        let lexer = Lexer::new(text, prefixes.length, prefixes.hyphenated);
        let condition = Parser::new(lexer)?.selector()?;
        let parsed = Parsed {
            text: text.into(),
            condition,
            converts_text: prefixes.converts_text,
            steps: AtomicU64::new(0),
        };
        Ok(Some(Selector {
            parsed: Arc::new(parsed),
        }))
    }

    /// What was parsed, without surrounding blanks, prefixes included: the text that management shows.
    pub fn text(&self) -> &str {
        &self.parsed.text
    }

    /// Whether the selector is TRUE for these fields; FALSE and UNKNOWN both do not select.
    pub fn matches(&self, fields: &dyn Fields) -> bool {
        let evaluation = self.evaluation(fields);
        evaluation.selects(&self.parsed.condition) & self.is_within_bound(&evaluation)
    }

    /// The three-valued outcome that [`matches`](Self::matches) reduces to a boolean.
    pub fn evaluate(&self, fields: &dyn Fields) -> Truth {
        let evaluation = self.evaluation(fields);
        let truth = evaluation.truth(&self.parsed.condition);
        if self.is_within_bound(&evaluation) {
            truth
        } else {
            Truth::Unknown
        }
    }

    /// The work of the costly evaluations since the last call, in units of about half a microsecond. A caller that evaluates
    /// many messages charges it to its budget. An ordinary selector has none.
    #[doc(hidden)]
    #[inline]
    pub fn take_work(&self) -> usize {
        match self.parsed.steps.load(Ordering::Relaxed) {
            0 => 0,
            _ => (self.parsed.steps.swap(0, Ordering::Relaxed) / STEPS_PER_UNIT) as usize,
        }
    }

    /// Records the steps of a finished evaluation.
    #[inline]
    fn is_within_bound(&self, evaluation: &Evaluation<'_>) -> bool {
        // A step of XPath visits a node.
        let steps = evaluation.steps.spent() + 16 * evaluation.xpath_steps.get();
        if steps >= 4 * STEPS_PER_UNIT {
            self.parsed.steps.fetch_add(steps, Ordering::Relaxed);
        }
        !evaluation.steps.is_exceeded()
    }

    fn evaluation<'a>(&self, fields: &'a dyn Fields) -> Evaluation<'a> {
        Evaluation {
            fields,
            converts_text: self.parsed.converts_text,
            xpath_steps: Cell::new(0),
            steps: Steps::default(),
            lookups: Cell::default(),
        }
    }
}

impl PartialEq for Selector {
    fn eq(&self, other: &Self) -> bool {
        self.text() == other.text()
    }
}

impl Eq for Selector {}

impl std::fmt::Display for Selector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.text())
    }
}

/// The broker's name for a JMS header identifier (`JMSPriority` → `AMQPriority`); every other name is itself.
///
/// `JMSType`, `JMSCorrelationID` and `JMSReplyTo` are kept under their own names in messages and stay as they are.
pub fn core_identifier(name: &str) -> &str {
    match name {
        "JMSMessageID" => "AMQUserID",
        "JMSPriority" => "AMQPriority",
        "JMSTimestamp" => "AMQTimestamp",
        "JMSDeliveryMode" => "AMQDurable",
        "JMSExpiration" => "AMQExpiration",
        "JMSXGroupID" => "AMQGroupID",
        "JMSXGroupSeq" => "AMQGroupSequence",
        other => other,
    }
}

/// The switches in front of the expression.
#[derive(Default)]
struct Prefixes {
    length: usize,
    converts_text: bool,
    hyphenated: bool,
}

impl Prefixes {
    fn of(text: &str) -> Prefixes {
        let mut prefixes = Prefixes::default();
        loop {
            let rest = &text[prefixes.length..];
            let (word, switch, on) = if rest.starts_with("convert_string_expressions:") {
                (
                    "convert_string_expressions:",
                    &mut prefixes.converts_text,
                    true,
                )
            } else if rest.starts_with("hyphenated_props:") {
                ("hyphenated_props:", &mut prefixes.hyphenated, true)
            } else if rest.starts_with("no_convert_string_expressions:") {
                (
                    "no_convert_string_expressions:",
                    &mut prefixes.converts_text,
                    false,
                )
            } else if rest.starts_with("no_hyphenated_props:") {
                ("no_hyphenated_props:", &mut prefixes.hyphenated, false)
            } else {
                return prefixes;
            };
            *switch = on;
            prefixes.length += word.len();
        }
    }
}
