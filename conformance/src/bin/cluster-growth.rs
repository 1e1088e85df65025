// SPDX-License-Identifier: Apache-2.0
//! Prints how the traffic and the memory of a simulated cluster grow with its nodes. It is a program of its own because it
//! counts allocations, which would slow down every seed.

use hind_conformance::simulator::growth::{self, QUEUES};
use hind_engine::work::BUDGET;

#[allow(clippy::print_stdout)] // what this program is for
fn main() {
    println!(
        "| Nodes | Connections | Join | Idle, per minute | New queue | New consumer | Message | Memory without bindings | Memory for remote bindings | Per binding |"
    );
    println!("|{}", "--:|".repeat(10));
    for nodes in [2, 4, 8, 16, 32] {
        let traffic = growth::traffic(nodes);
        let empty = growth::memory(nodes, 0, freed);
        let bindings = growth::memory(nodes, QUEUES, freed) - empty;
        let sizes = [
            traffic.join,
            traffic.idle_minute,
            traffic.queue,
            traffic.consumer,
            traffic.message,
            empty,
            bindings,
            bindings / ((nodes - 1) * QUEUES) as u64,
        ];
        let sizes = sizes.map(size).join(" | ");
        println!("| {nodes} | {} | {sizes} |", traffic.connections);
    }
    let join = growth::join(6, 10_000);
    println!(
        "\nA sixth node joins five with 10,000 queues: {}; the largest turn has {} units of work, with a budget of {BUDGET}.",
        size(join.bytes),
        join.largest_turn
    );
    println!(
        "On one thread for all nodes, in this build: {:.1?}, of which the longest event took {:.1?}.",
        join.elapsed, join.longest_event
    );
}

/// The bytes that `action` frees.
fn freed(action: Box<dyn FnOnce()>) -> u64 {
    allocation_counter::measure(action)
        .bytes_current
        .unsigned_abs()
}

fn size(bytes: u64) -> String {
    match bytes {
        0..10_000 => format!("{bytes} B"),
        10_000..1_000_000 => format!("{:.0} kB", bytes as f64 / 1e3),
        _ => format!("{:.1} MB", bytes as f64 / 1e6),
    }
}
