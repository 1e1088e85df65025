// SPDX-License-Identifier: Apache-2.0
//! The operations on histories. Replays, searches and purges are [jobs] that take several turns.
//!
//! A history outlasts its address, so all but Artemis's own `replay` are operations of the broker.

mod description;
mod jobs;
mod purge;
mod replay;
mod scan;
mod search;

use std::sync::Arc;

use hind_model::history::stream::{self, Start, StreamOptions};
use hind_model::history::time_zone::TimeZone;
use hind_model::id::AddressId;
use hind_model::json::Json;
use hind_model::security::permissions::Permission;
use hind_model::security::user::Identity;

use super::filter;
use super::handler::{Handler, operation};
use super::operation::{Arguments, Call, Outcome};
use crate::address::histories::History;
use crate::clients::reading::{BodyAccess, HistoryUse, Request};
use crate::clients::session::Session;
use crate::failure::Failure;
use crate::history::cursor::Cursor;
use crate::history::offsets::store_offset;
use crate::journal::record::{HistoryId, HistoryRecord, Record};
use crate::keys::SessionKey;
use crate::paging::history::history_settings;
use crate::routing::replay::ReplayRoute;
use crate::store::Store;
use purge::Purge;
use replay::Replay;
use scan::{Scan, Selection};
use search::Search;

pub(super) use description::consumer_states;
pub(super) use jobs::{HistoryJobs, Task, Waiter};

const NO_RETENTION: &str = "AMQ229239: There is no retention configured. In order to use the replay method you must specify \
                            journal-retention-directory element on the broker.xml";

pub(super) const OF_BROKER: &[Handler<()>] = &[
    operation("replay", |call, (), with| {
        let dates = with.0.len() - 3;
        call.replay(with.name(dates)?, with, dates)
    }),
    operation("startReplay", |call, (), with| call.start_replay(with)),
    operation("listReplays", |call, (), _| {
        let replays = call.management.history_jobs.replays(call.router.store);
        Ok(replays.to_string().into())
    }),
    operation("cancelReplay", |call, (), with| {
        let id = u64::try_from(with.count(0)?).unwrap_or(0);
        Ok(call.management.history_jobs.cancel(id).into())
    }),
    operation("listHistories", |call, (), with| {
        let place = |at| Ok::<_, Failure>(usize::try_from(with.count(at)?).unwrap_or(0));
        let after = HistoryId(with.number(2).map_or(0, i64::unsigned_abs));
        let (list, examined) = description::list(call.look(&()), after, place(0)?, place(1)?);
        call.router.store.spend(examined);
        Ok(list.to_string().into())
    }),
    operation("getHistoryInfo", |call, (), with| {
        let info = description::of_address(call.look(&()), call.streams, &with.name(0)?);
        Ok(info.to_string().into())
    }),
    operation("browseHistory", |call, (), with| call.browse_history(with)),
    operation("purgeHistory", |call, (), with| {
        let purge = Purge::new(history(call.router.store, &with.name(0)?)?);
        call.await_task(Task::Purge(purge))
    }),
    operation("setStoredOffset", |call, (), with| {
        call.set_stored_offset(
            &with.name(0)?,
            &with.name(1)?,
            Start::parse(&with.name(2)?)?,
        )
    }),
    operation("removeStoredOffset", |call, (), with| {
        call.remove_stored_offset(&with.name(0)?, &with.name(1)?)
    }),
];

pub(super) const OF_ADDRESS: &[Handler<AddressId>] = &[operation("replay", |call, id, with| {
    let address = Arc::clone(&call.address(id)?.record.name);
    call.replay(address, with, with.0.len() - 2)
})];

impl Call<'_, '_> {
    /// Artemis's `replay`, whose reply waits for the end. Its parameters begin with no or two `dates`, and end with the
    /// target and the filter.
    fn replay(&mut self, address: Arc<str>, with: Arguments<'_>, dates: usize) -> Outcome {
        let zone = TimeZone::of(&self.router.store.settings().management);
        let date = |place| {
            let text = with.text(place).map(str::trim);
            let text = text.filter(|it| place < dates && !it.is_empty());
            let invalid = |text| {
                Failure::new(format!(
                    "Unparseable date: \"{text}\"; expected yyyyMMddHHmmss"
                ))
            };
            (text.map(|it| zone.moments(it).ok_or_else(|| invalid(it)))).transpose()
        };
        let selection = Selection {
            from: date(0)?.map(|it| Start::Time(*it.start())),
            to: date(1)?.map(|it| Start::Time(*it.end())),
            filter: filter(with.text(with.0.len() - 1))?,
        };
        if self.router.store.histories().named(&address).is_none()
            && !self.router.store.settings().address_settings.has_history()
        {
            return Err(Failure::new(NO_RETENTION));
        }
        let target = with.text(with.0.len() - 2);
        let replay = self.new_replay(address, target, selection, false)?;
        self.await_task(Task::Replay(replay))
    }

    /// `startReplay(address, options)`: the id of the replay.
    fn start_replay(&mut self, with: Arguments<'_>) -> Outcome {
        let options = Options::parse(with.text(1), &["target", "dryRun"])?;
        let target = options.get("target", Json::as_text)?;
        let is_dry_run = options.get("dryRun", Json::as_flag)? == Some(true);
        let replay = self.new_replay(with.name(0)?, target, options.selection()?, is_dry_run)?;
        let id = replay.id();
        self.management.history_jobs.add(Task::Replay(replay), None);
        Ok(id.into())
    }

    fn new_replay(
        &mut self,
        source: Arc<str>,
        target: Option<&str>,
        selection: Selection,
        is_dry_run: bool,
    ) -> Result<Box<Replay>, Failure> {
        self.management.history_jobs.admit_replay()?;
        let target = target.filter(|it| !it.trim().is_empty());
        let target = target.map_or_else(|| Arc::clone(&source), Arc::from);
        if target == self.router.store.settings().management.address {
            let why = "The management address cannot be the target of a replay";
            return Err(Failure::new(why));
        }
        let identity = self.identity();
        let of = match target == source {
            true => HistoryUse::Replay,
            false => HistoryUse::Copy,
        };
        let access = self.may_read_history(&identity, &source, of)?;
        (self.router).on_behalf(
            Session::new(identity.clone(), None),
            |router, from, session| {
                (router.clients).authorize(router.store, from, session, Permission::Send, &target)
            },
        )?;
        let history = history(self.router.store, &source)?;
        // It includes the sends that are not durable yet.
        let end = history.bounds().next;
        let scan = Scan::new(
            self.router.store.state(),
            history,
            end,
            selection,
            access,
            self.turn.wall(),
        )?;
        let (id, route) = (
            self.router.store.new_id(self.turn),
            ReplayRoute { source, target },
        );
        let replay = Replay::new(id, scan, route, identity, is_dry_run, self.turn);
        Ok(Box::new(replay))
    }

    /// `browseHistory(address, options)`.
    fn browse_history(&mut self, with: Arguments<'_>) -> Outcome {
        let (address, options) = (
            with.name(0)?,
            Options::parse(with.text(1), &["limit", "details"])?,
        );
        let identity = self.identity();
        let access = self.may_read_history(&identity, &address, HistoryUse::Reading)?;
        let (history, wall) = (history(self.router.store, &address)?, self.turn.wall());
        let scan = Scan::new(
            self.router.store.state(),
            history,
            history.end(),
            options.selection()?,
            access,
            wall,
        )?;
        let limit = options.get("limit", |it| usize::try_from(it.as_number()?).ok())?;
        let has_details = options.get("details", Json::as_flag)? == Some(true);
        let search = Search::new(
            self.router.store,
            &address,
            scan.seen_by(self.router.store, &identity),
            limit,
            has_details,
        );
        self.await_task(Task::Search(Box::new(search)))
    }

    /// `removeStoredOffset(address, consumer)`: whether there was one.
    fn remove_stored_offset(&mut self, address: &Arc<str>, consumer: &str) -> Outcome {
        let stored = self
            .router
            .store
            .histories()
            .offset(history(self.router.store, address)?, consumer);
        let Some(id) = stored.map(|it| it.id) else {
            return Ok(false.into());
        };
        self.check_unused(id, consumer, "remove")?;
        let removed = Record::History(HistoryRecord::Removed(id));
        self.router
            .store
            .write(Some(self.from), &[removed], true, self.turn);
        Ok(true.into())
    }

    /// `setStoredOffset(address, consumer, position)`: the offset. A new name goes to its first user.
    fn set_stored_offset(&mut self, address: &Arc<str>, consumer: &str, start: Start) -> Outcome {
        StreamOptions::among([(stream::CONSUMER, consumer)])?;
        let (store, wall) = (&*self.router.store, self.turn.wall());
        let history = history(store, address)?;
        if let Some(stored) = store.histories().offset(history, consumer) {
            self.check_unused(stored.id, consumer, "set")?;
        }
        let cursor = Cursor::new(store.state(), history, start, wall);
        Ok(store_offset(
            self.router.store,
            Some(self.from),
            consumer,
            &cursor,
            self.turn,
        )?
        .offset
        .into())
    }

    fn check_unused(&self, offset: HistoryId, consumer: &str, verb: &str) -> Result<(), Failure> {
        match self.streams.uses(self.router.store, offset) {
            true => Err(Failure::new(format!(
                "Stream consumer {consumer} is in use; close it before you {verb} its offset"
            ))),
            false => Ok(()),
        }
    }

    /// Leaves the reply to a job.
    fn await_task(&mut self, task: Task) -> Outcome {
        if !matches!(task, Task::Replay(_)) {
            self.management.history_jobs.admit_other()?;
        }
        self.history_task = Some(task);
        Ok(Json::Null)
    }

    /// The caller's user and roles, for a job that acts on its behalf.
    fn identity(&mut self) -> Identity {
        let of_query = self
            .router
            .clients
            .caller(self.from)
            .map(|it| it.identity.clone());
        let identity = of_query
            .or_else(|| {
                Some(
                    self.router
                        .clients
                        .session_mut(self.from, self.session)?
                        .identity
                        .clone(),
                )
            })
            .unwrap_or_default();
        // A job must not keep the permit of a session that has closed.
        Identity {
            seat: None,
            ..identity
        }
    }

    fn may_read_history(
        &mut self,
        user: &Identity,
        address: &Arc<str>,
        of: HistoryUse,
    ) -> Result<BodyAccess, Failure> {
        let session = Session::new(user.clone(), None);
        Ok(self.router.on_behalf(session, |router, from, session| {
            let request = Request::History(address, of);
            (router.clients).may_read(router.store, SessionKey::new(from, session), request)
        })?)
    }
}

fn history<'a>(store: &'a Store, address: &str) -> Result<&'a History, Failure> {
    store.histories().named(address).ok_or_else(|| {
        let why = match history_settings(store.settings(), address).enabled {
            true => "no durable message has been sent to it",
            false => "set history-enabled for it",
        };
        Failure::new(format!("Address {address} has no history; {why}"))
    })
}

/// The JSON object that selects messages, with the further options of one operation.
struct Options(Json);

impl Options {
    fn parse(text: Option<&str>, further: &[&str]) -> Result<Self, Failure> {
        let text = text.filter(|it| !it.trim().is_empty());
        let Ok(Json::Object(members)) = Json::parse(text.unwrap_or("{}")) else {
            return Err(Failure::new("Invalid options: expected a JSON object"));
        };
        let known = [&["from", "to", "filter"], further].concat();
        match members.iter().find(|(name, _)| !known.contains(&&**name)) {
            None => Ok(Self(Json::Object(members))),
            Some((name, _)) => Err(Failure::new(format!(
                "Invalid options: {name} is unknown; expected {}",
                known.join(", ")
            ))),
        }
    }

    /// An option; `None` if it is missing or `null`.
    fn get<'a, T>(
        &'a self,
        name: &str,
        read: impl FnOnce(&'a Json) -> Option<T>,
    ) -> Result<Option<T>, Failure> {
        let value = self.0.get(name).filter(|it| **it != Json::Null);
        let invalid = |value| Failure::new(format!("Invalid options: {name} cannot be {value}"));
        (value.map(|it| read(it).ok_or_else(|| invalid(it)))).transpose()
    }

    fn selection(&self) -> Result<Selection, Failure> {
        let position = |it: &Json| Start::parse(&it.to_word()).ok();
        Ok(Selection {
            from: self.get("from", position)?,
            to: self.get("to", position)?,
            filter: filter(self.get("filter", Json::as_text)?)?,
        })
    }
}
