// SPDX-License-Identifier: Apache-2.0
//! Decides when freed memory is returned to the system. The C allocator would keep what a drained backlog has used.

use std::sync::Arc;
use std::time::Duration;

use hind_connections::runtime::turn::Turn;
use hind_system::allocator;

const PERIOD: Duration = Duration::from_secs(5);
/// Less than this many bytes are not worth holding the allocator's locks for.
const GAIN_MIN: i128 = 8 << 20;

/// Watches the resident memory that the node's data does not explain.
#[derive(Debug, Default)]
struct Surplus {
    /// Its lowest value since the last trim, in bytes; negative if the node overestimates its data.
    lowest: Option<i128>,
}

impl Surplus {
    /// Whether it has grown by enough. A large broker tolerates more, so that it does not fault the same pages in repeatedly.
    fn has_grown(&mut self, resident: u64, footprint: u64) -> bool {
        let surplus = i128::from(resident) - i128::from(footprint);
        let lowest = *self
            .lowest
            .insert(self.lowest.map_or(surplus, |it| it.min(surplus)));
        surplus - lowest > GAIN_MIN.max(i128::from(footprint / 4))
    }
}

/// Trims the heap whenever that is likely to free much. Ends if the system does not report resident memory.
pub(crate) async fn trim_when_worthwhile(turn: Arc<Turn>) {
    let mut surplus = Surplus::default();
    while let Some(resident) = resident_bytes() {
        if surplus.has_grown(resident, turn.footprint()) {
            // It fails only when the runtime is shutting down.
            let _ = tokio::task::spawn_blocking(allocator::trim).await;
            surplus = Surplus::default();
        } else {
            tokio::time::sleep(PERIOD).await;
        }
    }
}

fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|it| it.strip_prefix("RssAnon:"))?;
    let kib: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kib << 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_growing_backlog_asks_for_no_trim_and_a_drained_one_does() {
        let mut surplus = Surplus::default();
        let mib = [(2, 0), (220, 200), (380, 400), (380, 350), (380, 0)];
        let trims = mib.map(|(resident, data)| surplus.has_grown(resident << 20, data << 20));
        assert_eq!(trims, [false, false, false, false, true]);
    }
}
