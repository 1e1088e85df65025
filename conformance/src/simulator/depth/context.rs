// SPDX-License-Identifier: Apache-2.0
//! The per-step context of a simulated client: time, model, randomness, counters and trace.

use super::model::Model;
use crate::simulator::counters::Counters;
use crate::simulator::random::Random;
use crate::simulator::trace::Trace;

/// The parts of the simulation that a client of any protocol uses during one step.
#[derive(Debug)]
pub struct Context<'a> {
    /// Virtual time.
    pub now: u64,
    /// The reference model.
    pub model: &'a mut Model,
    /// The run's random generator.
    pub random: &'a mut Random,
    /// The run's coverage counters.
    pub counters: &'a mut Counters,
    /// The broker is stopping or handing over, so it may refuse and disconnect clients.
    pub ending: bool,
    /// The run's trace.
    pub trace: &'a mut Trace,
}
