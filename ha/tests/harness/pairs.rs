// SPDX-License-Identifier: Apache-2.0
//! Two whole nodes and a link between them.

use std::sync::Arc;

use hind_engine::journal::{JournalSettings, Level};
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::pair::{HaEvent, PairSettings};
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent, PeerRequest};
use hind_ha::policy::{ArbiterLoss, IsolationPolicy, MergePolicy};
use hind_ha::{ClusteredSettings, Settings};

use crate::harness::broker::*;

/// The primary and the backup.
pub(crate) struct Pair {
    pub(crate) brokers: [Broker; 2],
    pub(crate) link: LinkId,
    /// The highest level that the brokers announce to each other.
    pub(crate) level: Level,
    pub(crate) is_linked: bool,
    pub(crate) up: [bool; 2],
}

pub(crate) fn settings(primary: bool) -> Settings {
    Settings {
        pair: Some(PairSettings {
            coordination: None,
            primary,
            group: Arc::from(""),
            address: Arc::from("somewhere:61616"),
            peer_address: Some(Arc::from("somewhere:61616")),
            allow_failback: false,
            saved_max: Some(2),
            isolation: Some(IsolationPolicy::Safe),
            arbiter_loss: ArbiterLoss::Stop,
            merge: MergePolicy::Auto,
        }),
        ..Settings::default()
    }
}

impl Pair {
    pub(crate) fn start() -> Self {
        Self::with(settings)
    }

    pub(crate) fn with_journal(journal: &JournalSettings) -> Self {
        Self::with(|primary| Settings {
            journal: journal.clone(),
            ..settings(primary)
        })
    }

    pub(crate) fn with<S: Into<ClusteredSettings>>(settings: impl Fn(bool) -> S) -> Self {
        Self::of([true, false].map(|primary| Broker::come_up(settings(primary))))
    }

    pub(crate) fn of(brokers: [Broker; 2]) -> Self {
        let mut pair = Self {
            brokers,
            link: LinkId(0),
            level: Level::HIGHEST,
            is_linked: false,
            up: [true; 2],
        };
        pair.connect();
        pair
    }

    pub(crate) fn connect(&mut self) {
        self.link_up();
        self.exchange();
    }

    /// Carries what the two say until neither says anything.
    pub(crate) fn exchange(&mut self) {
        loop {
            let said = [0, 1].map(|side| std::mem::take(&mut self.brokers[side].peers));
            if said.iter().all(Vec::is_empty) {
                return;
            }
            for (side, said) in said.into_iter().enumerate() {
                said.into_iter()
                    .for_each(|request| self.carry(side, request));
            }
            for side in 0..2 {
                if self.brokers[side].host_commands.last() == Some(&HostCommand::Again) {
                    self.end_link(side);
                    self.brokers[side].crash_and_come_up();
                }
            }
        }
    }

    pub(crate) fn carry(&mut self, from: usize, request: PeerRequest) {
        match request {
            PeerRequest::Say(link, message) if self.is_linked && link == self.link => {
                // A bad link would show in `Records` that do not verify.
                let event = PeerEvent::Said(match message {
                    Message::Level(level) => Message::Level(level.min(self.level)),
                    other => other,
                });
                self.brokers[1 - from].input(Input::Peer(link, event));
            }
            PeerRequest::Say(..) => {}
            PeerRequest::CheckNetwork(_) => unreachable!("these brokers have no network check"),
            PeerRequest::HangUp(_) => self.end_link(from),
            PeerRequest::Probe(link, _) => {
                let refused = !self.up[1 - from];
                let event = PeerEvent::Probed { refused };
                self.brokers[from].input(Input::Peer(link, event));
            }
        }
    }

    /// One side has ended the link; the other one hears of it.
    pub(crate) fn end_link(&mut self, by: usize) {
        if std::mem::take(&mut self.is_linked) {
            let lost = PeerEvent::Lost(Loss::Closed);
            self.brokers[1 - by].input(Input::Peer(self.link, lost));
        }
    }

    /// Nothing passes any more, and neither is told.
    pub(crate) fn forget_link(&mut self) {
        self.is_linked = false;
    }

    pub(crate) fn is_linked(&self) -> bool {
        self.is_linked
    }

    /// A link opens; nothing has been said yet.
    pub(crate) fn open_link(&mut self) {
        self.link_up();
    }

    /// A process that was killed comes up, and an operator has it serve.
    pub(crate) fn force(&mut self, side: usize) {
        self.up[side] = true;
        self.brokers[side].crash_and_come_up();
        self.brokers[side].input(Input::Operator(Operation::Force));
        assert_eq!(
            self.brokers[side].host_commands.last(),
            Some(&HostCommand::Open)
        );
    }

    pub(crate) fn kill(&mut self, side: usize) {
        self.up[side] = false;
        self.end_link(side);
        self.exchange();
    }

    /// It comes up, and no link opens.
    pub(crate) fn start_alone(&mut self, side: usize) {
        let other_is_up = std::mem::take(&mut self.up[1 - side]);
        self.brokers[side].crash_and_come_up();
        self.up[side] = true;
        self.exchange();
        self.up[1 - side] = other_is_up;
    }

    pub(crate) fn restart(&mut self, side: usize) {
        self.brokers[side].crash_and_come_up();
        self.revive(side);
        self.exchange();
    }

    /// It has come up and is linked to the other one; nothing has been said yet.
    pub(crate) fn revive(&mut self, side: usize) {
        self.up[side] = true;
        self.link_up();
    }

    pub(crate) fn link_up(&mut self) {
        self.link = LinkId(self.link.0 + 1);
        self.is_linked = true;
        for broker in &mut self.brokers {
            broker.input(Input::Peer(self.link, PeerEvent::Opened));
        }
    }

    pub(crate) fn pass(&mut self, millis: u64) {
        for _ in 0..millis / 100 {
            for side in 0..2 {
                if self.up[side] {
                    self.brokers[side].pass(100);
                }
            }
            self.exchange();
        }
    }

    pub(crate) fn digest(&self, side: usize) -> u64 {
        self.brokers[side].node.engine().state().durable_digest()
    }
}

pub(crate) fn is_in_sync(pair: &Pair) -> bool {
    pair.brokers[1].ha_events.contains(&HaEvent::InSync)
}

/// The active one dies; the other one serves, and a client is connected to it.
pub(crate) fn take_over(pair: &mut Pair) {
    assert!(is_in_sync(pair));
    pair.pass(500);
    pair.kill(0);
    assert_eq!(
        pair.brokers[1].host_commands,
        [HostCommand::Ajar, HostCommand::Open]
    );
    pair.brokers[1].connect(2, "a");
}
