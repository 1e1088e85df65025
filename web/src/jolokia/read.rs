// SPDX-License-Identifier: Apache-2.0
//! The command `read`, for one MBean or a pattern.

use hind_model::json::Json;
use hind_model::management::Kind;

use super::call::Call;
use super::error::Error;
use super::limits::Budget;
use super::options::Options;
use super::process;
use super::registry::Registry;
use super::shape::{ObjectText, Shape, child, typed};
use crate::mbean::KINDS;
use crate::mbean::class::Class;
use crate::mbean::object_name::ObjectName;

/// The value of one attribute. `ignoreErrors` does not apply.
pub(super) async fn one(
    registry: Registry<'_>,
    name: &ObjectName,
    attribute: &str,
    mut options: Options,
) -> Result<Json, Error> {
    options.ignore_errors = false;
    let values = several(registry, name, &[attribute.to_owned()], options).await?;
    Ok(child(values, attribute).unwrap_or(Json::Null))
}

/// An object with these attributes, or with all if `asked` is empty.
pub(super) async fn several(
    registry: Registry<'_>,
    name: &ObjectName,
    asked: &[String],
    options: Options,
) -> Result<Json, Error> {
    let class = match registry.access.names.resource(name) {
        Some(resource) => Class::of(resource.kind),
        None => registry.find(name).await?.class,
    };
    let attributes = match asked {
        [] => present(class, asked),
        _ => asked.iter().map(String::as_str).collect(),
    };
    let values = registry.read(name, &attributes).await?;
    object(class, &attributes, values, &options)
}

/// Those of the attributes that the class has, or all that it has if `asked` is empty.
fn present(class: &Class, asked: &[String]) -> Vec<&'static str> {
    let names = class.attributes.iter().map(|attribute| attribute.name);
    names
        .filter(|name| asked.is_empty() || asked.iter().any(|it| it == name))
        .collect()
}

fn object(
    class: &Class,
    attributes: &[&str],
    values: impl IntoIterator<Item = Result<Json, Error>>,
    options: &Options,
) -> Result<Json, Error> {
    let members = attributes.iter().zip(values).map(|(name, value)| {
        let value = match (
            value,
            class.attribute(name).filter(|_| options.long_as_text),
        ) {
            (Ok(value), Some(attribute)) => typed(value, attribute.of, options),
            (Err(error), _) if options.ignore_errors => error.as_value(options),
            (value, _) => value?,
        };
        Ok(((*name).to_owned(), value))
    });
    members.collect::<Result<_, _>>().map(Json::Object)
}

/// The read of a pattern. Its result has a member for each MBean, and is written while the rows arrive.
#[derive(Debug)]
pub(super) struct PatternRead<'a> {
    registry: Registry<'a>,
    call: &'a Call,
    pattern: &'a ObjectName,
    asked: &'a [String],
    shape: Shape,
    text: ObjectText,
    /// The result, if the path starts with the name of an MBean.
    selected: Option<Json>,
    /// The MBeans that have one of the attributes.
    count: usize,
}

impl<'a> PatternRead<'a> {
    pub fn new(
        registry: Registry<'a>,
        call: &'a Call,
        pattern: &'a ObjectName,
        asked: &'a [String],
    ) -> Self {
        Self {
            registry,
            call,
            pattern,
            asked,
            shape: Shape::new(call.options),
            text: ObjectText::default(),
            selected: None,
            count: 0,
        }
    }

    /// The result as JSON text.
    pub async fn run(mut self, budget: &mut Budget) -> Result<String, Error> {
        for kind in KINDS {
            self.add_kind(kind, budget).await?;
        }
        let mbeans: Vec<_> = process::mbeans().collect();
        for (name, class) in mbeans {
            if self.pattern.matches(&name) && !present(class, self.asked).is_empty() {
                self.add_one(&name, class, budget).await?;
            }
        }
        budget.check()?;
        if self.count == 0 {
            return Err(self.why_empty(budget).await?);
        }
        Ok(match self.text.is_empty() {
            true => Json::from(self.selected).to_string(),
            false => self.text.finish(),
        })
    }

    async fn add_kind(&mut self, kind: Kind, budget: &mut Budget) -> Result<(), Error> {
        let (registry, pattern, class) = (self.registry, self.pattern, Class::of(kind));
        let (attributes, before) = (present(class, self.asked), self.count);
        if attributes.is_empty() {
            return Ok(());
        }
        let add = |name: ObjectName, values: Vec<Json>, budget: &mut Budget| {
            let values = values.into_iter().map(Ok);
            if let Ok(values) = object(class, &attributes, values, &self.call.options) {
                self.add(&name, values, budget);
            }
        };
        let outcome = registry.scan(pattern, kind, &attributes, budget, add).await;
        match outcome {
            Ok(()) => return Ok(()),
            Err(fault) if self.count > before => return Err(Error::of(fault, pattern, "")),
            Err(_) => {}
        }
        // Some attribute cannot be read in rows. Each MBean is asked instead, which gives each attribute its own result.
        let mut names = Vec::new();
        let found = registry.scan(pattern, kind, &[], budget, |name, _, _| names.push(name));
        found.await.map_err(|fault| Error::of(fault, pattern, ""))?;
        for name in names {
            self.add_one(&name, class, budget).await?;
        }
        Ok(())
    }

    async fn add_one(
        &mut self,
        name: &ObjectName,
        class: &Class,
        budget: &mut Budget,
    ) -> Result<(), Error> {
        let attributes = present(class, self.asked);
        budget.mbeans += attributes.len();
        budget.check()?;
        // An MBean that was deleted meanwhile is left out.
        if let Ok(values) = self.registry.read(name, &attributes).await {
            let values = object(class, &attributes, values, &self.call.options)?;
            self.add(name, values, budget);
        }
        Ok(())
    }

    fn add(&mut self, name: &ObjectName, values: Json, budget: &mut Budget) {
        self.count += 1;
        let name = self.call.options.name(name);
        let rest = self.call.path.get(1..).unwrap_or_default();
        match self.call.path.first().filter(|step| *step != "*") {
            Some(step) if *step == name => self.selected = self.shape.apply(values, rest, 1),
            None if self.count <= self.call.options.max_collection_size => {
                if let Some(values) = self.shape.apply(values, rest, 1) {
                    budget.bytes += self.text.push(&name, &values.to_string());
                }
            }
            _ => {}
        }
    }

    async fn why_empty(&self, budget: &mut Budget) -> Result<Error, Error> {
        const NAMES_SHOWN: usize = 10;
        let (mut names, mut has_attribute) = (Vec::new(), false);
        let found = self
            .registry
            .search(self.pattern, budget, |name, class, _| {
                has_attribute = has_attribute || !present(class, self.asked).is_empty();
                if names.len() < NAMES_SHOWN {
                    names.push(name.to_string());
                }
            });
        found.await?;
        let (pattern, asked, names) = (self.pattern, self.asked.join(", "), names.join(", "));
        Ok(if names.is_empty() {
            Error::no_mbean(format!(
                "No MBean with pattern {pattern} found for reading attributes"
            ))
        } else if has_attribute {
            Error::forbidden(format!("User not authorized to access attribute: {asked}"))
        } else {
            Error::argument(format!(
                "No matching attributes [{asked}] found on MBeans [{names}]"
            ))
        })
    }
}
