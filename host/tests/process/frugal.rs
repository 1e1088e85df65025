// SPDX-License-Identifier: Apache-2.0
//! The allocator settings for scarce memory. They cannot be undone, so the test has a process of its own.

use std::sync::Arc;

use crate::toy::resident;
use hind_acceptors::system::allocator;

/// Fills and frees page-sized buffers in several threads, and keeps small allocations from in between.
fn churn(kept: &mut Vec<Arc<[u8]>>) {
    const THREADS: usize = 4;
    const ROUNDS: usize = 40;
    let work = || {
        let mut small = Vec::new();
        let mut large = Vec::new();
        for _ in 0..ROUNDS {
            large.push(vec![1_u8; 600 << 10]);
            small.push(Arc::<[u8]>::from([2_u8; 512]));
        }
        drop(large);
        small
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|_| scope.spawn(work)).collect();
        for thread in threads {
            kept.extend(thread.join().expect("does not panic"));
        }
    });
}

#[test]
fn freed_buffers_return_to_the_system_despite_small_allocations_between_them() {
    crate::isolated(|| {
        allocator::minimize_retention();
        let mut kept = Vec::new();
        churn(&mut kept);
        let before = resident();
        for _ in 0..3 {
            churn(&mut kept);
        }
        let grown = resident().saturating_sub(before);
        assert!(grown < 8 << 20, "{grown} bytes more than before");
        assert_eq!(kept.len(), 4 * 4 * 40);
    });
}
