// SPDX-License-Identifier: Apache-2.0
//! The conditions of a selector by which an index can find what it selects.

use super::expression::{Comparison, Expression, Literal};
use super::{Selector, Value};

/// A condition that is TRUE only if a field equals one of some texts or numbers.
#[derive(Clone, PartialEq, Debug)]
pub struct Equality<'a> {
    /// The field, as [`Fields::field`](super::Fields::field) takes it.
    pub name: &'a str,
    /// An integer also equals the float with its value.
    pub values: Vec<Value<'a>>,
}

impl Selector {
    /// Conditions that every selected message meets: `name = literal`, `name IN (…)` and an `OR` of these, alone or in a
    /// conjunction.
    #[doc(hidden)]
    pub fn equalities(&self) -> Vec<Equality<'_>> {
        match self.parsed.converts_text {
            // Values of different types can then be equal, in many spellings.
            true => Vec::new(),
            false => equalities(&self.parsed.condition),
        }
    }
}

fn equalities(condition: &Expression) -> Vec<Equality<'_>> {
    match condition {
        Expression::And(conditions) => conditions.iter().flat_map(equalities).collect(),
        Expression::Or(conditions) => common(conditions),
        Expression::Compare(Comparison::Equal, operands) => {
            let [left, right] = &**operands;
            Vec::from_iter(equality(left, right).or_else(|| equality(right, left)))
        }
        Expression::Within {
            field,
            texts,
            negated: false,
        } => vec![Equality {
            name: field,
            values: texts.iter().map(|it| Value::Text(it)).collect(),
        }],
        _ => Vec::new(),
    }
}

fn equality<'a>(field: &'a Expression, literal: &'a Expression) -> Option<Equality<'a>> {
    let (Expression::Field(name), Expression::Literal(literal)) = (field, literal) else {
        return None;
    };
    let value = match literal {
        Literal::Integer(value) => Value::Integer(*value),
        Literal::Float(value) => Value::Float(*value),
        Literal::Text(text) => Value::Text(text),
        // A boolean selects too many messages for an index.
        Literal::Boolean(_) | Literal::Null => return None,
    };
    let values = vec![value];
    Some(Equality { name, values })
}

/// The fields that each alternative restricts, with the values of all alternatives.
fn common(alternatives: &[Expression]) -> Vec<Equality<'_>> {
    const FIELDS_MAX: usize = 4;
    let mut alternatives = alternatives.iter().map(equalities);
    let mut common = alternatives.next().unwrap_or_default();
    common.truncate(FIELDS_MAX);
    for mut alternative in alternatives {
        common.retain_mut(|known| {
            let same = alternative.iter().position(|it| it.name == known.name);
            let same = same.map(|at| alternative.swap_remove(at));
            same.map(|it| known.values.extend(it.values)).is_some()
        });
    }
    common
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(text: &str) -> String {
        let selector = Selector::parse(text).expect("valid").expect("not blank");
        let all = selector.equalities().into_iter();
        Vec::from_iter(all.map(|it| format!("{} {:?}", it.name, it.values))).join("; ")
    }

    #[test]
    fn an_equality_is_found_wherever_every_selected_message_meets_it() {
        for (selector, expected) in [
            ("a = 'x'", r#"a [Text("x")]"#),
            ("7 = a", "a [Integer(7)]"),
            ("JMSPriority = 1.5", "AMQPriority [Float(1.5)]"),
            ("a IN ('y', 'x')", r#"a [Text("x"), Text("y")]"#),
            (
                "b > 1 AND (a = 1 AND c = 2)",
                "a [Integer(1)]; c [Integer(2)]",
            ),
            ("a = 1 AND b = 2 OR b = 3", "b [Integer(2), Integer(3)]"),
        ] {
            assert_eq!(listed(selector), expected, "{selector}");
        }
    }

    #[test]
    fn a_selector_that_can_match_other_values_has_no_equality() {
        for selector in [
            "a <> 'x'",
            "NOT (a = 'x')",
            "a NOT IN ('x')",
            "a = b",
            "a = TRUE",
            "a = 1 OR b = 1",
            "a = 1 OR a > 5",
            "(a = 1) = FALSE",
            "convert_string_expressions:a = 1",
        ] {
            assert_eq!(listed(selector), "", "{selector}");
        }
    }
}
