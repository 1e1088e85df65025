// SPDX-License-Identifier: Apache-2.0
//! A protocol's bytes inside WebSocket frames (RFC 6455). The acceptor does the opening handshake.

mod deflate;
mod fragments;
mod segmenter;

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use futures_core::Stream;
use futures_sink::Sink;
use tokio::io::AsyncWrite;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{CloseCode, Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{self, Message};

use super::Protocol;
use crate::socket::Socket;
use crate::socket::outbox::Outbox;
pub(crate) use deflate::Agreement;
use deflate::{Deflater, Inflated, Inflater};
use fragments::Unfragmented;
use segmenter::Segmenter;

/// The outcome of the opening handshake, with the acceptor's limits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Negotiated {
    pub protocol: Protocol,
    pub compression: Option<Agreement>,
    /// Messages go out as text where they are UTF-8 and the protocol allows it.
    pub text: bool,
    /// The longest payload of a received frame after inflating, in bytes.
    pub inflated_max: usize,
    /// The longest payload of a frame that is sent, in bytes.
    pub payload_max: usize,
}

/// A WebSocket whose opening handshake is done.
///
/// *Invariants*: at most one outbox is being written; frames of both directions are bounded by the acceptor's
/// `webSocketMaxFramePayloadLength`, messages only by the protocol.
#[derive(Debug)]
pub struct WebSocket {
    stream: WebSocketStream<Unfragmented>,
    /// The client accepts compressed messages.
    compression: Option<Agreement>,
    /// Created after login, because it is large. Earlier messages go out uncompressed [RFC 7692 6].
    deflater: Option<Deflater>,
    text: bool,
    /// Text frames are refused, as MQTT requires [MQTT-6.0.0-1].
    binary_only: bool,
    segmenter: Segmenter,
    /// The longest payload of a frame that is sent, in bytes.
    payload_max: usize,
    /// The last frame sent did not end its message.
    in_message: bool,
    flushing: bool,
    closing: bool,
    /// The client has sent Close. Only the reply is still to be written.
    closed_by_client: bool,
}

impl WebSocket {
    pub(crate) async fn new(
        socket: Socket,
        config: WebSocketConfig,
        negotiated: Negotiated,
    ) -> Self {
        Self::with_role(socket, config, negotiated, Role::Server).await
    }

    /// That of an MQTT bridge, after [`open_for_mqtt`].
    pub(crate) async fn of_mqtt_client(socket: Socket) -> Self {
        /// A server may put the largest packet of MQTT into one frame.
        const RECEIVED_MAX: usize = 257 << 20;
        let config = WebSocketConfig::default()
            .max_frame_size(Some(RECEIVED_MAX))
            .max_message_size(Some(RECEIVED_MAX));
        let negotiated = Negotiated {
            protocol: Protocol::Mqtt,
            compression: None,
            text: false,
            inflated_max: 0,
            payload_max: 64 << 10,
        };
        Self::with_role(socket, config, negotiated, Role::Client).await
    }

    async fn with_role(
        socket: Socket,
        config: WebSocketConfig,
        negotiated: Negotiated,
        role: Role,
    ) -> Self {
        let inflater = negotiated
            .compression
            .map(|_| Inflater::new(negotiated.inflated_max));
        let binary_only = negotiated.protocol == Protocol::Mqtt;
        let socket = Unfragmented::new(Inflated::new(socket, inflater), binary_only);
        Self {
            stream: WebSocketStream::from_raw_socket(socket, role, Some(config)).await,
            compression: negotiated.compression,
            deflater: None,
            text: negotiated.text && !binary_only,
            binary_only,
            segmenter: Segmenter::new(negotiated.protocol),
            payload_max: negotiated.payload_max,
            in_message: false,
            flushing: false,
            closing: false,
            closed_by_client: false,
        }
    }

    /// The socket under it.
    pub fn socket(&self) -> &Socket {
        &self.stream.get_ref().inner.socket
    }

    pub(crate) fn socket_mut(&mut self) -> &mut Socket {
        &mut self.stream.get_mut().inner.socket
    }

    /// Appends the payload of the frames that have arrived; pings are answered on the way.
    ///
    /// # Errors
    /// The peer is gone or breaks the protocol.
    pub fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        input: &mut BytesMut,
    ) -> Poll<io::Result<usize>> {
        loop {
            if self.closed_by_client {
                // The library has queued the reply [RFC 6455 5.5.1].
                ready!(Pin::new(&mut self.stream).poll_flush(cx)).map_err(into_io)?;
                return Poll::Ready(Ok(0));
            }
            let message = match ready!(Pin::new(&mut self.stream).poll_next(cx)) {
                None => return Poll::Ready(Ok(0)),
                Some(message) => message.map_err(|error| self.fail(cx, error))?,
            };
            let payload: Bytes = match message {
                Message::Binary(payload) => payload,
                Message::Text(_) if self.binary_only => {
                    let what = "a text frame where only binary ones may come [MQTT-6.0.0-1]";
                    return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, what)));
                }
                Message::Text(text) => text.into(),
                Message::Close(_) => {
                    self.closed_by_client = true;
                    continue;
                }
                Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => continue,
            };
            if !payload.is_empty() {
                input.extend_from_slice(&payload);
                return Poll::Ready(Ok(payload.len()));
            }
        }
    }

    /// Tells the client why its connection fails, if the socket takes it at once [RFC 6455 7.1.7].
    fn fail(&mut self, cx: &mut Context<'_>, error: tungstenite::Error) -> io::Error {
        let code = match &error {
            tungstenite::Error::Capacity(_) => CloseCode::Size,
            tungstenite::Error::Utf8(_) => CloseCode::Invalid,
            tungstenite::Error::Protocol(_) => CloseCode::Protocol,
            _ => return into_io(error),
        };
        if Pin::new(&mut self.stream).start_send(close(code)).is_ok() {
            let _ = Pin::new(&mut self.stream).poll_flush(cx);
        }
        into_io(error)
    }

    /// Sends the outbox, cut into messages where the protocol's clients expect it.
    ///
    /// # Errors
    /// The peer is gone.
    pub fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        outbox: &mut Outbox,
    ) -> Poll<io::Result<()>> {
        loop {
            if self.flushing || self.closed_by_client {
                ready!(Pin::new(&mut self.stream).poll_flush(cx)).map_err(into_io)?;
                self.flushing = false;
            }
            if self.closed_by_client {
                return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
            }
            if outbox.is_empty() {
                return Poll::Ready(Ok(()));
            }
            ready!(Pin::new(&mut self.stream).poll_ready(cx)).map_err(into_io)?;
            self.flushing = true;
            let mut output = outbox.take_all();
            while !output.is_empty() {
                let segment = self.segmenter.next(&output, self.payload_max);
                self.send(output.split_to(segment.length), segment.is_last)?;
            }
        }
    }

    /// Queues a message or a part of one. The library buffers what the socket does not take.
    fn send(&mut self, mut payload: Bytes, is_last: bool) -> io::Result<()> {
        let mut kind = Data::Continue;
        if !self.in_message {
            kind = self.kind(&payload, is_last);
            if self.deflater.is_none() && self.socket().account().is_none() {
                self.deflater = self.compression.map(Deflater::new);
            }
        }
        self.in_message = !is_last;
        if let Some(deflater) = &mut self.deflater {
            payload = deflater.compress(&payload, is_last)?;
        }
        while !payload.is_empty() {
            let fragment = payload.split_to(payload.len().min(self.payload_max));
            let is_final = is_last && payload.is_empty();
            let mut frame = Frame::message(fragment, OpCode::Data(kind), is_final);
            frame.header_mut().rsv1 = self.deflater.is_some() && kind != Data::Continue;
            let queued = Pin::new(&mut self.stream).start_send(Message::Frame(frame));
            queued.map_err(into_io)?;
            kind = Data::Continue;
        }
        Ok(())
    }

    /// The type of the message that begins with `start`. A body that is still being read from disk is judged by its first
    /// window, which may end inside a character.
    fn kind(&self, start: &[u8], is_whole: bool) -> Data {
        let is_text = || match std::str::from_utf8(start) {
            Ok(_) => true,
            Err(error) => !is_whole && error.error_len().is_none(),
        };
        match self.text && is_text() {
            true => Data::Text,
            false => Data::Binary,
        }
    }

    /// Sends a close frame.
    ///
    /// # Errors
    /// The peer is gone.
    pub fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.closing && !self.closed_by_client {
            ready!(Pin::new(&mut self.stream).poll_ready(cx)).map_err(into_io)?;
            let closed = Pin::new(&mut self.stream).start_send(close(CloseCode::Normal));
            closed.map_err(into_io)?;
            self.closing = true;
        }
        Pin::new(&mut self.stream).poll_flush(cx).map_err(into_io)
    }

    /// Ends the socket's writing side.
    ///
    /// # Errors
    /// The peer is gone.
    pub fn poll_shutdown(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.stream.get_mut()).poll_shutdown(cx)
    }
}

/// Does a client's opening handshake. The library keeps no input, because an MQTT server sends nothing before it has a CONNECT.
pub(crate) async fn open_for_mqtt(
    socket: &mut Socket,
    address: &str,
    path: &str,
) -> io::Result<()> {
    let uri = format!("ws://{address}{path}")
        .parse()
        .map_err(io::Error::other)?;
    let request = tungstenite::ClientRequestBuilder::new(uri).with_sub_protocol("mqtt");
    let opened = tokio_tungstenite::client_async(request, socket).await;
    opened
        .map(drop)
        .map_err(|error| io::Error::other(format!("the WebSocket handshake has failed: {error}")))
}

fn close(code: CloseCode) -> Message {
    let reason = "".into();
    Message::Close(Some(CloseFrame { code, reason }))
}

fn into_io(error: tungstenite::Error) -> io::Error {
    match error {
        tungstenite::Error::Io(error) => error,
        other => io::Error::other(other),
    }
}
