// SPDX-License-Identifier: Apache-2.0
//! What the handlers of operations and the readers of [`Attribute`]s work with.

use std::sync::Arc;

use hind_model::id::{AddressId, ConnectionId, QueueId, SessionId};
use hind_model::json::Json;
use hind_model::time::Now;

use super::bulk_operation::BulkOperation;
use super::pending_reply::Content;
use super::{Close, Management};
use crate::address::registry::Address;
use crate::bindings::delete_address::AddressDeletions;
use crate::clients::Clients;
use crate::clients::reading::BodyAccess;
use crate::history::streams::Streams;
use crate::links::bridge::Bridges;
use crate::links::federation::Sites;
use crate::queue::Queue;
use crate::queue_operation::Purges;
use crate::routing::Router;
use crate::routing::deploy::Deployment;
use crate::store::Store;
use crate::transaction::Transactions;
use crate::turn::Turn;

pub use crate::failure::Failure;

/// The start of a failure of [`Arguments`]. They do not know their operation, so its handler adds the name.
pub(super) const INVALID_PARAMETER: &str = "invalid parameter";

/// The result of an operation; `null` if it returns nothing.
pub type Outcome = Result<Json, Failure>;

/// The type of a parameter. `null` matches every type; the operation decides whether it accepts it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Type {
    /// Text.
    Text,
    /// An integer.
    Number,
    /// A boolean.
    Flag,
    /// An object.
    Map,
    /// An array.
    List,
}

impl Type {
    /// The type that stands for a Java type.
    pub(super) fn of_java(name: &str) -> Self {
        match name {
            "String" => Self::Text,
            "int" | "Integer" | "long" | "Long" | "double" => Self::Number,
            "boolean" | "Boolean" => Self::Flag,
            "Map" => Self::Map,
            "Object[]" => Self::List,
            _ => panic!("no parameter can have the type {name}"),
        }
    }

    pub(super) fn fits(self, parameter: &Json) -> bool {
        match self {
            _ if *parameter == Json::Null => true,
            Self::Text => matches!(parameter, Json::Text(_)),
            Self::Number => matches!(parameter, Json::Number(_) | Json::Fraction(_)),
            Self::Flag => matches!(parameter, Json::Flag(_)),
            Self::List => matches!(parameter, Json::List(_)),
            Self::Map => matches!(parameter, Json::Object(_)),
        }
    }
}

/// The parameters of a call.
#[derive(Clone, Copy, Debug)]
pub struct Arguments<'a>(pub &'a [Json]);

impl<'a> Arguments<'a> {
    /// An optional text.
    pub fn text(&self, place: usize) -> Option<&'a str> {
        self.0.get(place)?.as_text()
    }

    /// A required text.
    ///
    /// # Errors
    /// The parameter is missing or not a text.
    pub fn name(&self, place: usize) -> Result<Arc<str>, Failure> {
        let text = self.text(place).map(Into::into);
        text.ok_or_else(|| self.invalid(place, "a string"))
    }

    /// An optional integer.
    pub fn number(&self, place: usize) -> Option<i64> {
        let number = self.0.get(place)?;
        number.as_number()
    }

    /// A required integer.
    ///
    /// # Errors
    /// The parameter is missing or not an integer.
    pub fn count(&self, place: usize) -> Result<i64, Failure> {
        let number = self.number(place);
        number.ok_or_else(|| self.invalid(place, "an integer"))
    }

    /// An optional boolean.
    pub fn flag(&self, place: usize) -> Option<bool> {
        self.0.get(place)?.as_flag()
    }

    /// A required boolean.
    ///
    /// # Errors
    /// The parameter is missing or not a boolean.
    pub fn truth(&self, place: usize) -> Result<bool, Failure> {
        let flag = self.flag(place);
        flag.ok_or_else(|| self.invalid(place, "true or false"))
    }

    /// The parameter as JSON; `null` if it is missing.
    pub fn get(&self, place: usize) -> &'a Json {
        self.0.get(place).unwrap_or(&Json::Null)
    }

    fn invalid(&self, place: usize, expected: &str) -> Failure {
        let (number, found) = (place + 1, self.get(place));
        Failure::new(format!(
            "{INVALID_PARAMETER} {number}: expected {expected}, found {found}"
        ))
    }
}

/// The context of one management call: the broker's subsystems and the calling session.
#[derive(Debug)]
pub struct Call<'a, 't> {
    pub(super) management: &'a mut Management,
    pub(super) router: Router<'a>,
    pub(super) purges: &'a mut Purges,
    pub(super) deployment: &'a mut Deployment,
    pub(super) deletions: &'a mut AddressDeletions,

    pub(super) transactions: &'a mut Transactions,
    pub(super) bridges: &'a mut Bridges,
    pub(super) sites: &'a Sites,
    pub(super) streams: &'a Streams,
    pub(crate) turn: &'a mut Turn<'t>,
    pub(crate) from: ConnectionId,
    pub(crate) session: SessionId,
    /// A bulk operation that continues after this turn; the reply waits for it.
    pub(super) deferred: Option<BulkOperation>,
    /// A list or an explanation that continues after this turn; the reply waits for it.
    pub(super) later: Option<Content>,
    /// A replay, search or purge of a history; the reply waits for it.
    pub(super) history_task: Option<super::history::Task>,
    /// Set if the method shows messages, and the caller may read them.
    pub(super) bodies: Option<BodyAccess>,
    /// A limit has cut the result short.
    pub(super) is_truncated: bool,
    /// Consumers and sessions that the engine is to close before the reply.
    pub(super) closes: Vec<Close>,
}

impl Call<'_, '_> {
    /// The queue that an operation is called on.
    pub(super) fn queue(&self, id: QueueId) -> Result<&Queue, Failure> {
        let queue = self.router.store.queue(id);
        queue.ok_or_else(|| Failure::new(format!("The queue with id {} no longer exists", id.0)))
    }

    /// The address that an operation is called on.
    pub(super) fn address(&self, id: AddressId) -> Result<&Address, Failure> {
        let address = self.router.store.address(id);
        address
            .ok_or_else(|| Failure::new(format!("The address with id {} no longer exists", id.0)))
    }

    /// A resource or row as attributes and columns read it.
    pub(super) fn look<'a, T: ?Sized>(&'a self, at: &'a T) -> Look<'a, T> {
        Look {
            management: self.management,
            router: &self.router,
            bridges: self.bridges,
            sites: self.sites,
            transactions: self.transactions,
            store: self.router.store,
            clients: self.router.clients,
            now: self.turn.now,
            at,
        }
    }
}

/// A resource or list row, with the broker state and the time that its attributes are read from.
#[derive(Debug)]
pub struct Look<'a, T: ?Sized> {
    pub(super) management: &'a Management,
    pub(super) router: &'a Router<'a>,
    pub(super) bridges: &'a Bridges,
    pub(super) sites: &'a Sites,
    pub(super) transactions: &'a Transactions,
    pub(super) store: &'a Store,
    pub(super) clients: &'a Clients,
    pub(crate) now: Now,
    pub(crate) at: &'a T,
}

impl<'a, T: ?Sized> Look<'a, T> {
    /// Another resource or row, with the same state and time.
    pub(super) fn on<U>(self, at: &'a U) -> Look<'a, U> {
        Look {
            management: self.management,
            router: self.router,
            bridges: self.bridges,
            sites: self.sites,
            transactions: self.transactions,
            store: self.store,
            clients: self.clients,
            now: self.now,
            at,
        }
    }
}

/// Written out, because a derive would require `T: Clone`.
impl<T: ?Sized> Clone for Look<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T: ?Sized> Copy for Look<'_, T> {}

/// One operation of a resource `T`.
#[deprecated(note = "the engine takes signatures from their declarations in hind_model")]
#[derive(Debug)]
pub struct Operation<T: 'static> {
    /// Its name. Several may share it: the number and types of the parameters decide.
    pub name: &'static str,
    /// Its parameters.
    pub takes: &'static [Type],
    /// Its implementation.
    pub does: fn(&mut Call<'_, '_>, T, Arguments<'_>) -> Outcome,
}

/// One attribute of a resource `T`.
#[derive(Debug)]
pub struct Attribute<T: ?Sized + 'static> {
    /// The method that reads it in Artemis, `get…` or `is…`: it can be called as an operation, too.
    pub getter: &'static str,
    /// Reads its value.
    pub read: fn(Look<'_, T>) -> Json,
}

/// The `read` function of the attribute with that getter, resolved at compile time. List columns reuse attributes under other
/// names.
pub(crate) const fn reader<T: ?Sized>(
    table: &[Attribute<T>],
    getter: &str,
) -> fn(Look<'_, T>) -> Json {
    let mut place = 0;
    while place < table.len() {
        if is_same(table[place].getter.as_bytes(), getter.as_bytes()) {
            return table[place].read;
        }
        place += 1;
    }
    panic!("no such getter in the table")
}

const fn is_same(one: &[u8], other: &[u8]) -> bool {
    let mut place = 0;
    while place < one.len() && place < other.len() && one[place] == other[place] {
        place += 1;
    }
    place == one.len() && place == other.len()
}

/// Finds an attribute.
pub(crate) fn attribute<T: ?Sized>(
    table: &'static [Attribute<T>],
    asked: Lookup<'_>,
) -> Option<&'static Attribute<T>> {
    table.iter().find(|attribute| asked.is(attribute.getter))
}

/// The two ways to name an attribute in a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Lookup<'a> {
    /// By its name, whose first letter may be lower case.
    Name(&'a str),
    /// As an operation without parameters.
    Getter(&'a str),
}

impl Lookup<'_> {
    /// Whether it names this getter.
    pub fn is(self, getter: &str) -> bool {
        let name = match self {
            Self::Getter(asked) => return asked == getter,
            Self::Name(name) => name,
        };
        let own = getter.strip_prefix("get").or(getter.strip_prefix("is"));
        own.is_some_and(|own| {
            let (first, rest) = name.split_at_checked(1).unwrap_or_default();
            own.strip_prefix(&first.to_ascii_uppercase()) == Some(rest)
        })
    }
}
