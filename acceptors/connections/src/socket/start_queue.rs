// SPDX-License-Identifier: Apache-2.0
//! Lets an acceptor's new connections begin a few at a time, in the order of their arrival.
//!
//! The runtime runs ready tasks in turn. So if a fleet of clients connects at once, an established connection would wait behind thousands of
//! logins or TLS handshakes, and so would the second step of each handshake. Here those thousands wait without being ready.

use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::Duration;

use tokio::io::ReadBuf;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// How many connections begin between two polls of the other sockets.
const AT_ONCE: usize = 16;
/// The same with TLS. A handshake with an RSA key takes about a millisecond.
const AT_ONCE_WITH_TLS: usize = 2;
const LONG: Duration = Duration::from_millis(50);

/// The new connections of one acceptor that have sent their first bytes.
#[derive(Debug)]
pub(crate) struct StartQueue {
    places: Semaphore,
    is_long: AtomicBool,
}

impl StartQueue {
    pub fn new(has_tls: bool) -> Self {
        Self {
            places: Semaphore::new(if has_tls { AT_ONCE_WITH_TLS } else { AT_ONCE }),
            is_long: AtomicBool::new(false),
        }
    }

    /// Whether the last connection had to wait for long. A worker that serves this queue seems idle, because it yields.
    pub fn is_long(&self) -> bool {
        self.is_long.load(Ordering::Relaxed)
    }

    /// Waits until the connection may begin. Returns the time of that wait, which must not count against the client.
    pub async fn wait(&self) -> Duration {
        let began = Instant::now();
        // The semaphore is never closed.
        let _place = self.places.acquire().await;
        // Tokio serves the ready sockets before it resumes a task that has yielded.
        tokio::task::yield_now().await;
        let waited = began.elapsed();
        self.is_long.store(waited > LONG, Ordering::Relaxed);
        waited
    }
}

/// Whether the client is known to have closed its socket, and has left nothing to read.
pub(super) async fn has_left(tcp: &TcpStream) -> bool {
    let peeked = poll_fn(|cx| Poll::Ready(tcp.poll_peek(cx, &mut ReadBuf::new(&mut [0])))).await;
    matches!(peeked, Poll::Ready(Ok(0) | Err(_)))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_ready_task_runs_before_a_thousand_new_connections_which_keep_their_order() {
        let (queue, order) = (
            Arc::new(StartQueue::new(false)),
            Arc::new(Mutex::new(Vec::new())),
        );
        let tasks = Vec::from_iter((0..=1_000).map(|number| {
            let (queue, order) = (Arc::clone(&queue), Arc::clone(&order));
            tokio::spawn(async move {
                if number < 1_000 {
                    queue.wait().await;
                }
                order.lock().push(number);
            })
        }));
        for task in tasks {
            task.await.expect("no panic");
        }
        let mut order = order.lock().clone();
        let established = order.iter().position(|it| *it == 1_000).expect("it ran");
        assert!(established < 100, "it ran as number {established}");
        order.remove(established);
        let is_near = |(place, number): (usize, &usize)| place.abs_diff(*number) <= 2 * AT_ONCE;
        assert!(order.iter().enumerate().all(is_near), "{order:?}");
    }

    #[tokio::test]
    async fn a_silent_client_has_not_left_and_one_that_has_closed_its_socket_has() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let client = TcpStream::connect(listener.local_addr().expect("bound")).await;
        let (accepted, _) = listener.accept().await.expect("a client");
        assert!(!has_left(&accepted).await);
        drop(client);
        accepted.readable().await.expect("the end");
        assert!(has_left(&accepted).await);
    }
}
