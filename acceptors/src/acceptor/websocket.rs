// SPDX-License-Identifier: Apache-2.0
//! Protocols inside WebSocket frames, on the same ports (RFC 6455).

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use futures_core::Stream;
use futures_sink::Sink;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};
use tokio_tungstenite::tungstenite::http::{HeaderValue, StatusCode};
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{CloseCode, Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{self, Message};

use super::deflate::{Agreement, Deflater, Inflated, Inflater};
use super::fragments::Unfragmented;
use super::segmenter::Segmenter;
use crate::connection::outbox::Outbox;
use crate::options::{AcceptorOptions, Protocol};
use crate::socket::Socket;

const EXTENSIONS: &str = "Sec-WebSocket-Extensions";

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
    /// Nothing else may come in: what MQTT asks for [MQTT-6.0.0-1].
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

/// The configured limit. [`AcceptorOptions::web_socket_frame_max`] is higher on an acceptor that takes longer AMQP frames.
fn payload_max(options: &AcceptorOptions) -> usize {
    const DEFAULT: usize = 64 << 10;
    let names = [
        "webSocketMaxFramePayloadLength",
        "stompMaxFramePayloadLength",
    ];
    let value = |name: &&str| options.params.get(*name)?.parse().ok();
    let configured = names.iter().find_map(value).unwrap_or(DEFAULT);
    configured.min(options.web_socket_frame_max).max(1)
}

/// The sub-protocols of a protocol, in the client's words.
fn sub_protocols(protocol: Protocol) -> &'static [&'static str] {
    match protocol {
        Protocol::Stomp => &["v12.stomp", "v11.stomp", "v10.stomp"],
        Protocol::Mqtt => &["mqtt", "mqttv3.1"],
        Protocol::Amqp => &["amqp"],
        Protocol::Core | Protocol::OpenWire | Protocol::HornetQ => &[],
    }
}

/// Which protocol a client means by its sub-protocols: the first one the acceptor speaks. A client that names none
/// means STOMP, as the oldest clients do.
fn choose(offered: &[&str], options: &AcceptorOptions) -> Option<(Protocol, Option<&'static str>)> {
    let spoken = || options.protocols.iter().map(|served| served.protocol);
    if offered.is_empty() {
        return spoken()
            .find(|protocol| *protocol == Protocol::Stomp)
            .map(|protocol| (protocol, None));
    }
    offered.iter().find_map(|name| {
        spoken().find_map(|protocol| {
            let chosen = sub_protocols(protocol).iter().find(|word| *word == name)?;
            Some((protocol, Some(*chosen)))
        })
    })
}

/// What the headers of this name list, between commas.
fn listed<'a>(request: &'a Request, name: &'static str) -> impl Iterator<Item = &'a str> {
    let values = request.headers().get_all(name).into_iter();
    let lists = values.filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).map(str::trim)
}

/// Answers the opening handshake of which `read` has been read already.
///
/// # Errors
/// The client is gone, is no WebSocket client, or wants a sub-protocol that is not spoken here (it has been told in HTTP
/// in both cases).
pub async fn accept(
    mut socket: Socket,
    read: Bytes,
    options: &AcceptorOptions,
) -> io::Result<(WebSocket, Protocol)> {
    let (mut chosen, mut agreed) = (None, None);
    #[allow(clippy::result_large_err, reason = "the library's signature")]
    let answer = |request: &Request, mut response: Response| -> Result<Response, ErrorResponse> {
        let offered: Vec<&str> = listed(request, "Sec-WebSocket-Protocol").collect();
        chosen = choose(&offered, options);
        let Some((_, word)) = chosen else {
            let mut refusal = ErrorResponse::new(Some("no such sub-protocol here".to_owned()));
            *refusal.status_mut() = StatusCode::BAD_REQUEST;
            return Err(refusal);
        };
        if let Some(word) = word {
            response
                .headers_mut()
                .insert("Sec-WebSocket-Protocol", HeaderValue::from_static(word));
        }
        if options.web_socket_compression {
            agreed = listed(request, EXTENSIONS).find_map(Agreement::of);
        }
        if let Some(agreed) = agreed {
            let answer = HeaderValue::from_static(agreed.answer());
            response.headers_mut().insert(EXTENSIONS, answer);
        }
        Ok(response)
    };
    let config = WebSocketConfig::default()
        .read_buffer_size(8 * 1024)
        .write_buffer_size(16 * 1024)
        .max_frame_size(Some(options.web_socket_frame_max))
        .max_message_size(Some(options.web_socket_frame_max));
    let rewound = Rewound {
        read,
        socket: &mut socket,
    };
    if let Err(error) =
        tokio_tungstenite::accept_hdr_async_with_config(rewound, answer, Some(config)).await
    {
        refuse(socket, &error, options).await;
        return Err(io::Error::other(error));
    }
    let (protocol, _) = chosen.ok_or(io::ErrorKind::InvalidData)?;
    let inflater = agreed.map(|_| Inflater::new(options.web_socket_frame_max));
    let binary_only = protocol == Protocol::Mqtt;
    let socket = Unfragmented::new(Inflated::new(socket, inflater), binary_only);
    // Nothing the client has said is lost with the handshake's reader: a request with anything behind it is refused.
    let stream = WebSocketStream::from_raw_socket(socket, Role::Server, Some(config)).await;
    let socket = WebSocket {
        stream,
        compression: agreed,
        deflater: None,
        text: options.web_socket_text && !binary_only,
        binary_only,
        segmenter: Segmenter::new(protocol),
        payload_max: payload_max(options),
        in_message: false,
        flushing: false,
        closing: false,
        closed_by_client: false,
    };
    Ok((socket, protocol))
}

/// Tells an HTTP client that it cannot be served, in its own language; a browser then shows words instead of a broken
/// connection. Best effort: the client may be gone.
async fn refuse(mut socket: Socket, error: &tungstenite::Error, options: &AcceptorOptions) {
    if let Some(answer) = refusal(error, options) {
        let _ = socket.write_all(answer.as_bytes()).await;
        let _ = socket.shutdown().await;
    }
}

/// The answer to an opening handshake that failed: 426 to a client that asks for no WebSocket (RFC 9110 §15.5.22), or for
/// a version that is not ours (RFC 6455 §4.4), else 400; none if it is gone or has been answered.
fn refusal(error: &tungstenite::Error, options: &AcceptorOptions) -> Option<String> {
    use ProtocolError::{
        HandshakeIncomplete, MissingConnectionUpgradeHeader, MissingSecWebSocketVersionHeader,
        MissingUpgradeWebSocketHeader,
    };
    let upgrade = match error {
        tungstenite::Error::Protocol(HandshakeIncomplete)
        | tungstenite::Error::Io(_)
        | tungstenite::Error::Http(_) => return None,
        tungstenite::Error::Protocol(what) => matches!(
            what,
            MissingConnectionUpgradeHeader
                | MissingUpgradeWebSocketHeader
                | MissingSecWebSocketVersionHeader
        ),
        _ => false,
    };
    let spoken = options.protocols.iter().map(|it| it.protocol);
    let words: Vec<_> = spoken
        .filter(|it| !sub_protocols(*it).is_empty())
        .map(Protocol::word)
        .collect();
    let (status, headers, body) = if upgrade {
        let body = format!(
            "This port speaks {} over WebSocket, and no other HTTP.\n",
            words.join(", ")
        );
        let headers =
            "Connection: Upgrade, close\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n";
        ("426 Upgrade Required", headers, body)
    } else {
        let body = format!("No WebSocket: {error}\n");
        ("400 Bad Request", "Connection: close\r\n", body)
    };
    let length = body.len();
    Some(format!(
        "HTTP/1.1 {status}\r\n{headers}Content-Type: text/plain\r\nContent-Length: {length}\r\n\r\n{body}"
    ))
}

impl WebSocket {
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

/// A socket whose first bytes have been read already and are read again.
#[derive(Debug)]
struct Rewound<'a> {
    read: Bytes,
    socket: &'a mut Socket,
}

impl AsyncRead for Rewound<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.read.is_empty() {
            return Pin::new(&mut *self.socket).poll_read(cx, buffer);
        }
        let again = self.read.len().min(buffer.remaining());
        buffer.put_slice(&self.read[..again]);
        self.read.advance(again);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Rewound<'_> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.socket).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.socket).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Served;

    fn spoken(protocols: &[Protocol]) -> AcceptorOptions {
        let served = protocols.iter().map(|protocol| Served {
            protocol: *protocol,
            machine: None,
        });
        AcceptorOptions::new("a", "localhost", 0, served.collect())
    }

    #[test]
    fn the_first_sub_protocol_that_is_spoken_here_is_chosen() {
        let both = spoken(&[Protocol::Stomp, Protocol::Mqtt]);
        let stomp = spoken(&[Protocol::Stomp]);
        let table: [(&[&str], &AcceptorOptions, _); 6] = [
            (
                &["v12.stomp", "v11.stomp"],
                &both,
                Some((Protocol::Stomp, Some("v12.stomp"))),
            ),
            (
                &["v10.stomp", "v12.stomp"],
                &both,
                Some((Protocol::Stomp, Some("v10.stomp"))),
            ),
            (
                &["soap", "mqtt"],
                &both,
                Some((Protocol::Mqtt, Some("mqtt"))),
            ),
            (&[], &both, Some((Protocol::Stomp, None))),
            (&["mqtt"], &stomp, None),
            (&[], &spoken(&[Protocol::Amqp]), None),
        ];
        for (offered, options, expected) in table {
            assert_eq!(choose(offered, options), expected, "{offered:?}");
        }
    }
}
