// SPDX-License-Identifier: Apache-2.0
//! The attributes and operations of each kind of MBean with their Java types, built from their declarations at the first use.

use std::sync::LazyLock;

use hind_model::json::Json;
use hind_model::management::{Kind, declaration};

static CLASSES: LazyLock<Vec<Class>> = LazyLock::new(|| {
    let platform = declaration::parse(include_str!("platform.txt"));
    let all = declaration::classes().iter().chain(&platform);
    all.map(Class::declared_by).collect()
});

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
        Self::named(declaration::Class::of(kind).kind)
    }

    pub(crate) fn named(kind: &str) -> &'static Self {
        let class = CLASSES.iter().find(|class| class.kind == kind);
        class.expect("each kind is declared")
    }

    /// The attribute of that name.
    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.iter().find(|it| it.name == name)
    }

    /// The Java interfaces through which programs use it.
    pub(crate) fn interfaces(&self) -> Vec<String> {
        let simple_name = self.java_name.rsplit('.').next().unwrap_or_default();
        let mxbean = |package: &str, name: &str| format!("{package}.{name}MXBean");
        match self.kind {
            "Memory" | "Runtime" => vec![mxbean("java.lang.management", self.kind)],
            "Threading" => vec![mxbean("java.lang.management", "Thread")],
            "OperatingSystem" => vec![
                mxbean("java.lang.management", self.kind),
                mxbean("com.sun.management", self.kind),
                mxbean("com.sun.management", "UnixOperatingSystem"),
            ],
            _ => {
                let name = simple_name.trim_end_matches("Impl");
                vec![format!(
                    "org.apache.activemq.artemis.api.core.management.{name}"
                )]
            }
        }
    }

    /// The signatures of an operation.
    pub fn overloads(&self, name: &str) -> Vec<&Operation> {
        self.operations
            .iter()
            .filter(|it| it.name == name)
            .collect()
    }

    /// In JMX a setter is no operation: it makes its attribute writable.
    fn declared_by(class: &declaration::Class) -> Self {
        let listed = class.attributes.iter().filter(|it| !it.notes.is_internal);
        let attributes = listed.map(|it| Attribute {
            name: it.name,
            of: Type(it.of),
            is_writable: false,
        });
        let (mut attributes, mut operations) = (Vec::from_iter(attributes), Vec::new());
        for declared in class.operations.iter().filter(|it| !it.notes.is_internal) {
            let set = declared.name.strip_prefix("set");
            if let Some(attribute) = attributes.iter_mut().find(|it| Some(it.name) == set) {
                attribute.is_writable = true;
                continue;
            }
            let parameters = declared.parameters.iter();
            operations.push(Operation {
                name: declared.name,
                parameters: parameters.map(|(name, of)| (*name, Type(of))).collect(),
                result: Type(declared.result),
                is_supported: declared.notes.refusal.is_none(),
            });
        }
        Self {
            kind: class.kind,
            java_name: class.java_name,
            attributes,
            operations,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setters_and_internal_operations_are_no_operations_of_an_mbean() {
        let broker = Class::of(Kind::Broker);
        let is_writable = |name| broker.attribute(name).map(|it| it.is_writable);
        assert_eq!(is_writable("MessageCounterMaxDayCount"), Some(true));
        assert_eq!(is_writable("Name"), Some(false));
        assert!(broker.overloads("setMessageCounterMaxDayCount").is_empty());
        assert!(broker.overloads("sendQueueInfoToQueue").is_empty());
        assert!(!broker.overloads("freezeReplication")[0].is_supported);
        assert!(Class::named("Runtime").attribute("Pid").is_some());
    }

    /// The engine's test covers the attributes that have a handler.
    #[test]
    fn the_configuration_supplies_every_attribute_that_is_declared_as_configured() {
        let xml = r#"<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core"/></configuration>"#;
        let loaded = hind_config::load("broker.xml", &mut |_| Ok(xml.to_owned()), &|_| None);
        let settings = loaded.expect("a valid file").settings;
        let supplied = settings.node().engine.management.configuration;
        let declared = declaration::Class::of(Kind::Broker).attributes.iter();
        let missing =
            declared.filter(|it| it.notes.is_configured && !supplied.contains_key(&it.getter));
        assert_eq!(Vec::from_iter(missing.map(|it| it.name)), [""; 0]);
    }
}
