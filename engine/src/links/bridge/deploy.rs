// SPDX-License-Identifier: Apache-2.0
//! Adds, replaces and removes Core bridges and MQTT bridges.

use std::sync::Arc;

use hind_model::ordered::OrderedMap;
use hind_model::settings::BridgeDeployment;
use hind_model::site::MqttBridge;

use super::target::Configured;
use super::{Bridge, BridgeId, Bridges, Control, Target, group_name};
use crate::routing::Router;
use crate::turn::Turn;

impl Bridges {
    /// The Core bridges, each with the deployment that it belongs to.
    pub(crate) fn configured(
        &self,
    ) -> impl Iterator<Item = (BridgeId, &Bridge, &BridgeDeployment)> {
        self.iter().filter_map(|(id, bridge)| match &bridge.target {
            Target::Configured(target) => Some((id, bridge, &*target.deployment)),
            Target::Member(_) | Target::Site(_) => None,
        })
    }

    /// Makes these the Core bridges and MQTT bridges. One that has not changed keeps its connection and its state.
    pub(crate) fn deploy_all(
        &mut self,
        router: &mut Router<'_>,
        core: Vec<BridgeDeployment>,
        mqtt: &[Arc<MqttBridge>],
        turn: &mut Turn<'_>,
    ) {
        let present = self
            .configured()
            .map(|(_, bridge, it)| (Arc::clone(&it.name), (it, bridge.target.mqtt())));
        let present = OrderedMap::from_iter(present);
        // A Core bridge that management has stored keeps its name.
        let mqtt = mqtt
            .iter()
            .filter(|it| core.iter().all(|core| core.name != it.link.name));
        let mqtt = Vec::from_iter(mqtt.map(|it| (it.link.clone(), Some(Arc::clone(it)))));
        let wanted = core.into_iter().map(|it| (it, None)).chain(mqtt);
        let (kept, new): (Vec<_>, Vec<_>) =
            wanted.partition(|(it, mqtt)| present.get(&it.name) == Some(&(it, mqtt.as_ref())));
        let outdated = present.into_keys();
        let outdated = outdated.filter(|name| kept.iter().all(|it| it.0.name != *name));
        for name in Vec::from_iter(outdated) {
            self.undeploy(router, &name, turn);
        }
        for (deployment, mqtt) in new {
            match mqtt {
                None => self.deploy(router, deployment, turn),
                Some(_) => self.add_configured(
                    router,
                    Arc::clone(&deployment.name),
                    deployment.into(),
                    mqtt,
                    turn,
                ),
            }
        }
        self.reschedule();
    }

    fn add_configured(
        &mut self,
        router: &mut Router<'_>,
        name: Arc<str>,
        deployment: Arc<BridgeDeployment>,
        mqtt: Option<Arc<MqttBridge>>,
        turn: &mut Turn<'_>,
    ) {
        let queue = Arc::clone(&deployment.queue);
        let mut bridge = Bridge::new(
            name,
            queue,
            Target::Configured(Configured {
                deployment,
                mqtt,
                node: None,
            }),
        );
        bridge.set_control(router, Control::Started, &mut self.requests, turn);
        self.add(bridge);
    }

    /// Starts a Core bridge whose name is not in use.
    pub(crate) fn deploy(
        &mut self,
        router: &mut Router<'_>,
        deployment: BridgeDeployment,
        turn: &mut Turn<'_>,
    ) {
        router.store.separate_ids(turn.wall());
        self.has_group_change |= group_name(&deployment.peers).is_some();
        let deployment = Arc::new(deployment);
        for number in 0..deployment.concurrency {
            let name = match deployment.concurrency {
                1 => Arc::clone(&deployment.name),
                _ => format!("{}-{number}", deployment.name).into(),
            };
            self.add_configured(router, name, Arc::clone(&deployment), None, turn);
        }
        let share = self.share_of(&deployment.queue);
        let all = self.all.values_mut();
        for bridge in all.filter(|it| it.queue == deployment.queue) {
            bridge.limit_in_flight(
                router.store,
                router.clients,
                share,
                &mut self.requests,
                turn,
            );
        }
        self.reschedule();
    }

    /// Removes the Core bridge of this name, with all of its connections.
    pub(crate) fn undeploy(&mut self, router: &mut Router<'_>, name: &str, turn: &mut Turn<'_>) {
        let named = self.configured().filter(|(_, _, it)| *it.name == *name);
        let named = named.map(|(id, _, it)| (id, group_name(&it.peers).is_some()));
        for (id, has_group) in Vec::from_iter(named) {
            self.has_group_change |= has_group;
            self.control(router, id, Control::Removed, turn);
        }
    }
}
