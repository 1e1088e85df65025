// SPDX-License-Identifier: Apache-2.0
//! Operations that need files or sockets, which only the host has, and the state that the host reports.
//!
//! Such an operation sends a [`HostRequest`] with a ticket. The request counts as a job of its caller, so the reply and the
//! caller's next commands wait. The host answers every request once, and the answer becomes the operation's outcome.

use std::fmt;
use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, Ticket};
use hind_model::json::Json;
use hind_model::ordered::OrderedMap;

use super::Management;
use super::connection_router::RouterRequest;
use super::facts::NodeRequest;
use super::operation::{Call, Outcome};
use super::pending_reply::Content;
use crate::audit_log::caller_of;
use crate::clients::Clients;
use crate::failure::Failure;
use crate::notice::configuration::ConfigurationEvent;
use crate::routing::deploy::Deployment;
use crate::store::Store;
use crate::turn::Turn;

/// The most requests that the host may have at a time.
const REQUESTS_MAX: usize = 64;

/// What an operation asks of the host.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HostRequest {
    /// Read or change the users file and the roles file.
    Users(UserRequest),
    /// Reload broker.xml and the broker properties, and answer after the node has the new configuration.
    ReloadConfiguration,
    /// Write the configuration to a file of broker properties.
    ExportConfiguration,
    /// Forget all cached logins.
    ClearLoginCache,
    /// Reload the key store and trust store of the acceptor of this name.
    ReloadAcceptor(Arc<str>),
    /// Start (`true`) or stop the announcements of the broadcast group of this name.
    Broadcast(Arc<str>, bool),
    /// Open or close the web server's ports.
    WebServer(WebRequest),
    /// Ask the connection router of this name.
    #[doc(hidden)]
    ConnectionRouter(Arc<str>, RouterRequest),
    /// Read the configuration files without applying them, and answer after the node has their report.
    #[doc(hidden)]
    ExamineFiles,
}

/// An operation on the web server.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WebRequest {
    /// Open the ports that are not open.
    Start,
    /// Close all ports.
    Stop,
    /// Close them and open them again.
    Restart,
}

/// An operation on users, each with the user's name. Roles are separated by commas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum UserRequest {
    /// Add a user with this password and these roles.
    Add(Arc<str>, Password, Arc<str>),
    /// Change the password, the roles or both.
    Reset(Arc<str>, Option<Password>, Option<Arc<str>>),
    /// Remove a user.
    Remove(Arc<str>),
    /// List one user, or all.
    List(Option<Arc<str>>),
}

/// A user's new password. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct Password {
    /// The password.
    pub text: Arc<str>,
    /// Whether it is stored as it is, instead of as a hash.
    pub is_plaintext: bool,
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("****")
    }
}

/// The result of a [`HostRequest`], or why it failed.
pub type HostAnswer = Result<Json, String>;

/// What attributes show of the host. The host reports it when it changes.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct HostState {
    /// The number of cached logins.
    pub cached_logins: usize,
    /// Whether the web server has an open port.
    pub is_web_server_started: bool,
    /// `configuration.properties` of the attribute `Status`, by file name.
    pub properties_files: Vec<(String, Json)>,
    /// `server.jaas.properties` of the attribute `Status`, by file name.
    pub user_files: Vec<(String, Json)>,
}

/// The requests that the host has not answered, and its last state.
#[derive(Debug, Default)]
pub(super) struct Host {
    /// With the event to log if the request succeeds.
    callers: OrderedMap<Ticket, (ConnectionId, Option<ConfigurationEvent>)>,
    /// Requests so far.
    count: u64,
    pub state: HostState,
}

impl Call<'_, '_> {
    /// Leaves the operation to the host, whose answer replaces the outcome.
    pub(super) fn ask_host(&mut self, request: HostRequest) -> Outcome {
        let event = self.user_event(&request);
        let host = &mut self.management.host;
        if host.callers.len() >= REQUESTS_MAX {
            return Err(Refusal::LimitReached("management operations that wait for files").into());
        }
        host.count += 1;
        let ticket = Ticket(host.count);
        host.callers.insert(ticket, (self.from, event));
        self.management
            .request_of_node(NodeRequest::Host(ticket, request));
        self.router.clients.begin_job(Some(self.from));
        Ok(Json::Null)
    }

    fn user_event(&self, request: &HostRequest) -> Option<ConfigurationEvent> {
        let (verb, name) = match request {
            HostRequest::Users(UserRequest::Add(name, ..)) => ("added", name),
            HostRequest::Users(UserRequest::Reset(name, ..)) => ("changed", name),
            HostRequest::Users(UserRequest::Remove(name)) => ("removed", name),
            _ => return None,
        };
        Some(ConfigurationEvent::User {
            caller: caller_of(self.router.clients, self.from),
            verb,
            name: Arc::clone(name),
            is_paired: self.management.drift.is_paired(),
        })
    }
}

impl Management {
    /// Takes the host's answer. The reply still waits for the deployment of a reloaded configuration.
    pub(crate) fn host_answered(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        deployment: &mut Deployment,
        ticket: Ticket,
        answer: HostAnswer,
        turn: &mut Turn<'_>,
    ) {
        let Some((from, event)) = self.host.callers.remove(&ticket) else {
            return;
        };
        turn.notices
            .extend(event.filter(|_| answer.is_ok()).map(Into::into));
        // A list has only waited for the host's state, and makes its own result.
        if let Some(pending) = self.pending_replies.iter_mut().rfind(|it| it.from == from)
            && (answer.is_err() || !matches!(pending.content, Content::List(_)))
        {
            pending.content = Content::Known(answer.map_err(Failure::new));
        }
        deployment.await_deployment(clients, from);
        clients.end_job(store, Some(from), turn);
    }

    pub(crate) fn set_host_state(&mut self, state: HostState) {
        self.host.state = state;
    }
}
