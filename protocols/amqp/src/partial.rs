// SPDX-License-Identifier: Apache-2.0
//! A message that arrives in several transfers; a long body goes to a file as it comes [AMQP 2.6.14].

use bytes::{Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::id::{SessionId, TransactionId, UploadId};
use hind_model::message::{ApplicationProperties, Kind, Message, Original};
use hind_model::protocol::UploadWindow;

use crate::codec::{BodyHead, Sections, Transfer};
use crate::context::Context;
use crate::convert::{self, JAVA_OBJECT, Target, Unfit};
use crate::partial_budget::Share;
use crate::section_boundaries::SectionBoundaries;
use crate::ticket::Asked;

/// A message of which not all has come.
#[derive(Debug)]
pub(crate) struct Partial {
    /// Its `delivery-id`.
    pub number: u32,
    /// Its `delivery-tag`.
    pub tag: Box<[u8]>,
    /// Its `message-format`.
    pub format: u32,
    /// One of its transfers has said that it needs no answer.
    pub is_settled: bool,
    /// It is sent in this transaction.
    pub transaction: Option<TransactionId>,
    /// What has come of it.
    pub content: Content,
    /// How much of that is in memory.
    pub share: Share,
}

impl Partial {
    /// The rest of a message of which nothing is wanted.
    pub fn unwanted(transfer: &Transfer<'_>) -> Box<Self> {
        Box::new(Self {
            number: transfer.delivery_id.unwrap_or(0),
            tag: transfer.delivery_tag.unwrap_or_default().into(),
            format: transfer.message_format.unwrap_or(0),
            is_settled: true,
            transaction: None,
            content: Content::Refused,
            share: Share::default(),
        })
    }

    /// The rest of it is for nobody.
    pub fn refuse(&mut self) {
        self.content = Content::Refused;
        self.share = Share::default();
    }

    /// All of it has come, and the engine has yet to say that its body is on the disk, or that there is none.
    pub fn has_ended(&self) -> bool {
        matches!(&self.content, Content::Upload(upload) if upload.window.has_ended())
    }

    /// Nothing more comes of it.
    pub fn abort(&self, cx: &mut Context<'_>) {
        if let Content::Upload(upload) = &self.content {
            upload.abort(cx);
        }
    }
}

/// What has come of a message.
#[derive(Debug)]
pub(crate) enum Content {
    /// All of it is here.
    Memory(BytesMut),
    /// Its body goes to a file.
    Upload(Box<Upload>),
    /// It has been refused, and the rest is for nobody.
    Refused,
}

/// A message whose body goes to a file while it arrives.
#[derive(Debug)]
pub(crate) struct Upload {
    pub window: UploadWindow,
    message: Message,
    routing: Option<RoutingType>,
    /// What stands before the body.
    head: Bytes,
    annotations: Bytes,
    /// How long the section is whose content arrives, and what of it has not come, in bytes.
    section: (u64, u64),
    /// It is a data section, on which others may follow.
    is_data: bool,
    /// What has come behind it.
    behind: BytesMut,
    seams: SectionBoundaries,
}

impl Upload {
    /// What stands behind a body stays in memory: so many bytes of it at most.
    const BEHIND_MAX: usize = 4 << 20;

    /// Begins one for a message of which this has come, if its body is one run of bytes or text.
    ///
    /// # Errors
    /// What stands before the body cannot be read, or does not say where the message goes.
    pub fn begin(
        came: &mut BytesMut,
        target: &Target,
        id: UploadId,
        session: SessionId,
        asked: Asked,
        cx: &mut Context<'_>,
    ) -> Result<Option<Box<Self>>, Unfit> {
        let Some(body) = BodyHead::find(came) else {
            return Ok(None);
        };
        let head = Bytes::copy_from_slice(&came[..body.content]);
        let sections = Sections::read(&head[..body.section])?;
        let content_type = sections.properties.as_ref();
        let content_type = content_type.and_then(|it| it.content_type.as_ref());
        if content_type.is_some_and(|content_type| content_type.0 == JAVA_OBJECT) {
            // To others it is something else than the bytes.
            return Ok(None);
        }
        let (mut message, routing) = convert::envelope(&sections, target, cx.options, cx.now)?;
        message.kind = match body.is_text {
            true => Kind::Text,
            false => Kind::Bytes,
        };
        let bare = match sections.bare {
            [] => body.section,
            bare => body.section - bare.len(),
        };
        let annotations = head.slice_ref(sections.annotations);
        let window = UploadWindow::new(id);
        cx.ask(window.begin(session, &message, routing, Some(asked.ticket())));
        let rest = came.split_off(body.content).freeze();
        let mut upload = Box::new(Self {
            window,
            message,
            routing,
            head: head.slice(bare..),
            annotations,
            section: (body.length, body.length),
            is_data: body.is_data,
            behind: BytesMut::new(),
            seams: SectionBoundaries::default(),
        });
        upload.append(rest, cx);
        Ok(Some(upload))
    }

    /// More of the message has come. `false`: it has too many sections, or too much stands behind them.
    pub fn append(&mut self, mut payload: Bytes, cx: &mut Context<'_>) -> bool {
        while !payload.is_empty() {
            let (whole, left) = self.section;
            if left > 0 {
                let length = usize::try_from(left).unwrap_or(usize::MAX);
                let part = payload.split_to(length.min(payload.len()));
                self.section.1 -= part.len() as u64;
                cx.ask(self.window.append(part));
                continue;
            }
            if self.behind.len() + payload.len() > Self::BEHIND_MAX {
                return false;
            }
            self.behind.extend_from_slice(&payload);
            payload = Bytes::new();
            if let Some(next) = self.next_section() {
                let mut between = std::mem::take(&mut self.behind);
                payload = between.split_off(next.content).freeze();
                if !self.seams.push(whole, &between) {
                    return false;
                }
                self.section = (next.length, next.length);
            }
        }
        true
    }

    /// What of it stays in memory until the end, in bytes.
    pub fn held(&self) -> usize {
        self.head.len() + self.behind.len()
    }

    /// Another data section that has begun.
    fn next_section(&self) -> Option<BodyHead> {
        let next = BodyHead::find(&self.behind).filter(|_| self.is_data)?;
        (next.is_data && !next.is_text && next.section == 0).then_some(next)
    }

    /// That was all.
    pub fn end(&mut self, asked: Asked, cx: &mut Context<'_>) {
        cx.ask(self.window.end(self.message.durable, asked.ticket()));
    }

    /// Whether all that its sections promise has come, and what follows them can be read.
    pub fn is_whole(&self) -> bool {
        self.section.1 == 0 && Sections::read(&self.behind).is_ok()
    }

    /// Nothing is to be sent with it.
    pub fn abort(&self, cx: &mut Context<'_>) {
        cx.ask(self.window.abort());
    }

    /// The body is on the disk: what is sent.
    pub fn finish(self) -> Send {
        let mut message = self.message;
        let seams = self.seams.finish();
        let original = Original::in_parts(&self.annotations, &self.head, &self.behind, &seams);
        let has_properties = ApplicationProperties::of(&self.head).size() > 0;
        message.original = Some(original.lending(has_properties));
        Send {
            message: message.into(),
            retain: false,
            packet: None,
            routing: self.routing,
            transaction: None,
            upload: Some(self.window.id()),
            ticket: None,
        }
    }
}
