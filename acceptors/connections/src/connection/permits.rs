// SPDX-License-Identifier: Apache-2.0
//! How many unanswered commands a connection may have.

use hind_model::advisory::AdvisoryCommand;
use hind_model::command::{
    ClientSessionCommand, Command, ConsumerCommand, SessionCommand, TransactionCommand,
    UploadCommand,
};
use hind_model::event::Event;
use hind_model::site::SiteCommand;
use hind_model::terminus::TerminusCommand;

/// Counts commands whose answer is outstanding.
#[derive(Debug, Default)]
pub struct Permits {
    outstanding: usize,
}

impl Permits {
    /// From this number on the socket is not read until answers have come.
    pub const MAX: usize = 8_192;

    /// These commands have been submitted.
    pub fn spend(&mut self, commands: &[Command]) {
        self.outstanding += commands
            .iter()
            .filter(|command| is_answered(command))
            .count();
    }

    /// Counts replies that have arrived.
    pub fn refund(&mut self, answers: usize) {
        self.outstanding = self.outstanding.saturating_sub(answers);
    }

    /// No more may be submitted for now.
    pub fn exhausted(&self) -> bool {
        self.outstanding >= Self::MAX
    }
}

/// Whether the event answers a command.
pub fn answers(event: &Event) -> bool {
    matches!(
        event,
        Event::Done(_) | Event::Answer(..) | Event::Attached(..) | Event::Refused(Some(_), _)
    )
}

/// Whether the command carries a ticket.
fn is_answered(command: &Command) -> bool {
    match command {
        Command::Session(_, command) => match command {
            SessionCommand::Stop(ticket) | SessionCommand::Close(ticket) => ticket.is_some(),
            SessionCommand::Metadata(metadata) => metadata.ticket.is_some(),
            SessionCommand::Room { .. } | SessionCommand::Barrier(_) => true,
            SessionCommand::Open { .. }
            | SessionCommand::Start
            | SessionCommand::Lose
            | SessionCommand::Supersede(_)
            | SessionCommand::AddProducer(_)
            | SessionCommand::RemoveProducer(_) => false,
        },
        Command::ClientSession(_, command) => match command {
            ClientSessionCommand::Attach(_)
            | ClientSessionCommand::Received(..)
            | ClientSessionCommand::Release(..)
            | ClientSessionCommand::Unsubscribe(..) => true,
            ClientSessionCommand::Acknowledge(_, ticket) => ticket.is_some(),
            ClientSessionCommand::Complete(_) | ClientSessionCommand::Leave { .. } => false,
        },
        Command::Send(_, send) => send.ticket.is_some(),
        Command::Upload(_, command) => matches!(command, UploadCommand::End { .. }),
        Command::Site(command) => matches!(command, SiteCommand::MaySend(..)),
        Command::Meet(_)
        | Command::Rights(_)
        | Command::GivenName(_)
        | Command::CommonName(_)
        | Command::Run(_)
        | Command::Peer(..)
        | Command::MeetInGroup(..)
        | Command::Outgoing(..)
        | Command::Download(..) => false,
        Command::Consumer(_, command) => match command {
            ConsumerCommand::Open(_) | ConsumerCommand::Reopen(_) => true,
            ConsumerCommand::Credit(_)
            | ConsumerCommand::SetCredit(_)
            | ConsumerCommand::SettleByDelivery
            | ConsumerCommand::Exclusive
            | ConsumerCommand::KeepOnRollback
            | ConsumerCommand::CountAttempt(_)
            | ConsumerCommand::Decline(_) => false,
            ConsumerCommand::Reject(reject) => reject.ticket.is_some(),
            ConsumerCommand::Flush(_) => true,
            ConsumerCommand::Settle(settle) => settle.ticket.is_some(),
            ConsumerCommand::Close(ticket) => ticket.is_some(),
        },
        Command::Transaction(_, command) => match command {
            TransactionCommand::Begin(_)
            | TransactionCommand::BeginUntimed(_)
            | TransactionCommand::Withdraw(_)
            | TransactionCommand::Fail(_) => false,
            TransactionCommand::Commit(ticket) | TransactionCommand::Rollback(ticket) => {
                ticket.is_some()
            }
        },
        Command::Terminus(_, command) => match command {
            TerminusCommand::Attach(_) => true,
            TerminusCommand::Send(_, _, send) => send.ticket.is_some(),
            TerminusCommand::Settle(_) | TerminusCommand::Detach { .. } => false,
        },
        Command::Advisory(command) => matches!(command, AdvisoryCommand::WatchAll(Some(_))),
        Command::Xa(..) | Command::Resource(..) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hind_model::event::Refusal;
    use hind_model::id::{SessionId, Ticket, TransactionId};

    #[test]
    fn permits_run_out_and_come_back_with_answers() {
        let mut permits = Permits::default();
        let ticketed = Command::Transaction(
            TransactionId(1),
            TransactionCommand::Commit(Some(Ticket(1))),
        );
        let free = Command::Transaction(TransactionId(1), TransactionCommand::Begin(SessionId(1)));
        permits.spend(&vec![free; Permits::MAX]);
        assert!(!permits.exhausted());
        permits.spend(&vec![ticketed; Permits::MAX]);
        assert!(permits.exhausted());
        assert!(!answers(&Event::Unblocked));
        assert!(!answers(&Event::Refused(None, Refusal::Stopping)));
        assert!(answers(&Event::Done(Ticket(1))));
        permits.refund(1);
        assert!(!permits.exhausted());
    }
}
