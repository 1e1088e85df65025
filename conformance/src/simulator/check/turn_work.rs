// SPDX-License-Identifier: Apache-2.0
//! Checks that the work of a turn is bounded by its budget, whatever the clients ask for.

use hind_engine::work::BUDGET;

/// How many budgets one turn may use: the commands and each background job have their own.
const BUDGETS: u64 = 8;
/// The most work of steps that cannot be split, such as closing one MQTT connection or routing one message. The first message of a
/// group can be assigned on a dozen queues, and each assignment is sent to four other nodes.
const INDIVISIBLE: u64 = 768;

/// The work budget of a simulated process. Every third has one so small that ordinary commands take several turns.
pub fn budget(seed: u128) -> u64 {
    match seed % 6 {
        0 => 8,
        1 => 48,
        _ => BUDGET,
    }
}

/// Checks the work of one turn of a serving node.
///
/// # Panics
/// If it exceeds the bound.
pub fn check(work: u64, budget: u64) {
    assert!(
        work <= BUDGETS * budget + INDIVISIBLE,
        "a turn did {work} units of work with a budget of {budget}"
    );
}
