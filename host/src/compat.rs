// SPDX-License-Identifier: Apache-2.0
//! Deprecated paths of modules and types that have moved, so that programs written for version 0.1.0 still compile.
//!
//! Each module here is re-exported by the crate's module of the same name. The workspace itself uses the new paths.

use hind_connections::runtime::turn::Turn;
use hind_logging::line::Line;

use crate::supervisor::watchdog::Watchdog;

pub(crate) mod root {
    #[deprecated(note = "use arbiter::witness")]
    pub use crate::arbiter::witness;
    #[deprecated(note = "use connector::dialer")]
    pub use crate::connector::dialer;
    #[deprecated(note = "use peer::cluster")]
    pub use crate::peer::cluster;
    #[deprecated(note = "use startup::assembly")]
    pub use crate::startup::assembly;
    #[deprecated(note = "use startup::global_max_size")]
    pub use crate::startup::global_max_size;
    #[deprecated(note = "use startup::pairing")]
    pub use crate::startup::pairing;

    pub mod host {
        #[deprecated(note = "use auth::login")]
        pub use crate::auth::login;
        #[deprecated(note = "use auth::login_modules")]
        pub use crate::auth::login_modules;
        #[deprecated(note = "use auth::session_permits")]
        pub use crate::auth::session_permits as seats;
        #[deprecated(note = "use connection::SharedContext")]
        pub use crate::connection::SharedContext as House;
        #[deprecated(note = "use disk")]
        pub use crate::disk;
        #[deprecated(note = "use disk::fence")]
        pub use crate::disk::fence;
        #[deprecated(note = "use disk::lock_file")]
        pub use crate::disk::lock_file;
        #[deprecated(note = "use disk::parking")]
        pub use crate::disk::parking as reserve;
        #[deprecated(note = "use disk::store_lock")]
        pub use crate::disk::store_lock;
        #[deprecated(note = "use disk::usage")]
        pub use crate::disk::usage as disk_fill;
        #[deprecated(note = "use logging::limit_lines")]
        pub use crate::logging::limit_lines;
        #[deprecated(note = "use logging::lines")]
        pub use crate::logging::lines;
        #[deprecated(note = "use logging::log")]
        pub use crate::logging::log;
        #[deprecated(note = "use logging::pair_lines")]
        pub use crate::logging::pair_lines;
        #[deprecated(note = "use logging::quota")]
        pub use crate::logging::quota;
        #[deprecated(note = "use peer::discovery")]
        pub use crate::peer::discovery;
        #[deprecated(note = "use runtime::backlog")]
        pub use crate::runtime::backlog;
        #[deprecated(note = "use runtime::mailbox")]
        pub use crate::runtime::mailbox;
        #[deprecated(note = "use runtime::turn")]
        pub use crate::runtime::turn;
        #[deprecated(note = "use supervisor::analyzer")]
        pub use crate::supervisor::analyzer;
        #[deprecated(note = "use supervisor::deferred")]
        pub use crate::supervisor::deferred as chores;
        #[deprecated(note = "use supervisor::markers")]
        pub use crate::supervisor::markers;
        #[deprecated(note = "use supervisor::watchdog")]
        pub use crate::supervisor::watchdog;
        #[deprecated(note = "use system::allocator")]
        pub use crate::system::allocator;
        #[deprecated(note = "use system::clock")]
        pub use crate::system::clock;
        #[deprecated(note = "use system::entropy")]
        pub use crate::system::entropy;
        #[deprecated(note = "use system::memory")]
        pub use crate::system::memory;
        #[deprecated(note = "use system::signals")]
        pub use crate::system::signals;
    }
}

pub(crate) mod analyzer {
    #[deprecated(note = "use Monitored")]
    pub use crate::supervisor::analyzer::Monitored as Ward;
}

pub(crate) mod network_check {
    #[deprecated(note = "use supervisor::network::wait_for_network")]
    pub use crate::supervisor::network::wait_for_network;
}

pub(crate) mod lines {
    #[deprecated(note = "use broker::starting_line")]
    pub use crate::broker::starting_line as starting;
}

#[doc(hidden)]
impl Watchdog {
    #[deprecated(note = "use check")]
    pub fn look(&mut self, turn: &Turn) -> Option<Line> {
        self.check(turn)
    }
}
