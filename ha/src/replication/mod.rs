// SPDX-License-Identifier: Apache-2.0
//! What one half of a pair does with its log: [`feed`] gives it to the other one, [`standby`] takes it.
//!
//! The [machine of the pair](crate::pair) decides, and knows positions only; here are the records, and here its orders
//! are carried out.

mod copies;
mod feed;
mod file_replication;
mod merging;
mod rejoin;
mod standby;

use std::collections::VecDeque;

use hind_engine::storage::record::BranchStart;
use hind_engine::storage::request::{Completion, Request};
use hind_engine::storage::{Branch, PeerSynced, Position};
use hind_model::time::Now;

use crate::activation::stage::Stage;
use crate::arbiter::Asked;
use crate::effect::{Effects, HostCommand};
use crate::identity::TailState;
use crate::input::Input;
use crate::integrity::Repairs;
use crate::node::Node;
use crate::pair::{HaEvent, Order, Pair, Role, View};
use crate::peer::{FileMessage, LinkId, Message, PeerEvent};
pub(crate) use crate::replication::file_replication::Reader;
use crate::replication::file_replication::Reads;
pub(crate) use feed::Feed;
use merging::{Merge, OutgoingMerge};
pub use rejoin::Tail;
use standby::Stream;

/// The state of a node that is one broker of a replicated pair.
#[derive(Debug)]
pub(crate) struct Replication {
    pub machine: Pair,
    /// Its log, on the way to the other half.
    pub feed: Option<Feed>,
    /// Where a replica has joined while this broker rewrites its journal or verifies its files.
    feed_waits: Option<Position>,
    pub repairs: Repairs,
    /// What clients have asked for since it was frozen.
    frozen: Option<VecDeque<Input>>,
    /// It is being handed over.
    halted: bool,
    /// It has no lease: nothing behind this position may be seen.
    muted: Option<Position>,
    /// What has happened on links, until the log is recovered.
    early: Option<Vec<(LinkId, PeerEvent)>>,
    /// Requests that came behind a `Hello` that the machine has not handled yet.
    behind_hello: Vec<(LinkId, PeerEvent)>,
    /// The log of the other half, on the way here.
    stream: Stream,
    /// What the disk reads of files, and for whom.
    reads: Reads,
    /// Files that are to go when the other half has everything up to there.
    doomed: VecDeque<(Position, Request)>,
    /// What this one has alone, if it gives way.
    gift: Option<OutgoingMerge>,
    /// What the other one has alone, if this one serves.
    merge: Option<Merge>,
}

impl Replication {
    pub fn new(machine: Pair) -> Self {
        Self {
            machine,
            feed: None,
            feed_waits: None,
            repairs: Repairs::default(),
            frozen: None,
            halted: false,
            muted: None,
            early: Some(Vec::new()),
            behind_hello: Vec::new(),
            stream: Stream::default(),
            reads: Reads::default(),
            doomed: VecDeque::new(),
            gift: None,
            merge: None,
        }
    }

    /// Keeps a client's input if the node is frozen; gives it back if it is not.
    pub fn keep(&mut self, input: Input) -> Option<Input> {
        match &mut self.frozen {
            // What is due stays due.
            Some(_) if matches!(input, Input::Time) => None,
            Some(kept) => {
                kept.push_back(input);
                None
            }
            None => Some(input),
        }
    }

    pub fn is_frozen(&self) -> bool {
        self.frozen.is_some()
    }

    /// Up to where the other one has everything.
    fn replicated(&self) -> Position {
        match self.machine.role() {
            Role::Active(active) | Role::Frozen { active, .. } => active.replicated,
            _ => Position(0),
        }
    }

    /// Up to where what has happened may be seen, if that is not for this disk alone to say.
    pub fn bound(&self) -> Option<Position> {
        let replicated = self.machine.needs_peer().then(|| self.replicated());
        replicated.into_iter().chain(self.muted).min()
    }

    /// Keeps what clients ask for from now on, or gives back what was kept.
    fn hold(&mut self) -> VecDeque<Input> {
        if self.halted || self.muted.is_some() {
            self.frozen.get_or_insert_default();
            return VecDeque::new();
        }
        self.frozen.take().unwrap_or_default()
    }
}

impl Node {
    /// Lets the machine of the pair decide, and carries out what it orders.
    pub(crate) fn decide(
        &mut self,
        now: Now,
        effects: &mut Effects,
        act: impl FnOnce(&mut Pair, &mut View<'_>),
    ) {
        let (Some(half), Some(state)) = (&mut self.half, &mut self.identity) else {
            return;
        };
        let was_new = state.is_new();
        half.machine.know_peer_synced(self.storage.peer_synced());
        let mut orders = Vec::new();
        let mut view = View {
            now: now.monotonic,
            state,
            end: self.storage.appended(),
            highest_id: self.engine.state().highest_id(),
            acknowledged: self.engine.gate().durable(),
            orders: &mut orders,
        };
        act(&mut half.machine, &mut view);
        self.engine.set_backup_state(half.machine.backup());
        if let Some(topology) = half.machine.news(state) {
            effects.topology = Some(topology);
        }
        if was_new {
            self.identified(effects);
        }
        for order in orders {
            self.carry_out(now, order, effects);
        }
    }

    /// Something has happened on a link to another broker.
    pub(crate) fn peer(&mut self, now: Now, link: LinkId, event: PeerEvent, effects: &mut Effects) {
        let Some(half) = &mut self.half else { return };
        if let Some(early) = &mut half.early {
            early.push((link, event));
            return;
        }
        let partner = half.machine.partner();
        match event {
            PeerEvent::Said(
                Message::Records(_)
                | Message::Durable(_)
                | Message::File(..)
                | Message::Taken(_)
                | Message::Tail(_)
                | Message::Known(_)
                | Message::Rescue(_)
                | Message::Merged(_),
            ) if partner != Some(link) => {
                if half.machine.holds_back(link) {
                    half.behind_hello.push((link, event));
                }
            }
            PeerEvent::Said(Message::Tail(tail)) => self.begin_merge(now, link, tail, effects),
            PeerEvent::Said(Message::Known(known)) => self.give_from(link, known, effects),
            PeerEvent::Said(Message::Rescue(item)) => self.rescue(now, link, &item, effects),
            PeerEvent::Said(Message::Merged(items)) => self.given(now, link, items, effects),
            PeerEvent::Said(Message::Durable(position)) => {
                if let Some(feed) = &mut half.feed {
                    feed.arrived(position);
                    let epoch = self.identity.as_ref().map_or(0, |state| state.epoch);
                    self.storage
                        .hear_peer_synced(PeerSynced { epoch, position });
                }
                self.decide(now, effects, |pair, view| pair.replicated(position, view));
            }
            PeerEvent::Said(Message::Taken(bytes)) => {
                if let Some(feed) = &mut half.feed {
                    feed.taken(bytes);
                }
            }
            PeerEvent::Said(Message::File(file, FileMessage::Want { offset })) => {
                self.lend(link, file, offset, effects);
            }
            PeerEvent::Said(Message::File(file, FileMessage::Fetch { offset, length })) => {
                half.reads.push(file, Reader::Repair(link));
                effects.disk.push(file.read(offset, length));
            }
            PeerEvent::Said(Message::File(file, FileMessage::Copy { offset, bytes })) => {
                self.copy_came(now, (file, offset), bytes, effects);
            }
            PeerEvent::Said(message @ (Message::Records(_) | Message::File(..))) => {
                if let Some(message) = self.body_came(now, link, message, effects) {
                    self.receive(link, message, effects);
                }
            }
            event => self.decide(now, effects, |pair, view| pair.peer(link, event, view)),
        }
    }

    /// `node.state` is durable as the machine of the pair wanted it.
    pub(crate) fn pair_written(&mut self, now: Now, effects: &mut Effects) {
        self.decide(now, effects, Pair::written);
        let waiting = self
            .half
            .as_mut()
            .map(|half| std::mem::take(&mut half.behind_hello));
        for (link, event) in waiting.into_iter().flatten() {
            self.peer(now, link, event, effects);
        }
    }

    /// The disk has answered about a page or a body; comes back if that is for the engine.
    pub(crate) fn answered(
        &mut self,
        now: Now,
        completion: Completion,
        effects: &mut Effects,
    ) -> Option<Completion> {
        if self.half.is_none() {
            return Some(completion);
        }
        let completion = self.lent(now, completion, effects)?;
        let completion = self.read_for_gift(completion, effects)?;
        let completion = self.body_written(now, completion, effects)?;
        self.copied(completion)
    }

    /// The log is recovered: the machine of the pair hears what has happened, and decides.
    pub(crate) fn stand_by(&mut self, now: Now, effects: &mut Effects) {
        self.activation = Stage::Standing;
        effects.doors.push(HostCommand::Ajar);
        let early = self.half.as_mut().and_then(|half| half.early.take());
        for (link, event) in early.into_iter().flatten() {
            self.peer(now, link, event, effects);
        }
        self.decide(now, effects, Pair::recovered);
    }

    fn carry_out(&mut self, now: Now, order: Order, effects: &mut Effects) {
        match order {
            Order::Peer(request) => effects.peers.push(request),
            Order::Write => self.write_state(super::node::Writer::Pair, effects),
            Order::Serve(branch) => {
                self.activation = Stage::Arriving { branch };
                self.serve_if_arrived(now, effects);
            }
            Order::GoOn(branch) => self.go_on(branch),
            Order::Merge(tail) => self.begin_giving(now, tail, effects),
            Order::Cut { after, tail } => self.give_up_behind(after, tail, effects),
            Order::Clear => self.give_up_all(TailState::Merged, effects),
            Order::Feed(from) => self.feed_from(from, effects),
            Order::EndFeed => self.end_feed(),
            Order::Arbiter(at, question) => {
                let electorate = self.half.as_ref().map(|half| half.machine.electorate());
                let electorate = electorate.cloned().unwrap_or_default();
                let asked = self.identity.as_ref().map(|it| Asked {
                    at,
                    node: it.node_id,
                    broker: it.broker_id,
                    electorate,
                    question,
                });
                effects.arbiter.extend(asked);
            }
            Order::Freeze => self.hold(now, effects, |half| half.halted = true),
            Order::Thaw => self.hold(now, effects, |half| half.halted = false),
            Order::Mute => {
                let seen = self.engine.gate().durable();
                self.hold(now, effects, |half| half.muted = Some(seen));
            }
            Order::Unmute => self.hold(now, effects, |half| half.muted = None),
            Order::Cease => self.cease(now, effects),
            Order::StartAgain => self.part(now, true, effects),
            Order::Stop => match self.activation {
                Stage::Ceased => self.part(now, false, effects),
                _ => self.stop_alone(now, effects),
            },
            Order::Tell(turning) => {
                if turning == HaEvent::Follows {
                    // It may have become part of a node id just now.
                    self.identified(effects);
                }
                effects.turnings.push(turning);
            }
        }
    }

    /// The log goes on in a branch of this broker alone.
    fn go_on(&mut self, branch: Branch) {
        if let Some(state) = &self.identity {
            self.storage.start(BranchStart {
                branch,
                in_sync: vec![state.broker_id.0],
                forced: false,
            });
        }
    }

    fn hold(&mut self, now: Now, effects: &mut Effects, change: impl FnOnce(&mut Replication)) {
        let kept = self.half.as_mut().map(|half| {
            change(half);
            half.hold()
        });
        for input in kept.into_iter().flatten() {
            self.serve(now, input, effects);
        }
    }

    /// Nothing is answered or delivered any more. What clients have asked for since it was frozen is not carried out.
    fn cease(&mut self, now: Now, effects: &mut Effects) {
        self.activation = Stage::Ceased;
        let kept = self.half.as_mut().and_then(|half| half.frozen.take());
        for input in kept.into_iter().flatten() {
            self.hear(now, input, effects);
        }
    }

    /// Another broker serves: clients are told, and when they have left this one ends or begins anew.
    fn part(&mut self, now: Now, again: bool, effects: &mut Effects) {
        self.activation = Stage::Parting { again };
        effects.doors.push(HostCommand::Close);
        self.farewell(now, effects);
        self.end_if_left(effects);
    }

    /// Nothing is written any more that clients cause by leaving.
    pub(crate) fn end_if_left(&mut self, effects: &mut Effects) {
        let Stage::Parting { again } = self.activation else {
            return;
        };
        if self.engine.client_count() > 0 {
            return;
        }
        if again {
            self.activation = Stage::Ended;
            effects.doors.push(HostCommand::Again);
        } else {
            self.mark_clean(effects);
        }
    }

    /// Deletes segments that hold no record, so that their numbers can be used again. Then begins anew.
    fn clear_log(&mut self, effects: &mut Effects) {
        effects.disk.extend(self.storage.clearing());
        self.activation = Stage::Ended;
        effects.doors.push(HostCommand::Again);
    }
}
