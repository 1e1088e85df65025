// SPDX-License-Identifier: Apache-2.0
//! The pacer with a simulated clock.

use bytes::Bytes;
use hind_model::command::{
    Credit, Deliveries, Outcome, Send, Settle, TransactionCommand, UploadBegin,
};
use hind_model::id::{DeliveryId, Ticket, TransactionId, UploadId};
use hind_model::message::{Kind, Message};
use hind_model::security::user::Identity;

use super::*;
use crate::rate_limits::tests::{at, limits, settings};

/// A pacer, and what it has passed on at which ms.
#[derive(Default)]
struct Client {
    pacer: Pacer,
    passed: Vec<(u64, Command)>,
    credit: Option<u32>,
}

impl Client {
    fn of(limits: &RateLimits, user: &str) -> Self {
        let mut client = Self::default();
        client.log_in(limits, 1, user);
        client
    }

    /// `free` has no role, and `member` is a cluster member. All others are limited.
    fn log_in(&mut self, limits: &RateLimits, session: u64, user: &str) {
        let roles = (user != "free").then(|| "limited".to_owned());
        let identity = Identity {
            user: user.into(),
            roles: Arc::new(roles.into_iter().collect()),
            is_member: user == "member",
            seat: None,
        };
        let client_id = None;
        self.pacer.expect_session();
        let open = SessionCommand::Open {
            identity,
            client_id,
        };
        self.offer(limits, 0, vec![Command::Session(SessionId(session), open)]);
        self.passed.clear();
    }

    fn offer(&mut self, limits: &RateLimits, millis: u64, commands: Vec<Command>) {
        let ready = self
            .pacer
            .pass(commands, limits, at(millis), |it| self.credit = it);
        self.passed.extend(ready.into_iter().map(|it| (millis, it)));
    }

    fn times(&self) -> Vec<u64> {
        self.passed.iter().map(|it| it.0).collect()
    }
}

/// Calls each pacer in the first ms at or after its deadline.
fn run(limits: &RateLimits, clients: &mut [&mut Client], millis: std::ops::RangeInclusive<u64>) {
    for now in millis {
        for client in &mut *clients {
            if client
                .pacer
                .deadline()
                .is_some_and(|it| it <= at(now).monotonic)
            {
                client.offer(limits, now, Vec::new());
            }
        }
    }
}

fn send_to(session: u64, address: &str) -> Command {
    let send = Send {
        message: Arc::new(Message::new(address.into(), Kind::Bytes, Bytes::new())),
        retain: false,
        packet: None,
        routing: None,
        transaction: None,
        upload: None,
        ticket: None,
    };
    Command::Send(SessionId(session), send)
}

fn sends(count: usize) -> Vec<Command> {
    (0..count)
        .map(|number| send_to(1, &number.to_string()))
        .collect()
}

fn settle(consumer: u64, transaction: Option<TransactionId>, ticket: Option<Ticket>) -> Command {
    let settle = Settle {
        deliveries: Deliveries::One(DeliveryId(1)),
        outcome: Outcome::Accepted,
        transaction,
        ticket,
    };
    Command::Consumer(ConsumerId(consumer), ConsumerCommand::Settle(settle))
}

fn credit(consumer: u64) -> Command {
    Command::Consumer(
        ConsumerId(consumer),
        ConsumerCommand::Credit(Credit::messages(1)),
    )
}

#[test]
fn sends_beyond_the_burst_and_the_commit_behind_them_are_passed_on_in_order_at_the_rate() {
    let limits = limits(2, 0);
    let mut client = Client::of(&limits, "ann");
    let mut commands = sends(4);
    commands.push(Command::Transaction(
        TransactionId(1),
        TransactionCommand::Commit(None),
    ));
    client.offer(&limits, 0, commands.clone());
    run(&limits, &mut [&mut client], 1..=2_000);
    assert_eq!(client.times(), [0, 0, 500, 1_000, 1_000]);
    assert_eq!(
        Vec::from_iter(client.passed.into_iter().map(|it| it.1)),
        commands
    );
    assert_eq!((client.credit, limits.report(at(0)).1), (Some(10), 2));
}

#[test]
fn connections_of_one_user_share_a_low_or_high_rate_equally() {
    for rate in [12, 1_200, 60_000] {
        let limits = limits(rate, 0);
        let mut clients = [(); 3].map(|()| Client::of(&limits, "ann"));
        for client in &mut clients {
            client.offer(&limits, 0, sends(2 * rate as usize));
        }
        run(&limits, &mut clients.each_mut(), 1..=2_000);
        let after_burst = |it: &Client| it.times().iter().filter(|at| **at > 0).count() as u64;
        let shares = clients.each_ref().map(after_burst);
        let slack = (rate / 100).max(1);
        assert!(
            shares.iter().all(|it| it.abs_diff(2 * rate / 3) <= slack),
            "{shares:?} of {rate}"
        );
        assert!(clients.iter().map(|it| it.passed.len() as u64).sum::<u64>() <= 3 * rate);
    }
}

#[test]
fn only_what_keeps_a_consumer_running_overtakes_a_held_send() {
    let limits = limits(1, 0);
    let mut client = Client::of(&limits, "ann");
    client.offer(&limits, 0, sends(2));
    let overtaking = [credit(1), settle(1, None, None)];
    let held = [
        settle(2, Some(TransactionId(1)), None),
        credit(2),
        settle(3, None, Some(Ticket(1))),
    ];
    client.offer(&limits, 10, [&held[..], &overtaking].concat());
    run(&limits, &mut [&mut client], 11..=1_000);
    let passed = Vec::from_iter(client.passed.into_iter().skip(1).map(|it| it.1));
    assert_eq!(
        passed,
        [&overtaking[..], &[send_to(1, "1")], &held].concat()
    );
}

#[test]
fn an_upload_is_paced_for_the_user_of_its_session_and_fills_the_pacer() {
    const CHUNK: usize = 128 << 10;
    let limits = limits(0, CHUNK as u64);
    let mut client = Client::of(&limits, "free");
    client.log_in(&limits, 2, "ann");
    let upload = |session| {
        let begin = UploadBegin {
            session: SessionId(session),
            address: "a".into(),
            routing: None,
            ticket: None,
        };
        let chunks = vec![UploadCommand::Append(Bytes::from(vec![0; CHUNK])); 5];
        let steps = [UploadCommand::Begin(Box::new(begin))]
            .into_iter()
            .chain(chunks);
        Vec::from_iter(steps.map(|it| Command::Upload(UploadId(session), it)))
    };
    client.offer(&limits, 0, [upload(1), upload(2)].concat());
    assert!(client.pacer.is_full());
    run(&limits, &mut [&mut client], 1..=1_000);
    assert!(!client.pacer.is_full());
    run(&limits, &mut [&mut client], 1_001..=9_000);
    assert_eq!(
        client.times(),
        [&[0; 8][..], &[1_000, 2_000, 3_000, 4_000]].concat()
    );
}

#[test]
fn members_unlimited_users_and_management_requests_are_not_held() {
    let limits = limits(1, 0);
    for user in ["free", "member"] {
        assert!(
            Client::of(&limits, user).pacer.is_bypassed(&limits),
            "{user}"
        );
    }
    let mut client = Client::of(&limits, "ann");
    assert!(!client.pacer.is_bypassed(&limits));
    client.offer(&limits, 0, vec![send_to(1, "activemq.management"); 3]);
    assert_eq!(client.times(), [0; 3]);
}

#[test]
fn a_new_limit_applies_to_an_open_connection_and_its_removal_releases_that_within_a_second() {
    let limits = limits(0, 0);
    let mut client = Client::of(&limits, "ann");
    assert!(client.pacer.is_bypassed(&limits));
    limits.configure(&settings(0, 1));
    assert!(!client.pacer.is_bypassed(&limits));
    client.offer(&limits, 0, sends(3));
    run(&limits, &mut [&mut client], 1..=5_500);
    assert_eq!((client.times(), client.credit), (vec![0], Some(10)));
    limits.configure(&settings(0, 0));
    run(&limits, &mut [&mut client], 5_501..=6_000);
    assert_eq!(
        (client.times(), client.credit),
        (vec![0, 6_000, 6_000], None)
    );
    assert!(client.pacer.is_bypassed(&limits));
}

#[test]
fn a_stop_or_a_takeover_releases_all_held_commands() {
    for (event, released) in [(Event::Stopping, 100), (Event::TakenOver, 600)] {
        let limits = limits(1, 0);
        let mut client = Client::of(&limits, "ann");
        client.offer(&limits, 0, sends(3));
        client.pacer.notice(&[event].into(), at(100).monotonic);
        run(&limits, &mut [&mut client], 1..=5_000);
        assert_eq!(client.times(), [0, released, released]);
    }
}
