// SPDX-License-Identifier: Apache-2.0
//! Decides when freed memory is returned to the system. The C allocator would keep what a drained backlog or closed
//! connections have used.

use std::sync::Arc;
use std::time::Duration;

use hind_connections::runtime::turn::Turn;
use hind_system::allocator;
use tokio_util::task::TaskTracker;

const PERIOD: Duration = Duration::from_secs(5);
/// Less than this many bytes are not worth holding the allocator's locks for.
const GAIN_MIN: i128 = 8 << 20;
/// The bytes that a connection with TLS frees when it closes, rounded up.
const CONNECTION_BYTES: i128 = 32 << 10;

/// Watches the resident memory that neither the node's data nor the open connections explain.
#[derive(Debug, Default)]
struct Surplus {
    /// Its lowest value since the last trim, in bytes; negative if the node overestimates its data.
    lowest: Option<i128>,
    /// The most open connections since the last trim. The node does not know their buffers, nor those that have not logged in.
    connections_max: usize,
}

impl Surplus {
    /// Whether it has grown by enough. A large broker tolerates more, so that it does not fault the same pages in repeatedly.
    fn has_grown(&mut self, resident: u64, footprint: u64, connections: usize) -> bool {
        let surplus = i128::from(resident) - i128::from(footprint);
        let lowest = *self
            .lowest
            .insert(self.lowest.map_or(surplus, |it| it.min(surplus)));
        self.connections_max = self.connections_max.max(connections);
        let closed = (self.connections_max - connections) as i128;
        surplus - lowest + closed * CONNECTION_BYTES > GAIN_MIN.max(i128::from(footprint / 4))
    }
}

/// Trims the heap whenever that is likely to free much. Ends if the system does not report resident memory.
pub(crate) async fn trim_when_worthwhile(turn: Arc<Turn>, connections: TaskTracker) {
    let mut surplus = Surplus::default();
    while let Some(resident) = resident_bytes() {
        let open = connections.len();
        if surplus.has_grown(resident, turn.footprint(), open) {
            // It fails only when the runtime is shutting down.
            let _ = tokio::task::spawn_blocking(allocator::trim).await;
            // Connections that have closed during the trim count for the next one.
            surplus = Surplus {
                lowest: None,
                connections_max: open,
            };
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
        let trims = mib.map(|(resident, data)| surplus.has_grown(resident << 20, data << 20, 1));
        assert_eq!(trims, [false, false, false, false, true]);
    }

    #[test]
    fn connections_that_were_open_during_a_trim_ask_for_another_when_they_close() {
        let mut surplus = Surplus::default();
        let trims = [2_000, 2_000, 1_900, 10].map(|open| surplus.has_grown(50 << 20, 0, open));
        assert_eq!(trims, [false, false, false, true]);
    }
}
