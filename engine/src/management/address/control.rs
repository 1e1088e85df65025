// SPDX-License-Identifier: Apache-2.0
//! The operations of an address.

use hind_model::id::AddressId;
use hind_model::json::Json;

use crate::journal::record::Record;
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::queue_operation::pause::{pause_address, resume_address};

pub(super) const OPERATIONS: &[Handler<AddressId>] = &[
    overload("pause", 0, |call, id, _| {
        pause_address(call.router.store, id, false, call.turn);
        Ok(Json::Null)
    }),
    overload("pause", 1, |call, id, with| {
        pause_address(call.router.store, id, with.truth(0)?, call.turn);
        Ok(Json::Null)
    }),
    operation("resume", |call, id, _| {
        resume_address(call.router.store, id, call.turn);
        Ok(Json::Null)
    }),
    operation("block", |call, id, _| {
        call.set_blocked(id, true).map(|_| true.into())
    }),
    operation("unblock", |call, id, _| call.set_blocked(id, false)),
    // A page is deleted as soon as its last message is acknowledged.
    operation("schedulePageCleanup", |_, _, _| Ok(Json::Null)),
    operation("clearDuplicateIdCache", |call, id, _| {
        let name = call.address(id)?.record.name.clone();
        let any = call.router.store.state().duplicates().len(&name) > 0;
        if any {
            let cleared = Record::DuplicateIdsCleared(name);
            call.router
                .store
                .write(Some(call.from), &[cleared], true, call.turn);
        }
        Ok(any.into())
    }),
    operation("purge", |call, id, _| {
        let address = call.router.store.address(id);
        let queues = address.map_or_else(Vec::new, |address| address.queues.clone());
        let router = &mut call.router;
        let mut purged = 0;
        for queue in queues {
            purged += call.purges.purge_queue(router.store, queue, call.turn);
        }
        Ok(purged.into())
    }),
    operation("sendMessage", |call, id, with| {
        call.send_to_address(id, with)
    }),
];

impl Call<'_, '_> {
    /// Blocks or unblocks the producers of the address.
    fn set_blocked(&mut self, id: AddressId, shut: bool) -> Outcome {
        if let Some(address) = self.router.store.address_mut(id) {
            address.shut = shut;
        }
        Ok(Json::Null)
    }

    fn send_to_address(&mut self, id: AddressId, with: Arguments<'_>) -> Outcome {
        let name = self.address(id)?.record.name.clone();
        self.send_message(&name, with)
    }
}
