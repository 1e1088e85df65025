// SPDX-License-Identifier: Apache-2.0
//! `AMQPConnections.*`: the lists of a broker connection whose items have a name in properties, and none in broker.xml.
//!
//! Such a name, and the parameters of `transportConfigurations`, are kept in [`Element::parameters`].

use crate::xml::{Attribute, Element};

use super::export::quoted;
use super::place::{Places, PropertyError, Setting};

const CONNECTION: &str = "amqp-connectionUriType";
/// The list that holds elements of every kind. An item is a mirror until its `type` is set.
const ANY_ELEMENTS: &str = "connectionElements";
/// The parameter that holds an item's name.
const KEY: &str = "key";
/// Stands between the name of a transport and that of its parameter.
const SEPARATOR: char = '\n';

/// The elements of a connection: the property that lists them, the element, and its type.
const ELEMENTS: [(&str, &str, &str); 6] = [
    ("bridges", "bridge", "amqp-bridge-type"),
    ("federations", "federation", "amqp-federation-type"),
    ("mirrors", "mirror", "amqp-mirror-type"),
    ("peers", "peer", "amqp-address-match-type"),
    ("receivers", "receiver", "amqp-address-match-type"),
    ("senders", "sender", "amqp-address-match-type"),
];

/// The types of policies, and those of their matches.
const POLICIES: [(&str, &str); 6] = [
    ("addressPolicyType", "addressMatchType"),
    ("queuePolicyType", "queueMatchType"),
    ("amqpBridgeAddressType", "addressMatchType"),
    ("amqpBridgeQueueType", "queueMatchType"),
    ("amqpFederationAddressPolicyType", "addressMatchType"),
    ("amqpFederationQueuePolicyType", "queueMatchType"),
];

/// Applies the property `name` of an element of type `of`. `None` if that is not one of these lists.
pub(super) fn put(
    places: &Places<'_>,
    element: &mut Element,
    of: &str,
    name: &str,
    setting: Setting<'_>,
) -> Option<Result<(), PropertyError>> {
    if of == CONNECTION {
        let listed = ELEMENTS.iter().find(|(list, ..)| *list == name);
        return match name {
            "transportConfigurations" => Some(transport(element, setting)),
            ANY_ELEMENTS => Some(put_element(places, element, None, setting)),
            _ => listed.map(|(_, word, _)| put_element(places, element, Some(word), setting)),
        };
    }
    let (_, matches) = POLICIES.iter().find(|(policy, _)| *policy == of)?;
    let word = name.strip_suffix('s').filter(|it| is_match(it))?;
    Some(put_match(places, element, word, matches, setting))
}

fn is_match(word: &str) -> bool {
    word == "include" || word == "exclude"
}

/// The property that lists the children `word` of the type `of`, if it is one of these lists.
pub(super) fn list(of: &str, word: &str) -> Option<String> {
    let is_listed = match of {
        CONNECTION => ELEMENTS.iter().any(|(_, known, _)| *known == word),
        _ => is_match(word) && POLICIES.iter().any(|(policy, _)| *policy == of),
    };
    is_listed.then(|| format!("{word}s"))
}

/// The name of a bridge or federation, if it has one of its own.
pub(crate) fn group_name(group: &Element) -> Option<&str> {
    let name = group.attribute("name").or_else(|| given_key(group));
    name.map(|it| it.value.as_str()).filter(|it| !it.is_empty())
}

fn given_key(item: &Element) -> Option<&Attribute> {
    item.parameters.iter().find(|it| it.name == KEY)
}

/// The name by which properties address a child. A bridge or federation of broker.xml has the name of its connection, as in
/// Artemis; any other is numbered, as in `include0`.
pub(super) fn key(parent: &Element, index: usize) -> String {
    let child = &parent.children[index];
    let earlier = parent.children[..index].iter();
    let earlier = earlier.filter(|it| it.name == child.name).count();
    let is_group = earlier == 0 && ["bridge", "federation"].contains(&child.name.as_str());
    let own = given_key(child).or_else(|| child.attribute("name"));
    let name = own.or_else(|| parent.attribute("name").filter(|_| is_group));
    name.map_or_else(|| format!("{}{earlier}", child.name), |it| it.value.clone())
}

/// The child that the key names, which is added if there is none, with the rest of the key. `None` if it was removed.
/// Without a `word` it is a child of any kind.
fn item<'e, 's>(
    parent: &'e mut Element,
    word: Option<&str>,
    setting: Setting<'s>,
) -> Result<Option<(&'e mut Element, Setting<'s>)>, PropertyError> {
    let is_listed = |child: &Element| word.is_none_or(|word| child.name == word);
    let Some((name, inner)) = setting.next() else {
        if !setting.removes {
            let expected = "the name of an item at the end of the key";
            return Err(PropertyError::wrong("the key names a list", expected));
        }
        parent.children.retain(|child| !is_listed(child));
        return Ok(None);
    };
    let mut indexes = 0..parent.children.len();
    let found = indexes.find(|at| is_listed(&parent.children[*at]) && key(parent, *at) == name);
    if inner.rest.is_empty() && setting.removes {
        drop(found.map(|at| parent.children.remove(at)));
        return Ok(None);
    }
    let child = match found {
        Some(at) => &mut parent.children[at],
        None => {
            let child = parent.add(word.unwrap_or("mirror"), setting.position);
            child.set_parameter(KEY, name, setting.position);
            child
        }
    };
    Ok(Some((child, inner)))
}

fn put_element(
    places: &Places<'_>,
    connection: &mut Element,
    word: Option<&str>,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    let Some((element, inner)) = item(connection, word, setting)? else {
        return Ok(());
    };
    match inner.rest.first().map(String::as_str) {
        Some("name") => return Ok(()),
        Some("type") => {
            let mut kinds = ELEMENTS.iter();
            let kind = kinds.find(|(_, word, _)| word.eq_ignore_ascii_case(inner.value));
            let (_, word, _) = kind.ok_or_else(|| {
                let expected = "BRIDGE, FEDERATION, MIRROR, PEER, RECEIVER or SENDER";
                PropertyError::wrong(format!("unknown type {:?}", inner.value), expected)
            })?;
            element.name = (*word).to_owned();
            return Ok(());
        }
        // The `type` may still follow.
        Some("queueName" | "matchAddress") if word.is_none() && element.name == "mirror" => {
            element.name = "sender".to_owned();
        }
        _ => {}
    }
    let kind = ELEMENTS.iter().find(|(_, word, _)| *word == element.name);
    kind.map_or(Ok(()), |(.., of)| places.put(element, of, inner))
}

fn put_match(
    places: &Places<'_>,
    policy: &mut Element,
    word: &str,
    of: &str,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    let Some((element, inner)) = item(policy, Some(word), setting)? else {
        return Ok(());
    };
    // Properties may leave a pattern out, which then matches every name.
    for pattern in places.vocabulary.words(of) {
        if element.attribute(pattern.name).is_none() {
            element.set_attribute(pattern.name, "", setting.position);
        }
    }
    if inner.rest == ["name"] {
        return Ok(());
    }
    // A misspelt pattern must not select everything.
    places.put(element, of, inner).map_err(|error| match error {
        PropertyError::Unknown { name, .. } => {
            let problem = format!("unknown property {name} of a match");
            PropertyError::refused(problem, "addressMatch, or queueMatch in a queue policy")
        }
        other => other,
    })
}

/// `transportConfigurations.NAME.params.PARAMETER`.
fn transport(connection: &mut Element, setting: Setting<'_>) -> Result<(), PropertyError> {
    let parts = Vec::from_iter(setting.rest.iter().map(String::as_str));
    match parts[..] {
        [_, "name" | "factoryClassName"] | [_, "params", "scheme"] => {}
        [name, "params" | "extraParams", ref parameter @ ..] if !parameter.is_empty() => {
            let key = format!("{name}{SEPARATOR}{}", parameter.join("."));
            let value = if setting.removes { "" } else { setting.value };
            connection.set_parameter(&key, value, setting.position);
            if connection.attribute("uri").is_none() {
                connection.set_attribute("uri", "", setting.position);
            }
        }
        _ => {
            let expected = "transportConfigurations.NAME.params.PARAMETER";
            return Err(PropertyError::wrong("the key names no parameter", expected));
        }
    }
    Ok(())
}

/// The properties that [`transport`] has applied to a connection.
pub(super) fn transport_properties(connection: &Element) -> impl Iterator<Item = (String, &str)> {
    connection.parameters.iter().filter_map(|it| {
        let (transport, name) = it.name.split_once(SEPARATOR)?;
        let (transport, name) = (quoted(transport), quoted(name));
        let key = format!("transportConfigurations.{transport}.params.{name}");
        Some((key, it.value.as_str()))
    })
}

/// The URIs of a connection, each as the text of an element: its own, which a transport of the connection's name changes, and
/// one for every other transport.
pub(crate) fn transports(connection: &Element) -> Vec<Element> {
    let made = |text: &str, attribute: &Attribute| {
        let mut element = Element::new(&connection.name, None, &connection.position);
        element.set_text(text, &attribute.position);
        element
    };
    let own = connection.attribute("name").map_or("", |it| &it.value);
    let uri = connection
        .attribute("uri")
        .filter(|it| !it.value.is_empty());
    let mut all = Vec::from_iter(uri.map(|uri| (own, made(&uri.value, uri))));
    for parameter in &connection.parameters {
        let Some((transport, name)) = parameter.name.split_once(SEPARATOR) else {
            continue;
        };
        let known = all.iter().position(|(known, _)| *known == transport);
        let at = known.unwrap_or_else(|| {
            all.push((transport, made("tcp://localhost", parameter)));
            all.len() - 1
        });
        (all[at].1).set_parameter(name, &parameter.value, &parameter.position);
    }
    all.into_iter().map(|(_, element)| element).collect()
}
