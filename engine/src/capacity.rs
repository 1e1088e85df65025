// SPDX-License-Identifier: Apache-2.0
//! Frees the capacity that a burst has left in a long-lived queue.

use std::collections::VecDeque;

/// Shrinks a deque that is mostly unused. Up to 4,096 places stay, so that ordinary batches do not allocate again.
pub(crate) fn release_capacity<T>(deque: &mut VecDeque<T>) {
    const KEPT: usize = 4_096;
    if deque.capacity() > KEPT && deque.len() < deque.capacity() / 8 {
        deque.shrink_to(KEPT.max(2 * deque.len()));
    }
}
