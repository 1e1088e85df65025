// SPDX-License-Identifier: Apache-2.0
//! `route`: shows what would happen to a message, without sending it.

use serde_json::{Map, Value, json};

use super::why::{list, print_notes, text};
use crate::client::{Management, managed};
use crate::failure::{Failure, Outcome};
use crate::{json, terminal};

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The address, or ADDRESS::QUEUE.
    address: String,
    /// A property of the message. A VALUE such as 5, 1.5 or true is a number or boolean, unless it is in quotes.
    #[arg(long = "property", value_name = "NAME=VALUE", value_parser = property)]
    properties: Vec<(String, Value)>,
    /// The producer sends to a queue, as a JMS producer does.
    #[arg(long, conflicts_with = "multicast")]
    anycast: bool,
    /// The producer sends to a topic, as a JMS or MQTT publisher does.
    #[arg(long)]
    multicast: bool,
    /// The message's priority.
    #[arg(long, value_parser = clap::value_parser!(u8).range(..=9))]
    priority: Option<u8>,
    /// The message is not durable.
    #[arg(long)]
    non_persistent: bool,
    /// Check the permissions of this user, who must be connected or have been denied something lately.
    #[arg(long, value_name = "USER", allow_hyphen_values = true)]
    for_user: Option<String>,
    #[command(flatten)]
    managed: managed::Arguments,
}

fn property(argument: &str) -> Result<(String, Value), String> {
    let pair = argument.split_once('=').filter(|it| !it.0.is_empty());
    let (name, value) = pair.ok_or("expected NAME=VALUE")?;
    let within = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    let value = match (
        within('"').or_else(|| within('\'')),
        serde_json::from_str(value),
    ) {
        (Some(text), _) => text.into(),
        (None, Ok(value @ (Value::Number(_) | Value::Bool(_)))) => value,
        (None, _) => value.into(),
    };
    Ok((name.to_owned(), value))
}

pub fn route(arguments: &Arguments) -> Outcome {
    let routing = arguments.anycast.then_some("ANYCAST");
    let options = json!({
        "properties": Map::from_iter(arguments.properties.clone()),
        "routingType": routing.or(arguments.multicast.then_some("MULTICAST")),
        "user": arguments.for_user,
        "durable": !arguments.non_persistent,
        "priority": arguments.priority,
    });
    let address = &arguments.address;
    let failed = |why: String| {
        Failure::new(format!(
            "Failed to explain the route to {address}. Reason: {why}"
        ))
    };
    let mut session = arguments.managed.open()?;
    let parameters = [json!(address), json!(options.to_string())];
    let result =
        Management::open(&mut session)?.call::<String>("broker", "explainRoute", &parameters);
    let result = result.map_err(|error| failed(error.to_string()))?;
    session.close()?;
    let report: Value = serde_json::from_str(&result).map_err(|error| failed(error.to_string()))?;
    match arguments.managed.json {
        true => json::print(&report),
        false => print(&report),
    }
    match text(&report, "outcome") {
        "routed" => Ok(()),
        _ => Err(Failure::silent()),
    }
}

fn print(report: &Value) {
    /// Deeper steps are not indented further.
    const DEPTH_MAX: u64 = 20;
    for step in list(report, "steps") {
        let mark = match step["passes"].as_bool() {
            Some(true) => "yes",
            Some(false) => "no",
            None => "maybe",
        };
        let depth = step["depth"].as_u64().unwrap_or(0).min(DEPTH_MAX);
        let indent = "  ".repeat(depth as usize);
        let [kind, name, why] = ["kind", "name", "text"].map(|it| text(step, it));
        terminal::line(format_args!("{mark:<6}{indent}{kind} {name}: {why}"));
    }
    terminal::line(format_args!("{}", text(report, "summary")));
    print_notes(report);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_a_number_or_boolean_unless_it_is_quoted() {
        for (value, expected) in [
            ("5", json!(5)),
            ("-1.5", json!(-1.5)),
            ("true", json!(true)),
            ("'5'", json!("5")),
            ("\"true\"", json!("true")),
            ("007", json!("007")),
            ("null", json!("null")),
            ("a=b", json!("a=b")),
            ("", json!("")),
        ] {
            assert_eq!(
                property(&format!("k={value}")),
                Ok(("k".to_owned(), expected))
            );
        }
        assert!(property("k").is_err() && property("=v").is_err());
    }
}
