// SPDX-License-Identifier: Apache-2.0
//! One Jolokia request, decoded from a URL or from JSON.

use hind_config::access::Command;
use hind_model::json::Json;

use super::error::Error;
use super::limits::{ATTRIBUTES_MAX, BULK_MAX, NAME_BYTES_MAX, NESTING_MAX};
use super::options::Options;
use super::path;
use crate::mbean::object_name::ObjectName;

/// One request.
#[derive(Debug)]
pub(super) struct Call {
    pub action: Action,
    /// The part of the result that is wanted; `*` stands for every member.
    pub path: Vec<String>,
    pub options: Options,
}

/// A command with its parameters.
#[derive(Debug)]
pub(super) enum Action {
    Version,
    List,
    Search(ObjectName),
    /// Reads one attribute; the result is its value.
    ReadOne(ObjectName, String),
    /// Reads these attributes, or all if there are none; the result is an object.
    Read(ObjectName, Vec<String>),
    Write(ObjectName, String, Json),
    Exec(ObjectName, String, Vec<Json>),
}

/// The requests of an HTTP request.
#[derive(Debug)]
pub(super) enum Calls {
    One(Call),
    Bulk(Vec<Call>),
}

impl Calls {
    /// Decodes the body of a POST. As in Jolokia, one malformed request fails the whole bulk.
    pub fn from_body(body: &[u8], options: Options) -> Result<Self, Error> {
        let invalid = |why: String| Error::http(400, format!("Invalid JSON request: {why}"));
        let text = str::from_utf8(body).map_err(|why| invalid(why.to_string()))?;
        let json = Json::parse(text).map_err(invalid)?;
        if nesting(&json) > NESTING_MAX {
            return Err(invalid(format!(
                "more than {NESTING_MAX} levels of nesting"
            )));
        }
        match &json {
            Json::Object(_) => Call::from_json(&json, options).map(Self::One),
            Json::List(all) if all.len() > BULK_MAX => Err(Error::http(
                413,
                format!("A bulk has at most {BULK_MAX} requests"),
            )),
            Json::List(all) => {
                let calls = all.iter().map(|json| Call::from_json(json, options));
                calls.collect::<Result<_, _>>().map(Self::Bulk)
            }
            _ => Err(invalid("expected an object or an array".to_owned())),
        }
    }
}

impl Call {
    /// Decodes the path of a GET, without percent escapes.
    pub fn from_url(url: &str, options: Options) -> Result<Self, Error> {
        let elements = path::split(url);
        let (command, rest) = match elements.split_first() {
            Some((first, rest)) => (command(first)?, rest),
            None => (Command::Version, &[][..]),
        };
        let none = &[][..];
        let (action, path) = match (command, rest) {
            (Command::Version, _) => (Action::Version, none),
            (Command::List, path) => (Action::List, path),
            (Command::Search, [name, ..]) => (Action::Search(object_name(name)?), none),
            (Command::Read, [name]) => (read(object_name(name)?, "*")?, none),
            (Command::Read, [name, attributes, path @ ..]) => {
                (read(object_name(name)?, attributes)?, path)
            }
            (Command::Write, [name, attribute, value, path @ ..]) => {
                let (name, attribute) = (object_name(name)?, limited(attribute)?.to_owned());
                (Action::Write(name, attribute, url_value(value)), path)
            }
            (Command::Exec, [name, operation, arguments @ ..]) => {
                let arguments = arguments.iter().map(|it| url_value(it)).collect();
                (
                    Action::Exec(
                        object_name(name)?,
                        limited(operation)?.to_owned(),
                        arguments,
                    ),
                    none,
                )
            }
            _ => {
                let command = command.word().to_ascii_uppercase();
                let why = format!("Invalid arguments in pathinfo {url} for command {command}");
                return Err(Error::argument(why));
            }
        };
        limited(&path::join(path))?;
        let path = path.to_vec();
        Ok(Self {
            action,
            path,
            options,
        })
    }

    fn from_json(json: &Json, mut options: Options) -> Result<Self, Error> {
        let member = |key: &str| json.get(key).filter(|it| **it != Json::Null);
        let text = |key: &str, missing: &str| {
            let text = member(key).and_then(Json::as_text);
            limited(text.ok_or_else(|| Error::argument(missing))?)
        };
        let name = || object_name(text("mbean", "Object name can not be null")?);
        let command = command(text("type", "No type given")?)?;
        if member("target").is_some() {
            return Err(Error::forbidden("Proxy requests are not supported"));
        }
        if let Some(Json::Object(config)) = member("config") {
            for (key, value) in config.iter().filter(|(_, it)| *it != Json::Null) {
                options.set(key, &value.to_word())?;
            }
        }
        let action = match command {
            Command::Version => Action::Version,
            Command::List => Action::List,
            Command::Search => Action::Search(name()?),
            Command::Read => read_json(name()?, member("attribute"))?,
            Command::Write => {
                let (name, attribute) = (name()?, text("attribute", "No attribute given")?);
                let value = member("value").cloned().unwrap_or(Json::Null);
                Action::Write(name, attribute.to_owned(), value)
            }
            Command::Exec => {
                let arguments = match member("arguments") {
                    None => Vec::new(),
                    Some(Json::List(arguments)) => arguments.clone(),
                    Some(_) => return Err(Error::argument("The arguments must be an array")),
                };
                Action::Exec(
                    name()?,
                    text("operation", "No operation given")?.to_owned(),
                    arguments,
                )
            }
            Command::Notification => return Err(no_notifications()),
        };
        let path = match member("path") {
            Some(_) => path::split(text("path", "The path must be a string")?),
            None => Vec::new(),
        };
        Ok(Self {
            action,
            path,
            options,
        })
    }

    pub fn command(&self) -> Command {
        match self.action {
            Action::Version => Command::Version,
            Action::List => Command::List,
            Action::Search(_) => Command::Search,
            Action::ReadOne(..) | Action::Read(..) => Command::Read,
            Action::Write(..) => Command::Write,
            Action::Exec(..) => Command::Exec,
        }
    }

    /// The request as its answer repeats it.
    pub fn echo(&self) -> Json {
        let (name, mut members): (_, Vec<(&str, Json)>) = match &self.action {
            Action::Version | Action::List => (None, Vec::new()),
            Action::Search(name) => (Some(name), Vec::new()),
            Action::ReadOne(name, one) => (Some(name), vec![("attribute", one.as_str().into())]),
            Action::Read(name, attributes) => match attributes.as_slice() {
                [] => (Some(name), Vec::new()),
                [one] => (Some(name), vec![("attribute", one.as_str().into())]),
                all => (Some(name), vec![("attribute", all.to_vec().into())]),
            },
            Action::Write(name, attribute, value) => (
                Some(name),
                vec![
                    ("attribute", attribute.as_str().into()),
                    ("value", value.clone()),
                ],
            ),
            Action::Exec(name, operation, arguments) => {
                let arguments = (!arguments.is_empty()).then(|| arguments.clone());
                (
                    Some(name),
                    vec![
                        ("operation", operation.as_str().into()),
                        ("arguments", arguments.into()),
                    ],
                )
            }
        };
        let name = name.map(|name| match name.is_pattern() {
            true => name.canonical(),
            false => self.options.name(name),
        });
        let path = (!self.path.is_empty()).then(|| path::join(&self.path));
        members.extend([
            ("mbean", name.into()),
            ("path", path.into()),
            ("type", self.command().word().into()),
        ]);
        Json::object(members.into_iter().filter(|(_, it)| *it != Json::Null))
    }
}

fn command(name: &str) -> Result<Command, Error> {
    match Command::named(limited(name)?) {
        Some(Command::Notification) => Err(no_notifications()),
        Some(command) => Ok(command),
        None => Err(Error::http(
            400,
            format!("No type with name '{name}' exists"),
        )),
    }
}

fn no_notifications() -> Error {
    let why =
        "JMX notifications are not supported; consume from the management notification address";
    Error::new(500, "java.lang.UnsupportedOperationException", why)
}

fn limited(text: &str) -> Result<&str, Error> {
    match text.len() {
        ..=NAME_BYTES_MAX => Ok(text),
        _ => Err(Error::http(
            400,
            format!("A name or path has at most {NAME_BYTES_MAX} bytes"),
        )),
    }
}

pub(super) fn object_name(text: &str) -> Result<ObjectName, Error> {
    let name = ObjectName::parse(limited(text)?);
    name.map_err(|why| Error::argument(format!("Invalid object name. {why}")))
}

/// A read of `*`, of one attribute, or of several with commas between them.
fn read(name: ObjectName, attributes: &str) -> Result<Action, Error> {
    match limited(attributes)? {
        "*" | "" => read_several(name, Vec::new()),
        several if several.contains(',') => read_several(name, several.split(',').collect()),
        one => Ok(Action::ReadOne(name, one.to_owned())),
    }
}

fn read_json(name: ObjectName, attributes: Option<&Json>) -> Result<Action, Error> {
    match attributes {
        None => read(name, "*"),
        Some(Json::Text(text)) => read(name, text),
        Some(Json::List(all)) => read_several(name, all.iter().filter_map(Json::as_text).collect()),
        Some(_) => Err(Error::argument(
            "Attribute names must be either a String, Collection or null",
        )),
    }
}

fn read_several(name: ObjectName, attributes: Vec<&str>) -> Result<Action, Error> {
    if attributes.len() > ATTRIBUTES_MAX {
        return Err(Error::http(
            400,
            format!("A read names at most {ATTRIBUTES_MAX} attributes"),
        ));
    }
    let mut distinct: Vec<String> = Vec::new();
    for attribute in attributes {
        if !distinct.iter().any(|it| it == attribute) {
            distinct.push(limited(attribute)?.to_owned());
        }
    }
    Ok(Action::Read(name, distinct))
}

fn url_value(element: &str) -> Json {
    match element {
        "[null]" => Json::Null,
        "\"\"" => "".into(),
        text => text.into(),
    }
}

/// The JSON parser has already limited the depth of this recursion.
fn nesting(json: &Json) -> usize {
    match json {
        Json::List(items) => 1 + items.iter().map(nesting).max().unwrap_or(0),
        Json::Object(members) => 1 + members.iter().map(|(_, it)| nesting(it)).max().unwrap_or(0),
        _ => 0,
    }
}
