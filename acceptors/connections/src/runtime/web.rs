// SPDX-License-Identifier: Apache-2.0
//! The node as the web server's [`Broker`].

use hind_model::management::{Answer, Caller, Fault, Query};
use hind_web::broker::{Broker, Pending};

use crate::runtime::turn::Turn;

/// The turns run on the broker's workers, never on the caller's thread.
impl Broker for Turn {
    fn query<'a>(&'a self, caller: &'a Caller, query: Query) -> Pending<'a, Result<Answer, Fault>> {
        Box::pin(Self::query(self, caller.clone(), query))
    }
}
