// SPDX-License-Identifier: Apache-2.0
//! The broker as the web server sees it.

use std::pin::Pin;
use std::sync::Arc;

use hind_model::json::Json;
use hind_model::management::{Answer, Caller, Cause, Fault, Kind, Query, Resource, Row};

/// A result that arrives later.
pub type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Answers management queries. The host passes them to the node.
pub trait Broker: Send + Sync {
    /// Runs one query.
    fn query<'a>(&'a self, caller: &'a Caller, query: Query) -> Pending<'a, Result<Answer, Fault>>;

    /// Whether the access rules let the caller call an operation. It is a hint for hiding buttons: only a query decides.
    fn may_change(&self, _: &Caller, _: &Resource, _operation: &str) -> bool {
        true
    }

    /// Audits a call of an MBean's operation that the access rules have denied.
    fn audit_denial(&self, _: &Caller, _mbean: &str, _operation: &str) {}

    /// The latest lines of the log, the newest first. Show them only to a user who may call `readLog`.
    #[doc(hidden)]
    fn recent_log(&self) -> Vec<LogLine> {
        Vec::new()
    }

    /// See [`Monitor::load`](crate::status::Monitor::load).
    #[doc(hidden)]
    fn process_load(&self) -> Option<crate::status::Load> {
        None
    }
}

/// The operation whose access rules decide who sees the log. That names users, hosts and every queue, so no rule for readers,
/// such as `get*` or `list*`, covers it.
pub(crate) const READ_LOG: &str = "readLog";

/// A line of the log.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogLine {
    /// When it was logged, in ms since 1970.
    pub wall: u64,
    /// `ERROR`, `WARN` or `INFO`.
    pub level: &'static str,
    /// The message.
    pub text: String,
}

/// The management API for one caller.
#[derive(Clone, Copy)]
pub struct Management<'a> {
    /// The broker.
    pub broker: &'a dyn Broker,
    /// The caller.
    pub caller: &'a Caller,
}

impl std::fmt::Debug for Management<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Management").field(self.caller).finish()
    }
}

impl Management<'_> {
    /// The values of a resource's attributes, in their order.
    ///
    /// # Errors
    /// The resource or an attribute does not exist, or the caller may not read it.
    pub async fn read(&self, resource: &Resource, attributes: &[&str]) -> Result<Vec<Json>, Fault> {
        let query = Query::Read(resource.clone(), owned(attributes));
        match self.broker.query(self.caller, query).await? {
            Answer::Rows { mut rows, .. } => rows.pop().map(|row| row.values).ok_or_else(mismatch),
            Answer::Value(_) | Answer::Truncated(_) => Err(mismatch()),
        }
    }

    /// Calls an operation.
    ///
    /// # Errors
    /// The operation has failed or does not exist, or the caller may not call it.
    pub async fn invoke(
        &self,
        resource: &Resource,
        operation: &str,
        parameters: Vec<Json>,
    ) -> Result<Json, Fault> {
        Ok(self
            .invoke_noting_cut(resource, operation, parameters)
            .await?
            .0)
    }

    /// As [`Management::invoke`], and whether a limit has cut the result short.
    pub(crate) async fn invoke_noting_cut(
        &self,
        resource: &Resource,
        operation: &str,
        parameters: Vec<Json>,
    ) -> Result<(Json, bool), Fault> {
        let query = Query::Invoke(resource.clone(), operation.to_owned(), parameters);
        match self.broker.query(self.caller, query).await? {
            Answer::Value(value) => Ok((value, false)),
            Answer::Truncated(value) => Ok((value, true)),
            Answer::Rows { .. } => Err(mismatch()),
        }
    }

    /// Visits the attributes of every resource of a kind. The node copies a portion per turn, and `visit` runs outside it.
    ///
    /// # Errors
    /// An attribute does not exist.
    pub async fn for_each(
        &self,
        kind: Kind,
        attributes: &[&str],
        mut visit: impl FnMut(Row) + Send,
    ) -> Result<(), Fault> {
        let (attributes, mut after) = (owned(attributes), None);
        loop {
            let attributes = Arc::clone(&attributes);
            let query = Query::Rows {
                kind,
                attributes,
                after,
            };
            let Answer::Rows { rows, next } = self.broker.query(self.caller, query).await? else {
                return Err(mismatch());
            };
            rows.into_iter().for_each(&mut visit);
            if next.is_none() {
                return Ok(());
            }
            after = next;
        }
    }
}

fn owned(attributes: &[&str]) -> Arc<[String]> {
    attributes.iter().map(|name| (*name).to_owned()).collect()
}

fn mismatch() -> Fault {
    Fault::new(Cause::Failed, "The broker's answer does not fit the query")
}
