// SPDX-License-Identifier: Apache-2.0
//! What is asked of a queue about its message groups.

use hind_model::id::QueueId;

use super::operation;
use crate::management::json::Json;
use crate::management::operation::Type::Text;
use crate::management::operation::{Call, Failure, Operation, Outcome};
use crate::queue::consumer::ConsumerKey;

pub(super) const OPERATIONS: &[Operation<QueueId>] = &[
    operation("listGroupsAsJSON", &[], |call, id, _| call.groups(id)),
    operation("resetGroup", &[Text], |call, id, with| {
        let group = with.name(0)?;
        call.engine.reset_group(id, Some(&group), call.turn);
        Ok(Json::Null)
    }),
    operation("resetAllGroups", &[], |call, id, _| {
        call.engine.reset_group(id, None, call.turn);
        Ok(Json::Null)
    }),
];

impl Call<'_, '_> {
    /// Every group that a consumer has, and which one that is.
    fn groups(&self, id: QueueId) -> Outcome {
        let queue = self.engine.state.queues.get(id).ok_or(Failure(None))?;
        let groups = queue.groups().into_iter().flat_map(|groups| groups.iter());
        let shown = groups.filter_map(|(group, key): (String, ConsumerKey)| {
            let consumer = queue.consumers.get(&key)?;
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
