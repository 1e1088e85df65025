// SPDX-License-Identifier: Apache-2.0
//! Integration tests of the engine, in one binary.

mod address;
mod basics;
mod clients;
mod cluster;
mod compat;
mod delivery;
mod flow_control;
#[path = "../../../ha/tests/harness/mod.rs"]
mod harness;
mod history;
mod journal;
mod large_message;
mod lifetime;
mod links;
mod load;
mod management;
mod mqtt;
mod paging;
mod queue;
mod routing;
mod tracing;
mod transaction;
mod work_budget;

/// The seeds of a test that prints the one at which it fails: these, or only that of `HIND_SEED`.
fn seeds(count: u64) -> impl Iterator<Item = Dice> {
    let only = std::env::var("HIND_SEED").map(|it| it.parse().expect("HIND_SEED is a number"));
    let seeds = only.map_or(1..=count, |seed| seed..=seed);
    seeds.map(|seed| Dice(seed, hind_model::random::Random::new(seed)))
}

/// A seed and its random numbers.
struct Dice(u64, hind_model::random::Random);

impl Dice {
    fn below(&mut self, end: usize) -> usize {
        (self.1.number() % end as u64) as usize
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }
}

impl Drop for Dice {
    fn drop(&mut self) {
        let thread = std::thread::current();
        if std::thread::panicking() {
            let test = thread.name().unwrap_or_default();
            eprintln!(
                "Replay: HIND_SEED={} cargo test -p hind-engine --test engine {test}",
                self.0
            );
        }
    }
}
