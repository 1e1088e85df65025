// SPDX-License-Identifier: Apache-2.0
//! The two halves of a dual mirror of format level 5, with their links.

use hind_model::json::Json;

use super::*;

impl Broker {
    /// Passes the statuses and replies on one of its connections to the other end. Returns how many there were.
    pub(super) fn pass_orders(&mut self, from: u64, other: &mut Self, to: u64) -> usize {
        self.rest();
        let (node, mut count) = (self.node_id(), 0);
        for (_, event) in Vec::from_iter(self.events.extract_if(.., |it| it.0.0 == from)) {
            let command = match event {
                Event::Outgoing(order) => match *order {
                    Order::Site(SiteOrder::MirrorStatus(it)) => {
                        SiteCommand::MirrorStatus(node.as_str().into(), it)
                    }
                    Order::Site(SiteOrder::MirrorReply(it)) => SiteCommand::MirrorReply(it),
                    _ => continue,
                },
                Event::Refused(_, refusal) => panic!("{refusal}"),
                _ => continue,
            };
            other.ask(to, Command::Site(command));
            count += 1;
        }
        count
    }

    /// Attaches the link with format level 5, and exchanges the status. No event crosses yet.
    pub(super) fn greet(&mut self, target: &mut Self) {
        self.attach_in(&target.node_id(), Dialect::Level5);
        target.accept_link();
        while self.pass_orders(LINK, target, IN) + target.pass_orders(IN, self, LINK) > 0 {}
    }

    /// Carries what waits on the link, in both directions. Returns how much that was.
    pub(super) fn carry(&mut self, target: &mut Self) -> usize {
        let count = self.pass_orders(LINK, target, IN);
        let events = self.mirror_events();
        target.send_events(&events);
        count + events.len() + target.pass_orders(IN, self, LINK)
    }

    /// A value of `getSiteStatus`, by its path with dots. `site` is the first of the other sites.
    pub(super) fn site_status(&mut self, path: &str) -> String {
        let text = Json::parse(&self.result("broker", "getSiteStatus", "")).expect("a status");
        let status = Json::parse(text.as_text().expect("a status")).expect("a status");
        let value = path.split('.').try_fold(&status, |it, name| {
            if name == "site" {
                it.get("sites")?.at(0)
            } else {
                it.get(name)
            }
        });
        value
            .unwrap_or_else(|| panic!("{status}"))
            .to_string()
            .replace('"', "")
    }

    /// Opens a consumer for another broker's federation.
    pub(super) fn federate(&mut self, client: u64, queue: &str) {
        self.connect(client, "a");
        self.ask(
            client,
            Command::Peer(SESSION, hind_model::security::rights::PeerRole::Federation),
        );
        self.consume_with(client, 1, queue, None, |it| {
            it.subscription = Subscription::Existing
        });
    }

    /// Returns the function that restores the broker's present data.
    pub(super) fn back_up(&self) -> impl Fn(&mut Self) + use<> {
        let copy = (
            self.files.clone(),
            self.state.clone(),
            self.manifest.clone(),
        );
        move |it| {
            (it.files, it.state, it.manifest) = copy.clone();
            it.restart();
        }
    }

    /// Lets seconds pass without the other site.
    pub(super) fn idle(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.pass(1_000);
            self.rest();
        }
    }
}

pub(super) struct Dual {
    pub main: Broker,
    pub spare: Broker,
}

impl Dual {
    pub fn new() -> Self {
        Self::with(&mirror())
    }

    pub fn with(mirror: &Mirror) -> Self {
        let [main, spare] = [1, 2].map(|it| site(it, &Default::default(), Some(mirror.clone())));
        let mut sites = Self { main, spare };
        sites.connect();
        sites
    }

    pub fn connect(&mut self) {
        self.main.greet(&mut self.spare);
        self.spare.greet(&mut self.main);
        self.run();
    }

    /// Carries everything for three seconds.
    pub fn run(&mut self) {
        for _ in 0..15 {
            self.main.pass(200);
            self.spare.pass(200);
            while self.main.carry(&mut self.spare) + self.spare.carry(&mut self.main) > 0 {}
        }
    }

    /// Restarts both sites, which ends their links.
    pub fn restart(&mut self) {
        self.main.restart();
        self.spare.restart();
    }

    pub fn acts_on(&mut self) -> [String; 2] {
        [&mut self.main, &mut self.spare].map(|it| it.site_status("actsOn"))
    }

    pub fn lengths(&self, queue: &str) -> [Option<usize>; 2] {
        [self.main.queue_len(queue), self.spare.queue_len(queue)]
    }
}
