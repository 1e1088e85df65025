// SPDX-License-Identifier: Apache-2.0
//! Runs one request. `read` and `list` have files of their own.

use hind_config::access::Command;
use hind_model::json::Json;

use super::call::{Action, Call};
use super::error::Error;
use super::limits::Budget;
use super::options::Options;
use super::read::{self, PatternRead};
use super::registry::{MBean, Registry};
use super::shape::{Shape, typed};
use super::{list, signature};
use crate::access::Policy;
use crate::mbean::object_name::ObjectName;

/// Clients choose features by these versions, which are those of Artemis 2.44's agent.
const AGENT: &str = "2.2.8";
const PROTOCOL: &str = "8.0";

/// The result of a request as JSON text.
pub(super) async fn run(
    registry: Registry<'_>,
    policy: &Policy,
    call: &Call,
    budget: &mut Budget,
) -> Result<String, Error> {
    let (command, options) = (call.command(), call.options);
    // The other commands are checked for each member, because `<allow>` makes exceptions.
    if matches!(command, Command::Version | Command::List | Command::Search)
        && !policy.allows(command)
    {
        let command = command.word().to_ascii_uppercase();
        return Err(Error::forbidden(format!(
            "Command type {command} not allowed due to policy used"
        )));
    }
    let value = match &call.action {
        Action::List => return list::list(registry, call, budget).await,
        Action::Read(name, asked) if name.is_pattern() => {
            return PatternRead::new(registry, call, name, asked)
                .run(budget)
                .await;
        }
        Action::ReadOne(name, one) if name.is_pattern() => {
            return PatternRead::new(registry, call, name, std::slice::from_ref(one))
                .run(budget)
                .await;
        }
        Action::Read(name, asked) => read::several(registry, name, asked, options).await?,
        Action::ReadOne(name, one) => read::one(registry, name, one, options).await?,
        Action::Write(name, attribute, value) => write(registry, name, attribute, value).await?,
        Action::Exec(name, asked, arguments) => {
            let (value, is_truncated) = exec(registry, name, asked, arguments, options).await?;
            budget.is_truncated = is_truncated;
            value
        }
        Action::Search(pattern) => search(registry, pattern, options, budget).await?,
        Action::Version => version(),
    };
    Ok(Json::from(Shape::new(options).apply(value, &call.path, 0)).to_string())
}

fn version() -> Json {
    let details = [("agent_version", AGENT.into()), ("agent_id", "hind".into())];
    let info = [
        ("product", "Hind".into()),
        ("version", env!("CARGO_PKG_VERSION").into()),
    ];
    Json::object([
        ("agent", AGENT.into()),
        ("protocol", PROTOCOL.into()),
        ("id", "hind".into()),
        ("details", Json::object(details)),
        ("config", Json::object([("agentId", "hind".into())])),
        ("info", Json::object(info)),
    ])
}

async fn search(
    registry: Registry<'_>,
    pattern: &ObjectName,
    options: Options,
    budget: &mut Budget,
) -> Result<Json, Error> {
    let mut names = Vec::new();
    let search = registry.search(pattern, budget, |name, _, budget| {
        let name = options.name(&name);
        budget.bytes += name.len();
        names.push(name);
    });
    search.await?;
    Ok(names.into())
}

/// Sets an attribute and returns its previous value.
async fn write(
    registry: Registry<'_>,
    name: &ObjectName,
    attribute: &str,
    value: &Json,
) -> Result<Json, Error> {
    let mbean = registry.find(name).await?;
    let previous = registry.read_attribute(name, &mbean, attribute).await?;
    let writable = mbean.class.attribute(attribute).filter(|it| it.is_writable);
    let writable =
        writable.ok_or_else(|| Error::attribute(format!("Read-only attribute: {attribute}")))?;
    let arguments = vec![signature::convert(value, writable.of)?];
    invoke(
        registry,
        name,
        &mbean,
        &format!("set{attribute}"),
        arguments,
    )
    .await?;
    Ok(previous)
}

async fn exec(
    registry: Registry<'_>,
    name: &ObjectName,
    asked: &str,
    arguments: &[Json],
    options: Options,
) -> Result<(Json, bool), Error> {
    let mbean = registry.find(name).await?;
    let operation = signature::choose(mbean.class, name, asked)?;
    let (wanted, given) = (operation.parameters.len(), arguments.len());
    if wanted != given {
        return Err(Error::argument(format!(
            "Invalid number of operation arguments. Operation {asked} on {name} requires {wanted} parameters, not {given} as given"
        )));
    }
    let pairs = arguments.iter().zip(&operation.parameters);
    let arguments: Result<_, _> = pairs
        .map(|(it, (_, to))| signature::convert(it, *to))
        .collect();
    let (mut result, is_truncated) =
        invoke(registry, name, &mbean, operation.name, arguments?).await?;
    match (operation.result.0, &mut result) {
        ("void", _) => return Ok((Json::Null, false)),
        ("CompositeData[]", Json::List(messages)) => messages.iter_mut().for_each(rename_body),
        _ => {}
    }
    Ok((typed(result, operation.result, &options), is_truncated))
}

async fn invoke(
    registry: Registry<'_>,
    name: &ObjectName,
    mbean: &MBean,
    method: &str,
    arguments: Vec<Json>,
) -> Result<(Json, bool), Error> {
    let resource = mbean.resource.as_ref();
    let resource =
        resource.ok_or_else(|| Error::argument(format!("{name} has no method {method}")))?;
    let result = registry
        .management
        .invoke_noting_cut(resource, method, arguments)
        .await;
    result.map_err(|fault| Error::of(fault, name, method))
}

/// Artemis's composite data calls the bytes of a browsed message `BodyPreview`.
fn rename_body(message: &mut Json) {
    if let Json::Object(members) = message
        && let Some((key, _)) = members.iter_mut().find(|(key, _)| key == "body")
    {
        "BodyPreview".clone_into(key);
    }
}
