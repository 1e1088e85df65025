// SPDX-License-Identifier: Apache-2.0
//! What a page needs to answer one request.

use std::sync::{Mutex, MutexGuard, PoisonError};

use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource};

use super::Visit;
use super::history::History;
use super::parameters::{Parameters, digest};
use super::record::Record;
use super::widget::{Button, Link};
use crate::broker::Management;

/// One request.
#[derive(Debug)]
pub struct Context<'a> {
    pub management: Management<'a>,
    pub visit: &'a Visit<'a>,
    pub path: &'a str,
    pub parameters: Parameters,
    pub history: &'a Mutex<History>,
    /// The time of the [`History`].
    pub now: u64,
}

/// Locks state that no panic can leave inconsistent.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The first part of the paths of a queue's or an address's pages.
pub fn path_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Address => "/address",
        _ => "/queue",
    }
}

/// A request that the user must correct.
pub fn invalid(message: impl Into<String>) -> Fault {
    Fault::new(Cause::Failed, message)
}

impl Context<'_> {
    /// The URL of a page.
    pub fn url(&self, path: &str, parameters: &Parameters) -> String {
        match parameters.encode() {
            query if query.is_empty() => format!("{}{path}", self.visit.base),
            query => format!("{}{path}?{query}", self.visit.base),
        }
    }

    /// The URL of a page that has no parameters.
    pub fn plain_url(&self, path: &str) -> String {
        self.url(path, &Parameters::default())
    }

    /// The URL of a page about a queue or an address.
    pub fn url_of(&self, path: &str, name: &str) -> String {
        self.url(path, &Parameters::naming(name))
    }

    /// A link to this page with another value of a parameter, on its first page.
    pub fn choice(&self, label: &str, key: &str, value: &str) -> Link {
        let changed = self.parameters.clone().without("page").with(key, value);
        Link::new(label, self.url(self.path, &changed)).current(self.parameters.get(key) == value)
    }

    /// Whether the user may call an operation that changes something.
    pub fn may(&self, resource: &Resource, operation: &str) -> bool {
        let Management { broker, caller } = self.management;
        broker.may_change(caller, resource, operation)
    }

    /// A button that posts these parameters.
    pub fn button(&self, label: &'static str, path: &str, fixed: &Parameters) -> Button {
        Button {
            label,
            action: self.plain_url(path),
            token: self.visit.token.to_owned(),
            fixed: fixed.encode(),
            is_destructive: false,
        }
    }

    /// Parameters that let a change return to this page as it is searched, sorted and paged.
    pub fn returning(&self) -> Parameters {
        Parameters::default().with("return", &self.parameters.encode())
    }

    /// The queue or address that the request [names](Parameters::naming).
    pub async fn subject(&self, kind: Kind) -> Result<Resource, Fault> {
        let Ok(wanted) = self.parameters.get("digest").parse::<u64>() else {
            return Ok(Resource::new(kind, self.parameters.get("name")));
        };
        let mut found = None;
        let search = self.management.for_each(kind, &[], |row| {
            if digest(&row.name) == wanted {
                found = Some(Resource {
                    kind,
                    name: row.name,
                });
            }
        });
        search.await?;
        let text = "The link has expired: its subject was deleted, or the broker was restarted.";
        found.ok_or_else(|| Fault::new(Cause::NoResource, text))
    }

    /// Calls an operation of the broker that returns JSON as text.
    pub async fn ask(&self, operation: &str, with: Vec<Json>) -> Result<Record, Fault> {
        let broker = Resource::broker();
        Record::parse(&self.management.invoke(&broker, operation, with).await?)
    }

    /// Reads attributes.
    pub async fn read(&self, resource: &Resource, attributes: &[&str]) -> Result<Record, Fault> {
        let values = self.management.read(resource, attributes).await?;
        Ok(Record(Json::object(attributes.iter().copied().zip(values))))
    }
}
