// SPDX-License-Identifier: Apache-2.0
//! The status of a running broker while its node is stuck.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hind_acceptors::auth::login_modules::Open;
use hind_acceptors::broker::Broker;
use hind_acceptors::runtime::turn::NodeInterface;
use hind_acceptors::startup::assembly;
use hind_ha::effect::Effects;
use hind_ha::input::Input;
use hind_ha::status::NodeStatus;
use hind_model::time::{Instant, Now};
use hind_web::status::{Condition, Monitor};
use parking_lot::Mutex;

use crate::embedding::BROKER_XML;

/// A node whose turns wait while the test holds `obstacle`.
struct Obstructed {
    node: Box<dyn NodeInterface>,
    obstacle: Arc<Mutex<()>>,
}

impl NodeInterface for Obstructed {
    fn handle(&mut self, now: Now, inputs: &mut dyn Iterator<Item = Input>, effects: &mut Effects) {
        drop(self.obstacle.lock());
        self.node.handle(now, inputs, effects);
    }

    fn deadline(&self, now: Now) -> Option<Instant> {
        self.node.deadline(now)
    }

    fn backlog(&self) -> u64 {
        self.node.backlog()
    }

    fn status(&self) -> NodeStatus {
        self.node.status()
    }
}

fn await_conditions(monitor: &dyn Monitor, expected: &[Condition]) {
    let began = std::time::Instant::now();
    loop {
        let faults = monitor.status().faults();
        if faults.iter().map(|it| &it.condition).eq(expected) {
            return;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "{faults:?}");
        thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn a_stuck_turn_is_named_while_it_lasts_and_then_counted_with_its_duration() {
    let instance = tempfile::tempdir().expect("a directory");
    let loaded = hind_config::load("broker.xml", &mut |_| Ok(BROKER_XML.to_owned()), &|_| None);
    let settings = loaded.expect("valid").settings;
    let mut options = assembly::options(&settings, instance.path(), Arc::new(Open)).expect("valid");
    options.signals = false;
    let obstacle = Arc::new(Mutex::new(()));
    let node = Obstructed {
        node: assembly::node(&settings).expect("random bytes"),
        obstacle: Arc::clone(&obstacle),
    };
    let broker = Broker::start(options, Box::new(node)).expect("starts");
    let monitor = broker.monitor();
    await_conditions(&*monitor, &[]);
    assert_eq!(
        monitor.measurements().turns.count,
        0,
        "no turn is timed before the first scrape"
    );

    let held = obstacle.lock();
    broker.turn().leave_to_worker([Input::Time]);
    await_conditions(&*monitor, &[Condition::TurnStuck]);
    drop(held);
    await_conditions(&*monitor, &[]);
    assert!(monitor.measurements().turns.sum > Duration::from_secs(1));
}
