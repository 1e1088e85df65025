// SPDX-License-Identifier: Apache-2.0
//! Ends a prepared XA branch that another node has taken over in a scale-down.

use hind_model::id::PreparedId;

use super::end::apply_operations;
use crate::journal::record::Record;
use crate::routing::Router;
use crate::state::operation::Operation;
use crate::turn::{Turn, Unit};

/// Removes the branch with its sends and the messages that it acknowledges, in one unit: the other node has both.
pub(crate) fn forget_handed_over(router: &mut Router<'_>, branch: PreparedId, turn: &mut Turn<'_>) {
    let prepared = router.store.prepared();
    let parts = Vec::from_iter(prepared.contents(branch).map(|(part, _)| part.id));
    let operations = parts.iter().flat_map(|part| prepared.operations(*part));
    let settlements =
        Vec::from_iter(operations.filter(|it| matches!(it, Operation::Settle { .. })));
    let link = prepared.link_of(branch).map(|(link, _)| link);
    let unit = Unit::from_iter(parts.into_iter().chain(link).map(Record::PreparedEnded));
    apply_operations(router, None, settlements, Vec::new(), unit, turn);
}
