// SPDX-License-Identifier: Apache-2.0
//! Checks that the work of a turn is bounded by its budget, whatever the clients ask for.

use hind_engine::work::BUDGET;

/// How many budgets one turn may use: the commands and each background job have their own.
const BUDGETS: u64 = 8;
/// The most work of steps that cannot be split, such as routing one message or closing one MQTT connection.
const INDIVISIBLE: u64 = 512;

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
