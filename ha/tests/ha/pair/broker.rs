// SPDX-License-Identifier: Apache-2.0
//! One broker: the machine, a log of numbers in place of records, and a disk that forgets what was not synced.

use std::collections::BTreeSet;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use hind_engine::journal::{Branch, Position};
use hind_engine::merge::Tail;
use hind_ha::identity::{BrokerId, NodeId, NodeState};
use hind_ha::pair::{Order, Pair, PairOptions, PairSettings, Role, View};
use hind_ha::policy::{ArbiterLoss, IsolationPolicy, MergePolicy};
use hind_model::time::Instant;

/// One record: who wrote it and, unless it begins a branch, what.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    pub branch: Branch,
    pub value: u64,
    /// It comes from this place of a log that was merged.
    pub from: Option<(Tail, Position)>,
}

#[derive(Debug)]
pub struct Broker {
    pub side: usize,
    pub up: bool,
    pub pair: Pair,
    pub settings: PairSettings,
    pub checks_network: bool,
    pub options: PairOptions,
    /// As the machine sees it, and as the disk has it.
    pub state: NodeState,
    pub disk: NodeState,
    /// When a write of it is done.
    pub writing: Option<u64>,
    pub log: Vec<Entry>,
    pub synced: usize,
    pub branch: Option<Branch>,
    /// Next record to send, to a replica that follows.
    pub feed: Option<usize>,
    pub live: bool,
    pub frozen: bool,
    pub acknowledged: usize,
    /// What its clock gains or loses on the true time, in parts of a thousand.
    pub drift: i64,
    /// By how much its clock has been set back, in milliseconds.
    pub set_back: u64,
    /// The number of its latest beat.
    pub asked: u64,
    /// What it has waited for, and then for what, from one turn to the next.
    pub changes: BTreeSet<(&'static str, &'static str)>,
    pub told: usize,
    /// What the other one is to take over, once it has said how much of that it has.
    pub rescues: Option<usize>,
    /// So many records were sent to it.
    pub sent: u64,
    /// What is being merged here, where it goes on, and how many records of it will be durable when these here are.
    pub tail: Option<(Tail, Position)>,
    pub rescued: Vec<(usize, u64)>,
    pub items: u64,
}

fn name(role: &Role) -> &'static str {
    match role {
        Role::Starting => "Starting",
        Role::Idle => "Idle",
        Role::Merging { .. } => "Merging",
        Role::Joining { .. } => "Joining",
        Role::Replica { counted: false } => "Replica",
        Role::Replica { counted: true } => "Replica, counted",
        Role::Probing { .. } => "Probing",
        Role::Petitioning => "Petitioning",
        Role::Claiming => "Claiming",
        Role::Active(_) => "Active",
        Role::Frozen { .. } => "Frozen",
        Role::HandedOver(_) => "HandedOver",
        Role::Ended => "Ended",
    }
}

const NODE: NodeId = NodeId([9; 16]);

fn settings(side: usize, isolation: Option<IsolationPolicy>, merge: MergePolicy) -> PairSettings {
    PairSettings {
        primary: side == 0,
        coordination: None,
        group: "".into(),
        address: format!("broker{side}:61616").into(),
        peer_address: None,
        allow_failback: true,
        saved_max: None,
        isolation,
        arbiter_loss: ArbiterLoss::Stop,
        merge,
    }
}

impl Broker {
    pub fn new(
        side: usize,
        drift: i64,
        isolation: Option<IsolationPolicy>,
        merge: MergePolicy,
    ) -> Self {
        let settings = settings(side, isolation, merge);
        let id = BrokerId([side as u8 + 1; 16]);
        let state = match side {
            0 => NodeState::first(id, NODE),
            _ => NodeState::first_standby(id),
        };
        Self {
            side,
            up: false,
            pair: Pair::new(settings.clone()),
            settings,
            checks_network: false,
            options: PairOptions::default(),
            disk: state.clone(),
            state,
            writing: None,
            log: Vec::new(),
            synced: 0,
            branch: None,
            feed: None,
            live: false,
            frozen: false,
            acknowledged: 0,
            drift,
            set_back: 0,
            asked: 0,
            changes: BTreeSet::new(),
            told: 0,
            rescues: None,
            sent: 0,
            tail: None,
            rescued: Vec::new(),
            items: 0,
        }
    }

    /// One of two primaries that share a node id: whoever claims first serves.
    pub fn compete(mut self) -> Self {
        self.settings.primary = true;
        self.settings.coordination = Some(NODE);
        self.settings.allow_failback = false;
        self.state = NodeState::first(self.state.broker_id, NODE);
        self.disk = self.state.clone();
        self
    }

    /// What its clock shows at the true time `now`, in milliseconds.
    pub fn clock(&self, now: u64) -> Instant {
        let shown = 1_000_000 + now as i64 * (1_000 + self.drift) / 1_000;
        Instant::from_nanos((shown as u64 - self.set_back) * 1_000_000)
    }

    /// A turn of the machine; what it orders.
    pub fn turn(&mut self, now: u64, act: impl FnOnce(&mut Pair, &mut View<'_>)) -> Vec<Order> {
        let mut orders = Vec::new();
        let clock = self.clock(now);
        let mut view = View {
            now: clock,
            state: &mut self.state,
            end: Position(self.log.len() as u64),
            highest_id: 0,
            acknowledged: Position(self.acknowledged as u64),
            orders: &mut orders,
        };
        let before = name(self.pair.role());
        act(&mut self.pair, &mut view);
        let after = name(self.pair.role());
        if before != after {
            self.changes.insert((before, after));
        }
        orders
    }

    /// The process comes up: whatever is read back is synced first.
    pub fn start(&mut self) {
        self.up = true;
        let pair = Pair::new(self.settings.clone()).with_options(self.options);
        self.pair = pair.with_network_check(self.checks_network);
        self.state = self.disk.clone();
        self.writing = None;
        self.synced = self.log.len();
        self.branch = None;
        self.feed = None;
        self.live = false;
        self.frozen = false;
        self.acknowledged = 0;
        self.told = 0;
        self.rescues = None;
        self.sent = 0;
        self.tail = None;
        self.rescued.clear();
    }

    /// Up to where what it says is allowed to be seen.
    pub fn gate(&self, replicated: usize) -> usize {
        if self.pair.needs_peer() {
            self.synced.min(replicated).max(self.acknowledged)
        } else {
            self.synced
        }
    }

    pub fn begin(&mut self, branch: Branch) {
        self.branch = Some(branch);
        self.log.push(Entry {
            branch,
            value: 0,
            from: None,
        });
    }
}

pub fn encode(entries: &[Entry]) -> Bytes {
    let mut bytes = BytesMut::new();
    for entry in entries {
        bytes.put_u64(entry.branch.epoch);
        bytes.put_u64(entry.branch.holder);
        bytes.put_u64(entry.value);
        let (tail, position) = entry.from.unwrap_or_default();
        bytes.put_u64(tail.branch.epoch);
        bytes.put_u64(tail.branch.holder);
        bytes.put_u64(tail.after.0);
        bytes.put_u64(position.0);
    }
    bytes.freeze()
}

pub fn decode(mut bytes: Bytes) -> Vec<Entry> {
    let mut entries = Vec::new();
    while bytes.has_remaining() {
        let branch = decode_branch(&mut bytes);
        let value = bytes.get_u64();
        let tail = Tail {
            branch: decode_branch(&mut bytes),
            after: Position(bytes.get_u64()),
            highest_id: 0,
        };
        let from = (tail, Position(bytes.get_u64()));
        entries.push(Entry {
            branch,
            value,
            from: (from.1 > Position(0)).then_some(from),
        });
    }
    entries
}

fn decode_branch(bytes: &mut Bytes) -> Branch {
    Branch {
        epoch: bytes.get_u64(),
        holder: bytes.get_u64(),
    }
}
