// SPDX-License-Identifier: Apache-2.0
//! `manage`: calls any management operation.

use serde_json::{Value, json};

use crate::client::{Management, managed};
use crate::failure::{Failure, Outcome};
use crate::{json, terminal};

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The resource: broker, queue.NAME, address.NAME, acceptor.NAME, divert.NAME, bridge.NAME or another KIND.NAME.
    resource: String,
    /// The operation, such as resetAllGroups, or the getter of an attribute, such as getMessageCount.
    operation: String,
    /// The operation's parameters, as a JSON array.
    #[arg(default_value = "[]")]
    parameters: String,
    #[command(flatten)]
    managed: managed::Arguments,
}

pub fn manage(arguments: &Arguments) -> Outcome {
    let (resource, operation) = (&arguments.resource, &arguments.operation);
    let parameters: Vec<Value> = serde_json::from_str(&arguments.parameters).map_err(|error| {
        Failure::new(format!(
            "The parameters must be a JSON array, such as '[\"text\", 1]': {error}"
        ))
    })?;
    let mut session = arguments.managed.open()?;
    let result = Management::open(&mut session)?.call::<Value>(resource, operation, &parameters);
    let result = result
        .map_err(|error| Failure::new(format!("Failed to call {operation}. Reason: {error}")))?;
    session.close()?;
    match result {
        result if arguments.managed.json => json::print(&json!({"result": result})),
        Value::Null => terminal::line(format_args!(
            "Operation {operation} completed successfully."
        )),
        Value::String(text) => terminal::line(format_args!("{text}")),
        result => json::print(&result),
    }
    Ok(())
}
