// SPDX-License-Identifier: Apache-2.0
//! The bound on a selector's work, in the steps that it reports.

use hind_model::selector::{Fields, Selector, Truth, Value};

/// The bound for a text of 60,000 bytes is about 15,300 units.
const WORK_MAX: usize = 17_000;

struct Text(String);

impl Fields for Text {
    fn field<'a>(&'a self, _: &str) -> Option<Value<'a>> {
        Some(Value::Text(&self.0))
    }
}

fn evaluated(selector: &str) -> (Truth, usize) {
    let selector = Selector::parse(selector)
        .expect("valid")
        .expect("not empty");
    let text = Text("a".repeat(60_000));
    let truth = selector.evaluate(&text);
    let work = selector.take_work();
    assert_eq!(selector.matches(&text), truth == Truth::True);
    (truth, work)
}

#[test]
fn a_costly_selector_ends_at_the_bound_and_selects_nothing_even_if_negated() {
    let many = |condition: &str| vec![condition; 5_000].join(" OR ");
    let like = format!("p LIKE '%{}b%'", "a_".repeat(8_000));
    for costly in [
        like,
        many("p LIKE '%ab%'"),
        many("p + 'x' = p"),
        many("p <> p"),
    ] {
        for selector in [format!("NOT ({costly})"), costly] {
            let (truth, work) = evaluated(&selector);
            assert_eq!(truth, Truth::Unknown, "{selector:.40}");
            assert!((1_000..WORK_MAX).contains(&work), "{selector:.40}: {work}");
        }
    }
}

#[test]
fn an_ordinary_selector_on_a_long_text_is_within_the_bound() {
    let wildcards = format!("p LIKE '{}%'", "%a".repeat(500));
    for selector in [
        "p NOT LIKE '%a_b%'",
        "p LIKE 'a%a' AND p NOT LIKE '%needle%'",
        &wildcards,
    ] {
        assert_eq!(evaluated(selector).0, Truth::True, "{selector:.40}");
    }
}
