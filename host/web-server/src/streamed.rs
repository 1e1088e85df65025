// SPDX-License-Identifier: Apache-2.0
//! The body of a response that is too large to hold: its pieces are written, and compressed, as the client reads.

use std::io::{self, Write};
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use hind_web::metrics::Remainder;
use hind_web::{Request, Response};
use hyper::body::{Body, Frame};

use super::compression;

/// A response's body followed by its [`Remainder`].
pub(super) struct Streamed {
    pieces: Box<dyn Iterator<Item = Bytes> + Send>,
    encoder: Option<GzEncoder<Vec<u8>>>,
    must_yield: bool,
}

impl Streamed {
    /// Takes the body of `response` if it has a remainder.
    pub fn take(request: &Request, response: &mut Response) -> Option<Self> {
        let remainder = response.extensions_mut().remove::<Remainder>()?;
        let first = std::mem::take(response.body_mut());
        let compresses = compression::negotiate(request, response);
        if compresses {
            compression::declare(response);
        }
        Some(Self {
            pieces: Box::new(std::iter::once(first).chain(remainder).fuse()),
            encoder: compresses.then(|| GzEncoder::new(Vec::new(), Compression::fast())),
            must_yield: false,
        })
    }

    /// The next bytes, which may be none while the encoder gathers input.
    fn next_piece(&mut self) -> Option<io::Result<Bytes>> {
        match (self.pieces.next(), &mut self.encoder) {
            (Some(piece), Some(encoder)) => {
                let written = encoder.write_all(&piece);
                Some(written.map(|()| std::mem::take(encoder.get_mut()).into()))
            }
            (Some(piece), None) => Some(Ok(piece)),
            (None, encoder) => Some(encoder.take()?.finish().map(Bytes::from)),
        }
    }
}

impl Body for Streamed {
    type Data = Bytes;
    type Error = io::Error;

    /// Yields after each piece, because the health probes are answered on the same thread.
    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if std::mem::take(&mut self.must_yield) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.must_yield = true;
        Poll::Ready(self.next_piece().map(|piece| piece.map(Frame::data)))
    }
}
