// SPDX-License-Identifier: Apache-2.0
//! The form of one operation, generated from its declaration. An operation that changes something needs a confirmation.

use askama::Template;
use hind_model::json::Json;
use hind_model::management::declaration::Operation;
use hind_model::management::{Cause, Fault, Kind, Resource};
use http::StatusCode;

use super::{form_url, is_reading, offered, subject, url};
use crate::console::change::{Outcome, Question};
use crate::console::context::{Context, invalid};
use crate::console::field::{Field, Fields, Input};
use crate::console::page::Page;
use crate::console::text;
use crate::console::widget::{Html, Link, Notice};

/// The bytes of a result that are shown.
const RESULT_MAX: usize = 64 * 1024;
const FLAG: &[(&str, &str)] = &[("false", "false"), ("true", "true")];
const OPTIONAL_FLAG: &[(&str, &str)] = &[("", "null"), ("false", "false"), ("true", "true")];

/// One signature of an operation, on one resource.
#[derive(Debug)]
struct Call {
    resource: Resource,
    operation: &'static Operation,
    url: String,
}

#[derive(Template, Debug)]
#[template(path = "operation.html")]
struct View {
    /// Whether a parameter can be `null`.
    has_texts: bool,
    form: Html,
    result: Option<String>,
    is_cut: bool,
}

/// The empty form.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    Ok(Call::of(cx).await?.page(cx, None))
}

/// Calls the operation, or first asks for a confirmation.
pub async fn post(cx: &Context<'_>) -> Result<Outcome, Fault> {
    let call = Call::of(cx).await?;
    let is_change = !is_reading(call.operation);
    let result = match call.arguments(cx) {
        Ok(with) => {
            if is_change && let Some(page) = call.question(&with).unanswered(cx, &call.url) {
                return Ok(Outcome::Page(Box::new(page)));
            }
            cx.management
                .invoke_noting_cut(&call.resource, call.operation.name, with)
                .await
        }
        Err(fault) => Err(fault),
    };
    match result {
        Ok((result, _)) if is_change => Ok(call.done(&result)),
        Err(fault) if fault.cause != Cause::Failed => Err(fault),
        result => Ok(Outcome::Page(Box::new(call.page(cx, Some(result))))),
    }
}

impl Call {
    async fn of(cx: &Context<'_>) -> Result<Self, Fault> {
        let (resource, name) = (subject(cx).await?, cx.parameters.get("operation"));
        let signature = cx.parameters.get("signature").parse().unwrap_or(0);
        let found = offered(resource.kind)
            .filter(|it| it.name == name)
            .nth(signature);
        Ok(Self {
            operation: found
                .ok_or_else(|| Fault::new(Cause::NoResource, "There is no such operation."))?,
            url: form_url(cx, &resource, name, signature),
            resource,
        })
    }

    fn target(&self) -> String {
        match self.resource.kind {
            Kind::Broker => "the broker".to_owned(),
            _ => text::name(&self.resource.name),
        }
    }

    fn page(&self, cx: &Context<'_>, result: Option<Result<(Json, bool), Fault>>) -> Page {
        let (section, parent) = match self.resource.kind {
            Kind::Broker => ("/operations", "Operations".to_owned()),
            Kind::Queue => ("/queues", self.target()),
            Kind::Address => ("/addresses", self.target()),
            _ => ("/operations", self.target()),
        };
        let mut page = Page::new(section, self.operation.name);
        page.parent = Some(Link::new(parent, url(cx, &self.resource)));
        if let Some(Err(fault)) = &result {
            page.status = StatusCode::UNPROCESSABLE_ENTITY;
            page.add(&Notice::failure(&fault.message));
        }
        if let Some(Ok((_, true))) = &result {
            let text = "The result is incomplete: the operation has stopped at a limit, or could not read a page.";
            page.add(&Notice::new("warn", text));
        }
        let parameters = &self.operation.parameters;
        let fields = Vec::from_iter(
            parameters
                .iter()
                .enumerate()
                .map(|(place, (name, of))| field(place, name, of)),
        );
        let form = Fields {
            is_destructive: !is_reading(self.operation),
            ..Fields::posted(cx, self.url.clone(), &fields, "Call")
        };
        let result = result.and_then(Result::ok).map(|it| indented(&it.0));
        page.add(&View {
            has_texts: parameters.iter().any(|(_, of)| *of == "String"),
            form: Html::of(&form),
            is_cut: result.as_ref().is_some_and(|it| it.len() > RESULT_MAX),
            result: result.map(|it| text::block(&it[..it.floor_char_boundary(RESULT_MAX)])),
        });
        page
    }

    fn arguments(&self, cx: &Context<'_>) -> Result<Vec<Json>, Fault> {
        let parameters = self.operation.parameters.iter().enumerate();
        let read = |(place, (name, of)): (usize, &(&str, &'static str))| {
            let value = argument(cx.parameters.get(&format!("p{place}")), of);
            value.ok_or_else(|| invalid(format!("Invalid {name}: expected the Java type {of}.")))
        };
        parameters.map(read).collect()
    }

    fn question(&self, with: &[Json]) -> Question {
        let pairs = self.operation.parameters.iter().zip(with);
        let shown = pairs.map(
            |((name, _), value)| match is_secret(name) && *value != Json::Null {
                true => format!("{name} = ****"),
                false => format!("{name} = {}", text::name(&value.to_string())),
            },
        );
        let mut consequence = Vec::from_iter(shown).join(", ");
        if !consequence.is_empty() {
            consequence = format!("With {consequence}. ");
        }
        Question {
            title: format!("Call {} on {}?", self.operation.name, self.target()),
            consequence: consequence + "This changes the broker, perhaps for good.",
            verb: "Call",
        }
    }

    /// A change is followed by a redirect, so that a reload does not repeat it.
    fn done(self, result: &Json) -> Outcome {
        let mut done = format!("Called {} on {}.", self.operation.name, self.target());
        if *result != Json::Null {
            done += &format!(" Result: {}", text::line(&result.to_word(), 2_000));
        }
        Outcome::Redirect(self.url, Notice::new("good", done))
    }
}

fn is_secret(parameter: &str) -> bool {
    parameter == "password"
}

fn field(place: usize, name: &'static str, of: &'static str) -> Field {
    let is_long =
        name == "body" || name.ends_with("Configuration") || name.to_lowercase().ends_with("json");
    Field {
        name: format!("p{place}").into(),
        label: name,
        hint: if is_long && name != "body" {
            "A JSON object."
        } else {
            hint(of)
        },
        input: match of {
            "boolean" => Input::Choice(FLAG),
            "Boolean" => Input::Choice(OPTIONAL_FLAG),
            "int" | "long" | "double" => Input::Required,
            "Map" => Input::Lines(3),
            _ if is_secret(name) => Input::Secret,
            _ if is_long => Input::Lines(6),
            _ => Input::Optional,
        },
    }
}

fn hint(of: &str) -> &'static str {
    match of {
        "int" | "long" => "A whole number.",
        "Integer" | "Long" => "A whole number, or empty for null.",
        "double" => "A number.",
        "Map" => "A JSON object, or empty for null.",
        _ => "",
    }
}

/// What was entered, as a value of a Java type; `None` if it is none.
fn argument(entered: &str, of: &str) -> Option<Json> {
    let word = entered.trim();
    match of {
        "String" if entered.is_empty() => Some(Json::Null),
        "String" if entered == "\"\"" => Some("".into()),
        // A browser sends every line break as CR LF.
        "String" => Some(entered.replace("\r\n", "\n").into()),
        _ if word.is_empty() => of.starts_with(char::is_uppercase).then_some(Json::Null),
        "boolean" | "Boolean" => word.parse::<bool>().ok().map(Json::from),
        "int" | "Integer" => word.parse::<i32>().ok().map(Json::from),
        "long" | "Long" => word.parse::<i64>().ok().map(Json::from),
        "double" => word
            .parse::<f64>()
            .ok()
            .filter(|it| it.is_finite())
            .map(Json::from),
        _ => Json::parse(word)
            .ok()
            .filter(|it| matches!(it, Json::Object(_))),
    }
}

/// A result for reading. Many operations return JSON as text.
fn indented(result: &Json) -> String {
    let inner = result.as_text().and_then(|text| Json::parse(text).ok());
    match inner.as_ref().unwrap_or(result) {
        value @ (Json::List(_) | Json::Object(_)) => {
            serde_json::to_string_pretty(value).unwrap_or_default()
        }
        Json::Null => "null".to_owned(),
        _ => result.to_word(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::KINDS;
    use super::*;

    #[test]
    fn an_entry_becomes_its_java_type_or_is_refused() {
        for (entered, of, expected) in [
            ("", "String", Some("null")),
            ("\"\"", "String", Some("\"\"")),
            (" 5", "String", Some("\" 5\"")),
            (" 5 ", "int", Some("5")),
            ("3000000000", "int", None),
            ("", "long", None),
            ("", "Long", Some("null")),
            ("inf", "double", None),
            ("yes", "boolean", None),
            ("[]", "Map", None),
            (r#"{"a":1}"#, "Map", Some(r#"{"a":1}"#)),
        ] {
            let value = argument(entered, of).map(|it| it.to_string());
            assert_eq!(value.as_deref(), expected, "{entered} as {of}");
        }
    }

    #[test]
    fn every_parameter_of_every_offered_operation_can_be_entered() {
        for operation in KINDS.into_iter().flat_map(|(kind, ..)| offered(kind)) {
            for (name, of) in &operation.parameters {
                let mut values = ["1", "true", "{}"]
                    .into_iter()
                    .filter_map(|it| argument(it, of));
                let fits = |value| crate::mbean::class::Type(of).fits(&value);
                assert!(values.any(fits), "{name} of {}", operation.name);
            }
        }
    }
}
