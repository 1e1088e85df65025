// SPDX-License-Identifier: Apache-2.0
//! Writes the tree of broker.xml as broker properties (`exportConfigAsProperties`): the reverse of [`super::place`].

use crate::error::{Effective, Origin};
use crate::properties_file::escape;
use crate::uri;
use crate::value::{self, Kind};
use crate::vocabulary::{Place, ROOT, Status, Vocabulary, Word};
use crate::xml::Element;

use super::names::Names;
use super::place::Places;
use super::{REDACTED, federations, policies, sites};

const FACTORIES: &str = "org.apache.activemq.artemis.core.remoting.impl.netty";

/// The elements for which Artemis has one property per kind of journal.
const BY_JOURNAL_TYPE: [&str; 3] = [
    "journal-buffer-size",
    "journal-buffer-timeout",
    "journal-max-io",
];

/// The properties that say the same as `core`, then the defaults of its simple elements. Secrets are redacted, and sections
/// that Hind does not support are left out.
pub(crate) fn export(core: &Element, effective: &[Effective], vocabulary: &Vocabulary) -> String {
    let names = Names::new();
    let mut export = Export {
        places: Places {
            vocabulary,
            names: &names,
        },
        journal: match core.child("journal-type") {
            Some(written) if written.text != "ASYNCIO" => "_NIO",
            _ => "_AIO",
        },
        text: String::new(),
    };
    export.element("", core, ROOT);
    for default in effective.iter().filter(|it| it.origin == Origin::Default) {
        let word = vocabulary.word(ROOT, Place::Element, &default.name);
        let is_valid = |word: &Word| word.value.refuse(&default.value).is_none();
        if word.is_some_and(is_valid)
            && !default.value.is_empty()
            && core.child(&default.name).is_none()
            // The element is ignored, so no property says the same.
            && default.name != "wild-card-routing-enabled"
        {
            export.line(&export.property(ROOT, &default.name), &default.value);
        }
    }
    export.text
}

struct Export<'a> {
    places: Places<'a>,
    /// What Artemis appends to the names in [`BY_JOURNAL_TYPE`].
    journal: &'static str,
    text: String,
}

impl Export<'_> {
    fn property(&self, of: &str, name: &str) -> String {
        let property = self.places.names.property(of, name);
        match of == ROOT && BY_JOURNAL_TYPE.contains(&name) {
            true => property + self.journal,
            false => property,
        }
    }

    fn line(&mut self, key: &str, value: &str) {
        let last = key.rsplit('.').next().unwrap_or(key).to_lowercase();
        let is_secret = last.contains("password") && !["true", "false"].contains(&value);
        let is_secret = is_secret || last == "uri" && value.to_lowercase().contains("password");
        let value = if is_secret || value.starts_with("ENC(") {
            REDACTED
        } else {
            value
        };
        // `#` starts a comment only at the beginning of a line.
        self.text += &escape(key, true).replace("\\#", "#");
        self.text.push('=');
        self.text += &escape(value, false);
        self.text.push('\n');
    }

    /// Writes an element of type `of`. `prefix` is empty or ends with a dot.
    fn element(&mut self, prefix: &str, element: &Element, of: &str) {
        match of {
            "ha-policy" => self.policy(prefix, element),
            "security-settings" => self.permissions(prefix, element),
            "transportType" => self.transport(prefix, element),
            "addressType" => self.address(prefix, element),
            "broker-plugins/broker-plugin" => self.plugin(prefix, element),
            // Only the file store is supported, and a URI has been expanded to a cluster connection.
            "storeType" | "cluster-connectionUriType" => {}
            _ => {
                for attribute in element.attributes.iter().filter(|it| it.name != "match") {
                    let name = self.places.names.property(of, &attribute.name);
                    let holder = federations::holder(of, &attribute.name);
                    let key = match of {
                        "federations" => federations::AUTHORIZATION.to_owned(),
                        _ => format!("{prefix}{holder}{name}"),
                    };
                    self.line(&key, &attribute.value);
                }
                for (name, value) in sites::transport_properties(element) {
                    self.line(&format!("{prefix}{name}"), value);
                }
                let vocabulary = self.places.vocabulary;
                let words = vocabulary.words(of).iter();
                for word in words.filter(|it| it.place == Place::Element) {
                    let holder = federations::holder(of, word.name);
                    match word.name {
                        "policy" if federations::has_references(of) => {
                            self.references(prefix, element)
                        }
                        _ => self.children(&format!("{prefix}{holder}"), element, of, word),
                    }
                }
            }
        }
    }

    /// Writes the `<policy>` children of a federation's stream or policy set.
    fn references(&mut self, prefix: &str, parent: &Element) {
        let references = parent.all("policy").filter_map(|it| it.attribute("ref"));
        let list = Vec::from_iter(references.map(|it| it.value.as_str())).join(",");
        self.line(&format!("{prefix}{}", federations::REFERENCES), &list);
    }

    /// Writes the children of `parent` that are called `word`.
    fn children(&mut self, prefix: &str, parent: &Element, of: &str, word: &Word) {
        if parent.child(word.name).is_none() {
            return;
        }
        let names = self.places.names;
        let key = format!("{prefix}{}", self.property(of, word.name));
        let inner = match word.value.kind {
            Kind::Elements(inner) => inner,
            Kind::Secret => return self.line(&key, REDACTED),
            // Artemis reads `10M` as 0 where the property is an `int`.
            Kind::Bytes => {
                let text = texts(parent, word.name);
                return self.line(&key, &value::bytes(&text).map_or(text, |it| it.to_string()));
            }
            _ => return self.line(&key, &texts(parent, word.name)),
        };
        if !matches!(word.status, Status::Supported | Status::Inherited) {
            return;
        }
        if let Some(list) = sites::list(of, word.name) {
            return self.named_in_properties(&format!("{prefix}{list}"), parent, word.name, inner);
        }
        let identifier = self.places.item(word).map(|item| item.key);
        let is_list = self.places.item_of(of).is_some();
        for child in parent.all(word.name) {
            if inner == "connectionRouterPolicyType" {
                self.line(&key, value_of(child, "name"));
                self.element(&format!("{key}."), child, inner);
            } else if inner == "connectionRouterCacheType" && child.children.is_empty() {
                // The element alone turns the cache on.
                self.line(&format!("{key}.persisted"), "false");
            } else if names.is_flattened(of, word.name) {
                self.flattened(prefix, child, of);
            } else if let Some(id) = identifier.and_then(|key| child.attribute(key)) {
                let list = if is_list {
                    prefix.trim_end_matches('.')
                } else {
                    &key
                };
                let class = if id.name == "class-name" {
                    ".class"
                } else {
                    ""
                };
                let item = format!("{list}.{}", quoted(&format!("{}{class}", id.value)));
                match child.attribute("value") {
                    Some(value) => self.line(&item, &value.value),
                    None => self.element(&format!("{item}."), child, inner),
                }
            } else {
                self.element(&format!("{key}."), child, inner);
            }
        }
    }

    /// Writes the children `word`, of type `of`, of a list of [`sites`].
    fn named_in_properties(&mut self, list: &str, parent: &Element, word: &str, of: &str) {
        let children = parent.children.iter().enumerate();
        for (index, child) in children.filter(|(_, it)| it.name == word) {
            let item = format!("{list}.{}.", quoted(&sites::key(parent, index)));
            if !of.ends_with("MatchType") {
                self.line(&format!("{item}type"), &word.to_uppercase());
            }
            self.element(&item, child, of);
        }
    }

    /// Writes the values of `child` as properties of its parent, whose type is `of`.
    fn flattened(&mut self, prefix: &str, child: &Element, of: &str) {
        let list = child
            .children
            .first()
            .map(|it| (&it.name, texts(child, &it.name)));
        let attributes = child
            .attributes
            .iter()
            .map(|it| (&it.name, it.value.clone()));
        for (name, value) in list.into_iter().chain(attributes) {
            let name = self
                .places
                .names
                .property(of, &format!("{}/{name}", child.name));
            self.line(&format!("{prefix}{name}"), &value);
        }
    }

    fn policy(&mut self, prefix: &str, policy: &Element) {
        let Some((word, path)) = policies::word_of(policy) else {
            return;
        };
        self.line(prefix.trim_end_matches('.'), word);
        let vocabulary = self.places.vocabulary;
        let of = path.iter().try_fold("ha-policy", |of, element| {
            match vocabulary
                .word(of, Place::Element, &element.name)?
                .value
                .kind
            {
                Kind::Elements(inner) => Some(inner),
                _ => None,
            }
        });
        if let (Some(of), Some(settings)) = (of, path.last()) {
            self.element(prefix, settings, of);
        }
    }

    /// Properties have no role mappings, so a mapped role gets its permissions directly.
    fn permissions(&mut self, prefix: &str, settings: &Element) {
        for setting in settings.all("security-setting") {
            let pattern = quoted(value_of(setting, "match"));
            for permission in setting.all("permission") {
                let roles = split(value_of(permission, "roles")).flat_map(|role| {
                    let mappings = settings.all("role-mapping");
                    let mappings = mappings.filter(move |it| value_of(it, "from") == role);
                    std::iter::once(role).chain(mappings.flat_map(|it| split(value_of(it, "to"))))
                });
                let kind = value_of(permission, "type");
                for role in roles {
                    self.line(
                        &format!("{prefix}{pattern}.{}.{kind}", quoted(role)),
                        "true",
                    );
                }
            }
        }
    }

    fn transport(&mut self, prefix: &str, element: &Element) {
        let Some(parameters) = uri::parameters_of(element) else {
            return;
        };
        let side = if element.name == "acceptor" {
            "Acceptor"
        } else {
            "Connector"
        };
        let factory = format!("{FACTORIES}.Netty{side}Factory");
        self.line(&format!("{prefix}factoryClassName"), &factory);
        for attribute in &element.attributes {
            let name = self.places.names.property("transportType", &attribute.name);
            self.line(&format!("{prefix}{name}"), &attribute.value);
        }
        for (name, value) in parameters {
            self.line(&format!("{prefix}params.{}", quoted(&name)), &value);
        }
    }

    fn address(&mut self, prefix: &str, address: &Element) {
        let name = value_of(address, "name");
        self.line(&format!("{prefix}name"), name);
        for group in &address.children {
            for queue in group.all("queue") {
                let prefix = format!("{prefix}queueConfigs.{}.", quoted(value_of(queue, "name")));
                self.line(&format!("{prefix}address"), name);
                self.line(&format!("{prefix}routingType"), &group.name.to_uppercase());
                self.element(&prefix, queue, "queueType");
            }
        }
        let types: Vec<_> = address
            .children
            .iter()
            .map(|it| it.name.to_uppercase())
            .collect();
        self.line(&format!("{prefix}routingTypes"), &types.join(","));
    }

    fn plugin(&mut self, prefix: &str, plugin: &Element) {
        let pair = |it| format!("{}={}", value_of(it, "key"), value_of(it, "value"));
        let pairs: Vec<String> = plugin.all("property").map(pair).collect();
        self.line(&format!("{prefix}init"), &pairs.join(","));
    }
}

fn value_of<'a>(element: &'a Element, attribute: &str) -> &'a str {
    element.attribute(attribute).map_or("", |it| &it.value)
}

/// The texts of the children of that name, separated by commas.
fn texts(parent: &Element, name: &str) -> String {
    let texts: Vec<&str> = parent.all(name).map(|it| it.text.as_str()).collect();
    texts.join(",")
}

fn split(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}

/// A name as one part of a key.
pub(super) fn quoted(name: &str) -> String {
    match name.contains('.') {
        true => format!("\"{name}\""),
        false => name.to_owned(),
    }
}
