// SPDX-License-Identifier: Apache-2.0
//! Maps a property key to the equivalent element or attribute of broker.xml.

use std::cell::OnceCell;

use hind_model::settings::SEE_PLUGINS;

use crate::error::Position;
use crate::nearest::nearest;
use crate::properties_file::bean_boolean;
use crate::value::{self, Kind};
use crate::vocabulary::{Place, ROOT, Status, Vocabulary, Word};
use crate::xml::Element;
use crate::xml::check::shown;

use super::names::{self, Names};
use super::{addresses, federations, permissions, policies, retention, sites};

/// The attributes that identify an item of a list.
const KEYS: [&str; 4] = ["name", "match", "key", "class-name"];

/// Texts that may contain commas. The schema lets a connection router repeat them, but they are no lists.
const SINGLE: [&str; 4] = ["key-filter", "local-target-filter", "username", "password"];

/// A property, with the part of its key that is not resolved yet.
#[derive(Clone, Copy)]
pub(super) struct Setting<'a> {
    /// The parts of the key that lead on from here.
    pub rest: &'a [String],
    pub value: &'a str,
    /// What the key names is to be taken away.
    pub removes: bool,
    /// An invalid value is an error; otherwise it is skipped.
    pub is_critical: bool,
    pub position: &'a Position,
    /// Gets the reason for which Artemis ignores the line.
    pub dead: &'a OnceCell<String>,
}

/// Why a property cannot be applied.
pub(super) enum PropertyError {
    Unknown {
        name: String,
        nearest: Option<String>,
    },
    Wrong(Fault),
    /// It needs a Java class that Hind cannot do without, or cannot be skipped for another reason.
    Refused(Fault),
    /// The property belongs to this element, which Hind does not support yet.
    NotBuilt(Box<Word>),
}

/// What is wrong with a line, and what would have been right.
pub(super) struct Fault {
    pub problem: String,
    pub expected: String,
}

impl Fault {
    pub fn new(problem: impl Into<String>, expected: impl Into<String>) -> Self {
        Self {
            problem: problem.into(),
            expected: expected.into(),
        }
    }
}

impl From<Fault> for PropertyError {
    fn from(fault: Fault) -> Self {
        Self::Wrong(fault)
    }
}

impl PropertyError {
    pub fn wrong(problem: impl Into<String>, expected: impl Into<String>) -> Self {
        Fault::new(problem, expected).into()
    }

    pub fn refused(problem: impl Into<String>, expected: impl Into<String>) -> Self {
        Self::Refused(Fault::new(problem, expected))
    }
}

impl<'a> Setting<'a> {
    /// The next part of the key, and what is left after it.
    pub fn next(self) -> Option<(&'a str, Self)> {
        let (first, rest) = self.rest.split_first()?;
        Some((first, Self { rest, ..self }))
    }

    /// Notes that Artemis ignores the line, unless a part of its key is written as Artemis expects it.
    pub fn expect(self, written: &str, expected: Option<&str>) {
        if expected != Some(written) {
            self.dead.get_or_init(|| match expected {
                Some(expected) => format!("it knows {written} only as {expected}"),
                None => format!("it has no property {written}"),
            });
        }
    }

    /// Nothing may follow: the value belongs here.
    pub fn end(self) -> Result<(), PropertyError> {
        match self.rest.first() {
            None if self.removes => Err(PropertyError::wrong(
                format!(
                    "{:?} removes an item from a list, but the key names no list item",
                    self.value
                ),
                "a value, or another remove.value",
            )),
            None => Ok(()),
            Some(more) => Err(PropertyError::Unknown {
                name: more.clone(),
                nearest: None,
            }),
        }
    }

    /// `a,b` taken apart.
    pub fn list(self) -> impl Iterator<Item = &'a str> {
        let parts = self.value.split(',').map(str::trim);
        parts.filter(|part| !part.is_empty())
    }

    /// Whether it is switched on.
    pub fn is_on(self) -> Result<bool, PropertyError> {
        let invalid = || {
            PropertyError::wrong(
                format!("{:?} is not a valid value", self.value),
                "true or false",
            )
        };
        bean_boolean(self.value).ok_or_else(invalid)
    }

    /// The value as broker.xml writes it. An invalid one that is critical is left for the check to report.
    fn value_of(self, word: &Word) -> Result<String, PropertyError> {
        let converted = match word.value.kind {
            Kind::Bool { .. } => bean_boolean(self.value).map(|value| value.to_string()),
            // Artemis takes a unit, as in `25K`, for every `long`.
            Kind::Number(_, i64::MAX) => value::bytes(self.value).map(|value| value.to_string()),
            _ => None,
        };
        let value = converted.unwrap_or_else(|| self.value.to_owned());
        match word.value.refuse(&value).filter(|_| !self.is_critical) {
            Some(expected) => Err(PropertyError::wrong(
                format!("{} is not a valid value", shown(&value)),
                expected,
            )),
            None => Ok(value),
        }
    }
}

/// The item type of a list.
#[derive(Clone, Copy)]
pub(super) struct Item<'a> {
    name: &'a str,
    of: &'static str,
    /// The attribute that tells one from the other.
    pub key: &'static str,
}

/// Applies properties to the tree of broker.xml.
pub(super) struct Places<'a> {
    pub vocabulary: &'a Vocabulary,
    pub names: &'a Names,
}

impl Places<'_> {
    /// Puts a setting into `element`, whose type is `of`.
    pub fn put(
        &self,
        element: &mut Element,
        of: &str,
        setting: Setting<'_>,
    ) -> Result<(), PropertyError> {
        match of {
            "ha-policy" => return policies::put(self, element, setting),
            "storeType" => return policies::store(element, setting),
            "security-settings/security-setting" => return permissions::put(element, setting),
            _ => {}
        }
        let Some((name, inner)) = setting.next() else {
            return Err(PropertyError::wrong(
                "the key is incomplete",
                "a property name at the end of the key",
            ));
        };
        match (of, name) {
            ("transportType", "params" | "extraParams") => return parameter(element, inner),
            ("transportType", "factoryClassName") => return factory(element, inner),
            ("addressType", "routingTypes") => return addresses::routing_types(element, inner),
            ("addressType", "queueConfigs" | "queueConfigurations") => {
                return addresses::queue(self, element, inner);
            }
            (ROOT, "queueConfigs" | "queueConfigurations") => {
                return addresses::free_queue(self, element, inner);
            }
            ("connectionRouterType", "policyConfiguration") => {
                let policy = element.make("policy", setting.position);
                if !inner.rest.is_empty() {
                    return self.put(policy, "connectionRouterPolicyType", inner);
                }
                inner.end()?;
                policy.set_attribute("name", inner.value, inner.position);
                return Ok(());
            }
            _ => {}
        }
        if let Some(outcome) = sites::put(self, element, of, name, inner) {
            return outcome;
        }
        if let Some(outcome) = federations::put(self, element, of, name, inner) {
            return outcome;
        }
        if of == ROOT
            && let Some(outcome) = retention::put(element, name, inner)
        {
            return outcome;
        }
        if let Some((property, target)) = self.names.target(of, name) {
            if target != "-" {
                inner.expect(name, Some(property));
            }
            return self.follow(element, of, target, inner);
        }
        let written = name;
        let name = match name.rsplit_once('_') {
            Some((name, kind @ ("AIO" | "NIO"))) if of == ROOT => {
                if !is_of_journal(element, kind) {
                    return Ok(());
                }
                name
            }
            _ => name,
        };
        let words = self.vocabulary.words(of);
        let word = words.iter().find(|word| names::is_same(word, name));
        let word = word.ok_or_else(|| self.unknown(of, name))?;
        if matches!(word.status, Status::Supported | Status::Inherited) && !Names::is_own(of, word)
        {
            let expected = self.names.of_artemis(of, word.name, written != name);
            inner.expect(name, expected.as_deref());
        }
        self.put_word(element, word, inner)
    }

    fn unknown(&self, of: &str, name: &str) -> PropertyError {
        let known = self.names.all(of, self.vocabulary);
        let near = nearest(name, known.iter().map(String::as_str));
        PropertyError::Unknown {
            name: name.to_owned(),
            nearest: near.map(str::to_owned),
        }
    }

    /// Goes where the table of names leads.
    pub fn follow(
        &self,
        element: &mut Element,
        of: &str,
        target: &str,
        setting: Setting<'_>,
    ) -> Result<(), PropertyError> {
        match target {
            "-" => return Ok(()),
            // The object beside it has a class of its own, which says nothing here.
            "." if setting.rest.is_empty() => return Ok(()),
            "." => return self.put(element, of, setting),
            _ => {}
        }
        let (first, more) = match target.split_once('/') {
            Some((first, more)) => (first, Some(more)),
            None => (target, None),
        };
        let (first, is_optional) = match first.strip_suffix('?') {
            Some(first) => (first, true),
            None => (first, false),
        };
        let words = self.vocabulary.words(of);
        let word = words.iter().find(|word| word.name == first);
        let word = word.ok_or_else(|| self.unknown(of, first))?;
        if is_optional && element.child(first).is_none() {
            return Ok(());
        }
        match (more, &word.value.kind) {
            (Some(more), Kind::Elements(inner)) => {
                let child = element.make(first, setting.position);
                self.follow(child, inner, more, setting)
            }
            _ => self.put_word(element, word, setting),
        }
    }

    fn put_word(
        &self,
        element: &mut Element,
        word: &Word,
        setting: Setting<'_>,
    ) -> Result<(), PropertyError> {
        let position = setting.position;
        if word.place == Place::Attribute {
            setting.end()?;
            element.set_attribute(word.name, &setting.value_of(word)?, position);
            return Ok(());
        }
        let Kind::Elements(inner) = word.value.kind else {
            setting.end()?;
            if setting.value.is_empty() && word.value.refuse("").is_some() {
                // As the Java broker writes what is not there.
                element.children.retain(|child| child.name != word.name);
            } else if word.many && !SINGLE.contains(&word.name) {
                element.children.retain(|child| child.name != word.name);
                let all = setting.list();
                all.for_each(|text| element.add(word.name, position).set_text(text, position));
            } else {
                let value = setting.value_of(word)?;
                element.make(word.name, position).set_text(&value, position);
            }
            return Ok(());
        };
        if let Some(item) = self.item(word) {
            return self.put_item(element, item, setting);
        }
        if !matches!(word.status, Status::Supported | Status::Inherited) {
            // Whatever stands in it, nothing comes of it.
            return Err(PropertyError::NotBuilt(Box::new(word.clone())));
        }
        let child = element.make(word.name, position);
        let has_text = self.vocabulary.word(inner, Place::Text, "-").is_some();
        match self.item_of(inner) {
            Some(item) => self.put_item(child, item, setting),
            None if has_text && setting.rest.is_empty() => {
                child.set_text(setting.value, position);
                Ok(())
            }
            None => self.put(child, inner, setting),
        }
    }

    /// What stands in a type that is a list.
    pub fn item_of(&self, list: &str) -> Option<Item<'_>> {
        let words = self.vocabulary.words(list);
        let is_plain = |word: &Word| !matches!(word.value.kind, Kind::Elements(_));
        // A federation has several lists.
        if words.iter().any(is_plain) && list != "federations" || list == "amqp-federation-type" {
            return None;
        }
        words.iter().rev().find_map(|word| self.item(word))
    }

    pub fn item<'w>(&self, word: &'w Word) -> Option<Item<'w>> {
        let Kind::Elements(of) = word.value.kind else {
            return None;
        };
        let is_there = |key: &&str| self.vocabulary.word(of, Place::Attribute, key).is_some();
        let key = KEYS.into_iter().find(is_there).filter(|_| word.many)?;
        let name = word.name;
        Some(Item { name, of, key })
    }

    /// Puts a setting into the item of a list that it names.
    fn put_item(
        &self,
        list: &mut Element,
        item: Item<'_>,
        setting: Setting<'_>,
    ) -> Result<(), PropertyError> {
        let Item { of, key, .. } = item;
        let position = setting.position;
        let has_value = self
            .vocabulary
            .word(of, Place::Attribute, "value")
            .is_some();
        let Some((name, inner)) = setting.next() else {
            if has_value && !setting.removes {
                return pairs(list, item.name, key, setting);
            }
            if !setting.removes {
                return Err(PropertyError::wrong(
                    "the key names a list",
                    "the name of an item at the end of the key",
                ));
            }
            list.children.retain(|child| child.name != item.name);
            return Ok(());
        };
        // Names of classes are given as the file that they are in.
        let name = match key {
            "class-name" => name.strip_suffix(".class").unwrap_or(name),
            _ => name,
        };
        if inner.rest.is_empty() && setting.removes {
            let is_it = |child: &Element| child.name == item.name && child.is_called(key, name);
            list.children.retain(|child| !is_it(child));
            return Ok(());
        }
        let child = list.make_item(item.name, key, name, position);
        if inner.rest.is_empty() && has_value {
            child.set_attribute("value", setting.value, position);
            return Ok(());
        }
        if of == "transportType" && child.text.is_empty() {
            // What it listens on, or reaches, unless its parameters say more.
            child.set_text("tcp://localhost", position);
        }
        self.put(child, of, inner)
    }
}

/// Whether a property for this kind of journal applies to the `journal-type` in `core`.
fn is_of_journal(core: &Element, kind: &str) -> bool {
    let written = core.child("journal-type");
    let is_asynchronous = written.is_none_or(|written| written.text == "ASYNCIO");
    is_asynchronous == (kind == "AIO")
}

/// `a=1,b=2`, each an element with a key and a value.
fn pairs(
    list: &mut Element,
    item: &str,
    key: &str,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    for pair in setting.list() {
        let Some((name, value)) = pair.split_once('=') else {
            let problem = format!("{pair:?} has no value");
            return Err(PropertyError::wrong(problem, "NAME=VALUE,…"));
        };
        list.make_item(item, key, name, setting.position)
            .set_attribute("value", value, setting.position);
    }
    Ok(())
}

/// A parameter of the URI of an acceptor or connector.
fn parameter(element: &mut Element, setting: Setting<'_>) -> Result<(), PropertyError> {
    let Some((name, inner)) = setting.next() else {
        return Err(PropertyError::wrong(
            "the key names no parameter",
            "a parameter name at the end of the key",
        ));
    };
    // A name with dots but without quotes: the check of the URI's parameters reports it if it is unknown.
    let name = inner
        .rest
        .iter()
        .fold(name.to_owned(), |name, more| format!("{name}.{more}"));
    if name != "scheme" {
        let value = if setting.removes { "" } else { setting.value };
        element.set_parameter(&name, value, setting.position);
    }
    Ok(())
}

/// The class that Artemis makes an acceptor or connector with: that of `tcp://` or that of `vm://`.
fn factory(element: &mut Element, setting: Setting<'_>) -> Result<(), PropertyError> {
    const PACKAGE: &str = "org.apache.activemq.artemis.core.remoting.impl.";
    match setting.value.strip_prefix(PACKAGE) {
        Some("netty.NettyAcceptorFactory" | "netty.NettyConnectorFactory") => Ok(()),
        Some("invm.InVMAcceptorFactory" | "invm.InVMConnectorFactory") => {
            element.set_text("vm://0", setting.position);
            Ok(())
        }
        _ => Err(PropertyError::Refused(Fault::new(
            format!(
                "{:?} is a Java class, which Hind cannot load {SEE_PLUGINS}",
                setting.value
            ),
            format!("{PACKAGE}netty.NettyAcceptorFactory or {PACKAGE}netty.NettyConnectorFactory"),
        ))),
    }
}
