// SPDX-License-Identifier: Apache-2.0
//! The routers of one broker: their start, reload and end, and their management operations.

use std::sync::Arc;
use std::time::Duration;

use hind_config::broker::connection_routers::{ConnectionRouter, Filter};
use hind_connections::connection::SharedContext;
use hind_engine::management::connection_router::{RouterFacts, RouterReport, RouterRequest};
use hind_engine::management::host::HostAnswer;
use hind_ha::input::Input;
use hind_model::json::Json;
use hind_model::protocol::routing::Verdict;
use hind_system::entropy;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::pool::PoolMonitor;
use crate::router::ConnectionRouterState;

/// How often a client that waits for a pool is routed again.
pub(crate) const RETRY_PERIOD: Duration = Duration::from_millis(50);
/// How often entries that have timed out are removed from a cache.
const EXPIRY_PERIOD: Duration = Duration::from_millis(500);

/// The connection routers of a broker. They run while it serves clients. Without any, there is no task and no input to the node.
#[derive(Debug)]
pub struct ConnectionRouters {
    pub(crate) context: Arc<SharedContext>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    configured: Vec<ConnectionRouter>,
    is_started: bool,
    running: Vec<Running>,
}

#[derive(Debug)]
struct Running {
    /// As they were read; the router's own have the changes of management.
    settings: ConnectionRouter,
    router: Arc<Mutex<ConnectionRouterState>>,
    /// Dropping them ends them.
    _tasks: JoinSet<()>,
}

impl ConnectionRouters {
    /// No routers yet.
    pub fn new(context: &Arc<SharedContext>) -> Self {
        Self {
            context: Arc::clone(context),
            state: Mutex::default(),
        }
    }

    /// Sets the routers. One whose settings are unchanged keeps its connections, its cache and the filters that management has set.
    pub fn configure(&self, routers: &[ConnectionRouter]) {
        let mut state = self.state.lock();
        if state.configured != routers {
            state.configured = routers.to_vec();
            self.deploy(&mut state);
        }
    }

    /// The node has begun to serve.
    pub fn start(&self) {
        let mut state = self.state.lock();
        state.is_started = true;
        state.running.clear();
        // Also without any router, so that the engine deletes the caches of removed ones.
        self.deploy(&mut state);
    }

    /// The node has stopped serving.
    pub fn stop(&self) {
        let mut state = self.state.lock();
        state.is_started = false;
        state.running.clear();
    }

    /// Carries out a request of the engine. A search for a target waits as a client does.
    ///
    /// # Errors
    /// The router is gone, or a filter is invalid.
    pub async fn manage(&self, name: &str, request: RouterRequest) -> HostAnswer {
        let parse = |text: &str| {
            Filter::parse(text).map_err(|reason| format!("Invalid regular expression: {reason}"))
        };
        let done = match request {
            RouterRequest::Target(key) => return self.target(name, &key, false).await,
            RouterRequest::TargetAsJson(key) => return self.target(name, &key, true).await,
            RouterRequest::SetKeyFilter(text) => {
                let filter = parse(&text)?;
                self.with(name, |it| it.settings.key_filter = filter)
            }
            RouterRequest::SetLocalTargetFilter(text) => {
                let filter = parse(&text)?;
                self.with(name, |it| it.settings.local_target_filter = filter)
            }
            RouterRequest::Restore(entries) => self.with(name, |it| {
                it.restore(entries, self.context.clock.monotonic())
            }),
        };
        self.report_facts(&self.state.lock());
        done.map(|()| Json::Null).ok_or_else(|| not_running(name))
    }

    pub(crate) fn is_configured(&self, name: &str) -> bool {
        self.state
            .lock()
            .configured
            .iter()
            .any(|it| *it.name == *name)
    }

    /// Calls `act` with the router of this name, if it runs, and stores what that changes in its cache.
    pub(crate) fn with<T>(
        &self,
        name: &str,
        act: impl FnOnce(&mut ConnectionRouterState) -> T,
    ) -> Option<T> {
        let router = {
            let state = self.state.lock();
            let running = state.running.iter().find(|it| *it.settings.name == *name)?;
            Arc::clone(&running.router)
        };
        let mut router = router.lock();
        let result = act(&mut router);
        store_changes(&mut router, &self.context);
        Some(result)
    }

    fn deploy(&self, state: &mut State) {
        if !state.is_started {
            return;
        }
        state
            .running
            .retain(|it| state.configured.contains(&it.settings));
        for settings in &state.configured {
            if state.running.iter().all(|it| it.settings != *settings) {
                state.running.push(self.run(settings));
            }
        }
        self.report_facts(state);
    }

    fn run(&self, settings: &ConnectionRouter) -> Running {
        let node_id = self.context.node_id.get().cloned().unwrap_or_default();
        // Routers that start together must not all begin with the same target.
        let position = entropy::bytes().map_or(0, u16::from_le_bytes);
        let router = ConnectionRouterState::new(settings.clone(), node_id, position.into());
        if router.awaits_cache() {
            report(
                &self.context,
                RouterReport::Started(Arc::clone(&settings.name)),
            );
        }
        let (router, mut tasks) = (Arc::new(Mutex::new(router)), JoinSet::new());
        if let Some(pool) = &settings.pool {
            let monitor = PoolMonitor {
                name: Arc::clone(&settings.name),
                pool: pool.clone(),
                policy: settings.policy,
                router: Arc::clone(&router),
                context: Arc::clone(&self.context),
            };
            tasks.spawn(Arc::new(monitor).run());
        }
        if settings.cache.is_some_and(|it| it.timeout.is_some()) {
            tasks.spawn(expire_cache(Arc::clone(&router), Arc::clone(&self.context)));
        }
        Running {
            settings: settings.clone(),
            router,
            _tasks: tasks,
        }
    }

    fn report_facts(&self, state: &State) {
        let text = |filter: &Option<Filter>| filter.as_ref().map(|it| Arc::clone(it.text()));
        let facts = state.running.iter().map(|running| {
            let settings = &running.router.lock().settings;
            RouterFacts {
                name: Arc::clone(&settings.name),
                key_filter: text(&settings.key_filter),
                local_target_filter: text(&settings.local_target_filter),
            }
        });
        report(&self.context, RouterReport::Deployed(facts.collect()));
    }

    /// The result of `getTarget`, or with `as_text` that of `getTargetAsJSON`.
    async fn target(&self, name: &str, key: &str, as_text: bool) -> HostAnswer {
        let clock = self.context.clock;
        let arrived = clock.monotonic();
        let verdict = loop {
            let verdict = self.with(name, |it| it.route(key, arrived, clock.monotonic()));
            match verdict.ok_or_else(|| not_running(name))? {
                Some(verdict) => break verdict,
                None => sleep(RETRY_PERIOD).await,
            }
        };
        let (node_id, connector) = match &verdict {
            Verdict::Local => (self.context.node_id.get(), None),
            Verdict::Redirect(it) => (Some(&it.node_id), Some(it.connector.to_json())),
            Verdict::Rejected | Verdict::NotReady => return Ok(Json::Null),
        };
        let connector = connector.map(|listed| {
            let names = ["name", "factoryClassName", "params"]
                .into_iter()
                .enumerate();
            let members = names.map(|(at, name)| (name, listed.at(at).cloned().into()));
            Json::object(members.chain(as_text.then(|| ("extraProps", Json::object([])))))
        });
        let target = Json::object([
            ("nodeID", node_id.into()),
            ("local", connector.is_none().into()),
            ("connector", connector.into()),
        ]);
        Ok(if as_text {
            target.to_string().into()
        } else {
            target
        })
    }
}

fn not_running(name: &str) -> String {
    format!("Connection router {name} was removed, or the broker is stopping")
}

/// It only queues the input, so that a caller's lock orders the reports and covers no turn.
fn report(context: &SharedContext, report: RouterReport) {
    context
        .turn
        .leave_to_worker([Input::ConnectionRouter(Box::new(report))]);
}

fn store_changes(router: &mut ConnectionRouterState, context: &SharedContext) {
    for (key, node_id) in router.take_changes() {
        let router = Arc::clone(&router.settings.name);
        report(
            context,
            RouterReport::Cached {
                router,
                key,
                node_id,
            },
        );
    }
}

async fn expire_cache(router: Arc<Mutex<ConnectionRouterState>>, context: Arc<SharedContext>) {
    loop {
        sleep(EXPIRY_PERIOD).await;
        let mut router = router.lock();
        router.expire(context.clock.monotonic());
        store_changes(&mut router, &context);
    }
}
