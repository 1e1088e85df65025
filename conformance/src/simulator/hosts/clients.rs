// SPDX-License-Identifier: Apache-2.0
//! What clients and the operator do with the brokers. A call takes effect at once, or when a suspended process resumes.

use bytes::Bytes;
use hind_ha::input::Input;
use hind_ha::query::QueryRequest;
use hind_model::command::Command;
use hind_model::id::{ConnectionId, Ticket};
use hind_model::json::Json;
use hind_model::management::{Caller, Query, Resource};
use hind_model::security::user::Identity;
use hind_model::settings::Clustered;

use super::acceptors::Protocol;
use super::{Call, Configuration, Deployment, Hosts};

impl<D: Deployment> Hosts<D> {
    /// Connects a client to the active broker of a node.
    pub fn connect(&mut self, node: usize) -> Option<ConnectionId> {
        let machine = self.active(node)?;
        let id = ConnectionId(2 * self.next_number());
        self.clients.insert(id, machine);
        self.input(self.incarnation(machine), Input::Connected(id));
        Some(id)
    }

    /// Passes a client's commands to its broker, unless the connection has ended.
    pub fn submit(&mut self, id: ConnectionId, commands: Vec<Command>) {
        if let Some(&machine) = self.clients.get(&id) {
            self.input(self.incarnation(machine), Input::Client(id, commands));
        }
    }

    /// Connects a client to a protocol machine of a broker.
    pub fn connect_client(&mut self, machine: usize, protocol: Protocol) -> ConnectionId {
        let id = ConnectionId(2 * self.next_number());
        self.clients.insert(id, machine);
        self.call(self.incarnation(machine), Call::Accept(id, protocol));
        id
    }

    /// Passes a client's bytes to its broker, unless the connection has ended.
    pub fn write(&mut self, id: ConnectionId, bytes: &[u8]) {
        if let Some(&machine) = self.clients.get(&id) {
            self.call(
                self.incarnation(machine),
                Call::Bytes(id, Bytes::copy_from_slice(bytes)),
            );
        }
    }

    pub fn close_client(&mut self, id: ConnectionId) {
        if let Some(&machine) = self.clients.get(&id) {
            self.call(self.incarnation(machine), Call::Lost(id));
        }
    }

    /// Calls `forgetNode` on a node, if that is active.
    pub fn forget(&mut self, node: usize, lost: usize) {
        let lost = self.machines.iter().find(|it| it.broker.node == lost);
        if let Some(id) = lost.and_then(|it| it.node_id.clone()) {
            self.invoke(node, Resource::broker(), "forgetNode", vec![id.into()]);
        }
    }

    /// Calls a management operation on a node, if that is active.
    pub fn invoke(
        &mut self,
        node: usize,
        resource: Resource,
        operation: &str,
        parameters: Vec<Json>,
    ) -> Option<Ticket> {
        let machine = self.active(node)?;
        let ticket = Ticket(self.next_number());
        let request = QueryRequest {
            ticket,
            caller: Caller {
                identity: Identity::default(),
                remote: ([127, 0, 0, 1], 1).into(),
                needs_permission: false,
            },
            query: Query::Invoke(resource, operation.to_owned(), parameters),
        };
        self.note(machine, format_args!("{:?}", request.query));
        self.input(self.incarnation(machine), Input::Query(Box::new(request)));
        Some(ticket)
    }

    /// Lets all running brokers read their configuration again.
    pub fn reload(&mut self) {
        for machine in 0..self.machines.len() {
            let Configuration { node, sites } =
                self.layout.configuration(self.machines[machine].broker);
            let settings = Clustered {
                base: node.base.engine.into(),
                cluster: node.cluster,
            };
            self.input(
                self.incarnation(machine),
                Input::SiteConfiguration(Box::new(settings), sites.into()),
            );
        }
    }
}
