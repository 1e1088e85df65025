// SPDX-License-Identifier: Apache-2.0
//! The control link and the event links of a federation, on the side that has made the connection and on the other.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_model::command::Command;
use hind_model::event::Delivery;
use hind_model::id::{DeliveryId, MessageId};
use hind_model::message::Message;
use hind_model::outgoing::Report;
use hind_model::security::rights::PeerRole;
use hind_model::site::{FEDERATION_NAME, PolicyKind, REACH, SiteCommand};

use super::opening::What;
use super::{Link, Opening, Session};
use crate::codec::{Attach, DeliveryState, Flow, Outcome, Transfer, Value};
use crate::context::Context;
use crate::convert::integer;
use crate::disposition::send_outcome;
use crate::fault::{Fault, Scope, condition};
use crate::link::attach::{self, read};
use crate::outbox::TransferFields;
use crate::site::control::{CONTROL_ADDRESS, Control, Purpose, VERSION, takes_reach};
use crate::site::mirror::reply;
use crate::site::served::Served;
use crate::site::{Entries, policy};

/// The time limit for the other site's answer to a control or event link.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(30);
/// The most policies that the other site may send.
const POLICIES_MAX: usize = 1_000;
const NAME: &str = "federationName";
const CONFIGURATION: &str = "federation-configuration";

/// The federation of a session.
#[derive(Debug)]
pub(super) struct Federation {
    name: Arc<str>,
    /// The other site's properties, for the policies that it sends.
    properties: Vec<(String, String)>,
    pub is_first_version: bool,
    control: Option<u32>,
    /// The link on which this broker sends events.
    events: Option<u32>,
    /// The event links that this broker has begun, and the other site has not answered.
    awaited: Vec<u32>,
    policies: usize,
    /// The parts so far of the other site's next reach.
    reach: BytesMut,
}

impl Federation {
    fn new(name: Arc<str>, control: u32) -> Self {
        Self {
            name,
            properties: Vec::new(),
            is_first_version: false,
            control: Some(control),
            events: None,
            awaited: Vec::new(),
            policies: 0,
            reach: BytesMut::new(),
        }
    }

    /// Returns whether the federation cannot work without the link.
    pub fn link_ended(&mut self, handle: u32) -> bool {
        self.events.take_if(|it| *it == handle);
        self.control.take_if(|it| *it == handle).is_some() || self.awaited.contains(&handle)
    }
}

fn is_first_version(attach: &Attach<'_>) -> bool {
    let version = attach.properties.and_then(|it| integer(&it.get(VERSION)?));
    version.is_none_or(|it| it < 2)
}

fn refused(handle: u32, condition: &'static str, why: impl Into<String>) -> Fault {
    Fault::refused(Scope::Link(handle), condition, why)
}

impl Session {
    fn federation(&mut self) -> Option<&mut Federation> {
        self.site.as_mut()?.federation.as_mut()
    }

    fn begin_federation(&mut self, federation: Federation, cx: &mut Context<'_>) {
        self.mark(
            PeerRole::Federation,
            FEDERATION_NAME,
            &federation.name,
            cx.out,
        );
        self.site.get_or_insert_default().federation = Some(federation);
    }

    /// Attaches the control link, if the connection has a federation. Artemis accepts only one, so several share it.
    pub(super) fn start_federation(&mut self, cx: &mut Context<'_>) {
        let task = self.site.as_ref().and_then(|it| it.dialled.as_ref());
        let Some(federation) = task
            .and_then(|(_, it)| it.connection.federations.first())
            .cloned()
        else {
            return self.establish(cx);
        };
        let (mut properties, configuration) = (
            Entries::default(),
            Entries::of_texts(&federation.properties),
        );
        properties.symbol(VERSION, Value::Int(2));
        properties.symbol(REACH, Value::Int(1));
        properties.symbol(CONFIGURATION, Value::Map(configuration.map()));
        properties.symbol(NAME, Value::String(&federation.name));

        if let Some(handle) = self.open_control(
            Purpose::Policies,
            "control-link",
            &federation.name,
            true,
            &properties,
            cx,
        ) {
            self.begin_federation(Federation::new(federation.name, handle), cx);
        }
    }

    fn open_control(
        &mut self,
        purpose: Purpose,
        role: &str,
        federation: &str,
        is_sender: bool,
        properties: &Entries,
        cx: &mut Context<'_>,
    ) -> Option<u32> {
        let Some(handle) = self.allocate() else {
            cx.fail("the other broker's handle-max is too low for a federation");
            return None;
        };
        let unique = cx.new_node_name();
        let name = format!("federation-{role}:{federation}:{}:{unique}", cx.node_id);
        purpose.attach(&name, is_sender, properties, self.endpoint(handle), cx);
        let mut opening = Opening::new(What::Control(purpose));
        opening.sent(Some(ATTACH_TIMEOUT), cx);
        self.links[handle as usize] = Some(Link::Opening(Box::new(opening)));
        self.await_answer(name, is_sender, handle);
        Some(handle)
    }

    /// The other site has answered a control or event link.
    pub(super) fn control_answered(
        &mut self,
        handle: u32,
        purpose: Purpose,
        attach: &Attach<'_>,
        cx: &mut Context<'_>,
    ) {
        if !attach
            .offered_capabilities
            .0
            .contains(&purpose.capability())
        {
            return cx
                .fail("the other broker does not support AMQP federation; use a bridge instead");
        }
        self.install_control(handle, purpose, attach, cx);
        let Some(site) = self.site.as_mut() else {
            return;
        };
        let (Some(federation), Some((_, task))) = (&mut site.federation, &site.dialled) else {
            return;
        };
        federation.awaited.retain(|it| *it != handle);
        if purpose == Purpose::Policies {
            federation.is_first_version = is_first_version(attach);
            let (connection, name) = (Arc::clone(&task.connection), Arc::clone(&federation.name));
            let pulls = connection
                .policies
                .iter()
                .any(|it| it.kind == PolicyKind::Federation);
            let serves = connection
                .federations
                .iter()
                .any(|it| !it.remote_policies.is_empty());
            for (role, is_sender, is_needed) in [
                ("events-sender", true, serves),
                ("events-receiver", false, pulls),
            ] {
                if is_needed
                    && let Some(handle) = self.open_control(
                        Purpose::Events,
                        role,
                        &name,
                        is_sender,
                        &Entries::default(),
                        cx,
                    )
                    && let Some(federation) = self.federation()
                {
                    federation.awaited.push(handle);
                }
            }
        }
        if self.federation().is_some_and(|it| it.awaited.is_empty()) {
            self.establish(cx);
        }
    }

    /// Sends the remote policies, and tells the engine that it may order links.
    fn establish(&mut self, cx: &mut Context<'_>) {
        let Some((id, task)) = self.site.as_ref().and_then(|it| it.dialled.clone()) else {
            return;
        };
        if let Some(control) = self.federation().and_then(|it| it.control) {
            for policy in task
                .connection
                .federations
                .iter()
                .flat_map(|it| &it.remote_policies)
            {
                self.push_control(control, Some(policy::write(policy)), cx);
            }
        }
        let report = Report::Established {
            node_id: Some(Arc::clone(&cx.remote_open.container_id)),
            is_hind: false,
        };
        cx.submit(Command::Outgoing(id, Box::new(report)));
    }

    fn install_control(
        &mut self,
        handle: u32,
        purpose: Purpose,
        attach: &Attach<'_>,
        cx: &mut Context<'_>,
    ) {
        if purpose == Purpose::Policies && takes_reach(attach) {
            cx.submit(Command::Site(SiteCommand::TakesReach));
        }
        let control = Control::new(purpose, attach);
        if !control.is_sender {
            self.send_flow(&control.state(handle), cx);
        } else if let Some(federation) = self.federation().filter(|_| purpose == Purpose::Events) {
            federation.events = Some(handle);
        }
        self.links[handle as usize] = Some(Link::Control(Box::new(control)));
    }

    /// Handles an attach frame that only a broker sends, or that arrives on this broker's own connection. Returns `false` if the
    /// link is to be attached as usual.
    ///
    /// # Errors
    /// The link is refused; the attach frame for that is sent.
    pub(in crate::session) fn attach_federated(
        &mut self,
        handle: u32,
        attach: &Attach<'_>,
        frame: &[u8],
        cx: &mut Context<'_>,
    ) -> Result<bool, Fault> {
        let endpoint = self.endpoint(handle);
        let site = self.site.as_deref();
        let why = match (
            Purpose::of(attach),
            site.map(|it| (&it.dialled, &it.federation)),
        ) {
            (None, Some((Some((_, task)), _)))
                if Served::of(attach).is_some_and(|it| it.is_invited(task)) =>
            {
                return Ok(false);
            }
            (_, Some((Some(_), _))) => {
                "this broker accepts only the links of its remote policies on its own connection"
            }
            (None, _) => return Ok(false),
            (Some(Purpose::Policies), None) => {
                self.site = Some(Box::default());
                let ticket = endpoint.request().ticket();
                cx.submit(Command::Site(SiteCommand::MaySend(
                    self.id,
                    CONTROL_ADDRESS.into(),
                    ticket,
                )));
                let opening = Opening::new(What::Offered(Bytes::copy_from_slice(frame)));
                self.links[handle as usize] = Some(Link::Opening(Box::new(opening)));
                return Ok(true);
            }
            (Some(Purpose::Policies), Some(_)) => {
                "the session has had a federation control link already"
            }
            (Some(Purpose::Events), Some((_, Some(_)))) => {
                Purpose::Events.answer(attach, endpoint, cx);
                self.install_control(handle, Purpose::Events, attach, cx);
                return Ok(true);
            }
            (Some(Purpose::Events), _) => {
                "a federation event link needs a control link in its session"
            }
        };
        attach::send_refusal(attach, endpoint, cx);
        Err(refused(handle, condition::NOT_ALLOWED, why))
    }

    /// The engine has checked the permission for the other site's control link.
    pub(super) fn answer_control(
        &mut self,
        handle: u32,
        encoded: &[u8],
        refusal: Option<String>,
        cx: &mut Context<'_>,
    ) {
        let (attach, endpoint) = (read(encoded), self.endpoint(handle));
        let property = |key| attach.properties.and_then(|it| it.get(key));
        let properties = match refusal {
            Some(why) => Err(refused(handle, condition::UNAUTHORIZED_ACCESS, why)),
            None => policy::texts(property(CONFIGURATION)).map_err(|why| {
                refused(
                    handle,
                    condition::INVALID_FIELD,
                    format!("The federation is refused: {why}"),
                )
            }),
        };
        match properties {
            Ok(properties) => {
                let name = match property(NAME) {
                    Some(Value::String(name)) => name,
                    _ => attach.name,
                };
                let mut federation = Federation::new(name.into(), handle);
                (federation.properties, federation.is_first_version) =
                    (properties, is_first_version(&attach));
                self.begin_federation(federation, cx);
                Purpose::Policies.answer(&attach, endpoint, cx);
                self.install_control(handle, Purpose::Policies, &attach, cx);
            }
            Err(fault) => {
                attach::send_refusal(&attach, endpoint, cx);
                self.close_link(handle, &fault, cx);
            }
        }
    }

    /// Handles a transfer on a control or event link.
    ///
    /// # Errors
    /// The message is malformed, which closes the link.
    pub(in crate::session) fn federation_transfer(
        &mut self,
        handle: u32,
        transfer: &Transfer<'_>,
        payload: &[u8],
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let wrong = |why| {
            refused(
                handle,
                condition::INVALID_FIELD,
                format!("The federation's message is refused: {why}"),
            )
        };
        let control = match self.link(handle) {
            Some(Link::Control(control)) if !control.is_sender => control,
            _ => return Err(attach::unexpected_transfer(handle)),
        };
        let Some((number, message)) = control.receive(transfer, payload).map_err(wrong)? else {
            return Ok(());
        };
        let (purpose, state) = (control.purpose, control.state(handle));
        let command = match (purpose, self.federation()) {
            (Purpose::Policies, Some(federation)) if federation.policies < POLICIES_MAX => {
                federation.policies += 1;
                let policy = policy::read(&message, &federation.name, &federation.properties)
                    .map_err(wrong)?;
                SiteCommand::Adopt(Arc::new(policy), Arc::clone(&cx.remote_open.container_id))
            }
            (Purpose::Policies, _) => {
                return Err(wrong(format!(
                    "a federation may have {POLICIES_MAX} policies"
                )));
            }
            (Purpose::Events, _) => {
                SiteCommand::Added(Box::new(policy::read_added(&message).map_err(wrong)?))
            }
        };
        cx.submit(Command::Site(command));
        if let Some(number) = number {
            send_outcome(
                self.channel,
                number,
                true,
                &DeliveryState::Outcome(Outcome::Accepted),
                cx,
            );
        }
        self.send_flow(&state, cx);
        Ok(())
    }

    /// Sends this node's reach in flow frames of the session. Those need no credit, so no later link overtakes them.
    pub(super) fn send_reach(&self, reach: &str, cx: &mut Context<'_>) {
        for properties in reply::parts(reach.as_bytes(), REACH, cx.remote_open.frame_size_max) {
            self.send_flow(
                &Flow {
                    properties: properties.filled(),
                    ..Flow::default()
                },
                cx,
            );
        }
    }

    /// Passes on the other site's reach, if this flow frame of the session completes one.
    pub(in crate::session) fn read_reach(&mut self, flow: &Flow<'_>, cx: &mut Context<'_>) {
        if let Some(federation) = self.federation()
            && let Some((REACH, reach)) = reply::collect(flow, &mut federation.reach)
            && let Ok(reach) = str::from_utf8(&reach)
        {
            cx.submit(Command::Site(SiteCommand::Reach(reach.into())));
        }
    }

    pub(super) fn send_event(&mut self, message: Arc<Message>, cx: &mut Context<'_>) {
        if let Some(handle) = self.federation().and_then(|it| it.events) {
            self.push_control(handle, Some(message), cx);
        }
    }

    /// Adds a message to those of a control or event link, and sends as many as its credit allows.
    pub(in crate::session) fn push_control(
        &mut self,
        handle: u32,
        mut message: Option<Arc<Message>>,
        cx: &mut Context<'_>,
    ) {
        let consumer = self.endpoint(handle).consumer();
        while let Some(Link::Control(control)) = self.link(handle) {
            if let Some(message) = message.take() {
                control.push(message);
            }
            let Some(message) = control.take() else {
                return;
            };
            let delivery = Delivery {
                consumer,
                delivery: DeliveryId(0),
                packet: None,
                message,
                attempts: 0,
            };
            self.deliver(delivery, cx);
        }
    }

    /// Sends a message of [`Session::push_control`]. One that the engine has routed belongs to an earlier link with the handle.
    pub(in crate::session) fn send_control(
        &mut self,
        handle: u32,
        delivery: Delivery,
        cx: &mut Context<'_>,
    ) {
        if let Some(Link::Control(control)) = self.link(handle)
            && delivery.message.id == MessageId(0)
        {
            let fields = TransferFields {
                handle,
                is_settled: control.is_settled,
                ..TransferFields::default()
            };
            self.outbox.send(delivery, fields, &[], cx);
        }
    }
}
