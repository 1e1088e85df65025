// SPDX-License-Identifier: Apache-2.0
//! The one place where replies wait: for a job of their connection, for a synchronous mirror, and for the journal.

use std::collections::VecDeque;
use std::collections::hash_map::Entry;
use std::time::Duration;

use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, Ticket};
use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;
use rustc_hash::FxHashMap;

use super::Clients;
use crate::capacity::release_capacity;
use crate::gate::Held;
use crate::store::Store;
use crate::store::causes::MirrorWait;
use crate::turn::Turn;

/// The most emptied lists that are kept for other connections.
const SPARE_MAX: usize = 256;

/// What a reply waits for. It meets these in this order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reason {
    /// A command of its connection that takes several turns.
    Job,
    /// The target of a synchronous mirror. Without an event of its own, it waits behind an earlier reply.
    Mirror(Option<MirrorWait>),
    /// The disk, and the backup of a replicated pair.
    Journal,
}

#[derive(Debug)]
struct Reply {
    event: Event,
    reason: Reason,
    since: Instant,
}

/// What waits of one connection.
#[derive(Debug, Default)]
struct Line {
    /// In order, so those that wait for the journal come first, and those that wait for a job last.
    replies: VecDeque<Reply>,
    /// How many wait for the journal. The gate has a [`Held::NextReply`] for each.
    gated: usize,
    /// While there are any, the connection's next commands wait too, so it sees each command as one step.
    jobs: usize,
    /// One of the jobs is the wait for this event.
    blocked: Option<MirrorWait>,
}

/// The connections that have waiting replies or jobs.
#[derive(Debug, Default)]
pub(super) struct Replies {
    /// No result depends on its order.
    lines: FxHashMap<ConnectionId, Line>,
    /// The events that lines wait for, oldest first.
    awaited: OrderedSet<(MirrorWait, ConnectionId)>,
    /// The connections whose last job has ended.
    resumed: Vec<ConnectionId>,
    /// So that a reply needs no allocation, and an idle connection no memory.
    spare: Vec<VecDeque<Reply>>,
}

impl Replies {
    fn line(&mut self, client: ConnectionId) -> &mut Line {
        self.lines.entry(client).or_insert_with(|| Line {
            replies: self.spare.pop().unwrap_or_default(),
            ..Line::default()
        })
    }

    /// Sends the replies that have nothing to wait for, and hands those to the gate that wait only for the journal.
    fn advance(&mut self, store: &mut Store, to: ConnectionId, turn: &mut Turn<'_>) {
        let Entry::Occupied(mut entry) = self.lines.entry(to) else {
            return;
        };
        let line = entry.get_mut();
        while let Some(reply) = line.replies.get_mut(line.gated) {
            match reply.reason {
                Reason::Job => break,
                Reason::Mirror(Some(wait)) if store.is_unconfirmed(wait) => {
                    self.awaited.insert((wait, to));
                    break;
                }
                Reason::Mirror(_) | Reason::Journal => reply.reason = Reason::Journal,
            }
            if hold_for_journal(store, to) {
                line.gated += 1;
            } else {
                // It overtakes those at the gate only if its client is gone.
                let reply = line.replies.remove(line.gated);
                turn.events.extend(reply.map(|it| (to, it.event)));
            }
        }
        if line.replies.is_empty() && line.jobs == 0 {
            let mut list = entry.remove().replies;
            if self.spare.len() < SPARE_MAX {
                release_capacity(&mut list);
                self.spare.push(list);
            }
        }
    }
}

/// Gives the gate a [`Held::NextReply`], unless all records that the client has caused are durable.
#[inline]
fn hold_for_journal(store: &mut Store, to: ConnectionId) -> bool {
    let position = store.last_position(to);
    if store.gate().is_open(position) {
        return false;
    }
    let until = store.gate_mut().hold(position, Held::NextReply(to));
    if until > position {
        store.wait_for(to, until);
    }
    true
}

impl Clients {
    /// Replies to a command through [`Self::send_event`]. A success without a ticket needs no reply.
    pub(crate) fn answer(
        &mut self,
        store: &mut Store,
        to: ConnectionId,
        ticket: Option<Ticket>,
        result: Result<(), Refusal>,
        turn: &mut Turn<'_>,
    ) {
        let event = match (result, ticket) {
            (Ok(()), None) => return,
            (Ok(()), Some(ticket)) => Event::Done(ticket),
            (Err(refusal), ticket) => {
                if let Some(client) = self.get_mut(to) {
                    client
                        .first_refusal
                        .get_or_insert_with(|| refusal.clone().into());
                }
                Event::Refused(ticket, refusal)
            }
        };
        self.send_event(store, to, event, turn);
    }

    /// Sends an event to a client, once its jobs have ended, any synchronous mirror has what it has caused, and that is durable.
    pub(crate) fn send_event(
        &mut self,
        store: &mut Store,
        to: ConnectionId,
        event: Event,
        turn: &mut Turn<'_>,
    ) {
        let (wait, since) = (store.mirror_wait(to), turn.now.monotonic);
        let line = self.replies.lines.get_mut(&to);
        let is_next = (line.as_ref()).is_none_or(|it| it.jobs == 0 && it.gated == it.replies.len());
        if !is_next || wait.is_some() {
            let line = self.replies.line(to);
            let reason = if line.jobs > 0 {
                Reason::Job
            } else {
                Reason::Mirror(wait)
            };
            line.replies.push_back(Reply {
                event,
                reason,
                since,
            });
            self.replies.advance(store, to, turn);
        } else if hold_for_journal(store, to) {
            let line = match line {
                Some(line) => line,
                None => self.replies.line(to),
            };
            let reason = Reason::Journal;
            line.replies.push_back(Reply {
                event,
                reason,
                since,
            });
            line.gated += 1;
        } else {
            turn.events.push((to, event));
        }
    }

    /// Sends the oldest reply of a client, for which the gate has opened.
    pub(crate) fn release_reply(
        &mut self,
        store: &mut Store,
        to: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        let line = self
            .replies
            .lines
            .get_mut(&to)
            .expect("a gated reply keeps its line");
        line.gated -= 1;
        turn.events
            .extend(line.replies.pop_front().map(|it| (to, it.event)));
        if line.replies.is_empty() {
            self.replies.advance(store, to, turn);
        }
    }

    /// Makes a connection wait until [`Clients::end_job`].
    pub(crate) fn begin_job(&mut self, of: Option<ConnectionId>) {
        if let Some(client) = of {
            self.replies.line(client).jobs += 1;
        }
    }

    /// Ends a job. After a connection's last one, its replies and commands go on.
    pub(crate) fn end_job(
        &mut self,
        store: &mut Store,
        of: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) {
        let Some(client) = of else { return };
        let line = self
            .replies
            .lines
            .get_mut(&client)
            .expect("the job has begun");
        line.jobs -= 1;
        if line.jobs == 0 {
            let (wait, latest) = (store.mirror_wait(client), line.replies.iter_mut().rev());
            for reply in latest.take_while(|it| it.reason == Reason::Job) {
                reply.reason = Reason::Mirror(wait);
            }
            self.replies.resumed.push(client);
            self.replies.advance(store, client, turn);
        }
    }

    /// The number of jobs that a connection waits for.
    #[inline]
    pub(crate) fn jobs_of(&self, client: ConnectionId) -> usize {
        self.replies.lines.get(&client).map_or(0, |it| it.jobs)
    }

    /// Whether [`Clients::next_resumed`] has a connection.
    #[inline]
    pub(crate) fn has_resumed(&self) -> bool {
        !self.replies.resumed.is_empty()
    }

    /// A connection whose last job has ended.
    pub(crate) fn next_resumed(&mut self) -> Option<ConnectionId> {
        self.replies.resumed.pop()
    }

    /// Makes a client's commands wait if it waits for a synchronous mirror. Returns whether it does.
    pub(crate) fn block_behind_mirror(
        &mut self,
        store: &mut Store,
        client: ConnectionId,
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(wait) = store.mirror_wait(client) else {
            // The mirror may have confirmed the last event in this very turn.
            self.replies.advance(store, client, turn);
            return false;
        };
        let line = self.replies.line(client);
        line.jobs += usize::from(line.blocked.replace(wait).is_none());
        self.replies.awaited.insert((wait, client));
        true
    }

    /// The event that a client has awaited longest.
    #[inline]
    pub(crate) fn oldest_mirror_wait(&self) -> Option<MirrorWait> {
        self.replies.awaited.first().map(|(wait, _)| *wait)
    }

    /// Lets the replies and commands go on whose events are confirmed.
    pub(crate) fn release_mirrored(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        while let Some(&(wait, client)) = self.replies.awaited.first()
            && !store.is_unconfirmed(wait)
        {
            self.replies.awaited.pop_first();
            self.replies.advance(store, client, turn);
            let line = self.replies.lines.get_mut(&client);
            if line.is_some_and(|it| it.blocked.take_if(|it| *it == wait).is_some()) {
                self.end_job(store, Some(client), turn);
            }
        }
    }

    /// Discards the replies of a client that is gone, as far as they wait for a mirror.
    pub(crate) fn forget_mirror_waits(
        &mut self,
        store: &mut Store,
        client: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        store.forget_mirror_wait(client);
        store.mirrors_mut().in_transit.forget(client);
        let Some(line) = self.replies.lines.get_mut(&client) else {
            return;
        };
        let (awaited, blocked) = (&mut self.replies.awaited, line.blocked.take());
        line.replies.retain(|reply| {
            if let Reason::Mirror(Some(wait)) = reply.reason {
                awaited.remove(&(wait, client));
            }
            !matches!(reply.reason, Reason::Mirror(_))
        });
        match blocked {
            Some(wait) => {
                awaited.remove(&(wait, client));
                self.end_job(store, Some(client), turn);
            }
            None => self.replies.advance(store, client, turn),
        }
    }

    /// For each connection whose oldest reply has waited at least this long: why, and for how long. In no particular order.
    pub(crate) fn late_replies(
        &self,
        now: Instant,
        least: Duration,
    ) -> impl Iterator<Item = (ConnectionId, Reason, Duration)> {
        self.replies.lines.iter().filter_map(move |(id, line)| {
            let oldest = line.replies.front()?;
            let age = now.since(oldest.since);
            (age >= least).then_some((*id, oldest.reason, age))
        })
    }
}
