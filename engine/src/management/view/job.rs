// SPDX-License-Identifier: Apache-2.0
//! Builds a list or one page of it, a portion of the rows per turn. Rows that change meanwhile show their latest values.

use std::cmp::Reverse;
use std::fmt::{self, Write};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use hind_model::id::{AddressId, QueueId};
use hind_model::json::Json;
use hind_model::ordered::OrderedMap;

use super::{List, Query};
use crate::address::registry::Address;
use crate::clients::Clients;
use crate::management::operation::Look;
use crate::queue::Queue;
use crate::store::Store;

/// The units of work for filtering and sorting one row.
const SELECTING: u64 = 4;
/// The units of work for formatting one row of [`AllRows`].
const SHOWING: u64 = 16;

/// A kind of row that can be listed across turns.
pub(in crate::management) trait Row: fmt::Debug + 'static {
    /// How far the rows have been visited.
    type Cursor: Default + fmt::Debug + Send;
    /// Finds a row again in a later turn.
    type Handle: fmt::Debug + Send;

    /// Visits the rows of the next queue, address or connection. Returns false at the end.
    fn visit_next(
        store: &Store,
        clients: &Clients,
        cursor: &mut Self::Cursor,
        visit: &mut dyn FnMut(&Self),
    ) -> bool;
    fn handle(&self) -> Self::Handle;
    /// `None` if the row no longer exists.
    fn find<'a>(store: &'a Store, handle: &'a Self::Handle) -> Option<&'a Self>;

    /// The cursor behind a name, if the rows are visited in the order of their names.
    fn behind(_: &str) -> Option<Self::Cursor> {
        None
    }

    /// The name that a cursor of [`Row::behind`] has reached.
    fn reached(_: &Self::Cursor) -> Option<&Arc<str>> {
        None
    }

    /// The units of work of columns whose cost grows with the row.
    fn extra_units(&self, _: &Store) -> u64 {
        0
    }
}

/// A list in progress, whatever its kind of row.
pub(in crate::management) trait ListJob: fmt::Debug + Send {
    /// Does one turn's work. Returns its units and, at the end, the result.
    fn step(&mut self, look: Look<'_, ()>) -> (u64, Option<Json>);
}

#[derive(Debug)]
pub(super) struct Listing<T: Row> {
    list: &'static List<T>,
    query: Query<T>,
    /// How many rows precede the page.
    skipped: usize,
    /// How many rows precede the next page.
    end: usize,
    /// `None` after the last row.
    cursor: Option<T::Cursor>,
    /// If the page begins behind a name: the name behind which the next page begins, or `null`.
    next: Option<Json>,
    /// How many rows have matched the filter.
    count: usize,
    /// The first `end` of them in the sort order; among equals, in the order in which they were visited.
    kept: OrderedMap<(Rank, usize), T::Handle>,
    /// The units of work for one row, if its columns are costly.
    pub row_units: u64,
    /// The rows of the page so far, separated by commas.
    text: String,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Rank {
    Ascending(SortKey),
    Descending(Reverse<SortKey>),
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
enum SortKey {
    Unordered,
    Flag(bool),
    Number(i64),
    Text(String),
}

impl<T: Row> Listing<T> {
    pub fn new(list: &'static List<T>, query: Query<T>, skipped: usize, size: usize) -> Self {
        Self {
            list,
            query,
            skipped,
            end: skipped.saturating_add(size),
            cursor: Some(T::Cursor::default()),
            next: None,
            count: 0,
            kept: OrderedMap::new(),
            row_units: 0,
            text: String::new(),
        }
    }

    /// Makes it the page behind a cursor. It visits no more rows than it shows, so all pages together cost as much as one list.
    pub fn begin_at(&mut self, cursor: T::Cursor) {
        (self.end, self.skipped) = (self.end - self.skipped, 0);
        (self.cursor, self.next) = (Some(cursor), Some(Json::Null));
    }

    fn select(&mut self, row: Look<'_, T>) {
        if !self.query.matches(row) {
            return;
        }
        let key = match (self.query.sort.value)(row) {
            Json::Flag(flag) => SortKey::Flag(flag),
            Json::Number(number) => SortKey::Number(number),
            Json::Fraction(number) => SortKey::Number((number * 1_000.0) as i64),
            Json::Text(text) => SortKey::Text(text),
            _ => SortKey::Unordered,
        };
        let rank = match self.query.descending {
            true => Rank::Descending(Reverse(key)),
            false => Rank::Ascending(key),
        };
        self.count += 1;
        self.kept.insert((rank, self.count), row.at.handle());
        if self.kept.len() > self.end {
            self.kept.pop_last();
        }
    }
}

impl<T: Row> ListJob for Listing<T> {
    fn step(&mut self, look: Look<'_, ()>) -> (u64, Option<Json>) {
        let (budget, mut units) = (look.store.work().budget(), 0);
        while units < budget {
            units += 1;
            if let Some(mut cursor) = self.cursor.take() {
                let has_more = T::visit_next(look.store, look.clients, &mut cursor, &mut |row| {
                    units += SELECTING + self.row_units + row.extra_units(look.store);
                    self.select(look.on(row));
                });
                match &mut self.next {
                    Some(next) if has_more && self.count >= self.end => {
                        *next = T::reached(&cursor).into()
                    }
                    _ => self.cursor = has_more.then_some(cursor),
                }
                continue;
            }
            let Some((_, handle)) = self.kept.pop_first() else {
                let next = self.next.as_ref().map(|it| format!(",\"next\":{it}"));
                let (rows, count, next) = (&self.text, self.count, next.unwrap_or_default());
                let text = format!("{{\"data\":[{rows}],\"count\":{count}{next}}}");
                return (units, Some(text.into()));
            };
            if self.skipped > 0 {
                self.skipped -= 1;
            } else if let Some(row) = T::find(look.store, &handle) {
                units +=
                    self.list.columns.len() as u64 + self.row_units + row.extra_units(look.store);
                let comma = if self.text.is_empty() { "" } else { "," };
                let row = self.list.row(look.on(row));
                write!(self.text, "{comma}{row}").expect("a string accepts any text");
            }
        }
        (units, None)
    }
}

/// All rows as the text of a JSON array, in the order in which they are visited.
#[derive(Debug)]
pub(super) struct AllRows<T: Row> {
    show: fn(&T) -> Json,
    cursor: T::Cursor,
    /// The array so far, without its closing bracket.
    text: String,
}

impl<T: Row> AllRows<T> {
    pub fn new(show: fn(&T) -> Json) -> Self {
        Self {
            show,
            cursor: T::Cursor::default(),
            text: "[".to_owned(),
        }
    }
}

impl<T: Row> ListJob for AllRows<T> {
    fn step(&mut self, look: Look<'_, ()>) -> (u64, Option<Json>) {
        let (budget, mut units) = (look.store.work().budget(), 0);
        while units < budget {
            units += 1;
            let has_more = T::visit_next(look.store, look.clients, &mut self.cursor, &mut |row| {
                units += SHOWING;
                let comma = if self.text == "[" { "" } else { "," };
                write!(self.text, "{comma}{}", (self.show)(row))
                    .expect("a string accepts any text");
            });
            if !has_more {
                self.text.push(']');
                return (units, Some(std::mem::take(&mut self.text).into()));
            }
        }
        (units, None)
    }
}

impl Row for Queue {
    type Cursor = Option<Arc<str>>;
    type Handle = QueueId;

    fn visit_next(
        store: &Store,
        _: &Clients,
        cursor: &mut Self::Cursor,
        visit: &mut dyn FnMut(&Self),
    ) -> bool {
        let after = cursor.as_deref().map_or(Unbounded, Excluded);
        let next = store.queues().by_name_from(after).next();
        *cursor = next.map(|queue| queue.name().clone());
        next.map(visit).is_some()
    }

    fn behind(name: &str) -> Option<Self::Cursor> {
        Some((!name.is_empty()).then(|| name.into()))
    }

    fn reached(cursor: &Self::Cursor) -> Option<&Arc<str>> {
        cursor.as_ref()
    }

    fn handle(&self) -> QueueId {
        self.id()
    }

    fn find<'a>(store: &'a Store, id: &QueueId) -> Option<&'a Self> {
        store.queue(*id)
    }
}

impl Row for Address {
    type Cursor = Option<Arc<str>>;
    type Handle = AddressId;

    fn visit_next(
        store: &Store,
        _: &Clients,
        cursor: &mut Self::Cursor,
        visit: &mut dyn FnMut(&Self),
    ) -> bool {
        let after = cursor.as_deref().map_or(Unbounded, Excluded);
        let next = store.addresses().by_name_from(after).next();
        *cursor = next.map(|address| address.record.name.clone());
        next.map(visit).is_some()
    }

    fn behind(name: &str) -> Option<Self::Cursor> {
        Some((!name.is_empty()).then(|| name.into()))
    }

    fn reached(cursor: &Self::Cursor) -> Option<&Arc<str>> {
        cursor.as_ref()
    }

    fn handle(&self) -> AddressId {
        self.record.id
    }

    fn find<'a>(store: &'a Store, id: &AddressId) -> Option<&'a Self> {
        store.address(*id)
    }
}
