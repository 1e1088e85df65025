// SPDX-License-Identifier: Apache-2.0
//! Lock coordinators: the acceptors that are bound to a lock are open only on the broker that holds it.
//!
//! A lock is trusted no longer than its lock manager promises, and is released only after the acceptors have closed.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use hind_connections::runtime::deferred::DeferredQueue;
use hind_engine::management::facts::LockState;
use hind_ha::arbiter::{Answer, Question, Register};
use hind_ha::identity::BrokerId;
use hind_model::time::Instant;
use hind_system::clock::Clock;
use hind_system::entropy;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use super::lock::{LockOptions, Manager, Request};

/// A lock is given up this long before it expires, because acceptors take time to close.
const MARGIN: Duration = Duration::from_millis(300);
/// The pause after a failed renewal.
const AGAIN: Duration = Duration::from_millis(250);

/// The options of one lock coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CoordinatorOptions {
    /// Its name in the configuration.
    pub name: Arc<str>,
    /// The name of the lock.
    pub lock_id: String,
    /// The lock manager.
    pub lock: LockOptions,
    /// How often the lock is tried or renewed.
    pub check_period: Duration,
    /// Whether the coordinator starts as soon as the broker is active.
    pub auto_start: bool,
}

/// The lock coordinators of a broker.
#[derive(Debug, Default)]
pub struct Coordinators(Vec<Coordinator>);

#[derive(Debug)]
struct Coordinator {
    name: Arc<str>,
    auto_start: bool,
    target: watch::Sender<LockRequest>,
}

/// The state that a coordinator's task is asked to reach.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LockRequest {
    /// Do not hold or try the lock.
    Release,
    /// Take the lock and keep it.
    Hold,
    /// Release the lock and end: the broker has closed its acceptors.
    End,
}

impl Coordinators {
    /// Starts a task for each coordinator; none tries its lock yet. Must be called inside a runtime.
    pub fn new(options: Vec<CoordinatorOptions>, deferred: &Arc<impl DeferredQueue>) -> Self {
        let all = options.into_iter().map(|options| {
            let (target, receiver) = watch::channel(LockRequest::Release);
            let (name, auto_start) = (Arc::clone(&options.name), options.auto_start);
            // A broker without randomness does not start at all.
            let me = entropy::node_seed().unwrap_or_default();
            let task = LockTask {
                manager: Manager::new(&options.lock),
                options,
                clock: Clock::start(),
                me: BrokerId(me.to_be_bytes()),
                deferred: deferred.clone(),
                target: receiver,
            };
            tokio::spawn(task.run());
            Coordinator {
                name,
                auto_start,
                target,
            }
        });
        Self(all.collect())
    }

    /// Starts the coordinators with `auto_start`, once the broker is active.
    pub fn begin(&self) {
        for one in self.0.iter().filter(|one| one.auto_start) {
            one.target.send_replace(LockRequest::Hold);
        }
    }

    /// Starts or stops the named coordinator, at an operator's request.
    pub fn want(&self, name: &str, wanted: bool) {
        let target = if wanted {
            LockRequest::Hold
        } else {
            LockRequest::Release
        };
        for one in self.0.iter().filter(|one| &*one.name == name) {
            one.target.send_replace(target);
        }
    }

    /// Releases all locks, after the acceptors have closed.
    pub async fn end(&mut self) {
        for one in self.0.drain(..) {
            one.target.send_replace(LockRequest::End);
            // The task drops its receiver once the release has succeeded or failed.
            let _ = timeout(AGAIN * 4, one.target.closed()).await;
        }
    }
}

/// The task that takes, renews and releases one lock.
struct LockTask {
    manager: Manager,
    options: CoordinatorOptions,
    clock: Clock,
    me: BrokerId,
    deferred: Arc<dyn DeferredQueue>,
    target: watch::Receiver<LockRequest>,
}

impl LockTask {
    async fn run(mut self) {
        while self
            .wait_for_request(|target| target != LockRequest::Release)
            .await
            == LockRequest::Hold
        {
            self.report(LockState::Unlocked).await;
            while *self.target.borrow() == LockRequest::Hold {
                if let Some((register, until)) = self.claim().await {
                    self.report(LockState::Locked).await;
                    let lost = self.hold(&register, until).await;
                    self.report(LockState::Unlocked).await;
                    if !lost {
                        self.release(register).await;
                    }
                }
                let period = self.options.check_period;
                let _ = timeout(
                    period,
                    self.wait_for_request(|target| target != LockRequest::Hold),
                )
                .await;
            }
            self.report(LockState::Stopped).await;
        }
    }

    /// Waits for a request that satisfies `is`, and returns it.
    async fn wait_for_request(&mut self, is: impl Fn(LockRequest) -> bool) -> LockRequest {
        let target = self.target.wait_for(|target| is(*target)).await;
        target.map_or(LockRequest::End, |target| *target)
    }

    async fn ask(&mut self, question: Question) -> Option<Answer> {
        let request = Request {
            name: self.options.lock_id.clone(),
            broker: self.me,
            question,
        };
        self.manager.ask(request).await
    }

    /// The lock, and when to give it up unless it is renewed; `None`: it is taken, or the request failed.
    async fn claim(&mut self) -> Option<(Register, Instant)> {
        let Answer::Stands {
            register: expected,
            leased: None,
        } = self.ask(Question::Read).await?
        else {
            return None;
        };
        let value = Register {
            epoch: expected.as_ref().map_or(0, |before| before.epoch) + 1,
            holder: self.me,
            in_sync: vec![self.me],
        };
        let (clock, began) = (self.clock, self.clock.monotonic());
        let question = Question::Set {
            expected,
            value: value.clone(),
        };
        let Answer::Done { trusted } = self.ask(question).await? else {
            return None;
        };
        // A grant that has expired on its way, as over a suspension of the host, must not open the acceptors.
        let until = began.after(trusted.saturating_sub(MARGIN));
        (clock.monotonic() < until).then_some((value, until))
    }

    /// Holds the lock for as long as it is wanted; returns whether it was lost.
    async fn hold(&mut self, register: &Register, mut until: Instant) -> bool {
        let clock = self.clock;
        loop {
            let pause = self
                .options
                .check_period
                .min(until.since(clock.monotonic()) / 3);
            let renewal = async {
                let changes = self.wait_for_request(|target| target != LockRequest::Hold);
                if timeout(pause, changes).await.is_ok() {
                    return ControlFlow::Break(false);
                }
                let began = clock.monotonic();
                let question = Question::Set {
                    expected: Some(register.clone()),
                    value: register.clone(),
                };
                match self.ask(question).await {
                    Some(Answer::Done { trusted }) => {
                        ControlFlow::Continue(began.after(trusted.saturating_sub(MARGIN)))
                    }
                    Some(Answer::Stands { .. }) => ControlFlow::Break(true),
                    _ => {
                        tokio::time::sleep(AGAIN).await;
                        ControlFlow::Continue(until)
                    }
                }
            };
            let outcome = tokio::select! {
                biased;
                () = clock.sleep_until(until) => ControlFlow::Break(true),
                outcome = renewal => outcome,
            };
            match outcome {
                ControlFlow::Continue(renewed) => until = renewed,
                ControlFlow::Break(lost) => return lost,
            }
        }
    }

    async fn release(&mut self, register: Register) {
        let value = Register {
            epoch: register.epoch + 1,
            holder: BrokerId([0; 16]),
            in_sync: Vec::new(),
        };
        let expected = Some(register);
        let question = Question::Set { expected, value };
        // If this fails, the lock expires by itself.
        let _ = timeout(AGAIN * 2, self.ask(question)).await;
    }

    /// Reports the state, and waits until the acceptors have opened or closed.
    async fn report(&self, state: LockState) {
        if *self.target.borrow() == LockRequest::End {
            return;
        }
        let (done, applied) = oneshot::channel();
        let name = Arc::clone(&self.options.name);
        self.deferred.lock_changed(name, state, done);
        // A broker that ends closes them by itself.
        let _ = applied.await;
    }
}
