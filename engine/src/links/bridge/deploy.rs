// SPDX-License-Identifier: Apache-2.0
//! Adds, replaces and removes Core bridges.

use std::sync::Arc;

use hind_model::ordered::OrderedMap;
use hind_model::settings::BridgeDeployment;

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

    /// Makes these the Core bridges. One that has not changed keeps its connection and its state.
    pub(crate) fn deploy_all(
        &mut self,
        router: &mut Router<'_>,
        wanted: Vec<BridgeDeployment>,
        turn: &mut Turn<'_>,
    ) {
        let present = self
            .configured()
            .map(|(_, _, it)| (Arc::clone(&it.name), it));
        let present = OrderedMap::from_iter(present);
        let is_present = |it: &BridgeDeployment| present.get(&it.name) == Some(&it);
        let (kept, new): (Vec<_>, Vec<_>) = wanted.into_iter().partition(is_present);
        let outdated = present.into_keys();
        let outdated = outdated.filter(|name| kept.iter().all(|it| it.name != *name));
        for name in Vec::from_iter(outdated) {
            self.undeploy(router, &name, turn);
        }
        for deployment in new {
            self.deploy(router, deployment, turn);
        }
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
            let target = Target::Configured(Configured {
                deployment: Arc::clone(&deployment),
                node: None,
            });
            let mut bridge = Bridge::new(name, Arc::clone(&deployment.queue), target);
            bridge.set_control(router, Control::Started, &mut self.requests, turn);
            self.add(bridge);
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
