// SPDX-License-Identifier: Apache-2.0
//! A broker behind the access rules.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::management::{Answer, Caller, Fault, Kind, Query, Resource};

use super::{Access, Member};
use crate::broker::{Broker, LogLine, Management, Pending};
use crate::mbean::class::Class;
use crate::mbean::naming_attributes;
use crate::mbean::object_name::ObjectName;

/// Passes on the queries that [`Access`] allows. A query for rows leaves out the resources that a rule with a key denies.
pub struct Guarded {
    broker: Arc<dyn Broker>,
    access: Arc<Access>,
}

impl std::fmt::Debug for Guarded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Guarded").field(&self.access).finish()
    }
}

impl Broker for Guarded {
    fn query<'a>(&'a self, caller: &'a Caller, query: Query) -> Pending<'a, Result<Answer, Fault>> {
        Box::pin(self.answer(caller, query))
    }

    fn may_change(&self, caller: &Caller, resource: &Resource, operation: &str) -> bool {
        // A queue's address and routing type are not known here; those of a JMS queue are the likeliest.
        let likely = [Json::from(&resource.name), "anycast".into()];
        let name = self.access.names.of(resource.kind, &resource.name, &likely);
        let member = Member::call(Class::of(resource.kind), operation, &[]);
        self.access.check(caller, &name, &[member]).is_ok()
    }

    fn recent_log(&self) -> Vec<LogLine> {
        self.broker.recent_log()
    }
}

impl Guarded {
    /// The broker behind these rules.
    pub fn new(broker: Arc<dyn Broker>, access: Arc<Access>) -> Self {
        Self { broker, access }
    }

    async fn answer(&self, caller: &Caller, query: Query) -> Result<Answer, Fault> {
        self.access.admit(caller)?;
        let mut checked = caller.clone();
        checked.needs_permission |= self.access.needs_permission;
        match &query {
            Query::Read(resource, attributes) => {
                let members = reads(resource.kind, attributes);
                if members.is_empty() {
                    // Only the name is asked for, which a permission for a single method must not hide.
                    return self.broker.query(caller, query).await;
                }
                let name = self.name(caller, resource).await?;
                self.access.check(caller, &name, &members)?;
            }
            Query::Invoke(resource, operation, arguments) => {
                let member = Member::call(Class::of(resource.kind), operation, arguments);
                let name = self.name(caller, resource).await?;
                if let Err(denial) = self.access.check(caller, &name, &[member]) {
                    let mbean = self.exact_name(caller, resource).await.unwrap_or(name);
                    self.broker
                        .audit_denial(caller, &mbean.to_string(), operation);
                    return Err(denial);
                }
            }
            Query::Rows {
                kind,
                attributes,
                after,
            } if self.access.depends_on_keys() => {
                return self
                    .allowed_rows(&checked, *kind, attributes, after.clone())
                    .await;
            }
            Query::Rows {
                kind, attributes, ..
            } => {
                let any = self.access.names.of(*kind, "", &[]);
                self.access.check(caller, &any, &reads(*kind, attributes))?;
            }
        }
        self.broker.query(&checked, query).await
    }

    /// The name of a resource, as far as the rules look at it.
    async fn name(&self, caller: &Caller, resource: &Resource) -> Result<ObjectName, Fault> {
        match self.access.depends_on_keys() {
            true => self.exact_name(caller, resource).await,
            false => Ok(self.access.names.of(resource.kind, &resource.name, &[])),
        }
    }

    async fn exact_name(&self, caller: &Caller, resource: &Resource) -> Result<ObjectName, Fault> {
        let broker = &*self.broker;
        let values = match naming_attributes(resource.kind) {
            [] => Vec::new(),
            naming => Management { broker, caller }.read(resource, naming).await?,
        };
        Ok(self.access.names.of(resource.kind, &resource.name, &values))
    }

    async fn allowed_rows(
        &self,
        caller: &Caller,
        kind: Kind,
        asked: &[String],
        after: Option<Arc<str>>,
    ) -> Result<Answer, Fault> {
        let naming = naming_attributes(kind);
        let attributes = naming.iter().map(|name| (*name).to_owned());
        let attributes = attributes.chain(asked.iter().cloned()).collect();
        let query = Query::Rows {
            kind,
            attributes,
            after,
        };
        let mut answer = self.broker.query(caller, query).await?;
        if let Answer::Rows { rows, .. } = &mut answer {
            let members = reads(kind, asked);
            rows.retain_mut(|row| {
                let name = self.access.names.of(kind, &row.name, &row.values);
                row.values.drain(..naming.len());
                self.access.check(caller, &name, &members).is_ok()
            });
        }
        Ok(answer)
    }
}

/// The attributes that need a role: all but leading [`naming_attributes`].
fn reads(kind: Kind, attributes: &[String]) -> Vec<Member> {
    let naming = naming_attributes(kind);
    let checked = match attributes.split_at_checked(naming.len()) {
        Some((first, rest)) if first == naming => rest,
        _ => attributes,
    };
    checked
        .iter()
        .map(|name| Member::read(Class::of(kind), name))
        .collect()
}
