// SPDX-License-Identifier: Apache-2.0
//! A replay: sends the messages of a scan, a portion in each turn, and waits whenever a producer would have to.
//!
//! It waits for a full address whatever its policy is, so that no message is refused or dropped. It is not stored: a
//! restart or a failover ends it.

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::AddressId;
use hind_model::json::Json;
use hind_model::security::user::Identity;
use hind_model::text::shortened;
use hind_model::time::Instant;

use super::scan::{Progress, Scan};
use crate::clients::session::Session;
use crate::failure::Failure;
use crate::journal::Position;
use crate::keys::SessionKey;
use crate::management::operation::Outcome;
use crate::notice::Notice;
use crate::notice::history::{HistoryEvent, ReplayEnd, ReplayReport};
use crate::paging::Depager;
use crate::routing::Router;
use crate::routing::replay::{ReplayRoute, Replayed, is_full};
use crate::store::Store;
use crate::turn::Turn;

/// How soon a waiting replay looks again, if nothing else causes a turn.
const RETRY: Duration = Duration::from_millis(50);
/// The work of copying a message, beside routing and storing it; one more unit is spent for this many bytes.
const COPY: u64 = 8;
const BYTES_PER_UNIT: u64 = 512;
/// The bytes of a selector that a list shows.
const FILTER_SHOWN_MAX: usize = 1_024;

/// A replay that has not ended.
#[derive(Debug)]
pub(crate) struct Replay {
    id: u64,
    pub(super) scan: Scan,
    route: ReplayRoute,
    /// The user in whose name it sends.
    identity: Identity,
    /// It only counts.
    is_dry_run: bool,
    /// When it began, ms since 1970.
    began: u64,
    /// The messages that it has sent, their bytes, and how many of them reached no queue.
    messages: u64,
    bytes: u64,
    unrouted: u64,
    /// The end of the journal after its last two portions. It goes on when the earlier one is durable.
    written: [Position; 2],
    obstacle: Option<Obstacle>,
    has_warned: bool,
    /// Why it sends no more. It ends when its messages are durable.
    end: Option<ReplayEnd>,
}

/// What a replay waits for, besides its reads and the journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Obstacle {
    FullAddress(AddressId),
    FullDisk,
    /// The writes of pages, or those of the messages that it is to read.
    Writes,
}

impl Replay {
    pub(super) fn new(
        id: u64,
        scan: Scan,
        route: ReplayRoute,
        identity: Identity,
        is_dry_run: bool,
        turn: &mut Turn<'_>,
    ) -> Self {
        let replay = Self {
            id,
            scan,
            route,
            identity,
            is_dry_run,
            began: turn.wall().stamp(),
            messages: 0,
            bytes: 0,
            unrouted: 0,
            written: [Position(0); 2],
            obstacle: None,
            has_warned: false,
            end: None,
        };
        replay.log(HistoryEvent::ReplayStarted, turn);
        replay
    }

    pub(super) fn id(&self) -> u64 {
        self.id
    }

    /// Sends no further message. Returns false if it had come to an end already.
    pub(super) fn cancel(&mut self) -> bool {
        let is_running = self.end.is_none();
        self.end.get_or_insert(ReplayEnd::Cancelled);
        is_running
    }

    /// When [`Replay::run`] can go on; `None` while it waits for the disk or the backup.
    pub(super) fn deadline(&self, store: &Store, now: Instant) -> Option<Instant> {
        match self.end {
            Some(_) => store.gate().is_open(self.written[1]).then_some(now),
            None if self.awaits_storage(store) => None,
            None if self.obstacle.is_some() => Some(now.after(RETRY)),
            None => Some(now),
        }
    }

    fn awaits_storage(&self, store: &Store) -> bool {
        self.scan.cursor.is_waiting() || !store.gate().is_open(self.written[0])
    }

    /// Sends the next portion. Returns the outcome after the end, once everything is durable.
    pub(super) fn run(
        &mut self,
        router: &mut Router<'_>,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) -> Option<Outcome> {
        if self.end.is_none() && !self.awaits_storage(router.store) {
            self.obstacle = self.lasting_obstacle(router);
            if self.obstacle.is_none() {
                let (session, before) = (Session::new(self.identity.clone(), None), self.messages);
                router.on_behalf(session, |router, from, session| {
                    self.send_portion(router, SessionKey::new(from, session), depager, turn);
                });
                self.scan.pause();
                if self.messages > before && !self.is_dry_run {
                    self.written = [self.written[1], turn.storage.appended()];
                }
            }
            if !self.has_warned
                && let Some(why) = self.waits_for(router.store)
            {
                self.has_warned = true;
                self.log(|report| HistoryEvent::ReplayWaits(report, why), turn);
            }
        }
        let end = (self.end.clone()).filter(|_| router.store.gate().is_open(self.written[1]))?;
        self.log(
            |report| HistoryEvent::ReplayEnded(report, end.clone()),
            turn,
        );
        let how = match end {
            ReplayEnd::Done => return Some(Ok(Json::Null)),
            ReplayEnd::Cancelled => "it was cancelled".to_owned(),
            ReplayEnd::Failed(why) => why,
        };
        Some(Err(Failure::new(format!(
            "The replay stopped at offset {} after {} messages: {how}",
            self.scan.offset(),
            self.messages
        ))))
    }

    fn lasting_obstacle(&self, router: &Router<'_>) -> Option<Obstacle> {
        let pages = &*router.pages;
        let is_still_full =
            |id| (router.store.address(id)).is_some_and(|it| is_full(router.store, it));
        match self.obstacle {
            _ if self.is_dry_run => None,
            _ if router.flow.is_disk_full() => Some(Obstacle::FullDisk),
            Some(Obstacle::FullAddress(id)) if is_still_full(id) => self.obstacle,
            _ => pages
                .is_backlogged(router.store)
                .then_some(Obstacle::Writes),
        }
    }

    /// Sends until the work budget ends, something must be waited for, or the replay is at its end.
    fn send_portion(
        &mut self,
        router: &mut Router<'_>,
        sender: SessionKey,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) {
        while !router.store.is_exhausted() {
            if self.scan.found.is_empty() {
                match self.scan.advance(router.store, depager, turn) {
                    Progress::Made => {}
                    Progress::Reading => return,
                    Progress::Early => return self.obstacle = Some(Obstacle::Writes),
                    Progress::Ended => return self.end = Some(ReplayEnd::Done),
                }
            }
            // The first one is sent whatever is left of the budget: with a large body it would be read again and again.
            let Some(found) = self.scan.found.front() else {
                continue;
            };
            if !self.is_dry_run {
                router
                    .store
                    .spend(COPY + found.message.size() / BYTES_PER_UNIT);
                match self.route.send(router, sender, &found.message, turn) {
                    Ok(Replayed::Queued) => {}
                    Ok(Replayed::Unrouted) => self.unrouted += 1,
                    Ok(Replayed::Full(id)) => {
                        return self.obstacle = Some(Obstacle::FullAddress(id));
                    }
                    Err(why) => {
                        return self.end = Some(ReplayEnd::Failed(why.0.unwrap_or_default()));
                    }
                }
            }
            self.messages += 1;
            self.bytes += found.message.body.len();
            self.scan.found.pop_front();
        }
    }

    /// The obstacle, if only a consumer or an operator can remove it.
    fn waits_for(&self, store: &Store) -> Option<String> {
        match self.obstacle.filter(|_| self.end.is_none())? {
            Obstacle::FullAddress(id) => {
                let address = &store.address(id)?.record.name;
                Some(format!("address {address} is full or blocked"))
            }
            Obstacle::FullDisk => Some("the disk is full".to_owned()),
            Obstacle::Writes => None,
        }
    }

    fn log(&self, event: impl FnOnce(ReplayReport) -> HistoryEvent, turn: &mut Turn<'_>) {
        if self.is_dry_run {
            return;
        }
        let report = ReplayReport {
            id: self.id,
            address: Arc::clone(&self.route.source),
            target: Arc::clone(&self.route.target),
            user: Arc::clone(&self.identity.user),
            offset: self.scan.offset(),
            messages: self.messages,
            unrouted: self.unrouted,
            deleted: self.scan.deleted,
            damaged: self.scan.cursor.damaged(),
        };
        turn.notices.push(Notice::History(event(report).into()));
    }

    /// Its row in `listReplays`. Until it `has_ended`, its last messages may not be durable.
    pub(super) fn progress(&self, store: &Store, has_ended: bool) -> Json {
        let (state, reason) = match (
            self.end.as_ref().filter(|_| has_ended),
            self.waits_for(store),
        ) {
            (Some(ReplayEnd::Done), _) => ("done", None),
            (Some(ReplayEnd::Cancelled), _) => ("cancelled", None),
            (Some(ReplayEnd::Failed(why)), _) => ("failed", Some(why.clone())),
            (None, None) => ("running", None),
            (None, why) => ("waiting", why),
        };
        let filter = self.scan.filter.as_ref().map(|it| it.text());
        let filter = filter.map(|it| shortened(it, FILTER_SHOWN_MAX).into_owned());
        Json::object([
            ("id", self.id.into()),
            ("address", (&self.route.source).into()),
            ("target", (&self.route.target).into()),
            ("filter", filter.into()),
            ("user", (&self.identity.user).into()),
            ("dryRun", self.is_dry_run.into()),
            ("startTime", self.began.into()),
            ("state", state.into()),
            ("reason", reason.into()),
            ("startOffset", self.scan.begin.into()),
            ("nextOffset", self.scan.offset().into()),
            ("endOffset", self.scan.end.into()),
            ("messages", self.messages.into()),
            ("bytes", self.bytes.into()),
            ("unrouted", self.unrouted.into()),
            ("deleted", self.scan.deleted.into()),
            ("damaged", self.scan.cursor.damaged().into()),
        ])
    }
}
