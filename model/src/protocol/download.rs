// SPDX-License-Identifier: Apache-2.0
//! A message whose body is sent to a client in parts, because it comes from a file or is converted on the way: the code
//! that all protocols share.

use bytes::Bytes;

use super::conversion::{Conversion, Step, Transcoder};
use crate::command::{Command, DownloadCommand, DownloadOpen};
use crate::event::Delivery;
use crate::id::DownloadId;
use crate::message::LargeBody;

/// A message that is being sent in windows: its head with the first one, its end with the last one.
#[derive(Debug)]
pub struct Download {
    id: DownloadId,
    /// What is being sent.
    pub delivery: Delivery,
    /// Bytes of the body that have not come yet.
    left: u64,
    begun: bool,
    conversion: Option<Box<Conversion>>,
}

impl Download {
    /// Windows asked for ahead: while one goes out, the next is read.
    const AHEAD: usize = 2;

    /// Asks for the first windows.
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

    /// Whether that is its number.
    pub fn is(&self, id: DownloadId) -> bool {
        self.id == id
    }

    /// The head has gone out, and nothing but the body may follow.
    pub fn has_begun(&self) -> bool {
        self.begun
    }

    /// A window goes out, and another is asked for if there is one. Whether the head has to go out before it.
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

    /// The last window has gone out.
    pub fn is_over(&self) -> bool {
        self.left == 0
    }

    /// Nothing of it is wanted any more.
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
