// SPDX-License-Identifier: Apache-2.0
//! A broker behind the access rules.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::management::reading::{Queues, Reading, conceal_findings, conceal_log};
use hind_model::management::{Answer, Caller, Fault, Kind, Query, Resource};

use super::reader::Reader;
use super::{Access, Member, denied};
use crate::broker::{Broker, LogLine, Management, Pending, READ_LOG};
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
        let name = self.likely_name(resource.kind, &resource.name);
        let member = Member::call(Class::of(resource.kind), operation, &[]);
        self.access.check(caller, &name, &[member]).is_ok()
    }

    fn recent_log(&self) -> Vec<LogLine> {
        self.broker.recent_log()
    }

    fn process_load(&self) -> Option<crate::status::Load> {
        self.broker.process_load()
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
        let (name, kind, attributes) = match &query {
            Query::Invoke(resource, operation, arguments) => {
                let reading = Reading::of(operation, arguments);
                let member = Member::call(Class::of(resource.kind), operation, arguments);
                self.check_call(caller, resource, &member, reading).await?;
                let has_findings = reading.is_some_and(|it| it.queues == Queues::OfFindings);
                let mut answer = self.broker.query(&checked, query).await?;
                if has_findings && let Answer::Value(result) = &mut answer {
                    self.conceal_findings(caller, result).await;
                }
                return Ok(answer);
            }
            // Only the name is asked for, which a permission for a single method must not hide.
            Query::Read(resource, attributes)
                if restricted(resource.kind, attributes).is_empty() =>
            {
                return self.broker.query(caller, query).await;
            }
            Query::Read(resource, attributes) => (
                self.name(caller, resource).await?,
                resource.kind,
                attributes,
            ),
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
            } => (self.access.names.of(*kind, "", &[]), *kind, attributes),
        };
        let members = reads(kind, attributes);
        self.access.check(caller, &name, &members)?;
        let mut answer = self.broker.query(&checked, query).await?;
        if let Answer::Rows { rows, .. } = &mut answer {
            let readings = readings(&members);
            for row in rows {
                self.conceal_values(caller, &name, &readings, &mut row.values);
            }
        }
        Ok(answer)
    }

    /// Checks the call of an operation, and audits a denial.
    async fn check_call(
        &self,
        caller: &Caller,
        resource: &Resource,
        member: &Member,
        reading: Option<Reading<'_>>,
    ) -> Result<(), Fault> {
        let (name, operation) = (self.name(caller, resource).await?, &member.method);
        let mut outcome = self
            .access
            .check(caller, &name, std::slice::from_ref(member));
        if let Some(reading) = reading.filter(|_| outcome.is_ok())
            && !self.may_read(caller, reading, &name, member).await?
        {
            outcome = Err(denied(format!(
                "User not authorized to access operation: {operation}. It shows messages of a queue whose operation browse \
                 the user may not call; see management.xml and jolokia-access.xml"
            )));
        }
        if outcome.is_err() {
            let mbean = self.exact_name(caller, resource).await.unwrap_or(name);
            self.broker
                .audit_denial(caller, &mbean.to_string(), operation);
        }
        outcome
    }

    /// Whether the caller may read every queue whose messages a member of the MBean `on` shows.
    async fn may_read(
        &self,
        caller: &Caller,
        reading: Reading<'_>,
        on: &ObjectName,
        member: &Member,
    ) -> Result<bool, Fault> {
        let allows = |queue: &ObjectName| self.reader(caller).may_read(reading, on, member, queue);
        let address = match reading.queues {
            Queues::Own => return Ok(allows(on)),
            Queues::OfFindings => return Ok(true),
            _ if !self.access.depends_on_keys() => {
                return Ok(allows(&self.likely_name(Kind::Queue, "")));
            }
            Queues::OfAddress(address) => Some(address),
            Queues::All => None,
        };
        let mut is_allowed = address.is_none_or(|it| allows(&self.likely_name(Kind::Queue, it)));
        let broker = &*self.broker;
        let management = Management { broker, caller };
        let pass = management.for_each(Kind::Queue, naming_attributes(Kind::Queue), |row| {
            if address.is_none() || address == row.values.first().and_then(Json::as_text) {
                is_allowed &= allows(&self.access.names.of(Kind::Queue, &row.name, &row.values));
            }
        });
        pass.await?;
        Ok(is_allowed)
    }

    /// An attribute that shows a message which the caller may not read is `null` and no failure, so that monitoring can still
    /// read all attributes of a queue at once.
    fn conceal_values(
        &self,
        caller: &Caller,
        queue: &ObjectName,
        readings: &[(usize, &Member, Reading<'_>)],
        values: &mut [Json],
    ) {
        for &(from_end, member, reading) in readings {
            if !self.reader(caller).may_read(reading, queue, member, queue)
                && let Some(value) = values.iter_mut().nth_back(from_end)
            {
                *value = Json::Null;
            }
        }
    }

    async fn conceal_findings(&self, caller: &Caller, result: &mut Json) {
        if !self.may_change(caller, &Resource::broker(), READ_LOG) {
            conceal_log(result);
        }
        let (mut quoted, mut hidden) = (Vec::new(), Vec::new());
        // A queue's MBean name takes a query, so the first pass only collects the queues.
        conceal_findings(result, |queue| {
            quoted.push(Resource::new(Kind::Queue, queue));
            false
        });
        for queue in quoted {
            // The queue may be on another node only.
            let name = self.name(caller, &queue).await;
            let name = name.unwrap_or_else(|_| self.likely_name(Kind::Queue, &queue.name));
            if !self.reader(caller).may_browse(&name) {
                hidden.push(queue.name);
            }
        }
        if !hidden.is_empty() {
            conceal_findings(result, |queue| hidden.iter().any(|it| **it == *queue));
        }
    }

    fn reader<'a>(&'a self, caller: &'a Caller) -> Reader<'a> {
        let access = &*self.access;
        Reader { access, caller }
    }

    /// For a queue whose address and routing type are not known, those of a JMS queue are the likeliest.
    fn likely_name(&self, kind: Kind, name: &str) -> ObjectName {
        self.access
            .names
            .of(kind, name, &[name.into(), "anycast".into()])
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
            let readings = readings(&members);
            rows.retain_mut(|row| {
                let name = self.access.names.of(kind, &row.name, &row.values);
                row.values.drain(..naming.len());
                self.conceal_values(caller, &name, &readings, &mut row.values);
                self.access.check(caller, &name, &members).is_ok()
            });
        }
        Ok(answer)
    }
}

/// The attributes that need a role: all but leading [`naming_attributes`].
fn restricted(kind: Kind, attributes: &[String]) -> &[String] {
    let naming = naming_attributes(kind);
    match attributes.split_at_checked(naming.len()) {
        Some((first, rest)) if first == naming => rest,
        _ => attributes,
    }
}

/// The attributes that show a message, each with its place from the end of a row.
fn readings(members: &[Member]) -> Vec<(usize, &Member, Reading<'static>)> {
    let places = members.iter().rev().enumerate();
    places
        .filter_map(|(place, it)| Some((place, it, Reading::of(&it.method, &[])?)))
        .collect()
}

fn reads(kind: Kind, attributes: &[String]) -> Vec<Member> {
    restricted(kind, attributes)
        .iter()
        .map(|name| Member::read(Class::of(kind), name))
        .collect()
}
