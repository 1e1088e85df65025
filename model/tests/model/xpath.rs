// SPDX-License-Identifier: Apache-2.0
//! `XPATH` and `XQUERY` in selectors: Artemis's recorded answers, and the limits.

use bytes::Bytes;
use hind_model::id::LargeId;
use hind_model::message::{Kind, LargeBody, Message, PropertiesBuilder, Value};
use hind_model::random::Random;
use hind_model::selector::{Selector, SelectorError, Truth};

const RECORDED: &str = include_str!("xpath.tsv");

fn recorded() -> impl Iterator<Item = (&'static str, &'static str)> {
    let rows = RECORDED.lines().filter(|row| !row.starts_with('#'));
    rows.map(|row| row.split_once('\t').unwrap_or((row, "")))
}

fn recorded_bodies() -> Vec<&'static str> {
    let bodies = recorded().filter(|(kind, _)| *kind == "body");
    bodies.map(|(_, body)| body).collect()
}

fn selector(text: &str) -> Selector {
    Selector::parse(text).expect(text).expect("not blank")
}

fn xpath(expression: &str) -> Result<Selector, SelectorError> {
    let text = format!("XPATH '{}'", expression.replace('\'', "''"));
    Ok(Selector::parse(&text)?.expect("not blank"))
}

fn text(body: &str) -> Message {
    Message::new("a".into(), Kind::Text, Bytes::from(body.to_owned()))
}

fn evaluate(expression: &str, body: &str) -> Truth {
    xpath(expression).expect(expression).evaluate(&text(body))
}

/// A root element with `count` copies of `child`.
fn wide(child: &str, count: usize) -> String {
    format!("<r>{}</r>", child.repeat(count))
}

#[test]
fn expressions_select_the_same_bodies_as_in_artemis() {
    let bodies = recorded_bodies();
    for (expected, expression) in recorded().filter(|(kind, _)| *kind != "body") {
        let letter = |body: &&str| match evaluate(expression, body) {
            Truth::True => 'T',
            Truth::False => 'F',
            Truth::Unknown => 'U',
        };
        let answers = match xpath(expression) {
            Ok(_) => bodies.iter().map(letter).collect(),
            Err(_) => "refused".to_owned(),
        };
        assert_eq!(answers, expected, "{expression}");
    }
}

#[test]
fn xpath_combines_with_other_conditions_and_xquery_is_false() {
    for (condition, expected) in [
        ("xpath'/a' AND AMQPriority = 4", Truth::True),
        ("XPATH '/b' OR XPATH '/a'", Truth::True),
        ("NOT XPATH '/a'", Truth::False),
        ("XPATH '/a' = TRUE", Truth::True),
        ("XQUERY '/a'", Truth::False),
        ("NOT XQUERY '('", Truth::True),
    ] {
        assert_eq!(
            selector(condition).evaluate(&text("<a/>")),
            expected,
            "{condition}"
        );
    }
}

#[test]
fn only_a_text_body_in_memory_is_read() {
    let (mut bytes, mut large) = (text("<a/>"), text(""));
    bytes.kind = Kind::Bytes;
    large.body = LargeBody {
        id: LargeId(1),
        size: 4,
    }
    .into();
    let invalid = Message::new("a".into(), Kind::Text, Bytes::from_static(b"<a>\xff</a>"));
    for message in [bytes, large, invalid] {
        assert_eq!(selector("XPATH '/a'").evaluate(&message), Truth::False);
    }
}

#[test]
fn binary_and_character_properties_are_not_null() {
    let mut properties = PropertiesBuilder::default();
    properties.push("binary", Value::Bytes(b"x"));
    properties.push("letter", Value::Char(120));
    properties.push("nothing", Value::Null);
    let mut message = text("");
    message.properties = properties.finish();
    assert!(
        selector("binary IS NOT NULL AND letter IS NOT NULL AND nothing IS NULL").matches(&message)
    );
}

#[test]
fn an_external_dtd_is_ignored_and_entities_are_not_expanded() {
    assert_eq!(
        evaluate("/a", "<!DOCTYPE a SYSTEM 'absent.dtd'><a/>"),
        Truth::True
    );
    for entity in ["'text'", "SYSTEM 'absent.txt'"] {
        let body = format!("<!DOCTYPE a [<!ENTITY e {entity}>]><a>&e;</a>");
        assert_eq!(evaluate("/a", &body), Truth::Unknown);
    }
}

#[test]
fn ordinary_expressions_on_a_body_of_one_mebibyte_fit_the_budget() {
    let item =
        "<item n='1'><name>a widget of some kind</name><price>10</price><limit>20</limit></item>\n";
    let body = wide(item, ((1 << 20) - 7) / item.len());
    for expression in [
        "not(//item[@n = 2])",
        "sum(//price) > 1000",
        "/r/item[last()][price < limit]",
    ] {
        assert_eq!(evaluate(expression, &body), Truth::True, "{expression}");
    }
    assert_eq!(evaluate("/r", &wide("x", 1 << 20)), Truth::Unknown);
}

#[test]
fn a_costly_expression_is_unknown() {
    let body = wide("<a>x</a>", 6_000);
    for expression in [
        "//a[//a[//a[//b]]]".to_owned(),
        "//a[following::b]".to_owned(),
        "//a[contains(/r, 'y')]".to_owned(),
        "//a != //a".to_owned(),
        "(//a) < //a | //b".to_owned(),
        format!("//a{}/b", "/.".repeat(2_000)),
        format!("//a{}/b", "/descendant-or-self::a".repeat(150)),
        format!("//a[{}0 = 1]", "0 + ".repeat(100)),
        format!("//a[contains('{}', 'y')]", "x".repeat(4_000)),
    ] {
        assert_eq!(evaluate(&expression, &body), Truth::Unknown, "{expression}");
    }
}

#[test]
fn all_xpath_conditions_of_a_selector_share_one_budget() {
    let message = text(&wide("<a/>", 1_000));
    let many = |count| selector(&vec!["XPATH '//b'"; count].join(" OR "));
    assert_eq!(many(10).evaluate(&message), Truth::False);
    assert_eq!(many(10_000).evaluate(&message), Truth::Unknown);
}

#[test]
fn a_body_that_is_costly_to_parse_is_unknown() {
    let attributes = |prefix: &str, count| -> String {
        (0..count).map(|n| format!(" {prefix}{n} = '>'")).collect()
    };
    assert_eq!(
        evaluate("/r", &format!("<r{}/>", attributes("a", 500))),
        Truth::True
    );
    assert_eq!(
        evaluate("/r", &format!("<r{}/>", attributes("a", 50_000))),
        Truth::Unknown
    );
    let declaring = "<a xmlns='u'/>".repeat(1_000);
    let namespaces = |count| format!("<r{}>{declaring}</r>", attributes("xmlns:p", count));
    assert_eq!(evaluate("/r", &namespaces(50)), Truth::True);
    assert_eq!(evaluate("/r", &namespaces(1_000)), Truth::Unknown);
}

#[test]
fn a_deeply_nested_body_needs_no_stack() {
    let body = format!("{}x{}", "<a>".repeat(50_000), "</a>".repeat(50_000));
    assert_eq!(
        evaluate("count(//a) = 50000 and /a = 'x'", &body),
        Truth::True
    );
}

#[test]
fn an_expression_beyond_a_limit_is_refused() {
    let nested =
        |open: &str, close: &str, count| format!("{}a{}", open.repeat(count), close.repeat(count));
    for (expression, problem) in [
        ("a".repeat(4_097), "longer than 4096 bytes"),
        (nested("(", ")", 33), "deeper than 32 levels"),
        (nested("a[", "]", 33), "deeper than 32 levels"),
        (nested("- ", "", 2_000), "deeper than 32 levels"),
        (nested("a|", "", 2_000), "more than 128 operators"),
        ("translate(a, b, 'c')".to_owned(), "must be a literal"),
    ] {
        let error = xpath(&expression).expect_err("beyond a limit").to_string();
        assert!(error.ends_with(problem), "{error}");
    }
    for expression in [
        nested("(", ")", 32),
        nested("/a[", "]", 32).replace("[a", "[/a"),
        nested("a|", "", 127),
    ] {
        assert_eq!(evaluate(&expression, "<a/>"), Truth::True, "{expression}");
    }
}

/// `text` with a few characters replaced by pieces of `others`.
fn mutate(random: &mut Random, text: &str, others: &[&str]) -> String {
    let mut below = |end: usize| (random.number() % end as u64) as usize;
    let mut characters: Vec<char> = text.chars().collect();
    for _ in 0..below(3) {
        let other = others[below(others.len())];
        let piece = other.chars().skip(below(other.len() + 1)).take(below(8));
        let start = below(characters.len() + 1);
        let end = characters.len().min(start + below(4));
        characters.splice(start..end, piece);
    }
    characters.into_iter().collect()
}

#[test]
fn mutated_expressions_and_bodies_are_refused_or_decided() {
    let bodies = recorded_bodies();
    let expressions: Vec<_> = recorded().map(|(_, it)| it).skip(bodies.len()).collect();
    let (mut random, mut selected) = (Random::new(1), 0);
    for round in 0..10_000 {
        let expression = mutate(
            &mut random,
            expressions[round % expressions.len()],
            &expressions,
        );
        let body = mutate(&mut random, bodies[round % 3], &bodies);
        if let Ok(selector) = xpath(&expression) {
            let truth = selector.evaluate(&text(&body));
            assert_ne!(truth, Truth::Unknown, "{expression} on {body}");
            selected += usize::from(truth == Truth::True);
        }
    }
    assert!(selected > 250, "only {selected} mutations were selected");
}
