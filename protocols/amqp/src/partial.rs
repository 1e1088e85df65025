// SPDX-License-Identifier: Apache-2.0
//! A message that arrives in several transfers [AMQP 2.6.14].

use bytes::BytesMut;
use hind_model::id::TransactionId;

use crate::codec::Transfer;
use crate::context::Context;
use crate::partial_budget::Share;
use crate::upload::Upload;

/// An incoming message whose last transfer has not arrived, or whose body is still being stored.
#[derive(Debug)]
pub(crate) struct Partial {
    /// Its `delivery-id`.
    pub number: u32,
    /// Its `delivery-tag`.
    pub tag: Box<[u8]>,
    /// Its `message-format`.
    pub format: u32,
    /// One of its transfers had `settled` set.
    pub is_settled: bool,
    /// The transaction in which it is posted.
    pub transaction: Option<TransactionId>,
    /// The bytes that have arrived.
    pub content: Content,
    /// Its share of the connection's memory budget.
    pub share: Share,
}

impl Partial {
    /// A message whose remaining transfers are discarded.
    pub fn discarded(transfer: &Transfer<'_>) -> Box<Self> {
        Box::new(Self {
            number: transfer.delivery_id.unwrap_or(0),
            tag: transfer.delivery_tag.unwrap_or_default().into(),
            format: transfer.message_format.unwrap_or(0),
            is_settled: true,
            transaction: None,
            content: Content::Discarded,
            share: Share::default(),
        })
    }

    /// Discards the message and its remaining transfers.
    pub fn refuse(&mut self) {
        self.content = Content::Discarded;
        self.share = Share::default();
    }

    /// Whether the last transfer has arrived, and the engine has yet to confirm or refuse the upload.
    pub fn has_ended(&self) -> bool {
        matches!(&self.content, Content::Upload(upload) if upload.window.has_ended())
    }

    /// Aborts the upload, if there is one.
    pub fn abort(&self, cx: &mut Context<'_>) {
        if let Content::Upload(upload) = &self.content {
            upload.abort(cx);
        }
    }
}

/// Where the bytes of a partial message go.
#[derive(Debug)]
pub(crate) enum Content {
    /// Into a buffer.
    Memory(BytesMut),
    /// The body goes to a file.
    Upload(Box<Upload>),
    /// Nowhere: the message has been refused.
    Discarded,
}
