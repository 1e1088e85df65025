// SPDX-License-Identifier: Apache-2.0
//! The log lines about damaged, lost and restored data. `docs/recovery.md` explains them.

use hind_ha::integrity::Integrity;

use super::lines::Line;

/// The line for an event.
pub fn line(event: &Integrity) -> Line {
    match event {
        Integrity::ManifestCreated(level) => Line::server_info(format!(
            "The journal has no current manifest, so missing files cannot be detected at this start. Writing \
             journal.manifest: the data directory is now at format level {level}."
        )),
        Integrity::StateRestored(why) => Line::server_warn(format!(
            "{why}. Using its copy in journal.manifest; no message is affected."
        )),
        Integrity::StateLost(why) => Line::server_warn(format!(
            "{why}, and there is no copy of it. This broker keeps its journal, but rejoins its pair as a new broker. Make sure \
             that the other broker is running."
        )),
        Integrity::AwaitsRepair(what) => Line::server_error(format!(
            "{what}. This broker does not serve. It repairs itself from the other broker of the pair: start that one if it \
             is down. If that broker is gone for good, stop this one and run `artemis data recover --force`."
        )),
        Integrity::DamagedNotForced => Line::server_error(
            "Activation refused: the journal is damaged. Start the other broker of the pair, or stop this one and run \
             `artemis data recover --force`."
                .to_owned(),
        ),
        Integrity::StoreSetAside { directory, is_needed: false } => Line::server_info(format!(
            "AMQ222162: Moving the journal, pages and large messages to {directory}, and copying those of the active \
             server, which has every acknowledged message."
        )),
        Integrity::StoreSetAside { directory, is_needed: true } => Line::server_warn(format!(
            "AMQ222162: Moving the journal, pages and large messages to {directory}, and copying those of the active \
             server. Messages that only this broker had acknowledged may be damaged or unmerged; {directory} is kept \
             until you delete it."
        )),
        Integrity::JournalRot { what, is_active } => Line::server_error(format!(
            "{what}. {} Check the disk.",
            match is_active {
                true => "Rewriting the journal from memory; do not stop the broker until that is done.",
                false => "This backup leaves the in-sync set and copies the journal of the active server.",
            }
        )),
        Integrity::JournalRewritten => {
            Line::server_info("The damaged journal file has been replaced; no message was lost.".to_owned())
        }
        Integrity::FileAwaitsPeer { file, what } => Line::server_error(format!(
            "{file} is damaged: {what}. Its messages wait for the copy of the other broker of the pair: start or upgrade \
             that broker. If it is gone for good, `artemis activation force` gives the unreadable messages up."
        )),
        Integrity::FileRepaired { file, what } => Line::server_warn(format!(
            "{file} was damaged: {what}. Repaired from the other broker of the pair; check the disk."
        )),
        Integrity::FileBeyondRepair { file, what } => Line::server_error(format!(
            "{file} is damaged: {what}. The other broker of the pair has no intact copy, so the messages in that part \
             cannot be delivered. Restore the file from a backup."
        )),
        Integrity::RepairsAbandoned => Line::server_warn(
            "Forced by an operator: this broker no longer waits for its peer to repair damaged files, and gives up the \
             messages that it cannot read."
                .to_owned(),
        ),
        Integrity::JoinsExistingNode => Line::server_warn(
            "This primary has no node.state, but its backup holds data. It takes the backup's node id and copies the data \
             before it serves."
                .to_owned(),
        ),
        Integrity::PeerLostData => Line::server_warn(
            "The other broker of the pair served last, but its data is now missing, damaged or older than this broker's. \
             This broker serves; whatever only the other one can still read is merged."
                .to_owned(),
        ),
        Integrity::PeerLostRecords => Line::server_warn(
            "The active server lacks records that it once had stored: its data was restored from a backup, or its disk \
             lost them. This broker still has them, and treats them as acknowledged."
                .to_owned(),
        ),
        Integrity::PrimaryReplaced(address) => Line::server_warn(format!(
            "The primary {} has lost its data and serves under a new node id. This broker merges its messages into that \
             node and becomes its backup.",
            address.escape_debug()
        )),
    }
}
