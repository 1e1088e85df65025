// SPDX-License-Identifier: Apache-2.0
//! The work that the `XPATH` conditions of one selector may do on one message, counted in steps.
//!
//! A step is about the cost of visiting one node. Steps are counted rather than timed, so that the result is the same on
//! every machine and in every replay.

use std::cell::Cell;
use std::collections::BTreeSet;

use xpath_eval::QName;

/// The steps allowed for any body.
const STEPS_BASE: u64 = 50_000;
/// The further steps allowed for each byte of the body.
const STEPS_PER_BYTE: u64 = 16;
/// The most steps allowed for the largest body.
const STEPS_MAX: u64 = 1_000_000;
/// Bytes that are parsed or copied in one step.
const BYTES_PER_STEP: u64 = 16;
/// Comparisons of two names or values in one step.
const COMPARISONS_PER_STEP: u64 = 32;

/// A place in an expression where the budget is charged. The evaluator sees it as a variable, under a prefix that cannot be
/// written in XPath; once the budget is exceeded the variable is unbound, which ends the evaluation.
#[derive(Clone, Copy, Debug)]
pub(super) enum Checkpoint {
    /// A node is about to be tested by predicates that cost so many steps.
    Predicates(u64),
    /// A node-set that is compared with another one begins.
    OperandStart,
    /// That node-set has one more node.
    OperandNode,
}

impl Checkpoint {
    const PREFIX: &str = "#";

    /// The variable that stands for it.
    pub fn name(self) -> QName {
        let local = match self {
            Self::Predicates(steps) => steps.to_string(),
            Self::OperandStart => "start".to_owned(),
            Self::OperandNode => "node".to_owned(),
        };
        let prefix = Some(Self::PREFIX.to_owned());
        QName { prefix, local }
    }

    fn named(name: &QName) -> Option<Self> {
        match (name.prefix.as_deref()?, name.local.as_str()) {
            (Self::PREFIX, "start") => Some(Self::OperandStart),
            (Self::PREFIX, "node") => Some(Self::OperandNode),
            (Self::PREFIX, steps) => steps.parse().ok().map(Self::Predicates),
            _ => None,
        }
    }
}

/// The budget of one evaluation. Every `charge` method returns whether the work may be done.
#[derive(Debug)]
pub(super) struct Budget<'a> {
    spent: &'a Cell<u64>,
    limit: u64,
    call_depth: u64,
    /// The size so far of the node-set that is being counted for a comparison.
    operand_nodes: Cell<u64>,
}

impl<'a> Budget<'a> {
    /// The budget for a body of that length, of which `spent` is used up.
    pub fn new(body_bytes: usize, call_depth: u64, spent: &'a Cell<u64>) -> Self {
        Self {
            spent,
            limit: (STEPS_BASE + STEPS_PER_BYTE * body_bytes as u64).min(STEPS_MAX),
            call_depth,
            operand_nodes: Cell::new(0),
        }
    }

    /// Whether any work has been refused.
    pub fn is_exceeded(&self) -> bool {
        self.spent.get() > self.limit
    }

    pub fn charge(&self, steps: u64) -> bool {
        self.spent.set(self.spent.get().saturating_add(steps));
        !self.is_exceeded()
    }

    /// Charges for reading the body once.
    pub fn charge_input(&self, bytes: usize) -> bool {
        self.charge(1 + bytes as u64 / BYTES_PER_STEP)
    }

    /// Charges for a string from the body, on its way through the expression's functions.
    pub fn charge_string(&self, text: &str) -> bool {
        self.charge(1 + text.len() as u64 * self.call_depth / BYTES_PER_STEP)
    }

    /// Charges for the parts of parsing that are not linear. The parser compares all attributes of an element with each
    /// other, and likewise all prefixes in scope of an element that declares one.
    ///
    /// This is an upper bound that holds for any input: no tag contains `<`, so each is examined without context.
    pub fn charge_tags(&self, body: &str) -> bool {
        let mut prefixes = BTreeSet::new();
        let (mut names, mut declaring_tags, mut comparisons) = (0_u64, 0_u64, 0_u64);
        for tag in body.split('<').filter(|tag| !tag.starts_with('/')) {
            let (mut attributes, mut declares) = (0, false);
            for name in attribute_names(tag) {
                attributes += 1;
                if name.starts_with("xmlns") {
                    declares = true;
                    prefixes.insert(name);
                }
            }
            names += 1 + attributes;
            declaring_tags += u64::from(declares);
            comparisons += attributes * attributes;
        }
        let prefixes = prefixes.len() as u64;
        comparisons += names * prefixes + declaring_tags * prefixes * prefixes / 2;
        self.charge(names / 2 + comparisons / COMPARISONS_PER_STEP)
    }

    /// Charges for the checkpoint of this name; `false` also if the name is a variable of the user's.
    pub fn checkpoint(&self, name: &QName) -> bool {
        match Checkpoint::named(name) {
            Some(Checkpoint::Predicates(steps)) => self.charge(steps),
            Some(Checkpoint::OperandStart) => {
                self.operand_nodes.set(0);
                true
            }
            // Sets of m and n nodes take m·n comparisons, at most (m² + n²) / 2: each set pays the sum of its positions.
            Some(Checkpoint::OperandNode) => {
                self.operand_nodes.set(self.operand_nodes.get() + 1);
                self.charge(1 + self.operand_nodes.get() / COMPARISONS_PER_STEP)
            }
            None => false,
        }
    }
}

/// The names of the attributes in the text that follows a `<`.
fn attribute_names(mut tag: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let (before, rest) = tag.split_at(tag.find(['"', '\'', '>'])?);
        let quote = rest.chars().next().filter(|c| *c != '>')?;
        tag = rest[1..].split_once(quote)?.1;
        let mut words = before.rsplit(['=', ' ', '\t', '\r', '\n']);
        Some(words.find(|word| !word.is_empty()).unwrap_or_default())
    })
}
