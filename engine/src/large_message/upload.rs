// SPDX-License-Identifier: Apache-2.0
//! Streams a large body from a client to its file, from the first bytes until a message is sent with it.

use std::collections::VecDeque;

use bytes::Bytes;
use hind_model::address::name::split_fqqn;
use hind_model::command::{Send, UploadCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::{AddressId, ConnectionId, LargeId, SessionId, Ticket, UploadId};
use hind_model::message::{Body, Kind, Message};
use hind_model::security::permissions::Permission;
use hind_model::site::mirror::is_mirror_queue;

use super::LargeMessages;
use crate::address::full_policy::Admission;
use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::clients::session::transfer::{REQUEST_BYTES_MAX, Stage, Upload};
use crate::flow_control::FlowControl;
use crate::flow_control::address_full::note_dropped;
use crate::journal::large_message::{Piece, Writer};
use crate::journal::request::{LargeRequest, Request};
use crate::keys::UploadKey;
use crate::routing::Router;
use crate::routing::target::is_management_request;
use crate::store::Store;
use crate::turn::Turn;

/// The most bytes that all uploads together may buffer. Above it, even small pieces are written at once.
const BUFFERED_MAX: u64 = 32 * 1024 * 1024;
/// The most management requests that one connection may upload at a time.
const REQUESTS_MAX: usize = 8;

impl LargeMessages {
    /// Handles an upload command.
    pub(crate) fn upload(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        id: UploadId,
        command: UploadCommand,
        turn: &mut Turn<'_>,
    ) {
        let key = UploadKey {
            connection: from,
            upload: id,
        };
        match command {
            UploadCommand::Begin(begin) => {
                let ticket = begin.ticket;
                let probe = Send {
                    message: Message::new(begin.address, Kind::Bytes, Body::default()).into(),
                    routing: begin.routing,
                    transaction: None,
                    retain: false,
                    packet: None,
                    upload: None,
                    ticket: None,
                };
                let end = self.begin_upload(router, key, begin.session, &probe, turn);
                if let Err(refusal) = end {
                    router
                        .clients
                        .answer(router.store, from, ticket, Err(refusal), turn);
                }
            }
            UploadCommand::Append(bytes) => {
                router
                    .flow
                    .check_disk_budget(router.store, router.clients, turn);
                if router.flow.is_disk_full() {
                    self.append_on_full_disk(router.store, router.clients, router.flow, key, turn);
                }
                self.append(router.store, router.clients, key, &bytes, turn);
            }
            UploadCommand::End { durable, ticket } => {
                self.end_upload(router.store, router.clients, key, durable, ticket, turn)
            }
            UploadCommand::Abort => self.abort_upload(router.store, router.clients, from, id, turn),
        }
    }

    fn begin_upload(
        &mut self,
        router: &mut Router<'_>,
        key: UploadKey,
        session: SessionId,
        probe: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        // Checked first, so that a client does not send gigabytes only to be refused.
        let is_request = is_management_request(router.store.settings(), probe);
        let address = match router.clients.is_member(key.connection, session) {
            _ if is_request => {
                let (from, address) = (key.connection, &probe.message.address);
                (router.clients).authorize(
                    router.store,
                    from,
                    session,
                    Permission::Manage,
                    address,
                )?;
                AddressId::default()
            }
            _ if router.clients.role(key.connection) == Role::Node => AddressId::default(),
            // The event names its address when it is complete.
            _ if is_mirror_queue(&probe.message.address) => {
                let address = &probe.message.address;
                router.clients.authorize(
                    router.store,
                    key.connection,
                    session,
                    Permission::Send,
                    address,
                )?;
                AddressId::default()
            }
            // Its message may name queues, and then needs neither an address nor an auto-created queue.
            true => router
                .store
                .addresses()
                .id(split_fqqn(&probe.message.address).0)
                .unwrap_or_default(),
            false => {
                router
                    .usable_target(key.connection, session, probe, turn)?
                    .address
            }
        };
        if !is_request && let Some(refusal) = router.flow.refuses_at_once(router.store, address) {
            return Err(refusal);
        }
        let limit = router.store.settings().limits.uploads;
        let client = router.clients.get(key.connection);
        let client = client.ok_or(Refusal::Unknown("client"))?;
        if client.uploads.contains_key(&key.upload) {
            return Err(Refusal::Unknown("free upload id"));
        }
        if client.uploads.len() >= limit {
            return Err(Refusal::LimitReached("uploads of one connection"));
        }
        let requests = client.uploads.values().filter(|it| it.request.is_some());
        if is_request && requests.count() >= REQUESTS_MAX {
            return Err(Refusal::LimitReached(
                "large management requests of one connection",
            ));
        }
        let body = LargeId(router.store.new_id(turn));
        let upload = Upload {
            session,
            writer: Writer::new(body),
            unwritten: VecDeque::new(),
            address,
            dropped: false,
            stage: Stage::Growing,
            request: is_request.then(Vec::new),
        };
        if let Some(client) = router.clients.get_mut(key.connection) {
            client.uploads.insert(key.upload, upload);
            self.uploading.insert(body, key);
        }
        Ok(())
    }

    fn append(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        key: UploadKey,
        bytes: &[u8],
        turn: &mut Turn<'_>,
    ) {
        // Uploads have no time limit, so their buffers share a bound. Beyond it, pieces are written as they arrive.
        let scarce = store.upload_buffers() >= store.share_of_memory(16, BUFFERED_MAX);
        let upload = upload_mut(clients, key);
        let Some(upload) = upload.filter(|upload| upload.stage == Stage::Growing) else {
            // The upload was refused or aborted. Bytes that were already in transit are discarded.
            let forgotten = Event::Uploaded(key.upload, bytes.len() as u64);
            turn.events.push((key.connection, forgotten));
            return;
        };
        if let Some(request) = &mut upload.request {
            let kept = bytes.len().min(REQUEST_BYTES_MAX + 1 - request.len());
            request.extend_from_slice(&bytes[..kept]);
            store.resize_upload_buffers(0, kept as u64);
        }
        if upload.dropped || upload.request.is_some() {
            let dropped = Event::Uploaded(key.upload, bytes.len() as u64);
            turn.events.push((key.connection, dropped));
            return;
        }
        let before = upload.writer.held();
        let pieces = upload.writer.push(bytes, scarce);
        let held = upload.writer.held();
        store.resize_upload_buffers(before, held);
        for piece in pieces {
            self.append_piece(clients, key, piece, turn);
        }
    }

    /// Applies `disk-full-policy` to a running upload. `BLOCK` accepts the bytes in transit, because the producer is
    /// blocked already. `FAIL` and `DROP` take effect in the middle of the body.
    fn append_on_full_disk(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        flow: &FlowControl,
        key: UploadKey,
        turn: &mut Turn<'_>,
    ) {
        let Some(upload) = upload_mut(clients, key).filter(|it| it.request.is_none()) else {
            return;
        };
        let (address, body) = (upload.address, upload.writer.body().id);
        match flow.disk_admission(store.address(address)) {
            Admission::Accept | Admission::Block => {}
            Admission::Refuse => {
                self.abort_upload(store, clients, key.connection, key.upload, turn);
                let refusal = flow.refuses_at_once(store, address);
                let refusal = refusal.unwrap_or(Refusal::Unknown("address"));
                clients.answer(store, key.connection, None, Err(refusal), turn);
            }
            Admission::Drop => {
                let upload = upload_mut(clients, key);
                if upload.is_some_and(|upload| !std::mem::replace(&mut upload.dropped, true)) {
                    turn.storage.ask(Request::Large(LargeRequest::Delete(body)));
                    note_dropped(store, address, None, turn);
                }
            }
        }
    }

    fn append_piece(
        &mut self,
        clients: &mut Clients,
        key: UploadKey,
        piece: Piece,
        turn: &mut Turn<'_>,
    ) {
        let Some(upload) = upload_mut(clients, key) else {
            return;
        };
        upload.unwritten.push_back(piece.held);
        let body = upload.writer.body().id;
        self.unwritten += piece.bytes.len() as u64;
        turn.storage.ask(Request::Large(LargeRequest::Append {
            body,
            offset: piece.offset,
            bytes: piece.bytes,
        }));
    }

    fn end_upload(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        key: UploadKey,
        durable: bool,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        // An address that has only a history keeps non-durable messages too.
        let may_be_kept = durable || store.settings().address_settings.has_history();
        let sync = may_be_kept && store.settings().sync_large_messages;
        let upload = upload_mut(clients, key);
        let Some(upload) = upload.filter(|upload| upload.stage == Stage::Growing) else {
            clients.answer(
                store,
                key.connection,
                Some(ticket),
                Err(Refusal::Unknown("upload")),
                turn,
            );
            return;
        };
        upload.stage = Stage::Ending { sync, ticket };
        if upload.dropped {
            end_if_written(store, clients, key, turn);
            return;
        }
        let held = upload.writer.held();
        let rest = upload.writer.finish();
        let body = upload.writer.body();
        store.resize_upload_buffers(held, 0);
        if let Some(piece) = rest {
            self.append_piece(clients, key, piece, turn);
        }
        if sync && body.size > 0 {
            let seal = LargeRequest::Seal(body.id);
            turn.storage.ask(Request::Large(seal));
        } else {
            end_if_written(store, clients, key, turn);
        }
    }

    /// Handles a completed write: the client may send more, or the upload is complete.
    pub(super) fn appended(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        body: LargeId,
        length: u64,
        turn: &mut Turn<'_>,
    ) {
        self.unwritten = self.unwritten.saturating_sub(length);
        let Some(key) = self.uploading.get(&body).copied() else {
            return;
        };
        let Some(upload) = upload_mut(clients, key) else {
            return;
        };
        let held = upload.unwritten.pop_front().unwrap_or(0);
        let written = Event::Uploaded(key.upload, held);
        turn.events.push((key.connection, written));
        if !matches!(upload.stage, Stage::Ending { sync: true, .. }) {
            end_if_written(store, clients, key, turn);
        }
    }

    /// Handles the completed sync of a body.
    pub(super) fn sealed(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        body: LargeId,
        turn: &mut Turn<'_>,
    ) {
        if let Some(key) = self.uploading.get(&body).copied() {
            end_if_written(store, clients, key, turn);
        }
    }

    /// Ends a complete upload, and returns its body for the message being sent. `None`: the body was dropped.
    pub(crate) fn take_upload(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: UploadId,
    ) -> Result<Option<Body>, Refusal> {
        let client = clients.get_mut(from).ok_or(Refusal::Unknown("client"))?;
        let ended = client.uploads.get(&id).map(|upload| upload.stage) == Some(Stage::Ended);
        let upload = ended.then(|| client.uploads.remove(&id)).flatten();
        let upload = upload.ok_or(Refusal::Unknown("upload"))?;
        let body = upload.writer.body();
        store.resize_upload_buffers(upload.held(), 0);
        self.uploading.remove(&body.id);
        if upload
            .request
            .as_ref()
            .is_some_and(|it| it.len() > REQUEST_BYTES_MAX)
        {
            return Err(Refusal::LimitReached(
                "size of a request to management (1 MiB of parameters)",
            ));
        }
        if upload.dropped {
            return Ok(None);
        }
        if body.size == 0 {
            return Ok(Some(Bytes::from(upload.request.unwrap_or_default()).into()));
        }
        // The file is deleted if no queue takes the message.
        store.bodies_mut().offered(body.id);
        Ok(Some(Body::Large(body)))
    }

    /// Aborts the upload of a send that is not carried out.
    pub(crate) fn abort_upload_of(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) {
        if let Some(id) = send.upload {
            self.abort_upload(store, clients, from, id, turn);
        }
    }

    /// Aborts an upload, and deletes its file.
    fn abort_upload(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: UploadId,
        turn: &mut Turn<'_>,
    ) {
        let client = clients.get_mut(from);
        if let Some(upload) = client.and_then(|client| client.uploads.remove(&id)) {
            let body = upload.writer.body().id;
            store.resize_upload_buffers(upload.held(), 0);
            self.uploading.remove(&body);
            turn.storage.ask(Request::Large(LargeRequest::Delete(body)));
        }
    }

    /// Aborts all uploads of a client, or those of one of its sessions.
    pub(crate) fn abort_uploads(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        session: Option<SessionId>,
        turn: &mut Turn<'_>,
    ) {
        let Some(client) = clients.get(from) else {
            return;
        };
        let of_session = |upload: &Upload| session.is_none_or(|session| upload.session == session);
        let uploads: Vec<UploadId> = client
            .uploads
            .iter()
            .filter(|(_, upload)| of_session(upload))
            .map(|(id, _)| *id)
            .collect();
        for id in uploads {
            self.abort_upload(store, clients, from, id, turn);
        }
    }
}

fn upload_mut(clients: &mut Clients, key: UploadKey) -> Option<&mut Upload> {
    clients
        .get_mut(key.connection)?
        .uploads
        .get_mut(&key.upload)
}

fn end_if_written(store: &mut Store, clients: &mut Clients, key: UploadKey, turn: &mut Turn<'_>) {
    let Some(upload) = upload_mut(clients, key) else {
        return;
    };
    if let Stage::Ending { ticket, .. } = upload.stage
        && upload.unwritten.is_empty()
    {
        upload.stage = Stage::Ended;
        clients.answer(store, key.connection, Some(ticket), Ok(()), turn);
    }
}
