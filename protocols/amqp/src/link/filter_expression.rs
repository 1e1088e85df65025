// SPDX-License-Identifier: Apache-2.0
//! Translates the property filters and SQL filters of AMQP Filter Expressions 1.0 to selectors.
//!
//! Each function fails with the reason if the filter is malformed, or if a selector cannot see what it tests.

use hind_model::message::properties::{
    AMQP_CONTENT_ENCODING, AMQP_REPLY_TO_GROUP_ID, ANNOTATION_SELECTED, CONTENT_TYPE,
    CORRELATION_ID, NATIVE_MESSAGE_ID, REPLY_TO,
};
use hind_model::message::reply_to::ReplyKind;
use hind_model::selector::core_identifier;
use hind_model::text::shortened;

use crate::codec::{Map, Value};
use crate::convert::{self, TYPE, message_id};

/// The most characters of an SQL filter, as in RabbitMQ.
const SQL_MAX: usize = 4_096;
const MESSAGE_ID: &str = "AMQUserID";

/// The selector for an `amqp:properties-filter`.
pub(super) fn of_properties(map: &Map<'_>) -> Result<String, String> {
    conjunction(map, |name, value| match (name, value) {
        ("message-id", Value::Ulong(_) | Value::Uuid(_) | Value::Binary(_)) => matches(
            NATIVE_MESSAGE_ID,
            "",
            Value::Symbol(&message_id::write(&value)),
        ),
        ("correlation-id", Value::Ulong(_) | Value::Uuid(_)) => matches(
            CORRELATION_ID,
            "",
            Value::Symbol(&message_id::write(&value)),
        ),
        ("reply-to", Value::String(_)) => {
            // The address of a JMS client is stored behind its kind.
            let kinds = (0..)
                .map_while(ReplyKind::from_number)
                .map(ReplyKind::prefix);
            let each = kinds.chain([""]).map(|it| matches(REPLY_TO, it, value));
            Ok(format!(
                "({})",
                each.collect::<Result<Vec<_>, _>>()?.join(" OR ")
            ))
        }
        _ => matches(property(name)?, "", value),
    })
}

/// The selector for an `amqp:application-properties-filter`.
pub(super) fn of_application_properties(map: &Map<'_>) -> Result<String, String> {
    conjunction(map, |name, value| {
        matches(application_property(name)?, "", value)
    })
}

fn conjunction(
    map: &Map<'_>,
    condition: impl Fn(&str, Value<'_>) -> Result<String, String>,
) -> Result<String, String> {
    let conditions = map.iter().map(|entry| match entry {
        // A null matches every message.
        Ok((_, Value::Null)) => Ok("TRUE".to_owned()),
        Ok((Value::Symbol(name) | Value::String(name), value)) => condition(name, value),
        _ => Err("a key is neither a symbol nor a string".to_owned()),
    });
    match conditions.collect::<Result<Vec<_>, _>>()? {
        all if all.is_empty() => Err("the map is empty".to_owned()),
        all => Ok(all.join(" AND ")),
    }
}

/// The condition that a field has `value`. `stored` precedes a string in the field.
fn matches(field: &str, stored: &str, value: Value<'_>) -> Result<String, String> {
    let like = |before, text: &str, after| {
        let text = text
            .replace('!', "!!")
            .replace('%', "!%")
            .replace('_', "!_");
        format!(
            "LIKE {} ESCAPE '!'",
            literal(&format!("{before}{text}{after}"))
        )
    };
    let equals = |text: &str| format!("= {}", literal(&format!("{stored}{text}")));
    let test = match value {
        Value::String(text) if let Some(prefix) = text.strip_prefix("&p:") => {
            like(stored, prefix, "%")
        }
        Value::String(text) if let Some(suffix) = text.strip_prefix("&s:") => like("%", suffix, ""),
        Value::String(text) if text.starts_with("&&") => equals(&text[1..]),
        Value::String(text) if text.starts_with('&') => {
            return Err(format!(
                "{} has an unknown modifier; expected &p:, &s: or &&",
                shown(text)
            ));
        }
        Value::String(_) | Value::Symbol(_) | Value::Char(_) | Value::Uuid(_) => {
            equals(&convert::text(&value))
        }
        Value::Boolean(truth) => format!("= {truth}"),
        Value::Float(number) if number.is_finite() => format!("= {:?}", f64::from(number)),
        Value::Double(number) if number.is_finite() => format!("= {number:?}"),
        // A selector sees its bits as a long.
        Value::Ulong(number) => format!("= {}", number.cast_signed()),
        _ => {
            let is_float = matches!(value, Value::Float(_) | Value::Double(_));
            let number = convert::integer(&value).filter(|_| !is_float);
            format!(
                "= {}",
                number.ok_or("only strings, booleans and finite numbers can be compared")?
            )
        }
    };
    Ok(format!("{} {test}", identifier(field)))
}

/// The selector's name for a field of the `properties` section.
fn property(name: &str) -> Result<&'static str, String> {
    Ok(match &*name.replace('_', "-") {
        "message-id" => MESSAGE_ID,
        "subject" => TYPE,
        "reply-to" => REPLY_TO,
        "correlation-id" => CORRELATION_ID,
        "content-type" => CONTENT_TYPE,
        "content-encoding" => AMQP_CONTENT_ENCODING,
        "absolute-expiry-time" => "AMQExpiration",
        "creation-time" => "AMQTimestamp",
        "group-id" => "AMQGroupID",
        "group-sequence" => "AMQGroupSequence",
        "reply-to-group-id" => AMQP_REPLY_TO_GROUP_ID,
        _ => return Err(unsupported(name)),
    })
}

/// The name of an application property, unless a selector would take it for something else.
fn application_property(name: &str) -> Result<&str, String> {
    let is_own = core_identifier(name).starts_with("AMQ") || name.starts_with(ANNOTATION_SELECTED);
    match is_own || name.is_empty() {
        true => Err(unsupported(name)),
        false => Ok(name),
    }
}

fn unsupported(name: &str) -> String {
    format!("{} is not supported", shown(name))
}

fn shown(text: &str) -> String {
    format!("{:?}", shortened(text, 64))
}

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The selector for an `amqp:sql-filter`. The two grammars differ in their tokens, and in what `IN` accepts.
pub(super) fn of_sql(sql: &str) -> Result<String, String> {
    if sql.chars().nth(SQL_MAX).is_some() {
        return Err("it is longer than 4,096 characters".to_owned());
    }
    let (mut tokens, mut rest) = (Vec::new(), sql.trim_start());
    while !rest.is_empty() {
        tokens.push(token(&mut rest)?);
        rest = rest.trim_start();
        if tokens.last().is_some_and(|it| it == ")") {
            expand_list(&mut tokens);
        }
    }
    let ids = [MESSAGE_ID, CORRELATION_ID].map(identifier);
    let is_number = |token: &String| token.starts_with(|it: char| it.is_ascii_digit());
    let compares_id = |(id, number): (&String, &String)| ids.contains(id) && is_number(number);
    match tokens
        .windows(3)
        .any(|it| compares_id((&it[0], &it[2])) || compares_id((&it[2], &it[0])))
    {
        true => Err("an id can be compared only with a string".to_owned()),
        false if tokens.is_empty() => Err("it is empty".to_owned()),
        false => Ok(tokens.join(" ")),
    }
}

/// Takes the next token, and returns it in the selector's syntax.
fn token(rest: &mut &str) -> Result<String, String> {
    const WORDS: [&str; 10] = [
        "AND", "OR", "NOT", "LIKE", "ESCAPE", "IN", "IS", "NULL", "TRUE", "FALSE",
    ];
    const SYMBOLS: [&str; 15] = [
        "<>", "!=", "<=", ">=", "=", "<", ">", "+", "-", "*", "/", "%", "(", ")", ",",
    ];
    let text = *rest;
    if let Some(symbol) = SYMBOLS.into_iter().find(|it| text.starts_with(it)) {
        *rest = &text[symbol.len()..];
        return Ok(symbol.replace("!=", "<>"));
    }
    match text.chars().next() {
        Some(quote @ ('\'' | '"')) => enclosed(rest, quote, quote).map(|it| literal(&it)),
        Some('[') => application_property(&enclosed(rest, '[', ']')?).map(identifier),
        Some('0'..='9' | '.') => number(rest),
        Some(first) if first.is_alphabetic() || first == '_' => {
            let end = text.find(|it: char| !it.is_alphanumeric() && !matches!(it, '_' | '.'));
            let word;
            (word, *rest) = text.split_at(end.unwrap_or(text.len()));
            match WORDS.into_iter().find(|it| it.eq_ignore_ascii_case(word)) {
                Some(word) => Ok(word.to_owned()),
                None if rest.trim_start().starts_with('(') => {
                    Err(unsupported(&format!("{word}()")))
                }
                None if word.ends_with('.') && rest.starts_with('[') => {
                    field(&format!("{word}{}", enclosed(rest, '[', ']')?))
                }
                None => field(word),
            }
        }
        _ => Err(format!("unexpected {}", shown(text))),
    }
}

/// Takes a text between two marks, in which a doubled mark stands for one.
fn enclosed(rest: &mut &str, open: char, close: char) -> Result<String, String> {
    let (mut letters, mut text) = (rest[1..].chars(), String::new());
    while let Some(letter) = letters.next() {
        if [open, close].contains(&letter) && letters.as_str().starts_with(letter) {
            letters.next();
        } else if letter == close {
            *rest = letters.as_str();
            return Ok(text);
        }
        text.push(letter);
    }
    Err(format!("{} has no closing {close}", shown(rest)))
}

/// Takes a decimal number. A selector would read one with a leading zero as octal.
fn number(rest: &mut &str) -> Result<String, String> {
    let (text, mut before) = (*rest, ' ');
    let end = text.find(|it: char| {
        let is_exponent = matches!(std::mem::replace(&mut before, it), 'e' | 'E');
        !(it.is_ascii_alphanumeric() || it == '.' || is_exponent && matches!(it, '+' | '-'))
    });
    let number;
    (number, *rest) = text.split_at(end.unwrap_or(text.len()));
    match (number.parse::<u64>(), number.parse::<f64>()) {
        (Ok(integer), _) => Ok(integer.to_string()),
        (_, Ok(float)) if float.is_finite() => Ok(format!("{float:?}")),
        _ => Err(unsupported(number)),
    }
}

/// The selector's identifier for a field, whose name may begin with that of its section.
fn field(name: &str) -> Result<String, String> {
    Ok(match name.split_once('.') {
        Some(("h" | "header", "priority")) => identifier("AMQPriority"),
        Some(("p" | "properties", name)) => identifier(property(name)?),
        Some(("a" | "application_properties", name)) => identifier(application_property(name)?),
        Some(("m" | "message_annotations", name)) => {
            identifier(&format!("{ANNOTATION_SELECTED}{name}"))
        }
        Some(("h" | "header" | "d" | "delivery_annotations" | "f" | "footer", _)) => {
            return Err(unsupported(name));
        }
        _ => identifier(application_property(name)?),
    })
}

/// Rewrites a final `field IN (…)` as comparisons, because a selector's list can have only strings.
fn expand_list(tokens: &mut Vec<String>) {
    let open = tokens.iter().rposition(|it| it == "(").unwrap_or(0);
    let items = &tokens[(open + 1).min(tokens.len() - 1)..tokens.len() - 1];
    let words = Vec::from_iter(tokens[..open].iter().map(String::as_str));
    let (before, field, not) = match &words[..] {
        [before @ .., field, "NOT", "IN"] => (before, *field, "NOT"),
        [before @ .., field, "IN"] => (before, *field, ""),
        _ => return,
    };
    let is_alone =
        matches!(before, [] | [.., "AND" | "OR" | "NOT" | "("]) && field.starts_with('"');
    let are_strings = items.iter().all(|it| it == "," || it.starts_with('\''));
    if !is_alone || are_strings || items.iter().any(|it| it == ")") {
        return;
    }
    let mut expanded = Vec::from_iter(["(", not, "(", field, "="].map(str::to_owned));
    for item in items {
        match &**item {
            "," => expanded.extend(["OR", field, "="].map(str::to_owned)),
            _ => expanded.push(item.clone()),
        }
    }
    expanded.extend([")", ")"].map(str::to_owned));
    tokens.truncate(before.len());
    tokens.extend(expanded);
}
