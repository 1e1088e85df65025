// SPDX-License-Identifier: Apache-2.0
//! Chooses an operation by its Java signature, and converts arguments to its parameter types as Jolokia does.

use hind_model::json::Json;

use super::error::Error;
use crate::mbean::class::{Class, Operation, Type};
use crate::mbean::object_name::ObjectName;

/// The operation that `name` or `name(type,…)` stands for.
pub(super) fn choose<'a>(
    class: &'a Class,
    mbean: &ObjectName,
    asked: &str,
) -> Result<&'a Operation, Error> {
    let (name, types) = asked
        .strip_suffix(')')
        .and_then(|it| it.rsplit_once('('))
        .unzip();
    let name = name.unwrap_or(asked);
    let overloads = class.overloads(name);
    let found = match (types, overloads.as_slice()) {
        (None, [only]) => Some(*only),
        // Artemis 2.44 has only the first signature, so its clients give none.
        (None, [first, ..]) if name == "retryMessages" => Some(*first),
        (None, _) => None,
        (Some(types), all) => {
            let types: Vec<_> = types.split(',').map(str::trim).collect();
            let signature = format!("({})", types.join(","));
            all.iter().copied().find(|it| it.signature() == signature)
        }
    };
    found.ok_or_else(|| {
        let known: Vec<_> = overloads.iter().map(|it| it.signature()).collect();
        let (known, mbean) = (known.join(","), mbean.canonical());
        Error::argument(match types {
            _ if known.is_empty() => format!("No operation {name} found on MBean {mbean}"),
            Some(_) => format!("No operation {asked} on MBean {mbean} exists. Known signatures: {known}"),
            None => format!(
                "Operation {name} on MBean {mbean} is overloaded. Signatures found: {known}. Use a signature when specifying the operation."
            ),
        })
    })
}

/// An argument as a parameter of that type. Anything that is not of the type is parsed from its text.
pub(super) fn convert(argument: &Json, to: Type) -> Result<Json, Error> {
    if *argument == Json::Null {
        return match to.is_primitive() {
            true => Err(Error::argument("")),
            false => Ok(Json::Null),
        };
    }
    let text = argument.to_word();
    let number = match to.0 {
        "int" | "Integer" => text.parse::<i32>().ok().map(Json::from),
        "long" | "Long" => text.parse::<i64>().ok().map(Json::from),
        "double" => text.parse::<f64>().ok().map(Json::from),
        "boolean" | "Boolean" => return Ok(text.eq_ignore_ascii_case("true").into()),
        "Map" => {
            let map = Json::parse(&text)
                .ok()
                .filter(|it| matches!(it, Json::Object(_)));
            return map
                .ok_or_else(|| Error::argument(format!("Cannot convert {text} to java.util.Map")));
        }
        _ => return Ok(text.into()),
    };
    number.ok_or_else(|| {
        Error::new(
            400,
            "java.lang.NumberFormatException",
            format!("For input string: \"{text}\""),
        )
    })
}
