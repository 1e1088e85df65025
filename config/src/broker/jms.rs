// SPDX-License-Identifier: Apache-2.0
//! The `<jms>` section of old files: a queue is an anycast address with one queue, a topic a multicast address.

use crate::error::{ConfigError, Findings};
use crate::nearest::nearest;
use crate::xml::check::shown;
use crate::xml::{Attribute, Element};

/// Appends the destinations to the `<addresses>` of `core`: first the queues, then the topics, as Artemis deploys them.
pub(crate) fn add(jms: &Element, core: &mut Element, findings: &mut Findings) {
    note_unknown(jms, &["queue", "topic", "jmx-domain"], findings);
    let namespace = core.namespace.clone();
    let destinations = jms.all("queue").chain(jms.all("topic"));
    let mut addresses: Vec<Element> = destinations
        .filter_map(|destination| address(destination, namespace.as_deref(), findings))
        .collect();
    if core.child("addresses").is_none() {
        let all = Element::new("addresses", namespace.as_deref(), &jms.position);
        core.children.push(all);
    }
    if let Some(all) = core.children.iter_mut().find(|it| it.name == "addresses") {
        all.children.append(&mut addresses);
    }
}

fn address(
    destination: &Element,
    namespace: Option<&str>,
    findings: &mut Findings,
) -> Option<Element> {
    let Some(name) = destination.attribute("name") else {
        let problem = format!("<{}> has no attribute name", destination.name);
        let fault = ConfigError::new(&destination.position, "name", problem);
        findings.tolerate(&fault, "it is not deployed");
        return None;
    };
    let element = |tag: &str, name: Option<&Attribute>, children: Vec<Element>| Element {
        attributes: name.into_iter().cloned().collect(),
        children,
        ..Element::new(tag, namespace, &destination.position)
    };
    let routing = if destination.name == "queue" {
        let queue = element(
            "queue",
            Some(name),
            queue_settings(destination, namespace, findings),
        );
        element("anycast", None, vec![queue])
    } else {
        note_unknown(destination, &[], findings);
        element("multicast", None, Vec::new())
    };
    Some(element("address", Some(name), vec![routing]))
}

fn queue_settings(
    queue: &Element,
    namespace: Option<&str>,
    findings: &mut Findings,
) -> Vec<Element> {
    note_unknown(queue, &["selector", "durable"], findings);
    let mut settings = Vec::new();
    if let Some(selector) = queue.child("selector") {
        let mut filter = Element::new("filter", namespace, &selector.position);
        filter
            .attributes
            .extend(selector.attribute("string").cloned());
        settings.push(filter);
    }
    match queue.child("durable") {
        Some(durable) if ["true", "false", "0"].contains(&durable.text.as_str()) => {
            let mut setting = Element::new("durable", namespace, &durable.text_position);
            setting.text.clone_from(&durable.text);
            settings.push(setting);
        }
        Some(durable) => {
            let problem = format!(
                "{} is not a valid value for <durable>",
                shown(&durable.text)
            );
            let fault = ConfigError::new(&durable.text_position, "durable", problem);
            findings.tolerate(&fault.expected("true or false"), "the queue is durable");
        }
        None => {}
    }
    settings
}

fn note_unknown(parent: &Element, known: &[&str], findings: &mut Findings) {
    for child in parent
        .children
        .iter()
        .filter(|it| !known.contains(&it.name.as_str()))
    {
        let near = nearest(&child.name, known.iter().copied()).map(|name| format!("<{name}>"));
        let problem = format!("unknown element <{}> in <{}>", child.name, parent.name);
        let fault = ConfigError::new(&child.position, &child.name, problem).nearest(near);
        findings.tolerate(&fault, "it is ignored");
    }
}
