// SPDX-License-Identifier: Apache-2.0
//! The operations on a queue's message groups.

use hind_model::id::QueueId;
use hind_model::json::Json;

use crate::keys::ConsumerKey;
use crate::management::handler::{Handler, operation};
use crate::management::operation::{Call, Outcome};
use crate::queue_operation::update::reset_group;

pub(super) const OPERATIONS: &[Handler<QueueId>] = &[
    operation("listGroupsAsJSON", |call, id, _| call.groups(id)),
    operation("resetGroup", |call, id, with| {
        let group = with.name(0)?;
        reset_group(call.router.store, id, Some(&group));
        Ok(Json::Null)
    }),
    operation("resetAllGroups", |call, id, _| {
        reset_group(call.router.store, id, None);
        Ok(Json::Null)
    }),
];

impl Call<'_, '_> {
    /// Lists every assigned group with its consumer.
    fn groups(&self, id: QueueId) -> Outcome {
        self.body_access()?;
        let queue = self.queue(id)?;
        let groups = queue.groups().into_iter().flat_map(|groups| groups.iter());
        let shown = groups.filter_map(|(group, key): (String, ConsumerKey)| {
            let consumer = queue.consumers().get(&key)?;
            Some(Json::object([
                ("groupID", group.into()),
                ("consumerID", key.1.0.into()),
                ("connectionID", key.0.to_string().into()),
                (
                    "sessionID",
                    format!("{}-{}", key.0, consumer.session).into(),
                ),
                ("browseOnly", false.into()),
                ("creationTime", consumer.since.into()),
            ]))
        });
        Ok(Json::List(shown.collect()).to_string().into())
    }
}
