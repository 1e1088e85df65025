// SPDX-License-Identifier: Apache-2.0
//! Lock coordinators: of several brokers that ask for a lock the one that holds it opens the acceptors that are bound to it.
//!
//! The lock is trusted no longer than its keeper promises, and let go only when the acceptors are closed.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use hind_engine::management::facts::LockState;
use hind_ha::arbiter::{Answer, Question, Register};
use hind_ha::identity::BrokerId;
use hind_model::time::Instant;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use super::lock::{LockOptions, Manager, Request};
use crate::runtime::deferred::DeferredQueue;
use crate::system::clock::Clock;
use crate::system::entropy;

/// So long before it ends a lock is given up: acceptors take some time to close.
const MARGIN: Duration = Duration::from_millis(300);
/// The pause after a question that was not answered.
const AGAIN: Duration = Duration::from_millis(250);

/// What a lock coordinator is told.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CoordinatorOptions {
    /// Its name in the configuration.
    pub name: Arc<str>,
    /// The lock's.
    pub lock_id: String,
    /// Who keeps it.
    pub lock: LockOptions,
    /// How often it is asked for.
    pub check_period: Duration,
    /// Whether it is asked for as soon as the broker serves.
    pub auto_start: bool,
}

/// All of a broker.
#[derive(Debug, Default)]
pub struct Coordinators(Vec<Coordinator>);

#[derive(Debug)]
struct Coordinator {
    name: Arc<str>,
    auto_start: bool,
    wish: watch::Sender<LockRequest>,
}

/// What is to become of a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LockRequest {
    /// Nobody asks for it.
    Rest,
    /// It is to be held.
    Hold,
    /// The broker ends, and its acceptors are closed.
    End,
}

impl Coordinators {
    /// None of them asks yet. Must be called inside a runtime.
    pub fn new(options: Vec<CoordinatorOptions>, deferred: &Arc<impl DeferredQueue>) -> Self {
        let all = options.into_iter().map(|options| {
            let (wish, news) = watch::channel(LockRequest::Rest);
            let (name, auto_start) = (Arc::clone(&options.name), options.auto_start);
            // A broker without randomness does not start at all.
            let me = entropy::node_seed().unwrap_or_default();
            let keeper = Keeper {
                manager: Manager::new(&options.lock),
                options,
                clock: Clock::start(),
                me: BrokerId(me.to_be_bytes()),
                deferred: deferred.clone(),
                wish: news,
            };
            tokio::spawn(keeper.run());
            Coordinator {
                name,
                auto_start,
                wish,
            }
        });
        Self(all.collect())
    }

    /// The broker serves.
    pub fn begin(&self) {
        for one in self.0.iter().filter(|one| one.auto_start) {
            one.wish.send_replace(LockRequest::Hold);
        }
    }

    /// An operator wants this one to ask for its lock, or to let go of it.
    pub fn want(&self, name: &str, wanted: bool) {
        let wish = if wanted {
            LockRequest::Hold
        } else {
            LockRequest::Rest
        };
        for one in self.0.iter().filter(|one| &*one.name == name) {
            one.wish.send_replace(wish);
        }
    }

    /// The broker ends, and its acceptors are closed: others may have their locks.
    pub async fn end(&mut self) {
        for one in self.0.drain(..) {
            one.wish.send_replace(LockRequest::End);
            // The other end goes when the lock is free, or cannot be let go of.
            let _ = timeout(AGAIN * 4, one.wish.closed()).await;
        }
    }
}

/// Who keeps one lock.
struct Keeper {
    manager: Manager,
    options: CoordinatorOptions,
    clock: Clock,
    me: BrokerId,
    deferred: Arc<dyn DeferredQueue>,
    wish: watch::Receiver<LockRequest>,
}

impl Keeper {
    async fn run(mut self) {
        while self.becomes(|wish| wish != LockRequest::Rest).await == LockRequest::Hold {
            self.tell(LockState::Unlocked).await;
            while *self.wish.borrow() == LockRequest::Hold {
                if let Some((register, until)) = self.claim().await {
                    self.tell(LockState::Locked).await;
                    let lost = self.hold(&register, until).await;
                    self.tell(LockState::Unlocked).await;
                    if !lost {
                        self.let_go(register).await;
                    }
                }
                let period = self.options.check_period;
                let _ = timeout(period, self.becomes(|wish| wish != LockRequest::Hold)).await;
            }
            self.tell(LockState::Stopped).await;
        }
    }

    /// The wish as soon as it is such a one.
    async fn becomes(&mut self, is: impl Fn(LockRequest) -> bool) -> LockRequest {
        let wish = self.wish.wait_for(|wish| is(*wish)).await;
        wish.map_or(LockRequest::End, |wish| *wish)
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
                let changes = self.becomes(|wish| wish != LockRequest::Hold);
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

    async fn let_go(&mut self, register: Register) {
        let value = Register {
            epoch: register.epoch + 1,
            holder: BrokerId([0; 16]),
            in_sync: Vec::new(),
        };
        let expected = Some(register);
        let question = Question::Set { expected, value };
        // If nobody answers it ends by itself.
        let _ = timeout(AGAIN * 2, self.ask(question)).await;
    }

    /// Has the acceptors opened or closed, and returns when that is done.
    async fn tell(&self, state: LockState) {
        if *self.wish.borrow() == LockRequest::End {
            return;
        }
        let (done, told) = oneshot::channel();
        let name = Arc::clone(&self.options.name);
        self.deferred.lock_changed(name, state, done);
        // A broker that ends closes them by itself.
        let _ = told.await;
    }
}
