// SPDX-License-Identifier: Apache-2.0
//! Transactions, which are declared and discharged on a control link and used on other links.

use bytes::BytesMut;
use hind_amqp::codec::{
    Attach, Composite, Coordinator, Declare, DeliveryState, Discharge, Disposition, Encoder, End,
    Flow, Modified, Open, Outcome, Role, Source, Symbols, TargetOrCoordinator, Transfer, Value,
};
use hind_model::command::{Command, ConsumerCommand, Outcome as EngineOutcome, TransactionCommand};
use hind_model::event::Refusal;
use hind_model::id::TransactionId;

use crate::driver::{
    Driver, begin, detach, flow, frame, link, map, message, open, receives_from, sends_to, settles,
    source, text, ticket, transfer, transferred,
};

pub const DECLARE: Declare<'_> = Declare { global_id: None };
/// The ids of the first two transactions.
pub const ONE: &[u8] = &1_u64.to_be_bytes();
const TWO: &[u8] = &2_u64.to_be_bytes();

/// A control link with handle 9, whose source supports these outcomes.
pub fn coordinates(outcomes: &[&'static str]) -> Attach<'static> {
    let coordinator = Coordinator {
        capabilities: Symbols::default(),
    };
    let source = Source {
        outcomes: Symbols(outcomes.to_vec()),
        ..source()
    };
    Attach {
        source: Some(Box::new(source)),
        target: Some(TargetOrCoordinator::Coordinator(coordinator)),
        initial_delivery_count: Some(0),
        ..link(Role::Sender, 9)
    }
}

/// A message whose value is a request.
pub fn value<'p>(request: &impl Composite<'p>) -> Vec<u8> {
    let mut value = BytesMut::from(&[0, 0x53, 0x77][..]);
    request.write(&mut Encoder::new(&mut value));
    value.to_vec()
}

/// A message to the coordinator.
pub fn asks(id: u32, message: &[u8]) -> Vec<u8> {
    let handle = 9;
    let transfer = Transfer {
        handle,
        ..transfer(id)
    };
    transferred(&transfer, message)
}

fn discharge(id: u32, txn_id: &[u8], fail: bool) -> Vec<u8> {
    asks(id, &value(&Discharge { txn_id, fail }))
}

/// A client that sends to `orders` on the link of handle 0, has received three messages from there on that of handle 1, and
/// has declared a transaction with its delivery 0.
fn client() -> Driver {
    let mut driver = Driver::sending();
    driver.attach(&receives_from("orders", 1));
    let (handle, link_credit) = (Some(1), Some(10));
    driver.sends_frame(&Flow {
        handle,
        link_credit,
        ..flow()
    });
    for _ in 0..3 {
        driver.deliver(1, message("x"));
    }
    driver.sends_frame(&coordinates(&[]));
    driver.writes(&asks(0, &value(&DECLARE)));
    driver.completes_all();
    driver.frames();
    driver
}

/// A message in a transaction, on the link of handle 0.
pub fn posts(id: u32, txn_id: &[u8]) -> Transfer<'_> {
    let outcome = None;
    Transfer {
        state: Some(DeliveryState::Transactional { txn_id, outcome }),
        ..transfer(id)
    }
}

/// A disposition that retires a delivery in a transaction.
fn retires<'a>(delivery: u32, txn_id: &'a [u8], outcome: Outcome<'a>) -> Disposition<'a> {
    let outcome = Some(outcome);
    Disposition {
        state: Some(DeliveryState::Transactional { txn_id, outcome }),
        ..settles(delivery, delivery, Outcome::Accepted)
    }
}

/// A disposition that accepts a delivery in a transaction without settling it.
fn retires_unsettled(delivery: u32, txn_id: &[u8]) -> Disposition<'_> {
    Disposition {
        settled: false,
        ..retires(delivery, txn_id, Outcome::Accepted)
    }
}

/// A flow frame that grants credit in a transaction, with this session window.
fn acquires(handle: u32, txn_id: &[u8], incoming_window: u32) -> Vec<u8> {
    let pair = [b"\xa3\x06txn-id\xa0\x08", txn_id].concat();
    let flow = Flow {
        handle: Some(handle),
        properties: Some(map(1, &pair)),
        link_credit: Some(10),
        incoming_window,
        ..flow()
    };
    frame(0, &flow)
}

/// A [`client`] that has acquired its deliveries 3 and 4 in its transaction, and has accepted the first of them.
fn acquirer() -> Driver {
    let mut driver = client();
    driver.writes(&acquires(1, ONE, 1000));
    for _ in 0..2 {
        driver.deliver(1, message("x"));
        driver.expects(["transfer !settled state=transactional(0000000000000001) body=x"]);
    }
    driver.sends_frame(&retires_unsettled(3, ONE));
    assert_eq!(
        retired(&driver.completes_all()),
        [(Some(1), EngineOutcome::Accepted)]
    );
    driver
}

/// The commits and rollbacks among these commands.
fn ends(commands: &[Command]) -> Vec<(u64, &'static str)> {
    let all = commands.iter();
    all.filter_map(|command| match command {
        Command::Transaction(TransactionId(id), TransactionCommand::Commit(_)) => {
            Some((*id, "committed"))
        }
        Command::Transaction(TransactionId(id), TransactionCommand::Rollback(_)) => {
            Some((*id, "rolled back"))
        }
        _ => None,
    })
    .collect()
}

/// The outcomes among these commands, each with its transaction.
fn retired(commands: &[Command]) -> Vec<(Option<u64>, EngineOutcome)> {
    let all = commands.iter();
    all.filter_map(|command| match command {
        Command::Consumer(_, ConsumerCommand::Settle(settle)) => {
            let transaction = settle.transaction.map(|TransactionId(id)| id);
            Some((transaction, settle.outcome))
        }
        _ => None,
    })
    .collect()
}

#[test]
fn amqp_4_2_declare_is_answered_with_declared() {
    let mut driver = Driver::begun();
    driver.sends_frame(&coordinates(&[]));
    driver.expects([
        "attach role=receiver \
            target.capabilities=[amqp:local-transactions,amqp:multi-txns-per-ssn,amqp:multi-ssns-per-txn]",
        "flow handle=0 delivery-count=0 link-credit=100",
    ]);
    driver.writes(&asks(0, &value(&DECLARE)));
    assert!(matches!(
        driver.asked_one(),
        Command::Transaction(TransactionId(1), TransactionCommand::BeginUntimed(_))
    ));
    driver.expects(["disposition first=0 settled state=declared(0000000000000001)"]);
    let header = [0, 0x53, 0x70, 0xc0, 2, 1, 0x41];
    driver.writes(&asks(1, &[&header[..], &value(&DECLARE)].concat()));
    driver.expects(["disposition first=1 settled state=declared(0000000000000002)"]);
}

#[test]
fn the_credit_of_a_control_link_is_renewed() {
    let mut driver = client();
    for id in 1..500 {
        let transaction = u64::from(id).to_be_bytes();
        driver.writes(&discharge(2 * id - 1, &transaction, false));
        driver.writes(&asks(2 * id, &value(&DECLARE)));
        driver.completes_all();
    }
    let output = driver.frames();
    let granted = output.iter().filter(|output| output.is("flow handle=2"));
    assert!(granted.count() >= 9, "credit for requests ends");
}

#[test]
fn amqp_4_2_a_settled_declare_or_discharge_detaches() {
    for request in [
        value(&DECLARE),
        value(&Discharge {
            txn_id: ONE,
            fail: false,
        }),
    ] {
        let mut driver = client();
        let (handle, settled) = (9, true);
        driver.sends(
            &Transfer {
                handle,
                settled,
                ..transfer(1)
            },
            &request,
        );
        driver.expects(["detach handle=2 closed error=amqp:illegal-state"]);
    }
}

#[test]
fn amqp_4_2_an_unsupported_request_to_a_coordinator_is_rejected() {
    let global_id = Some(Value::Binary(b"another's"));
    let mut in_transaction = posts(1, ONE);
    in_transaction.handle = 9;
    for (request, condition) in [
        (asks(1, &value(&Declare { global_id })), "not-implemented"),
        (asks(1, &text("declare")), "not-allowed"),
        (
            transferred(&in_transaction, &value(&DECLARE)),
            "not-allowed",
        ),
    ] {
        let mut driver = client();
        driver.writes(&request);
        let rejected = format!("disposition first=1 settled state=rejected(amqp:{condition})");
        driver.expects([&*rejected]);

        let mut driver = Driver::sending();
        driver.attach(&coordinates(&["amqp:accepted:list"]));
        driver.writes(&request);
        let detached = format!("detach closed error=amqp:{condition}");
        driver.expects([&*detached]);
    }
}

#[test]
fn amqp_4_4_1_a_posted_message_appears_with_the_commit() {
    let mut driver = client();
    driver.sends(&posts(1, ONE), &text("x"));
    let send = driver.submitted_send();
    assert_eq!(send.transaction, Some(TransactionId(1)));
    driver.done(send.ticket);
    driver.expects(["disposition first=1 settled state=transactional(0000000000000001,accepted)"]);
    driver.writes(&discharge(2, ONE, false));
    driver.expects([]);
    assert_eq!(ends(&driver.completes_all()), [(1, "committed")]);
    driver.expects(["disposition first=2 settled state=accepted"]);
}

#[test]
fn amqp_4_3_a_discharge_that_fails_undoes_everything() {
    let mut driver = client();
    driver.sends(&posts(1, ONE), &text("x"));
    driver.sends_frame(&retires(0, ONE, Outcome::Accepted));
    driver.completes_all();
    driver.frames();
    driver.writes(&discharge(2, ONE, true));
    assert_eq!(ends(&driver.completes_all()), [(1, "rolled back")]);
    driver.expects(["disposition first=2 settled state=accepted"]);
}

#[test]
fn amqp_4_5_8_an_unknown_transaction_is_an_error() {
    let unknown = "amqp:transaction:unknown-id";
    let rejected = |id| format!("disposition first={id} settled state=rejected({unknown})");
    let detached = |handle| format!("detach handle={handle} closed error={unknown}");
    let mut driver = client();
    driver.writes(&discharge(1, ONE, false));
    driver.completes_all();
    driver.frames();
    for (id, name) in [(2, ONE), (3, TWO), (4, b"no name")] {
        driver.writes(&discharge(id, name, false));
        driver.expects([&*rejected(id)]);
    }
    driver.sends(&posts(5, ONE), &text("x"));
    driver.expects([&*rejected(5)]);
    let settled = true;
    driver.sends(
        &Transfer {
            settled,
            ..posts(6, ONE)
        },
        &text("x"),
    );
    driver.expects([&*detached(0)]);
    driver.sends_frame(&retires(0, ONE, Outcome::Accepted));
    driver.expects([&*detached(1)]);
    assert!(retired(&driver.asked()).is_empty());

    let mut driver = Driver::sending();
    driver.attach(&coordinates(&["amqp:accepted:list"]));
    driver.writes(&discharge(0, ONE, false));
    driver.expects([&*detached(1)]);
}

#[test]
fn amqp_4_4_4_a_commit_that_lacks_a_message_is_refused() {
    let full = || Refusal::AddressFull("orders".into());
    let mut driver = client();
    let settled = true;
    driver.sends(
        &Transfer {
            settled,
            ..posts(1, ONE)
        },
        &text("x"),
    );
    assert_eq!(driver.submitted_send().ticket, None);
    driver.refuse(None, full());
    driver.expects([]);
    driver.writes(&discharge(2, ONE, false));
    let commit = driver.asked_one();
    driver.refuse(ticket(&commit), full());
    driver.expects(["disposition first=2 settled state=rejected(amqp:transaction:rollback)"]);
}

/// A controller with these outcomes commits a transaction that holds a duplicate id.
fn commits_a_duplicate(open: &Open<'_>, outcomes: &[&'static str]) -> Driver {
    let mut driver = Driver::new().open(open).begin(&begin());
    driver.attach(&coordinates(outcomes));
    driver.writes(&asks(0, &value(&DECLARE)));
    driver.writes(&asks(1, &value(&DECLARE)));
    driver.writes(&discharge(2, TWO, false));
    driver.completes_all();
    assert!(driver.frames()[2].is("disposition first=2 state=accepted"));
    driver.writes(&discharge(3, ONE, false));
    let commit = driver.asked_one();
    driver.refuse(ticket(&commit), Refusal::DuplicateId("orders".into()));
    driver
}

#[test]
fn amqp_4_3_a_failed_commit_detaches_a_controller_without_rejected() {
    commits_a_duplicate(&open(), &["amqp:accepted:list"])
        .expects(["detach handle=0 closed error=amqp:transaction:rollback"]);
    commits_a_duplicate(&open(), &["amqp:accepted:list", "amqp:rejected:list"])
        .expects(["disposition first=3 settled state=rejected(amqp:transaction:rollback)"]);
}

#[test]
fn qpid_jms_gets_the_condition_that_it_reports_as_a_rollback() {
    let properties = Some(map(1, b"\xa3\x07product\xa1\x07QpidJMS"));
    commits_a_duplicate(
        &Open {
            properties,
            ..open()
        },
        &[],
    )
    .expects(["disposition first=3 settled state=rejected(failed)"]);
}

#[test]
fn amqp_4_4_4_a_message_that_cannot_be_read_fails_its_transaction() {
    let mut driver = client();
    driver.sends(&posts(1, ONE), b"no section");
    driver.expects(["disposition first=1 settled state=rejected(amqp:decode-error)"]);
    let fail = TransactionCommand::Fail(Refusal::Incomplete);
    let asked = driver.asked();
    assert_eq!(asked[0], Command::Transaction(TransactionId(1), fail));
}

#[test]
fn amqp_4_4_2_a_retired_message_is_removed_with_the_commit() {
    let mut driver = client();
    let modified = Outcome::Modified(Modified {
        delivery_failed: true,
        undeliverable_here: false,
        message_annotations: None,
    });
    driver.sends_frame(&retires(0, ONE, Outcome::Accepted));
    driver.sends_frame(&retires(1, ONE, Outcome::Released));
    driver.sends_frame(&retires(2, ONE, modified));
    let engine_outcomes = [
        EngineOutcome::Accepted,
        EngineOutcome::Released,
        EngineOutcome::Failed,
    ];
    assert_eq!(
        retired(&driver.completes_all()),
        engine_outcomes.map(|engine_outcome| (Some(1), engine_outcome))
    );
    driver.expects([]);
}

#[test]
fn amqp_4_4_2_after_a_rollback_an_unsettled_delivery_is_still_the_clients() {
    let mut driver = client();
    driver.sends_frame(&retires_unsettled(0, ONE));
    driver.sends_frame(&retires(1, ONE, Outcome::Accepted));
    driver.sends_frame(&retires_unsettled(2, ONE));
    driver.completes_all();
    driver.writes(&discharge(1, ONE, true));
    let asked = driver.completes_all();
    let Command::Transaction(_, TransactionCommand::Withdraw(back)) = &asked[0] else {
        panic!("expected them to be taken out first: {asked:?}");
    };
    assert!(back.iter().map(|(_, delivery, _)| delivery.0).eq([1, 3]));
    assert_eq!(ends(&asked), [(1, "rolled back")]);
    driver.expects(["disposition role=receiver first=1 state=accepted"]);
    driver.sends_frame(&settles(0, 1, Outcome::Accepted));
    driver.sends_frame(&settles(2, 2, Outcome::Released));
    assert_eq!(
        driver.submitted_settles(),
        [(1, EngineOutcome::Accepted), (3, EngineOutcome::Failed)]
    );
}

#[test]
fn amqp_4_4_4_a_delivery_retired_unsettled_is_settled_when_the_commit_is_durable() {
    let mut driver = client();
    driver.sends_frame(&retires_unsettled(0, ONE));
    driver.writes(&discharge(1, ONE, false));
    driver.expects([]);
    assert_eq!(
        retired(&driver.completes_all()),
        [(Some(1), EngineOutcome::Accepted)]
    );
    driver.expects([
        "disposition role=sender first=0 settled state=accepted",
        "disposition role=receiver first=1 state=accepted",
    ]);
}

#[test]
fn amqp_4_1_without_its_control_link_a_transaction_is_rolled_back() {
    for goodbye in [
        frame(0, &detach(9, true)),
        frame(0, &detach(9, false)),
        frame(0, &End { error: None }),
        frame(0, &hind_amqp::codec::Close { error: None }),
        // An error of the session, and one of the link.
        frame(0, &detach(8, true)),
        asks(1, &[]),
    ] {
        let mut driver = client();
        driver.writes(&goodbye);
        let undone = ends(&driver.completes_all());
        let is_error_of_the_link = driver
            .frames()
            .iter()
            .any(|output| output.is("disposition"));
        assert!(
            undone == [(1, "rolled back")] || is_error_of_the_link,
            "{undone:?}"
        );
    }
    let mut driver = client();
    driver.sends_frame(&detach(9, true));
    driver.completes_all();
    driver.expects(["detach closed !error"]);
    driver.sends(&posts(1, ONE), &text("x"));
    driver.expects(["disposition state=rejected(amqp:transaction:unknown-id)"]);
}

#[test]
fn amqp_4_4_1_a_discharge_amid_a_message_detaches() {
    let mut driver = client();
    let more = true;
    let first = Transfer {
        more,
        ..posts(1, ONE)
    };
    driver.sends(&first, &text("x"));
    driver.writes(&discharge(2, ONE, false));
    driver.expects(["detach handle=2 closed error=amqp:transaction:rollback"]);
    assert_eq!(ends(&driver.completes_all()), [(1, "rolled back")]);
    // An incomplete message does not matter to a rollback.
    let mut driver = client();
    driver.sends(&first, &text("x"));
    driver.writes(&discharge(2, ONE, true));
    driver.completes_all();
    driver.expects(["disposition first=2 state=accepted"]);
}

#[test]
fn amqp_4_4_2_a_delivery_is_in_one_transaction() {
    let mut driver = client();
    driver.writes(&asks(1, &value(&DECLARE)));
    driver.sends_frame(&retires(0, ONE, Outcome::Accepted));
    driver.sends_frame(&retires(0, TWO, Outcome::Released));
    assert_eq!(
        retired(&driver.completes_all()),
        [(Some(1), EngineOutcome::Accepted)]
    );
}

#[test]
fn amqp_4_4_3_an_acquired_message_is_the_clients_after_the_commit() {
    let mut driver = acquirer();
    driver.writes(&discharge(1, ONE, false));
    assert_eq!(retired(&driver.completes_all()), []);
    driver.expects([
        "disposition role=sender first=3 settled state=accepted",
        "disposition role=receiver first=1 state=accepted",
    ]);
    driver.sends_frame(&settles(4, 4, Outcome::Accepted));
    assert_eq!(
        retired(&driver.completes_all()),
        [(None, EngineOutcome::Accepted)]
    );
    // The credit stays, the transaction does not.
    driver.deliver(1, message("x"));
    driver.expects(["transfer !state"]);
}

#[test]
fn amqp_4_4_3_an_acquired_message_returns_however_the_transaction_fails() {
    let failures: [fn(&mut Driver); 3] = [
        |driver| driver.writes(&discharge(1, ONE, true)),
        |driver| driver.sends_frame(&detach(9, true)),
        |driver| {
            driver.writes(&discharge(1, ONE, false));
            let commit = driver.asked_one();
            driver.refuse(ticket(&commit), Refusal::Incomplete);
        },
    ];
    for fail in failures {
        let mut driver = acquirer();
        fail(&mut driver);
        // The other delivery is returned by the rollback.
        assert_eq!(
            retired(&driver.completes_all()),
            [(None, EngineOutcome::Failed)]
        );
        let output = driver.frames();
        let settled = output
            .iter()
            .filter(|it| it.is("disposition role=sender settled state=modified"));
        assert!(settled.map(|it| it.get("first")).eq([Some("3"), Some("4")]));
        driver.sends_frame(&settles(3, 4, Outcome::Accepted));
        assert_eq!(driver.asked(), []);
    }
}

#[test]
fn amqp_4_4_3_a_rollback_aborts_a_delivery_that_is_not_fully_sent() {
    let mut driver = client();
    driver.writes(&acquires(1, ONE, 3));
    driver.deliver(1, message("x"));
    driver.writes(&discharge(1, ONE, true));
    assert_eq!(
        retired(&driver.completes_all()),
        [(None, EngineOutcome::Failed)]
    );
    driver.expects(["disposition role=receiver first=1"]);
    driver.sends_frame(&flow());
    driver.deliver(1, message("y"));
    driver.expects([
        "transfer delivery-id=3 aborted !body",
        "transfer delivery-id=4 body=y",
    ]);
}

#[test]
fn amqp_4_4_3_nothing_is_acquired_in_an_unknown_transaction() {
    let mut driver = client();
    driver.writes(&acquires(1, TWO, 1000));
    driver.expects(["detach handle=1 closed error=amqp:transaction:unknown-id"]);
}

#[test]
fn amqp_4_4_4_the_outcome_of_an_acquired_message_is_in_the_same_transaction() {
    let mut driver = acquirer();
    driver.writes(&asks(1, &value(&DECLARE)));
    driver.completes_all();
    driver.sends_frame(&retires(4, TWO, Outcome::Accepted));
    let asked = driver.completes_all();
    assert!(matches!(
        asked[0],
        Command::Transaction(TransactionId(2), TransactionCommand::Fail(_))
    ));
    assert_eq!(retired(&asked), [(Some(1), EngineOutcome::Accepted)]);
}

#[test]
fn amqp_4_4_4_a_message_acquired_settled_leaves_its_queue_with_the_commit() {
    let mut driver = client();
    driver.sends_frame(&Attach {
        snd_settle_mode: Some(1),
        ..receives_from("orders", 3)
    });
    driver.writes(&acquires(3, ONE, 1000));
    let asked = driver.completes_all();
    assert!(matches!(
        asked[1],
        Command::Consumer(_, ConsumerCommand::SettleByDelivery)
    ));
    driver.deliver(3, message("x"));
    driver.expects([
        "attach",
        "transfer settled state=transactional(0000000000000001)",
    ]);
    driver.writes(&discharge(1, ONE, false));
    driver.deliver(3, message("x"));
    assert_eq!(
        retired(&driver.completes_all()),
        [
            (Some(1), EngineOutcome::Accepted),
            (None, EngineOutcome::Accepted)
        ]
    );
}

#[test]
fn amqp_4_5_7_transactions_cross_sessions() {
    let mut driver = client();
    driver.writes(&asks(1, &value(&DECLARE)));
    driver.sends_frame_on(1, &begin());
    driver.sends_frame_on(1, &sends_to("others", 0));
    driver.completes_all();
    driver.sends(&posts(2, ONE), &text("x"));
    driver.sends_frame_on(1, &posts(0, TWO));
    let sends = driver.submitted_sends().into_iter();
    let transactions: Vec<_> = sends.map(|send| send.transaction).collect();
    let expected = [1, 2].map(|id| Some(TransactionId(id)));
    assert_eq!(transactions, expected);
    driver.writes(&discharge(3, TWO, false));
    driver.writes(&discharge(4, ONE, true));
    assert_eq!(
        ends(&driver.completes_all()),
        [(2, "committed"), (1, "rolled back")]
    );
}
