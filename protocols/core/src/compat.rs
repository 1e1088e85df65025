// SPDX-License-Identifier: Apache-2.0
//! Deprecated names of items that were renamed, so that programs written for version 0.1.0 still compile.

use hind_model::time::Now;

use crate::{Channel, ConnectionTtl};

pub(crate) mod connection {
    #[deprecated(note = "use DisconnectNotice")]
    pub use crate::codec::packet::connection::DisconnectNotice as Farewell;
}

pub(crate) mod root {
    #[deprecated(note = "use ConnectionTtl")]
    pub use crate::ttl::ConnectionTtl as LifeSigns;
}

pub(crate) mod cluster {
    #[deprecated(note = "use connector_address")]
    pub use crate::cluster::connector_address as leads_to;
    #[deprecated(note = "use node_from_announce")]
    pub use crate::cluster::node_from_announce as announced;
    #[deprecated(note = "use node_from_topology")]
    pub use crate::cluster::node_from_topology as heard;
}

pub(crate) mod hornetq {
    #[deprecated(note = "use to_artemis_names")]
    pub use crate::codec::hornetq::to_artemis_names as admitted;
    #[deprecated(note = "use to_hornetq_names")]
    pub use crate::codec::hornetq::to_hornetq_names as shown;
}

impl Channel {
    #[doc(hidden)]
    #[deprecated(note = "use processed")]
    pub fn dealt_with(&mut self, size: usize) -> Option<i32> {
        self.processed(size)
    }

    #[doc(hidden)]
    #[deprecated(note = "use detach")]
    pub const fn leave(&mut self) {
        self.detach();
    }

    #[doc(hidden)]
    #[deprecated(note = "use is_detached")]
    pub const fn is_away(&self) -> bool {
        self.is_detached()
    }
}

impl ConnectionTtl {
    #[doc(hidden)]
    #[deprecated(note = "use record_activity")]
    pub fn heard(&mut self, now: Now) {
        self.record_activity(now);
    }

    #[doc(hidden)]
    #[deprecated(note = "use detach")]
    pub fn leave(&mut self) {
        self.detach();
    }

    #[doc(hidden)]
    #[deprecated(note = "use reattach")]
    pub fn come_back(&mut self, now: Now) {
        self.reattach(now);
    }

    #[doc(hidden)]
    #[deprecated(note = "use is_detached")]
    pub const fn is_away(&self) -> bool {
        self.is_detached()
    }
}
