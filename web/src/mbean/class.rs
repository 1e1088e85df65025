// SPDX-License-Identifier: Apache-2.0
//! The attributes and operations of each kind of MBean with their Java types, read from `members.txt` at the first use.

use std::sync::LazyLock;

use hind_model::json::Json;
use hind_model::management::Kind;

static CLASSES: LazyLock<Vec<Class>> = LazyLock::new(|| parse(include_str!("members.txt")));

/// A Java type, by its simple name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Type(pub &'static str);

impl Type {
    /// The name that `Class.getName` gives it.
    pub fn java_name(self) -> String {
        match self.0 {
            "Map" => "java.util.Map".to_owned(),
            "CompositeData" => "javax.management.openmbean.CompositeData".to_owned(),
            name => match name.strip_suffix("[]") {
                Some(item) => format!("[L{};", Self(item).java_name()),
                None if self.is_primitive() => name.to_owned(),
                None => format!("java.lang.{name}"),
            },
        }
    }

    /// Whether it has no `null`.
    pub fn is_primitive(self) -> bool {
        self.0.starts_with(char::is_lowercase)
    }

    /// Whether a parameter of this type can have the value.
    pub fn fits(self, value: &Json) -> bool {
        match value {
            Json::Null => true,
            Json::Flag(_) => matches!(self.0, "boolean" | "Boolean"),
            Json::Number(_) => matches!(self.0, "int" | "Integer" | "long" | "Long" | "double"),
            Json::Fraction(_) => self.0 == "double",
            Json::Text(_) => self.0 == "String",
            Json::Object(_) => self.0 == "Map",
            Json::List(_) => false,
        }
    }
}

/// An attribute of an MBean.
#[derive(Debug)]
pub struct Attribute {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub of: Type,
    /// It has a setter.
    pub is_writable: bool,
}

/// One signature of an operation.
#[derive(Debug)]
pub struct Operation {
    /// Its name.
    pub name: &'static str,
    /// The names and types of its parameters.
    pub parameters: Vec<(&'static str, Type)>,
    /// The type of its result.
    pub result: Type,
    /// False: the broker refuses it with a reason.
    pub is_supported: bool,
}

impl Operation {
    /// The parameter types as requests write them: `(java.lang.String,int)`.
    pub fn signature(&self) -> String {
        let types: Vec<_> = self
            .parameters
            .iter()
            .map(|(_, of)| of.java_name())
            .collect();
        format!("({})", types.join(","))
    }
}

/// The members of one kind of MBean.
#[derive(Debug)]
pub struct Class {
    /// The kind, such as `Queue` or `Memory`.
    pub kind: &'static str,
    /// The class that implements it in Artemis.
    pub java_name: &'static str,
    /// Its attributes.
    pub attributes: Vec<Attribute>,
    /// Its operations; the signatures of one name are adjacent.
    pub operations: Vec<Operation>,
}

impl Class {
    /// The class of a kind of resource.
    pub fn of(kind: Kind) -> &'static Self {
        Self::named(match kind {
            Kind::Broker => "Broker",
            Kind::Address => "Address",
            Kind::Queue => "Queue",
            Kind::Acceptor => "Acceptor",
            Kind::Divert => "Divert",
            Kind::Bridge => "Bridge",
            Kind::ClusterConnection => "ClusterConnection",
            Kind::BroadcastGroup => "BroadcastGroup",
        })
    }

    pub(crate) fn named(kind: &str) -> &'static Self {
        let class = CLASSES.iter().find(|class| class.kind == kind);
        class.expect("members.txt has a section for each kind")
    }

    /// The attribute of that name.
    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.iter().find(|it| it.name == name)
    }

    /// The signatures of an operation.
    pub fn overloads(&self, name: &str) -> Vec<&Operation> {
        self.operations
            .iter()
            .filter(|it| it.name == name)
            .collect()
    }

    fn add(&mut self, line: &'static str) {
        if let Some((of, names)) = line.split_once(": ") {
            self.attributes
                .extend(names.split(' ').map(|name| Attribute {
                    name: name.trim_end_matches('='),
                    of: Type(of),
                    is_writable: name.ends_with('='),
                }));
            return;
        }
        let mut words = line
            .split(['-', ' ', '(', ',', ')'])
            .filter(|it| !it.is_empty());
        let (result, name) = words.next().zip(words.next()).expect("a type and a name");
        let mut parameters = Vec::new();
        for word in words {
            match (word, self.operations.last()) {
                ("...", Some(above)) => parameters.extend(&above.parameters),
                _ => {
                    let (name, of) = word.split_once(':').unwrap_or((word, "String"));
                    parameters.push((name, Type(of)));
                }
            }
        }
        self.operations.push(Operation {
            name,
            parameters,
            result: Type(result),
            is_supported: !line.starts_with('-'),
        });
    }
}

fn parse(table: &'static str) -> Vec<Class> {
    let mut classes = Vec::new();
    for line in table
        .lines()
        .filter(|it| !it.is_empty() && !it.starts_with('#'))
    {
        let header = line.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
        match header.and_then(|header| header.split_once(' ')) {
            Some((kind, java_name)) => classes.push(Class {
                kind,
                java_name,
                attributes: Vec::new(),
                operations: Vec::new(),
            }),
            None => classes.last_mut().expect("a header comes first").add(line),
        }
    }
    classes
}
