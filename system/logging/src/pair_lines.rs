// SPDX-License-Identifier: Apache-2.0
//! The log lines about a pair, with Artemis's ids and key words for the events that it also logs.

use hind_engine::journal::Level;
use hind_engine::merge::MergeCounts;
use hind_ha::pair::HaEvent;

use super::catalogue::{arbiters, pair};
use super::line::Line;
use super::{cluster_lines, integrity_lines, network_check_lines, shared_store_lines, stall_lines};

/// The lines for an event of a pair.
pub fn lines(event: &HaEvent, version: &str, node_id: &str) -> Vec<Line> {
    let line = match event {
        HaEvent::StandsBy => backup_started(version, node_id),
        HaEvent::WaitsForPeer { epoch } => waiting_for_peer(*epoch),
        HaEvent::Follows => info("Replication started: synchronizing with the active server"),
        HaEvent::InSync => return synchronized(node_id),
        HaEvent::Integrity(event) => integrity_lines::line(event),
        HaEvent::Cluster(event) => cluster_lines::line(event),
        HaEvent::Level(level) => format_level(*level),
        HaEvent::ReplicaLost { orderly } => replica_lost(*orderly),
        HaEvent::ReplicaStepsOut => {
            info("Replication pauses, so that the voters can change or another broker can become the replica")
        }
        HaEvent::WaitsAsSpare => info(
            "Waiting as a spare: the active server keeps the replica's place for another broker. This server replicates \
             when that place is free.",
        ),
        HaEvent::SpareJoins(address) => info(&format!("The spare at {address} becomes the replica")),
        HaEvent::ServesAlone { epoch } => serving_alone(*epoch),
        HaEvent::TakesOver => pair::TAKING_OVER.line(format!("{node_id} to become 'active'")),
        HaEvent::MayNotTakeOver => pair::NO_FAILOVER.line(
            "No failover: the active server is unreachable, but may still be running. This server does not take over, \
             to avoid split brain. Restore the connection; if the active server is down, run `artemis activation force`.",
        ),
        HaEvent::Forced { epoch } => activation_forced(*epoch),
        HaEvent::NotForced => pair::FORCE_IGNORED.line(
            "Ignored the request to force activation: this server is already active, replicates an active server, or waits \
             after a stall of its disk.",
        ),
        HaEvent::ArbiterSilent => pair::QUORUM_UNAVAILABLE.line(
            "Quorum UNAVAILABLE: the arbiter of this pair (its witness, a majority of its voters, or its lock manager) does \
             not answer. Failover is not possible until it does; check the arbiter and the connection to it.",
        ),
        HaEvent::ArbiterAnswers => info("Quorum AVAILABLE: the arbiter answers again"),
        HaEvent::LeaseOver => pair::LEASE_EXPIRED.line(
            "Lease expired: neither the arbiter nor the backup renewed it. Client traffic is suspended until one does; check \
             the connection to both.",
        ),
        HaEvent::AnswersAgain => info("Lease renewed: client traffic resumes"),
        HaEvent::AwaitsReplica => pair::AWAITING_REPLICA.line(
            "No backup is in sync, and min-in-sync is 2: durable sends and commits are not confirmed until one is. Start a \
             backup, or check the connection to it.",
        ),
        HaEvent::AcknowledgesAgain => info("A backup is in sync: confirmations resume"),
        HaEvent::Votes { seats } => voters_changed(seats),
        HaEvent::NetworkCheck(event) => network_check_lines::line(*event),
        HaEvent::HandsOver => info("Handing over to the other broker of this pair"),
        HaEvent::GivesWay { epoch } => split_brain(node_id, *epoch),
        HaEvent::SetAside {
            directory,
            records,
            branch,
        } => records_set_aside(directory, *records, branch.epoch),
        HaEvent::AwaitsLock { primary: true, .. } => {
            pair::AWAITING_PRIMARY_LOCK.line("Waiting indefinitely to obtain primary lock")
        }
        HaEvent::AwaitsLock { node_id, .. } => return backup_awaits_lock(version, node_id),
        HaEvent::HasLock { primary } => lock_obtained(*primary),
        HaEvent::LeftToPrimary => pair::LEFT_TO_PRIMARY.line(
            "No failover: the active server of this shared store was stopped without failover-on-shutdown. Start the \
             primary, or run `artemis activation force`.",
        ),
        HaEvent::SharedStore(event) => shared_store_lines::line(event),
        HaEvent::Stall(event) => stall_lines::line(event),
        HaEvent::BackupServes => pair::BACKUP_ACTIVE.line("Backup Server is now active"),
        HaEvent::PrimaryReturns => {
            pair::FAILING_BACK.line("primary server wants to restart, restarting server in backup")
        }
        HaEvent::Dropped { directory } => old_replica_removed(directory),
        HaEvent::Refused(why) => peer_refused(why),
        HaEvent::MayNotServe => pair::DEACTIVATING.line(
            "Deactivating: the backup is unreachable and may have taken over. This server stops serving clients; check the \
             backup and the connection to it.",
        ),
        HaEvent::MeetsNobody => pair::ACTIVATING_WITHOUT_PEER.line(
            "Activating without the other broker of this pair, which is unreachable (isolation-policy available). Both may \
             now be active; check that broker and the connection to it.",
        ),
        HaEvent::Merges { after } => merging(after.0),
        HaEvent::Merged { left_out } => merged(*left_out),
        HaEvent::TookOver(taken) => merge_counts(taken),
    };
    vec![line]
}

fn info(text: &str) -> Line {
    Line::server_info(text.to_owned())
}

fn backup_started(version: &str, node_id: &str) -> Line {
    pair::BACKUP_STARTED.line(format!(
        "Hind backup server version {version} [{node_id}] started; waiting for primary to fail before activating"
    ))
}

fn backup_announced() -> Line {
    pair::BACKUP_ANNOUNCED.line("backup announced")
}

fn waiting_for_peer(epoch: u64) -> Line {
    pair::WAITING_FOR_PEER.line(format!(
        "Not activating, waiting for the other broker of this pair: it may hold newer messages (the last epoch known here \
         is {epoch}). Start it; if it is gone for good or has lost its data, run `artemis activation force`."
    ))
}

fn synchronized(node_id: &str) -> Vec<Line> {
    let text = format!("Backup server is synchronized with primary server, nodeID={node_id}.");
    vec![pair::SYNCHRONIZED.line(text), backup_announced()]
}

fn format_level(level: Level) -> Line {
    if level == Level::HIGHEST {
        return Line::server_info(format!(
            "Both brokers support format level {level}: the pair now works at that level."
        ));
    }
    Line::server_info(format!(
        "The pair works at format level {level}, because the other broker does not support level {}. Upgrade it to use \
         what that level adds.",
        Level::HIGHEST
    ))
}

fn replica_lost(orderly: bool) -> Line {
    if orderly {
        return pair::BACKUP_STOPPED
            .line("The backup node has been shut-down, replication will now stop");
    }
    pair::BACKUP_FAILED.line(
        "Connection to the backup node failed, removing replication now. Acknowledgements to clients wait until the backup \
         can no longer take over.",
    )
}

fn serving_alone(epoch: u64) -> Line {
    Line::server_info(format!(
        "No backup is in sync, serving alone since epoch {epoch}: new messages are stored on this server only"
    ))
}

fn activation_forced(epoch: u64) -> Line {
    pair::ACTIVATION_FORCED.line(format!(
        "Activation forced by an operator. Messages that only the other server has acknowledged since epoch {epoch} are \
         unavailable until it returns."
    ))
}

fn voters_changed(voters: &[String]) -> Line {
    if voters.is_empty() {
        return arbiters::VOTING_ENDED.line(
            "Quorum voting ended: this pair has no voters left, so its isolation-policy applies. Start the missing brokers, or add \
             a witness.",
        );
    }
    Line::server_info(format!(
        "Quorum changed; these brokers vote on which broker of this pair is active, and a majority decides: {}",
        voters.join(", ")
    ))
}

fn peer_refused(why: &str) -> Line {
    pair::PEER_REFUSED.line(format!(
        "Refused to replicate with another broker: {why}. If the two should form a pair, compare their ha-policy and logs."
    ))
}

fn backup_awaits_lock(version: &str, node_id: &str) -> Vec<Line> {
    vec![
        pair::AWAITING_BACKUP_LOCK.line("Waiting to become backup node"),
        pair::BACKUP_LOCK_OBTAINED.line("** got backup lock"),
        backup_started(version, node_id),
        backup_announced(),
    ]
}

fn lock_obtained(is_primary: bool) -> Line {
    if is_primary {
        return pair::PRIMARY_LOCK_OBTAINED.line("Primary Server Obtained primary lock");
    }
    info("Backup server obtained the lock of the shared store, and takes over")
}

fn split_brain(node_id: &str, epoch: u64) -> Line {
    pair::SPLIT_BRAIN.line(format!(
        "There is a possible split brain on nodeID {node_id}: another server is active in epoch {epoch}. This server stops \
         serving clients and becomes its backup."
    ))
}

fn records_set_aside(directory: &str, records: u64, epoch: u64) -> Line {
    pair::DATA_SET_ASIDE.info_line(format!(
        "Moving {records} records of epoch {epoch} that the active server does not have to {directory}"
    ))
}

fn old_replica_removed(directory: &str) -> Line {
    pair::OLD_REPLICA_REMOVED.line(format!(
        "There were too many old replicated folders upon startup, removing {directory}"
    ))
}

fn merging(after: u64) -> Line {
    Line::server_info(format!(
        "Split brain: merging local journal records after position {after} into the active server"
    ))
}

fn merged(left_out: u64) -> Line {
    if left_out == 0 {
        return info("Merge complete: the active server has received all local records");
    }
    pair::MERGE_INCOMPLETE.line(format!(
        "Merge incomplete: {left_out} local messages cannot be read, so the active server has not received them. They stay \
         in the oldreplica directory; check the disk."
    ))
}

fn merge_counts(taken: &MergeCounts) -> Line {
    let MergeCounts {
        messages,
        consumed,
        duplicates,
        branches,
        without_body,
    } = taken;
    Line::server_info(format!(
        "Split brain resolved, merged from the other server of this pair: {messages} messages added, {consumed} removed \
         because they were consumed there, {duplicates} skipped as duplicates, {branches} prepared transactions, \
         {without_body} large messages whose body was missing there"
    ))
}
