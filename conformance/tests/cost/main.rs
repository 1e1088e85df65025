// SPDX-License-Identifier: Apache-2.0
//! The cost of a client's input follows its size, in each decoder and in each conversion to another protocol.
//!
//! Each form is a costly way to spend bytes: many tiny parts, deep nesting, or tiny frames. The test sends it in two sizes and in
//! reads of seeded lengths, delivers its message to a consumer of every protocol, and counts the allocations. Work that allocates
//! nothing is not counted, but with up to three million parts a quadratic loop does not end within the tests' time limit.
//!
//! `cargo test -p hind-conformance --test cost -- --nocapture` prints the factors.

mod amqp;
mod core;
mod host;
mod mqtt;
mod openwire;
mod stomp;

use std::sync::Arc;

use allocation_counter::{AllocationInfo, measure};
use hind_test_driver::fuzz::{Random, for_each_seed};
use host::Host;

/// The memory of one step is at most this factor times the bytes received, plus [`FIXED`]. A buffer that grows counts with its
/// old and its new size. See docs/reference/limits.md.
const FACTOR: u64 = 20;
/// For the buffers of one read, and of the windows of a large body.
const FIXED: u64 = 4 << 20;
/// Ten times the input may allocate this many times as much. Buffers that double make it more than ten.
const GROWTH: u64 = 20;
/// A subscription counts as so many bytes received. It lasts, and has a limit of its own.
const SUBSCRIPTION: u64 = 100;
const SIZES: [usize; 2] = [300_000, 3_000_000];

struct Protocol {
    name: &'static str,
    /// A client that may send to `q`.
    producer: fn() -> Host,
    /// A client with a consumer of `q` that has credit.
    consumer: fn() -> Host,
    forms: &'static [Form],
}

/// A name, what the broker does with the form at its larger size, and its bytes for about this size.
struct Form(&'static str, Outcome, fn(usize, &mut Random) -> Vec<u8>);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Outcome {
    /// The engine gets a message.
    Message,
    /// The client gets an answer or none, and stays connected.
    Stays,
    /// The connection is closed.
    Closed,
}

const PROTOCOLS: [&Protocol; 5] = [
    &amqp::PROTOCOL,
    &core::PROTOCOL,
    &mqtt::PROTOCOL,
    &openwire::PROTOCOL,
    &stomp::PROTOCOL,
];

/// Parts with the numbers from 0 on, until they have `size` bytes, and their count.
fn parts(size: usize, mut write: impl FnMut(usize, &mut Vec<u8>)) -> (Vec<u8>, u32) {
    let (mut bytes, mut count) = (Vec::new(), 0);
    while bytes.len() < size {
        write(count as usize, &mut bytes);
        count += 1;
    }
    (bytes, count)
}

/// A short name that no other number has.
fn name(number: usize) -> Vec<u8> {
    let digits = std::iter::successors(Some(number), |it| (*it >= 26).then_some(it / 26));
    digits.map(|it| b'a' + (it % 26) as u8).collect()
}

/// The allocations of one step.
struct Cost {
    step: &'static str,
    received: u64,
    allocations: AllocationInfo,
}

/// Sends a form, and delivers its message to each protocol.
fn costs(protocol: &Protocol, form: &Form, size: usize, seed: u64) -> (Outcome, Vec<Cost>) {
    let mut random = Random::new(seed);
    let bytes = form.2(size, &mut random);
    let mut producer = (protocol.producer)();
    assert!(!producer.is_closed() && producer.commands > 0);
    producer.file.reserve(16 * bytes.len());
    let allocations = measure(|| {
        let mut rest = &bytes[..];
        while !rest.is_empty() && !producer.is_closed() {
            let longest = random.one(&[3, 1_500, 1 << 16]);
            let read = (1 + random.below(longest)).min(rest.len());
            producer.receive(rest.split_off(..read).expect("so many are left"));
        }
    });
    let received = bytes.len() as u64 + SUBSCRIPTION * producer.consumers;
    let mut costs = vec![Cost {
        step: "reading",
        received,
        allocations,
    }];
    let Some(message) = producer.message.take() else {
        let outcome = if producer.is_closed() {
            Outcome::Closed
        } else {
            Outcome::Stays
        };
        return (outcome, costs);
    };
    for other in PROTOCOLS {
        let mut consumer = (other.consumer)();
        consumer.file.clone_from(&producer.file);
        let before = (consumer.written, consumer.commands);
        let allocations = measure(|| consumer.deliver(Arc::clone(&message)));
        let has_reacted = (consumer.written, consumer.commands) != before;
        assert!(has_reacted, "{}: {} has ignored it", form.0, other.name);
        costs.push(Cost {
            step: other.name,
            received,
            allocations,
        });
    }
    (Outcome::Message, costs)
}

#[allow(clippy::print_stdout)] // the figures of the manual
fn check(protocol: &Protocol) {
    for_each_seed("COST_SEED", std::env::var, 1, |seed| {
        let mut findings = Vec::new();
        for form in protocol.forms {
            let [(_, small), (outcome, large)] = SIZES.map(|it| costs(protocol, form, it, seed));
            if outcome != form.1 {
                findings.push(format!("{}: {outcome:?}, and not {:?}", form.0, form.1));
            }
            for cost in small.iter().chain(&large) {
                let peak = cost.allocations.bytes_max;
                if peak > FACTOR * cost.received + FIXED {
                    let (step, received) = (cost.step, cost.received);
                    findings.push(format!("{}, {step}: {peak} bytes for {received}", form.0));
                }
            }
            for (small, large) in small.iter().zip(&large) {
                let [few, many] = [small, large].map(|it| &it.allocations);
                if many.bytes_total > GROWTH * few.bytes_total + FIXED
                    || many.count_total > GROWTH * few.count_total + 1_000
                {
                    findings.push(format!(
                        "{}, {}: {few:?}, then {many:?}",
                        form.0, large.step
                    ));
                }
            }
            let factors = large.iter().map(|it| {
                let factor = it.allocations.bytes_max as f64 / it.received as f64;
                format!("{} {factor:.1}", it.step)
            });
            let factors = Vec::from_iter(factors).join(", ");
            println!("{}, {}: {factors}", protocol.name, form.0);
        }
        assert!(findings.is_empty(), "{findings:#?}");
    });
}

#[test]
fn the_cost_of_amqp_follows_its_size() {
    check(&amqp::PROTOCOL);
}

#[test]
fn the_cost_of_core_follows_its_size() {
    check(&core::PROTOCOL);
}

#[test]
fn the_cost_of_mqtt_follows_its_size() {
    check(&mqtt::PROTOCOL);
}

#[test]
fn the_cost_of_openwire_follows_its_size() {
    check(&openwire::PROTOCOL);
}

#[test]
fn the_cost_of_stomp_follows_its_size() {
    check(&stomp::PROTOCOL);
}
