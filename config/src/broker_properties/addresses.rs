// SPDX-License-Identifier: Apache-2.0
//! Addresses and their queues: broker.xml has the queues of each routing type in an element of its own.

use crate::error::Position;
use crate::xml::Element;

use super::place::{Places, PropertyError, Setting};

const ROUTING_TYPES: [&str; 2] = ["anycast", "multicast"];

/// `routingTypes`: those that the address has. One that has queues stays.
pub(super) fn routing_types(
    address: &mut Element,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    let types: Vec<String> = setting.list().map(str::to_ascii_lowercase).collect();
    for name in &types {
        address.make(known(name)?, setting.position);
    }
    let stays = |child: &Element| !child.children.is_empty() || types.contains(&child.name);
    address.children.retain(stays);
    Ok(())
}

fn known(name: &str) -> Result<&'static str, PropertyError> {
    let known = ROUTING_TYPES.into_iter().find(|known| *known == name);
    known.ok_or_else(|| {
        let problem = format!("unknown routing type {name:?}");
        PropertyError::wrong(problem, "ANYCAST or MULTICAST")
    })
}

/// The name of the queue that a key goes on with, and what is left after it.
fn named(setting: Setting<'_>) -> Result<(&str, Setting<'_>), PropertyError> {
    let next = setting.next();
    next.ok_or_else(|| {
        PropertyError::wrong(
            "the key names no queue",
            "a queue name at the end of the key",
        )
    })
}

/// `queueConfigs.NAME.…`
pub(super) fn queue(
    places: &Places<'_>,
    address: &mut Element,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    let (name, inner) = named(setting)?;
    let position = setting.position;
    if inner.rest.is_empty() && setting.removes {
        for group in &mut address.children {
            group
                .children
                .retain(|queue| !queue.is_called("name", name));
        }
        return Ok(());
    }
    let (group, queue) = match find(address, name) {
        Some(place) => place,
        None => {
            // Multicast is Artemis's default.
            let queues = address.make("multicast", position);
            queues.make_item("queue", "name", name, position);
            find(address, name).expect("just made")
        }
    };
    match inner.next() {
        Some(("routingType", _)) => {
            let wanted = known(&setting.value.to_ascii_lowercase())?;
            move_to(address, group, queue, wanted, position);
            Ok(())
        }
        _ => places.put(
            &mut address.children[group].children[queue],
            "queueType",
            inner,
        ),
    }
}

/// `queueConfigurations.NAME.…`: a queue that says itself on which address it is; on one of its own name if it does not.
pub(super) fn free_queue(
    places: &Places<'_>,
    core: &mut Element,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    let position = setting.position;
    let (name, inner) = named(setting)?;
    let addresses = core.make("addresses", position);
    let mut all = addresses.children.iter();
    let owner = all.position(|address| find(address, name).is_some());
    let wanted = inner.next().filter(|(property, _)| *property == "address");
    let wanted = wanted.map(|_| setting.value);
    let address = match (owner, wanted) {
        (None, _) if setting.removes => return Ok(()),
        (None, _) => addresses.make_item("address", "name", wanted.unwrap_or(name), position),
        (Some(owner), Some(wanted)) if !addresses.children[owner].is_called("name", wanted) => {
            move_to_address(addresses, owner, name, wanted, position);
            return Ok(());
        }
        (Some(owner), _) => &mut addresses.children[owner],
    };
    queue(places, address, setting)
}

/// Puts a queue on another address. The one that was made for it goes.
fn move_to_address(
    addresses: &mut Element,
    owner: usize,
    name: &str,
    to: &str,
    position: &Position,
) {
    let old = &mut addresses.children[owner];
    let Some((group, place)) = find(old, name) else {
        return;
    };
    let routing = old.children[group].name.clone();
    let queue = old.children[group].children.remove(place);
    let has_queues = old.children.iter().any(|group| !group.children.is_empty());
    if !has_queues && old.position == queue.position {
        addresses.children.remove(owner);
    }
    let address = addresses.make_item("address", "name", to, position);
    address.make(&routing, position).children.push(queue);
}

/// The group that a queue is in, and its place there.
fn find(address: &Element, name: &str) -> Option<(usize, usize)> {
    let mut groups = address.children.iter().enumerate();
    groups.find_map(|(index, group)| {
        let mut queues = group.children.iter();
        let queue = queues.position(|queue| queue.is_called("name", name))?;
        Some((index, queue))
    })
}

fn move_to(address: &mut Element, group: usize, queue: usize, wanted: &str, position: &Position) {
    if address.children[group].name == wanted {
        return;
    }
    let queue = address.children[group].children.remove(queue);
    let left = &address.children[group];
    // It has been made for this queue, and says nothing of the address.
    if left.children.is_empty() && left.position == queue.position {
        address.children.remove(group);
    }
    address.make(wanted, position).children.push(queue);
}
