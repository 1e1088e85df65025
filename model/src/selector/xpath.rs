// SPDX-License-Identifier: Apache-2.0
//! `XPATH 'expression'`: an XPath 1.0 test of a text message's XML body (Artemis's manual, "Filter Expressions").
//!
//! `roxmltree` parses the body and `xpath-eval` evaluates the expression. Neither bounds its own work, and both run inside
//! a turn, so everything that they do is charged to a [`Budget`].

mod budget;
mod compile;
mod node;

use std::cell::Cell;

use roxmltree::{Document, ParsingOptions};
use xpath_eval::{EvaluationContext, Expr, QName, Value};

use super::Truth;
use budget::Budget;
use node::Node;

/// The longest body that is parsed, in bytes.
const BODY_BYTES_MAX: usize = 1 << 20;

/// A compiled XPath expression.
///
/// As in Artemis, no namespace prefix and no variable is bound, and comments are not part of the document.
#[derive(Debug, PartialEq)]
pub(super) struct XPath {
    /// With the budget's checkpoints inserted.
    expression: Expr,
    /// How deeply its function calls nest, at least 1: a string from the body is copied once for each level.
    call_depth: u64,
}

impl XPath {
    /// Parses and checks `text`.
    ///
    /// # Errors
    /// What is wrong with it, or which limit it exceeds.
    pub fn compile(text: &str) -> Result<Self, String> {
        compile::compile(text)
    }

    /// Tests `body`, and adds the cost to `spent`. FALSE if the body is not well-formed XML or the expression has a type
    /// error, as in Artemis; UNKNOWN if a limit is exceeded, so that a negation does not select the message either.
    pub fn evaluate(&self, body: &[u8], spent: &Cell<u64>) -> Truth {
        let budget = Budget::new(body.len(), self.call_depth, spent);
        if body.len() > BODY_BYTES_MAX || !budget.charge_input(body.len()) {
            return Truth::Unknown;
        }
        let Ok(body) = std::str::from_utf8(body) else {
            return Truth::False;
        };
        if declares_entities(body) || !budget.charge_tags(body) {
            return Truth::Unknown;
        }
        // There is no resolver, so an external DTD is never read.
        let options = ParsingOptions {
            allow_dtd: true,
            ..ParsingOptions::default()
        };
        let Ok(document) = Document::parse_with_options(body, options) else {
            return Truth::False;
        };
        let checkpoint = |name: &QName| budget.checkpoint(name).then_some(Value::Boolean(true));
        let mut context = EvaluationContext::new(Node::root(&document, &budget));
        context.variables = Some(&checkpoint);
        let result = xpath_eval::evaluate_boolean(&self.expression, &context);
        match budget.is_exceeded() {
            true => Truth::Unknown,
            false => result.unwrap_or(false).into(),
        }
    }
}

/// Whether the body may declare entities, whose expansion could be far larger than the body.
fn declares_entities(body: &str) -> bool {
    body.contains("<!DOCTYPE") && body.contains("<!ENTITY")
}
