// SPDX-License-Identifier: Apache-2.0
//! Checks that `hind why` and `hind route` name the causes that the oracle knows. No client is connected meanwhile.

use std::collections::BTreeSet;

use hind_model::json::Json;
use hind_model::management::Resource;

use super::inspection;
use super::message::{COLOURS, Message};
use super::oracle::{Kind, destinations};
use super::scenario::Address;
use super::world::World;
use crate::simulator::check::Violation;
use crate::simulator::feature::Feature::*;

fn report(
    world: &mut World,
    node: usize,
    operation: &str,
    parameters: Vec<Json>,
) -> Result<Json, Violation> {
    let answer = world.call(node, Resource::broker(), operation, parameters)?;
    world.hosts.counters.hit("check.diagnoses");
    let report = answer.and_then(|it| Json::parse(it.as_text().unwrap_or_default()));
    report.map_err(|why| Violation::new("diagnosis", format!("{operation} fails: {why}")))
}

fn list<'a>(report: &'a Json, name: &str) -> impl Iterator<Item = &'a Json> + use<'a> {
    let list = report.get(name);
    (0..).map_while(move |index| list?.at(index))
}

/// `why` must name one of these causes for a queue.
pub fn expect_cause(
    world: &mut World,
    node: usize,
    queue: &str,
    causes: &[&str],
) -> Result<(), Violation> {
    let report = report(world, node, "explainQueue", vec![queue.into()])?;
    let mut named = list(&report, "findings").filter_map(|it| it.get("cause")?.as_text());
    match named.any(|it| causes.contains(&it)) {
        true => Ok(()),
        false => Err(Violation::new(
            "diagnosis",
            format!("why {queue} on node {node} names none of {causes:?}: {report:?}"),
        )),
    }
}

/// Asks one node of the serving site about one address.
pub fn check(world: &mut World) -> Result<(), Violation> {
    let (scenario, random) = (&world.hosts.layout.scenario, &mut world.hosts.random);
    let (node, address) = (
        scenario.serving_node(random.index(30)),
        random.pick(&scenario.addresses),
    );
    let queue = address.first_queue();
    if address.remote_queue().is_none() && inspection::count(&world.hosts, node, &queue) > Some(0) {
        expect_cause(
            world,
            node,
            &queue,
            &["no-consumer", "scheduled", "mirror-standby"],
        )?;
    }
    check_route(world, node, &address)
}

/// `route` must name the queues that the oracle expects, and a step that fails for each queue whose filter rejects the message.
fn check_route(world: &mut World, node: usize, address: &Address) -> Result<(), Violation> {
    let colour = world.hosts.random.pick(&COLOURS);
    let routing = if address.is_topic() {
        "MULTICAST"
    } else {
        "ANYCAST"
    };
    let options = format!(r#"{{"routingType":"{routing}","properties":{{"colour":"{colour}"}}}}"#);
    let report = report(
        world,
        node,
        "explainRoute",
        vec![address.name().into(), options.into()],
    )?;
    let scenario = world.scenario();
    let message = Message {
        colour: Some(colour),
        ..Message::default()
    };
    let places = destinations(scenario, address.number, &message);
    let named = BTreeSet::from_iter(list(&report, "queues").filter_map(Json::as_text));
    // The oracle knows neither whose turn it is nor whether an address is full.
    let is_exact = !scenario.features.any(&[Cluster, Block, Fail, Drop]);
    for (place, is_filtered) in places.into_iter().filter(|it| !it.0.kind.is_side()) {
        let is_right = match place.queue(node, scenario) {
            Some(queue) if is_filtered => {
                let mut steps = list(&report, "steps")
                    .filter(|it| it.get("name").and_then(Json::as_text) == Some(&queue));
                !named.contains(&*queue)
                    && (!is_exact
                        || steps.any(|it| it.get("passes").and_then(Json::as_flag) == Some(false)))
            }
            Some(queue) => !is_exact || named.contains(&*queue),
            None if is_exact
                && place.kind == Kind::Stream
                && scenario.addresses[place.address].has(StreamOnly) =>
            {
                report.get("outcome").and_then(Json::as_text) == Some("routed")
            }
            None => true,
        };
        if !is_right {
            return Err(Violation::new(
                "diagnosis",
                format!("the route of a {colour} message is wrong for {place:?}: {report:?}"),
            ));
        }
    }
    Ok(())
}
