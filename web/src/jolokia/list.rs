// SPDX-License-Identifier: Apache-2.0
//! The command `list`: a tree of domains, their MBeans, and each MBean's members.

use std::collections::BTreeMap;

use hind_model::json::Json;

use super::call::{Call, object_name};
use super::error::Error;
use super::limits::Budget;
use super::open_type;
use super::options::Options;
use super::registry::Registry;
use super::shape::{ObjectText, child};
use crate::mbean::class::{Attribute, Class, Operation};
use crate::mbean::object_name::ObjectName;

/// What stands in for the levels below `maxDepth`.
const CUT: &str = "\"1\"";

/// The part of the tree that the call's path selects, as JSON text.
pub(super) async fn list(
    registry: Registry<'_>,
    call: &Call,
    budget: &mut Budget,
) -> Result<String, Error> {
    let step = |place: usize| call.path.get(place).map_or("*", String::as_str);
    let pattern = object_name(&format!("{}:{}", step(0), step(1)))?;
    let options = call.options;
    // The JMX connector reads a part of the tree only in the form with a cache.
    let is_for_connector = options.open_types && options.list_cache && call.path.len() <= 2;
    if !pattern.is_pattern() {
        let mut found = None;
        let search = registry.search(&pattern, budget, |name, class, _| {
            found = Some((name, class))
        });
        search.await?;
        match found {
            Some((name, class)) => return one(&name, class, call),
            None if is_for_connector => {}
            None => return Err(Error::argument(format!("No MBean '{pattern}' found"))),
        }
    }
    let has_domain = !step(0).contains(['*', '?']) && !is_for_connector;
    let mut tree = Tree {
        options,
        depth: options.max_depth.saturating_add(has_domain.into()),
        uses_cache: is_for_connector || (options.list_cache && call.path.is_empty()),
        classes: BTreeMap::new(),
        domains: BTreeMap::new(),
    };
    // The connector leaves out the `,*` at the end of a pattern.
    let widened = object_name(&format!("{}:{},*", step(0), step(1))).ok();
    for pattern in [Some(pattern), widened.filter(|_| is_for_connector)]
        .iter()
        .flatten()
    {
        if tree.domains.is_empty() {
            let search = registry.search(pattern, budget, |name, class, budget| {
                budget.bytes += tree.add(&name, class);
            });
            search.await?;
        }
    }
    Ok(match has_domain {
        true => tree.domains.pop_first().unwrap_or_default().1.finish(),
        false => tree.finish(),
    })
}

fn one(name: &ObjectName, class: &Class, call: &Call) -> Result<String, Error> {
    let mut value = describe(class, &call.options);
    if let (true, Json::Object(members)) = (call.options.list_keys, &mut value) {
        members.push(("keys".to_owned(), keys(name)));
    }
    for step in call.path.iter().skip(2) {
        let illegal = || Error::argument(format!("Illegal path element {step}"));
        value = child(value, step).ok_or_else(illegal)?;
    }
    Ok(cut(value, call.options.max_depth).to_string())
}

#[derive(Debug)]
struct Tree {
    options: Options,
    /// The levels that are shown, counted from the domains.
    depth: usize,
    /// MBeans refer to a description of their class instead of repeating it.
    uses_cache: bool,
    classes: BTreeMap<&'static str, String>,
    domains: BTreeMap<String, ObjectText>,
}

impl Tree {
    /// Adds an MBean, and returns the bytes that it takes.
    fn add(&mut self, name: &ObjectName, class: &Class) -> usize {
        let domain = self.domains.entry(name.domain().to_owned()).or_default();
        let key = name.key_list(self.options.canonical_naming);
        let depth = match self.depth {
            ..=1 => return 0,
            2 => return domain.push(&key, CUT),
            depth => depth - 2,
        };
        let described = || cut(describe(class, &self.options), depth).to_string();
        let described = self
            .classes
            .entry(class.java_name)
            .or_insert_with(described);
        let mut text = match self.uses_cache {
            true if self.options.open_types => {
                return domain.push(&key, &Json::from(class.java_name).to_string());
            }
            true => Json::object([("cache", class.java_name.into())]).to_string(),
            false => described.clone(),
        };
        if self.options.list_keys {
            text.insert_str(1, &format!("\"keys\":{},", cut(keys(name), depth - 1)));
        }
        domain.push(&key, &text)
    }

    fn finish(self) -> String {
        let mut domains = ObjectText::default();
        for (name, mbeans) in self.domains {
            let mbeans = if self.depth == 1 {
                CUT.to_owned()
            } else {
                mbeans.finish()
            };
            domains.push(&name, &mbeans);
        }
        if !self.uses_cache {
            return domains.finish();
        }
        let mut cache = ObjectText::default();
        for (name, description) in self.classes {
            cache.push(name, &description);
        }
        format!(
            "{{\"cache\":{},\"domains\":{}}}",
            cache.finish(),
            domains.finish()
        )
    }
}

fn cut(value: Json, depth: usize) -> Json {
    match value {
        Json::Object(_) if depth == 0 => "1".into(),
        Json::Object(members) => {
            let members = members.into_iter();
            Json::Object(members.map(|(key, it)| (key, cut(it, depth - 1))).collect())
        }
        value => value,
    }
}

fn keys(name: &ObjectName) -> Json {
    let properties = name.properties().iter();
    Json::object(properties.map(|(key, value)| (key.as_str(), value.as_str().into())))
}

/// Clients expect a description of everything; the name serves as one.
fn describe(class: &Class, options: &Options) -> Json {
    let attributes = class
        .attributes
        .iter()
        .map(|it| (it.name, attribute(it, options)));
    let mut members = vec![
        ("class", class.java_name.into()),
        ("desc", class.kind.into()),
        ("attr", Json::object(attributes)),
    ];
    if options.open_types {
        members.push(("interfaces", class.interfaces().into()));
    }
    let supported: Vec<_> = class
        .operations
        .iter()
        .filter(|it| it.is_supported)
        .collect();
    let by_name = supported.chunk_by(|one, other| one.name == other.name);
    let operations = by_name.map(|overloads| match overloads {
        [only] => (only.name, operation(only, options)),
        all => (
            all[0].name,
            Json::List(all.iter().map(|it| operation(it, options)).collect()),
        ),
    });
    if !supported.is_empty() {
        members.push(("op", Json::object(operations)));
    }
    Json::object(members)
}

fn attribute(attribute: &Attribute, options: &Options) -> Json {
    let mut members = vec![
        ("rw", attribute.is_writable.into()),
        ("type", attribute.of.java_name().into()),
        ("desc", attribute.name.into()),
    ];
    if options.open_types {
        members.extend([
            ("r", true.into()),
            ("w", attribute.is_writable.into()),
            ("is", (attribute.of.0 == "boolean").into()),
        ]);
    }
    Json::object(members)
}

fn operation(operation: &Operation, options: &Options) -> Json {
    let parameters = operation.parameters.iter().map(|&(name, of)| {
        Json::object([
            ("name", name.into()),
            ("type", of.java_name().into()),
            ("desc", name.into()),
        ])
    });
    let mut members = vec![
        ("args", Json::List(parameters.collect())),
        ("ret", operation.result.java_name().into()),
        ("desc", operation.name.into()),
    ];
    if options.open_types && operation.result.0 == "CompositeData[]" {
        members.push(("openRet", open_type::browsed_messages()));
    }
    if options.open_types && operation.name == "getTarget" {
        members.push(("openRet", open_type::router_target()));
    }
    Json::object(members)
}
