// SPDX-License-Identifier: Apache-2.0
//! What the log says about a pair: the ids and, where they fit, the words of the Java broker.

use hind_engine::merge::Taken;
use hind_engine::storage::Level;
use hind_ha::pair::HaEvent;

use super::lines::Line;

/// The lines for a turn in the life of a pair.
pub fn lines(turning: &HaEvent, version: &str, node_id: &str) -> Vec<Line> {
    let info = |text: &str| vec![Line::server_info(text.to_owned())];
    let warn = |text: &str| vec![Line::server_warn(text.to_owned())];
    match turning {
        HaEvent::StandsBy => info(&stands_by(version, node_id)),
        HaEvent::WaitsForPeer { epoch } => warn(&format!(
            "waiting for the other broker of this pair: it may hold newer messages (epoch {epoch} is the last one known \
             here). Start it."
        )),
        HaEvent::Follows => info("replication has begun: reading what the active server holds"),
        HaEvent::InSync => [
            format!(
                "AMQ221024: Backup server is synchronized with primary server, nodeID={node_id}."
            ),
            "AMQ221031: backup announced".to_owned(),
        ]
        .map(Line::server_info)
        .into(),
        HaEvent::Integrity(event) => vec![super::integrity_lines::line(event)],
        HaEvent::Level(level) => info(&pair_level(*level)),
        HaEvent::ReplicaLost { orderly: true } => {
            warn("AMQ222091: The backup node has been shut-down, replication will now stop")
        }
        HaEvent::ReplicaLost { orderly: false } => warn(
            "AMQ222092: Connection to the backup node failed, removing replication now; acknowledgements wait until it \
             cannot take over any more",
        ),
        HaEvent::ServesAlone { epoch } => info(&format!(
            "serving alone since epoch {epoch}: messages are on this server only"
        )),
        HaEvent::TakesOver => info(&format!("AMQ221037: {node_id} to become 'active'")),
        HaEvent::MayNotTakeOver => warn(
            "the active server is out of reach, and nothing shows that it is dead: this one does not take over",
        ),
        HaEvent::Forced { epoch } => warn(&format!(
            "activation forced by an operator: what the other server has acknowledged since epoch {epoch} is not served \
             until it returns"
        )),
        HaEvent::NotForced => {
            warn("activation is not forced: this server serves, or follows one that does")
        }
        HaEvent::ArbiterSilent
        | HaEvent::ArbiterAnswers
        | HaEvent::LeaseOver
        | HaEvent::Votes { .. }
        | HaEvent::AnswersAgain => vec![with_arbiter(turning)],
        HaEvent::NetworkCheck(event) => vec![super::network_check_lines::line(*event)],
        HaEvent::HandsOver => info("handing over to the other broker of this pair"),
        HaEvent::GivesWay { epoch } => warn(&format!(
            "AMQ222294: There is a possible split brain on nodeID {node_id}: another server serves in epoch {epoch}. This \
             one gives way"
        )),
        HaEvent::SetAside {
            directory,
            records,
            branch,
        } => info(&format!(
            "AMQ222162: Moving {records} records of epoch {} that the active server does not have to {directory}",
            branch.epoch
        )),
        HaEvent::AwaitsLock { .. }
        | HaEvent::HasLock { .. }
        | HaEvent::LeftToPrimary
        | HaEvent::BackupServes
        | HaEvent::PrimaryReturns => of_shared_store(turning, version),
        HaEvent::Dropped { directory } => info(&dropped(directory)),
        HaEvent::Refused(why) => warn(&format!(
            "a broker was turned away as the other half of this pair: {why}"
        )),
        HaEvent::MayNotServe => {
            warn("the backup is out of reach and may serve by now: this server stops serving")
        }
        HaEvent::MeetsNobody => warn(
            "the other broker of this pair does not answer: this one serves (isolation-policy available)",
        ),
        HaEvent::Merges { after } => info(&merges(after.0)),
        HaEvent::Merged { left_out } => vec![merged(*left_out)],
        HaEvent::TookOver(taken) => info(&took_over(taken)),
    }
}

/// The lines of a pair that shares a store.
fn of_shared_store(turning: &HaEvent, version: &str) -> Vec<Line> {
    let info = |text: &str| vec![Line::server_info(text.to_owned())];
    let warn = |text: &str| vec![Line::server_warn(text.to_owned())];
    match turning {
        HaEvent::AwaitsLock { primary: true, .. } => {
            info("AMQ221034: Waiting indefinitely to obtain primary lock")
        }
        HaEvent::AwaitsLock { node_id, .. } => backup_awaits_lock(version, node_id),
        HaEvent::HasLock { primary: true } => {
            info("AMQ221035: Primary Server Obtained primary lock")
        }
        HaEvent::HasLock { primary: false } => {
            info("the lock of the shared store is free: this server takes over")
        }
        HaEvent::LeftToPrimary => warn(
            "the server that used this store last has stopped and left it to the primary: start the primary, or run \
             `artemis activation force`",
        ),
        HaEvent::BackupServes => info("AMQ221010: Backup Server is now active"),
        HaEvent::PrimaryReturns => {
            info("AMQ221008: primary server wants to restart, restarting server in backup")
        }
        _ => Vec::new(),
    }
}

/// What a third party has to do with it.
fn with_arbiter(turning: &HaEvent) -> Line {
    match turning {
        HaEvent::ArbiterSilent => Line::server_warn(
            "Quorum UNAVAILABLE: who decides on this pair does not answer: its witness, most of its voters or its lock manager"
                .to_owned(),
        ),
        HaEvent::ArbiterAnswers => {
            Line::server_info("Quorum AVAILABLE: it answers again".to_owned())
        }
        HaEvent::LeaseOver => Line::server_warn(
            "nobody promises any more that no other server is active: this one answers no clients until somebody does"
                .to_owned(),
        ),
        HaEvent::Votes { seats } if seats.is_empty() => Line::server_info(
            "no other brokers vote on this pair any more: it keeps to its isolation-policy".to_owned(),
        ),
        HaEvent::Votes { seats } => Line::server_info(format!(
            "from now on these brokers vote on which of this pair serves, and most of them decide: {}",
            seats.join(", ")
        )),
        _ => Line::server_info("acknowledging again".to_owned()),
    }
}

fn pair_level(level: Level) -> String {
    if level == Level::HIGHEST {
        return format!(
            "Both brokers support format level {level}: the pair now works at that level."
        );
    }
    format!(
        "The pair works at format level {level}, because the other broker does not support level {}. Upgrade it to use \
         what that level adds.",
        Level::HIGHEST
    )
}

fn backup_awaits_lock(version: &str, node_id: &str) -> Vec<Line> {
    let texts = [
        "AMQ221032: Waiting to become backup node".to_owned(),
        "AMQ221033: ** got backup lock".to_owned(),
        stands_by(version, node_id),
        "AMQ221031: backup announced".to_owned(),
    ];
    texts.map(Line::server_info).into()
}

fn dropped(directory: &str) -> String {
    format!(
        "AMQ221055: There were too many old replicated folders upon startup, removing {directory}"
    )
}

fn merges(after: u64) -> String {
    format!(
        "another server serves without what was accepted here alone, behind record {after}: it is given that now"
    )
}

fn merged(left_out: u64) -> Line {
    match left_out {
        0 => Line::server_info("the active server has everything from here".to_owned()),
        _ => Line::server_warn(format!(
            "the active server has everything from here but {left_out} messages that cannot be read, which stay in the copy \
             that is set aside"
        )),
    }
}

fn took_over(taken: &Taken) -> String {
    let Taken {
        messages,
        consumed,
        duplicates,
        branches,
        without_body,
    } = taken;
    format!(
        "merged from the other server of this pair: {messages} messages that only it had, {consumed} that were consumed there, \
         {duplicates} that had been sent here as well, {branches} prepared transactions; the content of \
         {without_body} large ones was lost there"
    )
}

fn stands_by(version: &str, node_id: &str) -> String {
    format!(
        "AMQ221109: Hind backup server version {version} [{node_id}] started; waiting for primary to fail before activating"
    )
}
