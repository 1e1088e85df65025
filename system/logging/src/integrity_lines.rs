// SPDX-License-Identifier: Apache-2.0
//! The log lines about damaged, lost and restored data. `docs/guides/recovery.md` explains them.

use hind_ha::integrity::Integrity;

use super::catalogue::{integrity, pair};
use super::line::Line;

/// The line for an event.
pub fn line(event: &Integrity) -> Line {
    match event {
        Integrity::ManifestCreated(level) => Line::server_info(format!(
            "The journal has no current manifest, so missing files cannot be detected at this start. Writing \
             journal.manifest: the data directory is now at format level {level}."
        )),
        Integrity::LevelRaised(level) => Line::server_info(format!(
            "The data directory rises to format level {level}, because it gets its first record of that level. Versions of \
             Hind that do not support level {level} can no longer open it, or replicate it."
        )),
        Integrity::PeerTooOld { peer, supported, needed } => pair::PEER_REFUSED.line(format!(
            "Refused to replicate to {peer}: it supports format level {supported}, and this broker's data has level {needed}. \
             This broker serves without a backup. Upgrade {peer} to this version of Hind; it then joins by itself."
        )),
        Integrity::StateRestored(why) => integrity::STATE_RESTORED.line(format!(
            "{why}. Using its copy in journal.manifest; no message is affected."
        )),
        Integrity::StateLost(why) => integrity::STATE_LOST.line(format!(
            "{why}, and there is no copy of it. This broker keeps its journal, but rejoins its pair as a new broker. Make sure \
             that the other broker is running."
        )),
        Integrity::AwaitsRepair(what) => integrity::AWAITING_REPAIR.line(format!(
            "{what}. This broker does not serve. It repairs itself from the other broker of the pair: start that one if it \
             is down. If that broker is gone for good, stop this one and run `artemis data recover --force`."
        )),
        Integrity::DamagedNotForced => integrity::ACTIVATION_REFUSED.line(
            "Activation refused: the journal is damaged. Start the other broker of the pair, or stop this one and run \
             `artemis data recover --force`.",
        ),
        Integrity::StoreSetAside { directory, is_needed: false } => pair::DATA_SET_ASIDE.info_line(format!(
            "Moving the journal, pages and large messages to {directory}, and copying those of the active \
             server, which has every acknowledged message."
        )),
        Integrity::StoreSetAside { directory, is_needed: true } => pair::DATA_SET_ASIDE.line(format!(
            "Moving the journal, pages and large messages to {directory}, and copying those of the active \
             server. Messages that only this broker had acknowledged may be damaged or unmerged; {directory} is kept \
             until you delete it."
        )),
        Integrity::JournalRot { what, is_active } => integrity::JOURNAL_DAMAGED.line(format!(
            "{what}. {} Check the disk.",
            match is_active {
                true => "Rewriting the journal from memory; do not stop the broker until that is done.",
                false => "This backup leaves the in-sync set and copies the journal of the active server.",
            }
        )),
        Integrity::JournalRewritten => {
            Line::server_info("The damaged journal file has been replaced; no message was lost.".to_owned())
        }
        Integrity::FileAwaitsPeer { file, what } => awaits_copy(file, what),
        Integrity::FileRepaired { file, what } => integrity::FILE_REPAIRED.line(format!(
            "{file} was damaged: {what}. Repaired from the other broker of the pair; check the disk."
        )),
        Integrity::FileBeyondRepair { file, what } => beyond_repair(file, what),
        Integrity::FilesUnavailable { file, cause, files } => unavailable(file, cause, *files),
        Integrity::FilesAvailable => integrity::FILES_AVAILABLE.line("No page or large message file is unavailable any more."),
        Integrity::FilePassedOver(file) => passed_over(file),
        Integrity::FilesGivenUp { first, count } => given_up(first.as_deref(), *count),
        Integrity::StreamRejected { peer, cause } => integrity::STREAM_REJECTED.line(format!(
            "Cannot replicate from the active server {}: {cause}. Closing the link to synchronize again; if this repeats, \
             check the network and that server's disk.",
            peer.escape_debug()
        )),
        Integrity::EmptyJournalCleared { cause } => Line::server_info(format!(
            "Cannot replicate into a journal whose files hold no complete record: {cause}. Deleting those files to \
             synchronize again; no message is affected."
        )),
        Integrity::MergeItemRejected { peer, bytes } => integrity::MERGE_ITEM_REJECTED.line(format!(
            "Cannot decode a merge item of {bytes} bytes from {}. Closing the link, so that the merge starts again; if \
             this repeats, run the same version on both brokers.",
            peer.escape_debug()
        )),
        Integrity::MergePageUnreadable { file, cause } => integrity::MERGE_PAGE_UNREADABLE.line(format!(
            "Cannot read {file} for the merge: {cause}. Its messages do not reach the active server; check the disk."
        )),
        Integrity::RepairsAbandoned => integrity::REPAIRS_ABANDONED.line(
            "Forced by an operator: this broker no longer waits for its peer to repair damaged files, and gives up the \
             messages that it cannot read.",
        ),
        Integrity::JoinsExistingNode => integrity::JOINING_EXISTING_NODE.line(
            "This primary has no node.state, but its backup holds data. It takes the backup's node id and copies the data \
             before it serves.",
        ),
        Integrity::PairExists(node) => pair_exists(&node.to_string()),
        Integrity::PairRecordUnknown | Integrity::PairRecordUnsupported => no_pair_record(event),
        Integrity::PeerLostData => integrity::PEER_LOST_DATA.line(
            "The other broker of the pair served last, but its data is now missing, damaged or older than this broker's. \
             This broker serves; whatever only the other one can still read is merged.",
        ),
        Integrity::PeerLostRecords => integrity::PEER_LOST_RECORDS.line(
            "The active server lacks records that it once had stored: its data was restored from a backup, or its disk \
             lost them. This broker still has them, and treats them as acknowledged.",
        ),
        Integrity::PrimaryReplaced(address) => integrity::PRIMARY_REPLACED.line(format!(
            "The primary {} has lost its data and serves under a new node id. This broker merges its messages into that \
             node and becomes its backup.",
            address.escape_debug()
        )),
    }
}

fn pair_exists(node: &str) -> Line {
    integrity::AWAITING_EXISTING_NODE.line(format!(
        "This primary has no data, but its arbiter knows the pair as node {node}, so the backup may be active. This broker \
         waits, and copies the backup when it reaches it. If the pair's data is gone for good, run `artemis activation force \
         --node-id {node}`."
    ))
}

fn no_pair_record(event: &Integrity) -> Line {
    match event {
        Integrity::PairRecordUnsupported => integrity::WITNESS_TOO_OLD.line(
            "This primary has no data, and its witness is too old to say whether the pair exists. It serves under a new node \
             id, also if its backup is active. Upgrade the witness.",
        ),
        _ => integrity::AWAITING_EXISTING_NODE.line(
            "This primary has no data, and its arbiter does not say whether the pair exists. This broker waits for the \
             arbiter or its backup; check the connections to both.",
        ),
    }
}

fn unavailable(file: &str, cause: &str, files: usize) -> Line {
    integrity::FILES_UNAVAILABLE.line(format!(
        "{file} is unavailable: {cause} (unavailable files: {files}). The messages are kept, and are delivered when the files \
         are back: mount the volume, or check its device and permissions. If the files are lost, `artemis data give-up` gives \
         their messages up."
    ))
}

fn passed_over(file: &str) -> Line {
    integrity::FILE_PASSED_OVER.line(format!(
        "{file} has been unavailable for 30 s, although its volume can be read. Its queues deliver later messages first, and \
         those of the file when it is back. Restore the file, or run `artemis data give-up`."
    ))
}

fn given_up(first: Option<&str>, count: usize) -> Line {
    let Some(first) = first else {
        return Line::server_info("No file is unavailable, so none is given up.".to_owned());
    };
    integrity::FILES_GIVEN_UP.line(format!(
        "An operator has given up {first} (files given up: {count}). The unreadable messages are logged and removed when they \
         would be delivered, unless another broker has a copy."
    ))
}

fn awaits_copy(file: &str, what: &str) -> Line {
    integrity::FILE_AWAITING_PEER.line(format!(
        "{file} is damaged: {what}. Its messages wait for the copy of each broker that has been in sync with this one: start or \
         upgrade those brokers. If their data is gone for good, `artemis data give-up` gives the unreadable messages up."
    ))
}

fn beyond_repair(file: &str, what: &str) -> Line {
    integrity::FILE_BEYOND_REPAIR.line(format!(
        "{file} is damaged: {what}. The other broker of the pair has no intact copy, so the messages in that part cannot be \
         delivered. Restore the file from a backup."
    ))
}
