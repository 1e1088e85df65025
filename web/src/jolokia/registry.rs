// SPDX-License-Identifier: Apache-2.0
//! Finds MBeans by name or pattern, and reads their attributes.

use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource, Row};

use super::error::Error;
use super::limits::Budget;
use super::process::{self, Process};
use crate::access::{Access, Member};
use crate::broker::Management;
use crate::mbean::class::Class;
use crate::mbean::object_name::ObjectName;
use crate::mbean::{KINDS, Names, naming_attributes};

/// The MBeans of the broker and of the process, as one caller sees them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Registry<'a> {
    pub management: Management<'a>,
    pub access: &'a Access,
    pub process: &'a Process,
}

/// An MBean that exists.
#[derive(Debug)]
pub(super) struct MBean {
    pub class: &'static Class,
    /// `None` for an MBean of the process.
    pub resource: Option<Resource>,
}

impl Registry<'_> {
    /// The MBean of that name.
    pub async fn find(&self, name: &ObjectName) -> Result<MBean, Error> {
        let Some(resource) = self.access.names.resource(name) else {
            let found = process::mbeans().find(|(own, _)| own.matches(name));
            let found = found.map(|(_, class)| MBean {
                class,
                resource: None,
            });
            return found.ok_or_else(|| Error::no_mbean(name.to_string()));
        };
        match self.read_resource(&resource, &[]).await {
            Ok(Some((own, _))) if own.matches(name) => Ok(MBean {
                class: Class::of(resource.kind),
                resource: Some(resource),
            }),
            Ok(_) => Err(Error::no_mbean(name.to_string())),
            Err(fault) => Err(Error::of(fault, name, "")),
        }
    }

    /// The value or the failure of each attribute of an MBean.
    pub async fn read(
        &self,
        name: &ObjectName,
        attributes: &[&str],
    ) -> Result<Vec<Result<Json, Error>>, Error> {
        if let Some(resource) = self.access.names.resource(name)
            && attributes
                .iter()
                .all(|it| Class::of(resource.kind).attribute(it).is_some())
            && let Ok(Some((own, values))) = self.read_resource(&resource, attributes).await
            && own.matches(name)
        {
            return Ok(values.into_iter().map(Ok).collect());
        }
        // One failure fails a whole query, so each attribute gets its own.
        let (mbean, mut values) = (self.find(name).await?, Vec::new());
        for attribute in attributes {
            values.push(self.read_attribute(name, &mbean, attribute).await);
        }
        Ok(values)
    }

    pub async fn read_attribute(
        &self,
        name: &ObjectName,
        mbean: &MBean,
        attribute: &str,
    ) -> Result<Json, Error> {
        if mbean.class.attribute(attribute).is_none() {
            return Err(Error::no_attribute(attribute));
        }
        let value = match &mbean.resource {
            Some(resource) => {
                let values = self.management.read(resource, &[attribute]).await;
                values.map(|mut values| values.pop().unwrap_or(Json::Null))
            }
            None => self.read_process(name, mbean.class, attribute).await,
        };
        value.map_err(|fault| match fault.cause {
            Cause::NoMember => Error::no_attribute(attribute),
            _ => Error::of(fault, name, attribute),
        })
    }

    async fn read_process(
        &self,
        name: &ObjectName,
        class: &Class,
        attribute: &str,
    ) -> Result<Json, Fault> {
        self.access.check(
            self.management.caller,
            name,
            &[Member::read(class, attribute)],
        )?;
        if self.access.needs_permission {
            // The engine knows only its own resources, so the permission to view the broker stands for the process.
            self.management.read(&Resource::broker(), &["Name"]).await?;
        }
        Ok(self.process.read(class, attribute))
    }

    /// The name of a resource and the values of the attributes; `None` if it does not exist.
    async fn read_resource(
        &self,
        resource: &Resource,
        attributes: &[&str],
    ) -> Result<Option<(ObjectName, Vec<Json>)>, Fault> {
        let (kind, name) = (resource.kind, resource.name.clone());
        let attributes = [naming_attributes(kind), attributes].concat();
        let values = match kind {
            Kind::Broker if attributes.is_empty() => Ok(Vec::new()),
            _ => self.management.read(resource, &attributes).await,
        };
        match values {
            Ok(values) => Ok(Some(self.named(kind, Row { name, values }))),
            Err(fault) if is_absent(&fault, kind) => Ok(None),
            Err(fault) => Err(fault),
        }
    }

    fn named(&self, kind: Kind, mut row: Row) -> (ObjectName, Vec<Json>) {
        let name = self.access.names.of(kind, &row.name, &row.values);
        row.values.drain(..naming_attributes(kind).len());
        (name, row.values)
    }

    /// Visits the resources of a kind that match a pattern, with the values of the attributes, while the budget lasts.
    pub async fn scan(
        &self,
        pattern: &ObjectName,
        kind: Kind,
        attributes: &[&str],
        budget: &mut Budget,
        mut visit: impl FnMut(ObjectName, Vec<Json>, &mut Budget) + Send,
    ) -> Result<(), Fault> {
        if !self.access.names.can_match(pattern, kind) || budget.check().is_err() {
            return Ok(());
        }
        if let Some(resource) = Names::only_match(pattern, kind) {
            let found = self.read_resource(&resource, attributes).await?;
            if let Some((name, values)) = found.filter(|(name, _)| pattern.matches(name)) {
                visit(name, values, budget);
            }
            return Ok(());
        }
        let attributes = [naming_attributes(kind), attributes].concat();
        let rows = self.management.for_each(kind, &attributes, |row| {
            budget.mbeans += 1;
            let (name, values) = self.named(kind, row);
            if pattern.matches(&name) && budget.check().is_ok() {
                visit(name, values, budget);
            }
        });
        match rows.await {
            Err(fault) if !is_absent(&fault, kind) => Err(fault),
            _ => Ok(()),
        }
    }

    /// Visits the names that match a pattern and that jolokia-access.xml does not hide, one domain after the other.
    pub async fn search(
        &self,
        pattern: &ObjectName,
        budget: &mut Budget,
        mut visit: impl FnMut(ObjectName, &'static Class, &mut Budget) + Send,
    ) -> Result<(), Error> {
        let failed = |fault| Error::of(fault, pattern, "");
        let policy = self.access.admit(self.management.caller).map_err(failed)?;
        for kind in KINDS {
            let shown = |name: ObjectName, _, budget: &mut Budget| {
                if !policy.hides(&name) {
                    visit(name, Class::of(kind), budget);
                }
            };
            self.scan(pattern, kind, &[], budget, shown)
                .await
                .map_err(failed)?;
        }
        for (name, class) in process::mbeans() {
            if pattern.matches(&name) && !policy.hides(&name) {
                visit(name, class, budget);
            }
        }
        budget.check()
    }
}

/// As in Artemis, a passive broker has no MBeans but its own.
fn is_absent(fault: &Fault, kind: Kind) -> bool {
    fault.cause == Cause::NoResource || (fault.cause == Cause::Passive && kind != Kind::Broker)
}
