// SPDX-License-Identifier: Apache-2.0
//! A disk that is slow or has damaged files.

use hind_engine::notice::Notice;
use hind_ha::effect::HostCommand;
use hind_ha::input::Input;

use crate::harness::broker::*;

impl Broker {
    /// Starts again, and ends with an error that has this text.
    #[track_caller]
    pub(crate) fn refuses_to_start(&mut self, text: &str) {
        self.crash_and_come_up();
        assert_eq!(self.host_commands, [HostCommand::Exit(false)]);
        let last = self.notices.last();
        assert!(
            matches!(last, Some(Notice::Damaged(why)) if why.contains(text)),
            "{last:?}"
        );
    }

    /// As `data give-up`.
    pub(crate) fn give_up_files(&mut self) {
        self.input(Input::GiveUpFiles);
    }

    pub(crate) fn release_disk(&mut self) {
        self.hold_disk = false;
        self.complete_disk();
    }
}
