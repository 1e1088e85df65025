// SPDX-License-Identifier: Apache-2.0
//! `explainQueue`: why a queue's messages are not consumed, or why producers cannot add any. See `docs/guides/why.md`.
//!
//! It runs in one turn. Each check examines a bounded number of messages, consumers and transactions.

mod consumers;
mod finding;
mod forwarding;
mod missing;
mod permissions;
mod producers;
mod waiting;

use hind_model::address::name::split_fqqn;
use hind_model::json::Json;

use super::facts::Backup;
use super::handler::{Handler, operation};
use super::operation::{Arguments, Call, Outcome};
use super::query::Availability;
use crate::address::registry::Address;
use crate::bridge::Bridges;
use crate::context::Context;
use crate::flow_control::FlowControl;
use crate::queue::Queue;
use crate::routing::Router;
use crate::transaction::Transactions;
use finding::{Report, quoted};

/// The name of the operation.
pub(super) const NAME: &str = "explainQueue";

pub(super) const OPERATIONS: &[Handler<()>] = &[operation(NAME, explain)];

/// The most consumers, connections, queues or operations that one check examines.
const EXAMINED_MAX: usize = 10_000;
/// A consumer or transaction counts as stuck after this many ms without progress. A busy consumer is usually out of credit.
const STUCK_AFTER: u64 = 2_000;
/// For how many ms a denied permission or an unrouted message is reported.
const RECENT: u64 = 5 * 60_000;

/// The queue in question, and the state that the checks read.
#[derive(Clone, Copy)]
struct Subject<'a> {
    cx: &'a Context,
    router: &'a Router<'a>,
    flow: &'a FlowControl,
    transactions: &'a Transactions,
    bridges: &'a Bridges,
    queue: &'a Queue,
    address: &'a Address,
    /// The queue's messages, including paged ones.
    messages: u64,
    /// The time, in ms since 1970.
    wall: u64,
}

impl Subject<'_> {
    /// The milliseconds since a time.
    fn age(&self, at: u64) -> u64 {
        self.wall.saturating_sub(at)
    }

    /// The queues of the address, including this one.
    fn siblings(&self) -> impl Iterator<Item = &Queue> {
        let ids = self.address.queues.iter().take(EXAMINED_MAX);
        ids.filter_map(|id| self.cx.state.queues.get(*id))
    }

    /// The queue as a management resource.
    fn resource(&self) -> String {
        format!("queue.{}", self.queue.name())
    }
}

/// `explainQueue(queue, user)`. The queue may be named by its FQQN.
fn explain(call: &mut Call<'_, '_>, (): (), with: Arguments<'_>) -> Outcome {
    let asked = with.name(0)?;
    let user = with.text(1).filter(|user| !user.is_empty());
    let cx = &*call.router.cx;
    let named = |name| cx.state.queues.named(name);
    let queue = named(&asked).or_else(|| named(split_fqqn(&asked).1?));
    let address = queue.and_then(|queue| cx.state.addresses.get(queue.address_id()));
    let mut report = Report::new(&asked);
    if let Some((queue, address)) = queue.zip(address) {
        let subject = Subject {
            cx,
            router: &call.router,
            flow: call.flow,
            transactions: call.transactions,
            bridges: call.bridges,
            queue,
            address,
            messages: cx.state.message_count(queue.id()),
            wall: call.turn.now.wall,
        };
        report.counts = Some((subject.messages, queue.consumers().len()));
        consumers::check(subject, &mut report);
        waiting::check(subject, &mut report);
        producers::check(subject, &mut report);
        permissions::check(subject, user, &mut report);
    } else {
        missing::report(&cx.state, &asked, &mut report);
        permissions::check_missing(cx, &asked, user, call.turn.now.wall, &mut report);
    }
    producers::check_replica(call.management.backup, &mut report);
    // An upper bound, so that a turn runs few explanations.
    let queues = cx.state.queues.count();
    let examined = (cx.client_count() + queues + queue.map_or(0, Queue::len)).min(EXAMINED_MAX);
    let consumers = queue.map_or(0, |it| it.consumers().len()).min(EXAMINED_MAX);
    call.router.cx.state.work.spend_each(examined + consumers);
    Ok(report.to_json().to_string().into())
}

impl Call<'_, '_> {
    /// The result of `explainQueue` on a broker that does not serve.
    pub(super) fn explain_inactive(&self, parameters: &[Json], state: &Availability) -> Json {
        let mut report = Report::new(Arguments(parameters).text(0).unwrap_or_default());
        let topology = self.management.topology().filter(|it| !it.is_here);
        let role = match self.management.backup {
            Backup::Spare => "a spare backup",
            _ => "passive",
        };
        match (state, topology.and_then(|it| it.active.as_ref())) {
            (Availability::Suspended, _) => report.add(
                "suspended",
                "This broker has suspended all client traffic: its lease has expired, or it is handing over to its peer.",
                "Check its connections to its peer and its arbiter; its log names the one that is missing.",
            ),
            (_, Some(active)) => report.add(
                "standby",
                format!("This broker is {role} and serves no clients. The active broker is {active}."),
                format!(
                    "hind why --url {} -- {}",
                    quoted(&format!("tcp://{active}")),
                    quoted(&report.queue)
                ),
            ),
            (_, None) => report.add(
                "standby",
                "This broker serves no clients: it is starting, stopping or passive, and knows of no active broker.",
                "Start its peer, or see what it waits for in its log and with `hind activation list` in its instance.",
            ),
        }
        report.to_json().to_string().into()
    }
}
