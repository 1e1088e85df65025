// SPDX-License-Identifier: Apache-2.0
//! The links between two sites: a federation as Artemis attaches it, and the machine of this broker's own connections.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_amqp::codec::{
    Attach, Begin, Composite, Detach, Encoder, ErrorCondition, Flow, Frame, FrameKind, Outcome,
    Performative, ProtocolHeader, ProtocolId, SaslMechanisms, SaslOutcome, Symbol, Symbols,
};
use hind_amqp::outgoing::{self, Dialled};
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::Factor;
use hind_model::command::{
    Command, ConsumerCommand, Outcome as EngineOutcome, ResourceCommand, SessionCommand,
};
use hind_model::event::{AddressFacts, Answer, Event, Refusal};
use hind_model::ha::cluster::Peers;
use hind_model::id::ConsumerId;
use hind_model::outgoing::{Dial, Order, OutgoingId, Retry, Task, Timeouts};
use hind_model::protocol::{Close, Connection, Outbound};
use hind_model::random::Random;
use hind_model::site::{
    BrokerConnection, Direction, Link, LinkId, Match, Policy, PolicyKind, Resource, Scope,
    SiteCommand, SiteOrder, SiteTask, Wire,
};
use hind_test_driver::START;

use crate::driver::{self, Driver, frame, message, opened, resources, ticket, transferred};
use crate::recorded::bytes;
use crate::rendering::Sent;

const RECORDING: &str = include_str!("../data/recorded/artemis_federation.frames");
const LINK: LinkId = LinkId(7);

type Machine<C> = hind_test_driver::Driver<C>;

/// The frames of one side: `>` has made the connection.
fn recorded(side: &str) -> Vec<Vec<u8>> {
    let lines = RECORDING.lines().filter_map(|it| it.strip_prefix(side));
    lines.map(|it| bytes(it.trim())).collect()
}

/// The engine completes all commands, which are returned.
fn complete<C: Connection>(machine: &mut Machine<C>) -> Vec<Command> {
    let mut all = Vec::new();
    while let commands = machine.asked()
        && !commands.is_empty()
    {
        for ticket in commands.iter().filter_map(ticket) {
            machine.done(Some(ticket));
        }
        all.extend(commands);
    }
    all
}

fn feed<C: Connection>(machine: &mut Machine<C>, frames: &[Vec<u8>]) -> Vec<Command> {
    let mut commands = Vec::new();
    for frame in frames {
        machine.writes(frame);
        if machine.pending_login().is_some() {
            machine.accept_login();
        }
        commands.extend(complete(machine));
    }
    commands
}

fn reports(commands: &[Command]) -> Vec<&SiteCommand> {
    let all = commands.iter().filter_map(|it| match it {
        Command::Site(report) => Some(report),
        _ => None,
    });
    all.collect()
}

#[test]
fn the_federation_of_an_artemis_is_served_and_its_remote_policies_are_adopted() {
    let mut driver = Driver::new();
    let commands = feed(&mut driver, &recorded(">"));
    let mut policies = reports(&commands).into_iter().filter_map(|it| match it {
        SiteCommand::Adopt(policy, _) => Some(&**policy),
        _ => None,
    });
    let (queues, addresses) = (policies.next().expect("rq"), policies.next().expect("ra"));
    let of = |address: &str, queue: &str| {
        vec![Match {
            address: address.to_owned(),
            queue: queue.to_owned(),
        }]
    };
    assert_eq!(
        (&*queues.group, &*queues.name, queues.scope),
        ("far", "rq", Scope::Queue)
    );
    assert_eq!(
        (&queues.includes, &queues.excludes),
        (&of("a.#", "q.*"), &of("#", "q.secret"))
    );
    assert_eq!(
        (queues.priority_adjustment, queues.include_federated),
        (-3, true)
    );
    assert_eq!(queues.tuning.idle_timeout, Duration::from_millis(1_234));
    assert_eq!(
        (&addresses.includes, addresses.max_hops),
        (&of("t.#", ""), Some(1))
    );
    assert_eq!(
        (addresses.divert_bindings, addresses.tuning.credits),
        (true, Some(7))
    );
    assert_eq!(addresses.headers, [("via".into(), "ra".into())]);

    let consumer = opened(&commands);
    assert_eq!(
        (&*consumer.address, &*consumer.selector, consumer.priority),
        ("orders::orders", "colour = 'red'", -1)
    );
    let [ResourceCommand::CreateQueue(queue)] = &resources(commands)[..] else {
        panic!("the federated address needs one queue");
    };
    assert!(
        queue.durable
            && queue
                .queue
                .starts_with("federation.far.policy.la.address.news.node.")
    );
    assert!(
        queue.filter.contains("_AMQ_Fed_Hops<2))) AND __AMQ_CID<>'"),
        "{}",
        queue.filter
    );
    assert_eq!(
        queue.options.auto_delete_delay,
        Some(Some(Duration::from_secs(7)))
    );

    let offered = |frames: Vec<Sent>| {
        assert!(
            frames.iter().all(|it| it.get("error").is_none()),
            "{frames:#?}"
        );
        let attaches = frames.iter().filter(|it| it.is("attach"));
        Vec::from_iter(attaches.map(|it| it.get("offered-capabilities").map(str::to_owned)))
    };
    let answers = offered(driver.frames());
    assert_eq!(answers.len(), 5);
    assert_eq!(answers, offered(Sent::all(&recorded("<").concat())));
}

#[test]
fn a_federated_queue_without_a_capability_is_created_as_anycast() {
    let mut driver = Driver::new();
    feed(&mut driver, &recorded(">"));
    let properties =
        b"\xa3\x21federated-queue-source-properties\xc1\x0f\x02\xa1\x0bauto-create\x41";
    driver.sends_frame(&Attach {
        desired_capabilities: Symbols(vec!["AMQ_FEDERATION_QUEUE_RECEIVER"]),
        properties: Some(driver::map(1, properties)),
        ..driver::receives_from("new::new", 9)
    });
    let query = driver.asked().iter().find_map(ticket).expect("a query");
    let missing = Answer::Address(AddressFacts {
        exists: false,
        routing: Vec::new(),
        queues: Vec::new(),
        settings: Arc::default(),
    });
    driver.notify(Event::Answer(query, Box::new(missing)));
    let [ResourceCommand::CreateQueue(queue)] = &resources(driver.asked())[..] else {
        panic!("the link needs one queue");
    };
    assert_eq!(queue.routing, Some(RoutingType::Anycast));
}

#[test]
fn a_malformed_policy_closes_the_control_link_and_names_the_reason() {
    let mut frames = recorded(">");
    let policy = frames.iter_mut().find_map(|frame| {
        let at = frame.windows(11).position(|it| it == b"policy-name")?;
        Some(&mut frame[at])
    });
    *policy.expect("a policy") = b'x';
    let mut driver = Driver::new();
    feed(&mut driver, &frames);
    let output = driver.output_bytes();
    let frames = Sent::all(&output);
    assert!(frames.iter().any(|it| it.is("detach handle=0")));
    assert!(String::from_utf8_lossy(&output).contains("it has no policy-name"));
    assert!(driver.is_open());
}

fn sasl<'p>(performative: &impl Composite<'p>) -> Vec<u8> {
    let mut out = BytesMut::new();
    Frame::write(FrameKind::Sasl, 0, &mut out, |out| {
        performative.write(&mut Encoder::new(out))
    });
    out.to_vec()
}

fn dialled() -> Machine<Dialled> {
    let timeouts = Timeouts {
        check_period: Duration::from_secs(30),
        connection_ttl: None,
        call_timeout: Duration::from_secs(10),
    };
    let connection = BrokerConnection {
        name: "far".into(),
        uri: "".into(),
        wire: Wire::Amqp,
        peers: Peers::Static {
            connectors: Vec::new(),
            allow_direct_connections_only: false,
        },
        credentials: Default::default(),
        auto_start: true,
        lock_coordinator: None,
        timeouts,
        retry: Retry {
            interval: Duration::ZERO,
            multiplier: Factor::from_millionths(1_000_000),
            max_interval: Duration::ZERO,
            initial_attempts: None,
            reconnect_attempts: None,
        },
        policies: Vec::new(),
        federations: Vec::new(),
        mirror: None,
    };
    let dial = Dial {
        id: OutgoingId::Engine(1),
        address: "far:5672".into(),
        parameters: Arc::default(),
        credentials: Default::default(),
        timeouts,
        task: Task::Site(Box::new(SiteTask {
            connection: Arc::new(connection),
            node_id: "near".into(),
            wildcard: Default::default(),
        })),
    };
    let out = &mut Outbound::default();
    Machine::new(*outgoing::connection(
        &dial,
        Arc::default(),
        Default::default(),
        1,
        START,
        out,
    ))
}

/// What a server sends until its session has begun.
fn handshake() -> Vec<Vec<u8>> {
    vec![
        ProtocolHeader(ProtocolId::Sasl).bytes().to_vec(),
        sasl(&SaslMechanisms {
            sasl_server_mechanisms: Symbols(vec!["PLAIN", "ANONYMOUS"]),
        }),
        sasl(&SaslOutcome {
            code: 0,
            additional_data: None,
        }),
        ProtocolHeader(ProtocolId::Amqp).bytes().to_vec(),
        frame(0, &driver::open()),
        frame(
            0,
            &Begin {
                remote_channel: Some(0),
                ..driver::begin()
            },
        ),
    ]
}

fn order<C: Connection>(machine: &mut Machine<C>, order: SiteOrder) -> Vec<Command> {
    machine.notify(Event::Outgoing(Box::new(Order::Site(order))));
    complete(machine)
}

fn link(direction: Direction) -> SiteOrder {
    let policy = Policy::new(
        ("b".into(), "p".into()),
        PolicyKind::Bridge,
        direction,
        Scope::Queue,
    );
    SiteOrder::Attach(Arc::new(Link {
        is_transient: false,
        grouping: None,
        id: LINK,
        policy: Arc::new(policy),
        local: Resource {
            address: "orders".into(),
            queue: Some("orders".into()),
        },
        wildcard: None,
        routing: RoutingType::Anycast,
        selector: "".into(),
        priority: None,
    }))
}

/// The server's answer to the first link, and the credit for it.
fn answer(direction: Direction) -> Vec<Vec<u8>> {
    let (name, attach) = match direction {
        Direction::To => (
            "queue-sender",
            Attach {
                target: driver::sends_to("x", 0).target,
                ..driver::receives_from("x", 0)
            },
        ),
        Direction::From => (
            "queue-receiver",
            Attach {
                source: driver::receives_from("x", 0).source,
                ..driver::sends_to("x", 0)
            },
        ),
    };
    let name = &format!("amqp-bridge-b-policy-p-{name}-orders::orders-near-0");
    let credit = Flow {
        handle: Some(0),
        delivery_count: Some(0),
        link_credit: Some(10),
        ..driver::flow()
    };
    vec![frame(0, &Attach { name, ..attach }), frame(0, &credit)]
}

fn attached(direction: Direction) -> Machine<Dialled> {
    let mut machine = dialled();
    feed(&mut machine, &handshake());
    order(&mut machine, link(direction));
    let commands = feed(&mut machine, &answer(direction));
    assert_eq!(reports(&commands), [&SiteCommand::Attached(LINK)]);
    machine.output_bytes();
    machine
}

fn frames(machine: &mut Machine<Dialled>) -> Vec<Sent> {
    Sent::all(&machine.output_bytes())
}

fn rejection(condition: &'static str) -> Outcome<'static> {
    Outcome::Rejected(Some(ErrorCondition {
        condition: Symbol(condition),
        description: None,
        info: None,
    }))
}

#[test]
fn only_a_rejection_of_the_message_itself_takes_it_off_its_queue() {
    for (outcome, expected) in [
        (Outcome::Accepted, EngineOutcome::Accepted),
        (rejection("amqp:decode-error"), EngineOutcome::Rejected),
        (
            rejection("amqp:resource-limit-exceeded"),
            EngineOutcome::Released,
        ),
        (
            rejection("amqp:unauthorized-access"),
            EngineOutcome::Released,
        ),
        (Outcome::Rejected(None), EngineOutcome::Released),
    ] {
        let mut machine = attached(Direction::To);
        machine.deliver_again(ConsumerId(0), message("x"), 0);
        let mut commands = feed(&mut machine, &[frame(0, &driver::settles(0, 0, outcome))]);
        machine.passes(Duration::from_secs(1));
        commands.extend(machine.asked());
        let (mut settled, mut credits) = (Vec::new(), Vec::new());
        for command in commands {
            match command {
                Command::Consumer(_, ConsumerCommand::Settle(it)) => settled.push(it.outcome),
                Command::Consumer(_, ConsumerCommand::Credit(it)) => {
                    credits.push(it.messages.signum())
                }
                _ => {}
            }
        }
        let pause: &[i64] = if expected == EngineOutcome::Released {
            &[-1, 1]
        } else {
            &[]
        };
        assert_eq!((settled, &credits[..]), (vec![expected], pause));
    }
}

#[test]
fn a_message_that_cannot_be_stored_is_released_and_its_link_keeps_the_subscription() {
    let mut machine = attached(Direction::From);
    machine.writes(&transferred(&driver::transfer(0), &driver::text("x")));
    let send = machine.asked_send();
    assert!(frames(&mut machine).is_empty());
    machine.refuse(send.ticket, Refusal::QueueMissing("orders".into()));
    let frames = frames(&mut machine);
    assert!(
        frames[0].is("disposition state=released") && frames[1].is("detach !closed"),
        "{frames:#?}"
    );
    assert!(matches!(
        reports(&machine.asked())[..],
        [SiteCommand::Failed(LINK, _)]
    ));
}

#[test]
fn a_link_waits_longer_for_credit_after_each_refusal_until_a_message_is_stored() {
    let mut machine = attached(Direction::From);
    for (number, pause) in (0..).zip([Some(10), Some(20), Some(40), None, Some(10)]) {
        machine.writes(&transferred(&driver::transfer(number), &driver::text("x")));
        let send = machine.asked_send();
        let Some(pause) = pause else {
            machine.done(send.ticket);
            machine.asked();
            continue;
        };
        machine.refuse(send.ticket, Refusal::AddressFull("orders".into()));
        machine.passes(Duration::from_millis(pause - 1));
        assert!(machine.asked().is_empty());
        machine.passes(Duration::from_millis(1));
        assert!(matches!(
            complete(&mut machine)[..],
            [Command::Session(_, SessionCommand::Room { .. })]
        ));
    }
}

#[test]
fn a_link_closes_only_when_its_credit_is_drained_and_its_messages_are_stored() {
    let mut machine = attached(Direction::From);
    order(&mut machine, SiteOrder::Close(LINK));
    assert!(frames(&mut machine)[0].is("flow drain"));
    machine.writes(&transferred(&driver::transfer(0), &driver::text("x")));
    let send = machine.asked_send();
    machine.writes(&frame(
        0,
        &Flow {
            handle: Some(0),
            delivery_count: Some(1_000),
            drain: true,
            ..driver::flow()
        },
    ));
    assert!(frames(&mut machine).is_empty());
    machine.done(send.ticket);
    let frames = frames(&mut machine);
    assert!(
        frames[0].is("disposition state=accepted") && frames[1].is("detach closed"),
        "{frames:#?}"
    );
    let detach = Detach {
        handle: 0,
        closed: true,
        error: None,
    };
    let commands = feed(&mut machine, &[frame(0, &detach)]);
    assert_eq!(
        reports(&commands),
        [&SiteCommand::Moved(LINK), &SiteCommand::Closed(LINK)]
    );
}

#[test]
fn the_other_site_gets_no_link_of_its_own_on_a_connection_without_permissions() {
    for attach in [
        driver::receives_from("secrets", 0),
        driver::sends_to("activemq.management", 0),
    ] {
        let mut machine = dialled();
        feed(&mut machine, &handshake());
        machine.output_bytes();
        assert_eq!(feed(&mut machine, &[frame(0, &attach)]), []);
        assert!(frames(&mut machine)[1].is("detach error=amqp:not-allowed"));
    }
}

#[test]
fn a_server_that_does_not_answer_in_time_loses_the_connection() {
    let mut machine = dialled();
    machine.passes(Duration::from_secs(10));
    assert!(matches!(&machine.close, Some(Close::Refused(why)) if why.contains("handshake")));
    let mut machine = dialled();
    feed(&mut machine, &handshake());
    order(&mut machine, link(Direction::From));
    machine.passes(Duration::from_secs(30));
    machine.passes(Duration::from_secs(2));
    assert!(matches!(&machine.close, Some(Close::Refused(why)) if why.contains("attach-timeout")));
}

/// Changes, drops or repeats a few bytes or frames.
fn mutate(frames: &mut Vec<Vec<u8>>, random: &mut Random) {
    let mut below = |limit: usize| random.number() as usize % limit;
    for _ in 0..=below(3) {
        let at = below(frames.len());
        match below(6) {
            0 if frames.len() > 1 => drop(frames.remove(at)),
            1 => frames.insert(below(frames.len()), frames[at].clone()),
            _ => {
                let byte = below(frames[at].len());
                frames[at][byte] = below(256) as u8;
            }
        }
    }
}

/// Checks the fields of each frame, but not the maps in them: an attach returns the peer's own terminus unread.
fn assert_decodes(mut output: &[u8]) {
    while let Some(start) = output.first_chunk::<4>() {
        let length = match start {
            b"AMQP" => 8,
            length => u32::from_be_bytes(*length) as usize,
        };
        if start != b"AMQP" && output[5] == 0 && length > 8 {
            Performative::read(&output[8..length]).expect("a performative");
        }
        output = &output[length..];
    }
}

#[test]
fn mutated_frames_of_another_site_get_valid_answers_for_all_seeds() {
    let chosen = std::env::var("HIND_AMQP_SEED")
        .ok()
        .and_then(|it| it.parse().ok());
    let (original, mut adopted, mut closed) = (recorded(">"), 0, 0);
    for seed in chosen.map_or(0..3_000, |it| it..it + 1) {
        eprintln!("HIND_AMQP_SEED={seed}");
        let random = &mut Random::new(seed);
        let (mut driver, mut frames) = (Driver::new(), original.clone());
        mutate(&mut frames, random);
        let commands = feed(&mut driver, &frames);
        adopted += reports(&commands)
            .iter()
            .filter(|it| matches!(it, SiteCommand::Adopt(..)))
            .count();
        order(&mut driver, link(Direction::From));
        assert_decodes(&driver.output_bytes());

        let direction = [Direction::To, Direction::From][seed as usize % 2];
        let mut frames = [handshake(), answer(direction)].concat();
        frames.extend([
            transferred(&driver::transfer(0), &driver::text("x")),
            frame(0, &driver::detach(0, true)),
        ]);
        mutate(&mut frames, random);
        let (mut machine, (before, after)) = (dialled(), frames.split_at(frames.len().min(6)));
        feed(&mut machine, before);
        order(&mut machine, link(direction));
        feed(&mut machine, after);
        order(&mut machine, SiteOrder::Close(LINK));
        Sent::all(&machine.output_bytes());
        closed += usize::from(!machine.is_open());
    }
    assert!(
        chosen.is_some() || adopted > 500 && (300..2_700).contains(&closed),
        "{adopted} {closed}"
    );
}
