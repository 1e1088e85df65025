// SPDX-License-Identifier: Apache-2.0
//! The steps of a link whose client is another site's federation.

use std::sync::Arc;

use hind_model::command::{ConsumerOpen, ResourceCommand};
use hind_model::event::AddressFacts;
use hind_model::site::Scope;

use super::{Attaching, AwaitedReply, read};
use crate::context::Context;
use crate::endpoint::Endpoint;

impl Attaching {
    /// Creates the link's queue or opens its consumer. If the choice depends on the address, queries that, and is called again.
    pub(super) fn serve(
        &mut self,
        mut open: Box<ConsumerOpen>,
        address: Option<&AddressFacts>,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) {
        let served = self.served.as_ref().expect("the caller has checked");
        self.expiry = None;
        open.address = served.source();
        if served.scope == Scope::Address {
            open.selector.clear();
        }
        let request = match served.creates_queue(address) {
            Some(false) => {
                self.is_served_as_found = true;
                return self.open(open, false, endpoint, cx);
            }
            Some(true) => {
                self.step = AwaitedReply::Federated(open);
                let queue = served.new_queue(&read(&self.encoded), &cx.remote_open.container_id);
                ResourceCommand::CreateQueue(Box::new(queue))
            }
            None => {
                self.step = AwaitedReply::Address(open);
                let address = Arc::clone(&served.address);
                ResourceCommand::QueryAddress { address }
            }
        };
        cx.submit_resource(endpoint.session, request, endpoint.request());
    }
}
