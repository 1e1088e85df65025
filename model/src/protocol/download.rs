// SPDX-License-Identifier: Apache-2.0
//! Flow control for a body that is sent to a client in parts, because it comes from a file or is converted. Shared by all
//! protocols.

use bytes::Bytes;

use super::conversion::{Conversion, Step, Transcoder};
use crate::command::{Command, DownloadCommand, DownloadOpen};
use crate::event::Delivery;
use crate::id::DownloadId;
use crate::message::LargeBody;

/// A delivery whose body is read and sent in windows. The protocol writes its head before the first one.
#[derive(Debug)]
pub struct Download {
    id: DownloadId,
    /// The delivery, with the message as it is stored.
    pub delivery: Delivery,
    /// Bytes of the body that have not been sent.
    left: u64,
    begun: bool,
    conversion: Option<Box<Conversion>>,
}

impl Download {
    /// Windows asked for ahead: while one goes out, the next is read.
    const AHEAD: usize = 2;

    /// Starts to send a body from a file, and requests the first windows.
    pub fn begin(
        id: DownloadId,
        delivery: Delivery,
        body: LargeBody,
        commands: &mut Vec<Command>,
    ) -> Self {
        commands.push(open(id, &delivery, body));
        for _ in 0..Self::AHEAD {
            commands.push(Command::Download(id, DownloadCommand::Next));
        }
        Self {
            id,
            delivery,
            left: body.size,
            begun: false,
            conversion: None,
        }
    }

    /// Begins to send a body, from a file or from memory, that is inflated if it is compressed and then transcoded.
    ///
    /// Each window has to go through [`Download::convert`], and the head is written from [`Download::converted`].
    pub fn converting(
        id: DownloadId,
        delivery: Delivery,
        transcoder: Option<Box<dyn Transcoder>>,
        commands: &mut Vec<Command>,
    ) -> Self {
        let conversion = Box::new(Conversion::new(&delivery.message, transcoder));
        let file = delivery.message.body.large();
        commands.extend(file.map(|body| open(id, &delivery, body)));
        commands.push(Command::Download(id, conversion.request()));
        Self {
            id,
            delivery,
            left: u64::MAX,
            begun: false,
            conversion: Some(conversion),
        }
    }

    /// Turns a window into the next part for the client, which may be empty. `None`: the body is still being measured.
    pub fn convert(&mut self, window: Bytes, commands: &mut Vec<Command>) -> Option<Bytes> {
        let Some(conversion) = &mut self.conversion else {
            return Some(window);
        };
        match conversion.step(window, &self.delivery) {
            Step::Part(part) => return Some(part),
            Step::Measuring => {}
            Step::Measured(failure) => {
                let report = failure.map(|why| DownloadCommand::NotInflated {
                    consumer: self.delivery.consumer,
                    message: self.delivery.message.id,
                    why,
                });
                commands.extend(report.map(|report| Command::Download(self.id, report)));
                self.left = conversion.converted().map_or(0, |it| it.message.body.len());
                if self.left == 0 {
                    return Some(Bytes::new());
                }
                if let Some(body) = self.delivery.message.body.large() {
                    commands.push(Command::Download(self.id, DownloadCommand::Close));
                    commands.push(open(self.id, &self.delivery, body));
                }
            }
        }
        commands.push(Command::Download(self.id, conversion.request()));
        None
    }

    /// The delivery as the client receives it, once [`Download::convert`] has returned a part. Credit and settlement
    /// refer to [`Download::delivery`].
    pub fn converted(&self) -> &Delivery {
        let converted = self.conversion.as_ref().and_then(|it| it.converted());
        converted.unwrap_or(&self.delivery)
    }

    /// Whether an event with `id` belongs to this download.
    pub fn is(&self, id: DownloadId) -> bool {
        self.id == id
    }

    /// Whether the head has been sent, so that only the body may follow.
    pub fn has_begun(&self) -> bool {
        self.begun
    }

    /// Counts a part as sent and requests the next one. Returns `true` for the first part, before which the caller writes the
    /// head.
    pub fn pass(&mut self, window: &Bytes, commands: &mut Vec<Command>) -> bool {
        self.left = self.left.saturating_sub(window.len() as u64);
        let next = match (&self.conversion, self.left) {
            (None, 0) => None,
            (None, _) => Some(DownloadCommand::Next),
            // The converted body may end before the file does.
            (Some(_), 0) => Some(DownloadCommand::Close),
            (Some(conversion), _) => Some(conversion.request()),
        };
        commands.extend(next.map(|next| Command::Download(self.id, next)));
        !std::mem::replace(&mut self.begun, true)
    }

    /// Whether the last part has been sent.
    pub fn is_over(&self) -> bool {
        self.left == 0
    }

    /// The command that cancels the download.
    pub fn close(&self) -> Command {
        Command::Download(self.id, DownloadCommand::Close)
    }
}

fn open(id: DownloadId, delivery: &Delivery, body: LargeBody) -> Command {
    let open = DownloadOpen {
        body,
        consumer: delivery.consumer,
        delivery: delivery.delivery,
    };
    Command::Download(id, DownloadCommand::Open(open))
}
