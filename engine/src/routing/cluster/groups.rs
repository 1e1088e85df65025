// SPDX-License-Identifier: Apache-2.0
//! Has the [grouping handler](crate::cluster::grouping_handler) decide on the queues that a plan has chosen for a group.

use std::sync::Arc;

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::properties::ROUTE_TO;

use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::cluster::grouping_handler::REPEAT;
use crate::cluster::mqtt_exchange::is_shared_mqtt;
use crate::routing::Router;
use crate::routing::origin::Origin;
use crate::routing::plan::groups::{Assignment, Status, is_grouped};
use crate::routing::plan::{Arrival, Given};
use crate::store::Store;
use crate::turn::Turn;

const TIMED_OUT: Refusal = Refusal::LimitReached("time to wait for the LOCAL grouping handler");

/// What happens to a send before it is carried out.
#[derive(Debug)]
pub(crate) enum GroupWait {
    Proceed,
    /// Its connection waits for a decision. The caller repeats the command afterwards.
    Wait,
    Refuse(Refusal),
}

impl Cluster {
    fn wait_for_group(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        from: ConnectionId,
        undecided: Option<Arc<str>>,
        turn: &mut Turn<'_>,
    ) -> GroupWait {
        let grouping = &mut self.grouping;
        let (Some(handler), Some(client)) =
            (&store.settings().cluster.grouping, clients.get_mut(from))
        else {
            return GroupWait::Proceed;
        };
        let (now, before) = (turn.now.monotonic, client.group_deadline.take());
        let Some(key) = undecided else {
            return GroupWait::Proceed;
        };
        // After a timeout the sends behind it are refused at once, or each would block the connection for as long again.
        let has_answered_since = |at| grouping.decider.is_some_and(|(_, _, last)| last > at);
        let before =
            before.filter(|at| now < at.after(handler.timeout) && !has_answered_since(*at));
        let deadline = before.unwrap_or_else(|| now.after(handler.timeout));
        client.group_deadline = Some(deadline);
        if deadline <= now {
            return GroupWait::Refuse(TIMED_OUT);
        }
        grouping
            .waiting
            .insert(from, key, deadline.min(now.after(REPEAT)));
        clients.begin_job(Some(from));
        GroupWait::Wait
    }

    /// Uses or proposes the queues that a plan has chosen for a group.
    pub(in crate::routing) fn assign_groups(
        &mut self,
        store: &mut Store,
        groups: &[Assignment],
        turn: &mut Turn<'_>,
    ) {
        for Assignment { key, status, .. } in groups {
            match status {
                Status::Assigned => self.use_assignment(store, key, turn),
                Status::Unassigned(queue) => self.propose(store, key, queue.clone(), turn),
                Status::Orphaned(queue) => {
                    self.withdraw_assignment(store, key, turn);
                    self.propose(store, key, queue.clone(), turn);
                }
                Status::Unannounced(queue) => self.propose_replacement(store, key, queue, turn),
                Status::Exempt => {}
            }
        }
    }
}

/// Proposes queues for the group of a send, and makes its connection wait if a decision or the decided queue is not known yet.
pub(crate) fn await_decision(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    send: &Send,
    turn: &mut Turn<'_>,
) -> GroupWait {
    // A forwarded message has its queues already, and so has one that moves with its MQTT session.
    if !is_grouped(router.store.settings(), &send.message)
        || send.message.properties.get(ROUTE_TO).is_some()
        || is_shared_mqtt(router.store, router.clients, from, session, &send.message)
    {
        return GroupWait::Proceed;
    }
    let target = match router.target(from, session, send, turn) {
        Ok(target) => target,
        // A second check would audit the denial twice.
        Err(denied @ Refusal::NotAuthorized { .. }) => return GroupWait::Refuse(denied),
        Err(_) => return GroupWait::Proceed,
    };
    let arrival = Arrival {
        routing: send.routing,
        from: Some(from),
        ..Arrival::of(target, Origin::Client)
    };
    let advances = router
        .plan_accepted(Arc::clone(&send.message), arrival, Given::default(), turn)
        .advances;
    let cluster = &mut *router.cluster;
    router.store.spend_each(advances.work);
    cluster.advance_namesakes(&advances.namesakes);
    cluster.assign_groups(router.store, &advances.groups, turn);
    let grouping = &cluster.grouping;
    let is_open = |it: &Assignment| match (&it.status, grouping.assignments.get(&it.key)) {
        (Status::Exempt, _) => false,
        (Status::Unannounced(_), _) | (_, None) => true,
        (_, Some(assignment)) => assignment.decided_in != Some(grouping.epoch),
    };
    let undecided = advances.groups.into_iter().find(is_open);
    cluster.wait_for_group(
        router.store,
        router.clients,
        from,
        undecided.map(|it| it.key),
        turn,
    )
}
