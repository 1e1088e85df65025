// SPDX-License-Identifier: Apache-2.0
//! Who may manage the broker over HTTP: management.xml and jolokia-access.xml.
//!
//! Both files restrict access, so an element or attribute that is not known is an error: ignoring it could grant too much.

mod restrictions;
mod roles;

pub use restrictions::{Command, Cors, MBeanRule, Restrictions, Subnet};
pub use roles::{Methods, RoleAccess, Selection};

use crate::error::{ConfigError, Findings};
use crate::nearest::nearest;
use crate::xml::{self, Element, Source};

/// Looks up the names in `${…}`.
type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Parses `text`, checks the name of its root element, and lets `read` take the values.
fn parse<T>(
    (file, text): (&str, &str),
    variables: Variables<'_>,
    root_name: &str,
    read: impl FnOnce(&Element, &mut Findings) -> T,
) -> Result<T, Vec<ConfigError>> {
    let mut only_this_file = |name: &str| match name == file {
        true => Ok(text.to_owned()),
        false => Err("this file cannot include others".to_owned()),
    };
    let mut source = Source {
        read: &mut only_this_file,
        variables,
    };
    let mut findings = Findings::default();
    let root = xml::read(file, &mut source, &mut findings);
    let value = root.map(|root| {
        if root.name != root_name {
            let problem = format!("the root element is <{}>", root.name);
            findings.error(error(&root, problem).expected(format!("<{root_name}>")));
        }
        read(&root, &mut findings)
    });
    match value {
        Some(value) if findings.errors.is_empty() => Ok(value),
        _ => Err(findings.errors),
    }
}

fn error(element: &Element, problem: String) -> ConfigError {
    ConfigError::new(&element.position, &element.name, problem)
}

/// Reports the children and attributes that are not among those given.
fn check(element: &Element, children: &[&str], attributes: &[&str], findings: &mut Findings) {
    let names = element.children.iter().map(|it| (&it.name, &it.position));
    let names = names.map(|it| (it, "element", children));
    let own = element.attributes.iter().map(|it| (&it.name, &it.position));
    for ((name, position), what, known) in names.chain(own.map(|it| (it, "attribute", attributes)))
    {
        if !known.contains(&name.as_str()) {
            let problem = format!("unknown {what} {name} in <{}>", element.name);
            let near = nearest(name, known.iter().copied()).map(str::to_owned);
            findings.error(ConfigError::new(position, name, problem).nearest(near));
        }
    }
}

fn required<'a>(element: &'a Element, name: &str, findings: &mut Findings) -> &'a str {
    let Some(attribute) = element.attribute(name) else {
        let problem = format!("<{}> lacks the attribute {name}", element.name);
        findings.error(error(element, problem));
        return "";
    };
    &attribute.value
}
