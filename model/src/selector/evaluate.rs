// SPDX-License-Identifier: Apache-2.0
//! Evaluation of a selector expression against a message's fields, to TRUE, FALSE or UNKNOWN.
//!
//! Where JMS leaves room, or Artemis differs from it, the outcome is Artemis's:
//! - values of unlike types are never equal: `=` is FALSE and `<>` is TRUE; an order between them is FALSE;
//! - two identifiers that are both text, or both boolean, are ordered as in Java;
//! - an identifier used as a condition is FALSE when its value is not boolean; so is `LIKE` of a value that is not text;
//! - `/` and `%` always yield an approximate number; `+` after a text joins texts;
//! - integers wrap around at 64 bits.
//!
//! Missing and null values are UNKNOWN in every operator but `IS NULL` (JMS 2.0 §3.8.1.2).

use super::expression::{Arithmetic, Comparison, Expression, Literal};
use super::steps::Steps;
use super::{Fields, Value};
use crate::java_number::java_number;
use std::borrow::Cow;
use std::cell::Cell;
use std::cmp::Ordering;
use std::fmt::Write;

/// The longest text `+` builds, in bytes; beyond it the sum is UNKNOWN, so that a selector cannot multiply a property.
const JOINED_BYTES_MAX: usize = 64 * 1024;

/// SQL's three truth values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Truth {
    True,
    False,
    Unknown,
}

impl Truth {
    fn negated_if(self, negated: bool) -> Truth {
        if negated { !self } else { self }
    }
}

impl std::ops::Not for Truth {
    type Output = Truth;

    fn not(self) -> Truth {
        match self {
            Truth::True => Truth::False,
            Truth::False => Truth::True,
            Truth::Unknown => Truth::Unknown,
        }
    }
}

impl From<bool> for Truth {
    fn from(value: bool) -> Truth {
        if value { Truth::True } else { Truth::False }
    }
}

/// The value of an operand.
#[derive(Debug, Clone)]
enum Operand<'a> {
    Null,
    Boolean(bool),
    Integer(i64),
    Float(f64),
    Text(Cow<'a, str>),
}

impl<'a> From<Option<Value<'a>>> for Operand<'a> {
    fn from(value: Option<Value<'a>>) -> Operand<'a> {
        match value {
            None => Operand::Null,
            Some(Value::Boolean(value)) => Operand::Boolean(value),
            Some(Value::Integer(value)) => Operand::Integer(value),
            Some(Value::Float(value)) => Operand::Float(value),
            Some(Value::Text(text)) => Operand::Text(Cow::Borrowed(text)),
        }
    }
}

/// The state of one evaluation of a selector.
pub(super) struct Evaluation<'a> {
    pub fields: &'a dyn Fields,
    /// `convert_string_expressions:` — text meets numbers and booleans as one of them
    pub converts_text: bool,
    /// Steps spent so far: all `XPATH` conditions of a selector share one budget.
    pub xpath_steps: Cell<u64>,
    pub steps: Steps,
    /// The fields that have been looked up, and the steps of one lookup once that has been worth finding out.
    pub lookups: Cell<(u32, usize)>,
}

impl<'a> Evaluation<'a> {
    /// The value of a field; `None` also when the steps are spent.
    #[inline]
    fn field(&self, name: &str) -> Option<Value<'a>> {
        const UNCOUNTED: u32 = 16;
        let (count, cost) = match self.lookups.get() {
            (UNCOUNTED, _) => (UNCOUNTED, self.fields.count()),
            known => known,
        };
        self.lookups.set((count + 1, cost));
        let value = self
            .steps
            .take(4 + cost)
            .then(|| self.fields.field(name))??;
        if let Value::Text(text) = value {
            self.steps.read(text);
        }
        Some(value)
    }

    /// Whether `condition` is TRUE; cheaper than [`truth`](Self::truth), because UNKNOWN need not be told from FALSE.
    pub fn selects(&self, condition: &Expression) -> bool {
        match condition {
            Expression::And(conditions) => {
                conditions.iter().all(|condition| self.selects(condition))
            }
            Expression::Or(conditions) => {
                conditions.iter().any(|condition| self.selects(condition))
            }
            other => self.truth(other) == Truth::True,
        }
    }

    pub fn truth(&self, condition: &Expression) -> Truth {
        match condition {
            Expression::Not(condition) => !self.truth(condition),
            Expression::And(conditions) => self.until(conditions, Truth::False),
            Expression::Or(conditions) => self.until(conditions, Truth::True),
            Expression::Compare(comparison, operands) => {
                let [left, right] = &**operands;
                self.compare(*comparison, &self.operand(left), &self.operand(right))
            }
            Expression::Between { operands, negated } => self.between(operands, *negated),
            Expression::Like {
                operand,
                pattern,
                negated,
            } => match self.operand(operand) {
                Operand::Null => Truth::Unknown,
                Operand::Text(text) => {
                    Truth::from(pattern.matches(&text, &self.steps)).negated_if(*negated)
                }
                _ => Truth::False.negated_if(*negated),
            },
            Expression::Within {
                field,
                texts,
                negated,
            } => match self.field(field) {
                Some(Value::Text(text)) => {
                    let listed = texts
                        .binary_search_by(|listed| (**listed).cmp(text))
                        .is_ok();
                    Truth::from(listed).negated_if(*negated)
                }
                _ => Truth::Unknown,
            },
            Expression::IsNull { operand, negated } => {
                let is_opaque =
                    || matches!(&**operand, Expression::Field(name) if self.fields.is_opaque(name));
                let null = matches!(self.operand(operand), Operand::Null)
                    && !self.steps.is_exceeded()
                    && !is_opaque();
                Truth::from(null != *negated)
            }
            Expression::XPath(xpath) => match self.fields.text_body() {
                Some(body) => xpath.evaluate(body, &self.xpath_steps),
                None => Truth::False,
            },
            Expression::XQuery => Truth::False,
            Expression::Literal(_)
            | Expression::Field(_)
            | Expression::Negate(_)
            | Expression::Arithmetic(..) => match self.operand(condition) {
                Operand::Null => Truth::Unknown,
                Operand::Boolean(value) => value.into(),
                _ => Truth::False,
            },
        }
    }

    /// AND and OR: `decisive` as soon as one condition has that value, else UNKNOWN if any has, else the opposite.
    fn until(&self, conditions: &[Expression], decisive: Truth) -> Truth {
        let mut outcome = !decisive;
        for condition in conditions {
            match self.truth(condition) {
                truth if truth == decisive => return decisive,
                Truth::Unknown => outcome = Truth::Unknown,
                _ => {}
            }
        }
        outcome
    }

    /// `a >= low AND a <= high`; negated, `a < low OR a > high`.
    fn between(&self, operands: &[Expression; 3], negated: bool) -> Truth {
        let [operand, low, high] = operands
            .each_ref()
            .map(|expression| self.operand(expression));
        let (below, above, decisive) = if negated {
            (Comparison::Less, Comparison::Greater, Truth::True)
        } else {
            (
                Comparison::GreaterOrEqual,
                Comparison::LessOrEqual,
                Truth::False,
            )
        };
        match (
            self.compare(below, &operand, &low),
            self.compare(above, &operand, &high),
        ) {
            (first, second) if first == decisive || second == decisive => decisive,
            (Truth::Unknown, _) | (_, Truth::Unknown) => Truth::Unknown,
            _ => !decisive,
        }
    }

    fn operand<'e>(&self, expression: &'e Expression) -> Operand<'e>
    where
        'a: 'e,
    {
        match expression {
            Expression::Literal(literal) => match literal {
                Literal::Null => Operand::Null,
                Literal::Boolean(value) => Operand::Boolean(*value),
                Literal::Integer(value) => Operand::Integer(*value),
                Literal::Float(value) => Operand::Float(*value),
                Literal::Text(text) => Operand::Text(Cow::Borrowed(text)),
            },
            Expression::Field(name) => self.field(name).into(),
            Expression::Negate(operand) => match self.number(&self.operand(operand)) {
                Some(Operand::Integer(value)) => Operand::Integer(value.wrapping_neg()),
                Some(Operand::Float(value)) => Operand::Float(-value),
                _ => Operand::Null,
            },
            Expression::Arithmetic(operator, operands) => {
                let [left, right] = &**operands;
                self.arithmetic(*operator, self.operand(left), &self.operand(right))
            }
            condition => match self.truth(condition) {
                Truth::Unknown => Operand::Null,
                known => Operand::Boolean(known == Truth::True),
            },
        }
    }

    fn arithmetic<'e>(
        &self,
        operator: Arithmetic,
        left: Operand<'e>,
        right: &Operand<'_>,
    ) -> Operand<'e> {
        match (self.number(&left), self.number(right)) {
            (Some(left), Some(right)) => calculate(operator, &left, &right),
            _ => match (operator, left) {
                (Arithmetic::Add, Operand::Text(text)) if self.steps.take_bytes(text.len()) => {
                    join(text, right)
                }
                _ => Operand::Null,
            },
        }
    }

    /// The operand as an integer or float, if it is one or, with conversion on, spells one.
    fn number(&self, operand: &Operand<'_>) -> Option<Operand<'static>> {
        match operand {
            Operand::Integer(value) => Some(Operand::Integer(*value)),
            Operand::Float(value) => Some(Operand::Float(*value)),
            Operand::Text(text) if self.converts_text && self.steps.take(text.len()) => {
                spelt_number(text)
            }
            _ => None,
        }
    }

    /// The text as Java's `Boolean.valueOf` reads it, if conversion is on.
    fn boolean(&self, text: &str) -> Option<bool> {
        self.converts_text
            .then(|| text.eq_ignore_ascii_case("true"))
    }

    fn compare(&self, comparison: Comparison, left: &Operand<'_>, right: &Operand<'_>) -> Truth {
        let order = match (left, right) {
            (Operand::Null, _) | (_, Operand::Null) => return Truth::Unknown,
            (Operand::Text(left), Operand::Text(right)) if comparison.is_ordering() => {
                let is_allowed = self.steps.take(left.len().min(right.len()));
                is_allowed.then(|| left.encode_utf16().cmp(right.encode_utf16()))
            }
            (Operand::Text(left), Operand::Text(right)) => equal_or_unordered(left == right),
            (Operand::Boolean(left), Operand::Boolean(right)) => Some(left.cmp(right)),
            (Operand::Text(left), Operand::Boolean(right)) => {
                self.boolean(left).map(|left| left.cmp(right))
            }
            (Operand::Boolean(left), Operand::Text(right)) => {
                self.boolean(right).map(|right| left.cmp(&right))
            }
            _ => match (self.number(left), self.number(right)) {
                (Some(left), Some(right)) => Some(order(&left, &right)),
                _ => None,
            },
        };
        let holds = match comparison {
            Comparison::Equal => order == Some(Ordering::Equal),
            Comparison::NotEqual => order != Some(Ordering::Equal),
            Comparison::Less => order == Some(Ordering::Less),
            Comparison::LessOrEqual => matches!(order, Some(Ordering::Less | Ordering::Equal)),
            Comparison::Greater => order == Some(Ordering::Greater),
            Comparison::GreaterOrEqual => {
                matches!(order, Some(Ordering::Greater | Ordering::Equal))
            }
        };
        holds.into()
    }
}

fn equal_or_unordered(equal: bool) -> Option<Ordering> {
    equal.then_some(Ordering::Equal)
}

/// Exact when both are integers; otherwise as floats, where NaN equals itself and is above all, as in Java.
fn order(left: &Operand<'_>, right: &Operand<'_>) -> Ordering {
    if let (Operand::Integer(left), Operand::Integer(right)) = (left, right) {
        return left.cmp(right);
    }
    let (left, right) = (approximate(left), approximate(right));
    left.partial_cmp(&right)
        .unwrap_or_else(|| left.is_nan().cmp(&right.is_nan()))
}

/// The operand as a float; only called with numbers.
fn approximate(operand: &Operand<'_>) -> f64 {
    match operand {
        Operand::Integer(value) => *value as f64,
        Operand::Float(value) => *value,
        _ => f64::NAN,
    }
}

fn calculate(operator: Arithmetic, left: &Operand<'_>, right: &Operand<'_>) -> Operand<'static> {
    if let (Operand::Integer(left), Operand::Integer(right)) = (left, right) {
        match operator {
            Arithmetic::Add => return Operand::Integer(left.wrapping_add(*right)),
            Arithmetic::Subtract => return Operand::Integer(left.wrapping_sub(*right)),
            Arithmetic::Multiply => return Operand::Integer(left.wrapping_mul(*right)),
            Arithmetic::Divide | Arithmetic::Remainder => {}
        }
    }
    let (left, right) = (approximate(left), approximate(right));
    Operand::Float(match operator {
        Arithmetic::Add => left + right,
        Arithmetic::Subtract => left - right,
        Arithmetic::Multiply => left * right,
        Arithmetic::Divide => left / right,
        Arithmetic::Remainder => left % right,
    })
}

/// A decimal number without blanks; Rust's `inf` and `nan` are not numbers here.
fn spelt_number(text: &str) -> Option<Operand<'static>> {
    if !text
        .bytes()
        .all(|b| b.is_ascii_digit() || matches!(b, b'+' | b'-' | b'.' | b'e' | b'E'))
    {
        return None;
    }
    let integer = text.parse().map(Operand::Integer).ok();
    integer.or_else(|| text.parse().map(Operand::Float).ok())
}

/// `text + right`, with numbers spelt as Java spells them.
fn join<'e>(text: Cow<'e, str>, right: &Operand<'_>) -> Operand<'e> {
    let appended = if let Operand::Text(right) = right {
        right.len()
    } else {
        0
    };
    if text.len() + appended > JOINED_BYTES_MAX {
        return Operand::Null;
    }
    let mut joined = text.into_owned();
    let written = match right {
        Operand::Null => return Operand::Null,
        Operand::Text(right) => joined.write_str(right),
        Operand::Boolean(value) => write!(joined, "{value}"),
        Operand::Integer(value) => write!(joined, "{value}"),
        Operand::Float(value) => joined.write_str(&java_number(*value)),
    };
    written.expect("writing to a String cannot fail");
    Operand::Text(Cow::Owned(joined))
}
