// SPDX-License-Identifier: Apache-2.0
//! An operator makes this site the active one.

use std::sync::Arc;
use std::time::Duration;

use hind_model::time::Instant;

use super::flush::Flush;
use super::standby::{enter_term, take_over};
use crate::journal::record::sites::{ActiveSite, PeerSite};
use crate::journal::record::{RowKey, Standing};
use crate::links::mirror::log;
use crate::notice::site::MirrorNotice;
use crate::store::Store;
use crate::store::mirrors::peers::PlannedSwitch;
use crate::store::mirrors::status::SwitchRequest;
use crate::turn::Turn;

/// Why a switch cannot begin.
#[derive(Debug)]
pub(crate) enum SwitchRefusal {
    NoMirror,
    NoPeer,
    Disconnected(Arc<str>),
}

/// The peers that act on messages which this site has.
fn rivals(store: &Store) -> Vec<PeerSite> {
    let is_rival = |it: &&PeerSite| {
        it.term.number > 0
            || it.is_dual
            || store
                .standing(&it.node)
                .is_some_and(|it| it != Standing::Copy)
    };
    store.peer_sites().filter(is_rival).cloned().collect()
}

fn forget_switch(store: &mut Store, is_forced: bool) {
    let watch = store.mirrors_mut();
    watch.contacts.values_mut().for_each(|it| it.switch = None);
    (watch.has_forced, watch.has_news) = (is_forced, true);
}

/// Asks the other sites to hand over.
pub(crate) fn request_switch(
    store: &mut Store,
    is_exclusive: bool,
    timeout_ms: u32,
    turn: &mut Turn<'_>,
) -> Result<(), SwitchRefusal> {
    let mut peers = rivals(store);
    // A one-way source that has started empty leaves its former node id behind.
    if peers
        .iter()
        .any(|it| store.contact_mut(&it.node).is_connected)
    {
        peers.retain(|it| {
            store.mirrors().back_to(&it.node).is_some() || store.contact_mut(&it.node).is_connected
        });
    }
    if peers.is_empty() {
        return Err(SwitchRefusal::NoPeer);
    }
    if let Some(peer) = peers
        .iter()
        .find(|it| !store.contact_mut(&it.node).is_connected)
    {
        return Err(SwitchRefusal::Disconnected(Arc::clone(&peer.node)));
    }
    forget_switch(store, false);
    let (id, until) = (
        store.new_id(turn),
        turn.now
            .monotonic
            .after(Duration::from_millis(timeout_ms.into())),
    );
    for peer in peers {
        let term = peer.term.next(ActiveSite::Here, is_exclusive);
        store.contact_mut(&peer.node).switch = Some(PlannedSwitch {
            request: SwitchRequest {
                id,
                term,
                timeout_ms,
            },
            until,
            has_succeeded: false,
            timed_out: None,
        });
    }
    Ok(())
}

/// Takes over without the other sites, and suspends `sync` until they have caught up.
pub(crate) fn force_switch(
    store: &mut Store,
    is_exclusive: bool,
    turn: &mut Turn<'_>,
) -> Result<(), SwitchRefusal> {
    if !store.mirrors().is_on() && store.cluster_entries().row(RowKey::MirrorTarget).is_none() {
        return Err(SwitchRefusal::NoMirror);
    }
    forget_switch(store, true);
    for mut peer in rivals(store) {
        let term = peer.term.next(ActiveSite::Here, is_exclusive);
        enter_term(store, &mut peer, term, turn);
        store.put_peer_site(&peer, turn);
        store.contact_mut(&peer.node).is_handing_over = false;
    }
    take_over(store, true, turn);
    for index in 0..store.mirrors().sources.len() {
        if store.mirrors().sources[index].settings.sync {
            suspend_sync(store, index, true, turn);
        }
    }
    Ok(())
}

fn suspend_sync(store: &mut Store, index: usize, is_suspended: bool, turn: &mut Turn<'_>) {
    let last = store.last_id();
    let source = &mut store.mirrors_mut().sources[index];
    (source.is_sync, source.sync_from, source.suspended_at) =
        (!is_suspended, last, is_suspended.then_some(last));
    // Its events show whether an idle target is alive.
    source.comparisons.is_wanted |= is_suspended;
    log(
        &source.name,
        if is_suspended {
            MirrorNotice::SyncSuspended
        } else {
            MirrorNotice::SyncResumed
        },
        turn,
    );
    if let Some(peer) = source.target.clone().and_then(|it| store.peer_site(&it)) {
        store.put_peer_site(
            &PeerSite {
                is_sync_suspended: is_suspended,
                ..peer.clone()
            },
            turn,
        );
    }
}

/// Resumes the `sync` that a forced switch has suspended, once the target has caught up.
pub(in crate::links::mirror) fn resume_sync(store: &mut Store, index: usize, turn: &mut Turn<'_>) {
    /// Clients wait about this many ms when `sync` resumes.
    const LAG_MAX: u64 = 1_000;
    let source = &store.mirrors().sources[index];
    let is_ready = |peer: &PeerSite| {
        store.mirrors().contacts.get(&peer.node).is_some_and(|it| {
            it.is_confirmed(peer) && it.status.as_ref().is_some_and(|it| it.is_ready)
        })
    };
    if source.connection.is_some()
        && source.suspended_at.is_some_and(|it| it < source.confirmed)
        && source.backlog.is_none()
        && source.lag(store.state(), turn.wall()).1 < LAG_MAX
        && source
            .target
            .as_ref()
            .and_then(|it| store.peer_site(it))
            .is_none_or(is_ready)
    {
        suspend_sync(store, index, false, turn);
    }
}

/// The other site's part of a planned switch: it pauses, drains, compares, and enters the requested term.
#[derive(Debug)]
pub(super) struct HandOver {
    request: SwitchRequest,
    until: Instant,
    pub flush: Flush,
}

impl HandOver {
    /// Follows the peer's request. The pause lasts until the peer has withdrawn that, or has timed out.
    pub fn advance(
        current: &mut Option<Self>,
        request: Option<SwitchRequest>,
        store: &mut Store,
        peer: &mut PeerSite,
        turn: &mut Turn<'_>,
    ) {
        let now = turn.now.monotonic;
        if current.as_ref().map(|it| it.request) != request {
            *current = request.map(|request| Self {
                request,
                until: now.after(Duration::from_millis(request.timeout_ms.into())),
                flush: Flush::default(),
            });
        }
        let running = current.as_mut().filter(|it| {
            now < it.until
                && (it.request.term.number > peer.term.number
                    || it.request.term.reversed() == peer.term)
        });
        store.contact_mut(&peer.node).is_handing_over = running.is_some();
        let Some(running) = running else { return };
        store.end_takeover(&peer.node, turn);
        store.refresh_standby();
        running.flush.advance(
            store,
            &peer.node,
            |it| it.pauses().site && it.delivering().all.messages > 0,
            true,
        );
        let differs = store
            .mirrors()
            .back_to(&peer.node)
            .is_some_and(|it| it.comparisons.last.unrepaired() > 0);
        if running.flush == Flush::Done && !differs {
            enter_term(store, peer, running.request.term.reversed(), turn);
        }
    }
}
