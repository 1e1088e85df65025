// SPDX-License-Identifier: Apache-2.0
//! The incremental frame decoder.

mod body;

use std::mem;

use bytes::{Buf, Bytes, BytesMut};

use super::frame::Span;
use super::header::unescape;
use super::{ClientCommand, Frame, Limits, Malformed, Version};

/// The length of the longest command.
const COMMAND: usize = 11;

/// Buffers shrink to this size, in bytes, after a frame with a larger head.
const USUAL_HEAD: usize = 2048;

/// Turns the bytes of one client into frames.
///
/// Consumes whatever is complete: line ends between frames, header lines and bodies. At most one unfinished line or body is
/// left in the input, and no octet of it is scanned twice.
pub struct Decoder {
    limits: Limits,
    /// The acceptor's limit for the headers and body of a frame, now and after the login.
    frame_max: (usize, usize),
    version: Version,
    stage: Stage,
    /// The number of octets at the front of the input that have been scanned without finding a delimiter.
    scanned: usize,
    command: ClientCommand,
    /// The head so far: `name:value\n…`, escapes undone.
    growing: Vec<u8>,
    /// The complete head, validated as UTF-8. It reuses the memory of `growing`.
    whole: String,
    spans: Vec<Span>,
    /// The current line contains a backslash.
    has_backslash: bool,
    /// Carriage returns in the head that were written as escapes.
    escaped_returns: usize,
    /// How long the header lines were on the wire.
    head: usize,
    content_length: Option<usize>,
    body: Bytes,
    /// The octets of a streamed body that have been returned.
    streamed: usize,
    has_had_frame: bool,
}

/// Shows no headers, since one may be a passcode.
impl std::fmt::Debug for Decoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Decoder")
            .field("stage", &self.stage)
            .field("command", &self.command)
            .finish_non_exhaustive()
    }
}

/// The result of [`Decoder::poll`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Found {
    /// More input is needed.
    Nothing,
    /// A complete frame, or the head of one with a streamed body, is ready for [`Decoder::take`].
    Frame,
    /// The next part of the body that follows the head.
    Part(Bytes),
    /// The end of that body.
    End,
}

/// What the decoder waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// The first octet of a frame; ended by anything but a line end.
    Frame,
    /// The line with the command.
    Command,
    /// Header lines, up to the blank one.
    Headers,
    /// The body and its NUL.
    Body,
    /// The call of [`Decoder::take`] for a complete frame.
    FrameReady,
    /// The call of [`Decoder::take`] for the head of a frame with a streamed body.
    HeadReady,
    /// More of a streamed body, and its NUL.
    Streaming,
}

impl Decoder {
    /// A decoder for a new connection, with the rules of 1.0 and [`Limits::BEFORE_LOGIN`].
    pub fn new() -> Self {
        Self {
            limits: Limits::BEFORE_LOGIN,
            frame_max: (usize::MAX, usize::MAX),
            version: Version::V1_0,
            stage: Stage::Frame,
            scanned: 0,
            command: ClientCommand::Connect,
            growing: Vec::new(),
            whole: String::new(),
            spans: Vec::new(),
            has_backslash: false,
            escaped_returns: 0,
            head: 0,
            content_length: None,
            body: Bytes::new(),
            streamed: 0,
            has_had_frame: false,
        }
    }

    /// From the next frame on, this version's rules and these limits apply.
    pub fn agree(&mut self, version: Version, limits: Limits) {
        self.version = version;
        self.limits = limits;
        self.frame_max.0 = self.frame_max.1;
    }

    /// Limits the headers and body of a frame together, before and after [`Decoder::agree`].
    pub(crate) fn limit_frames(&mut self, initial: usize, later: usize) {
        self.frame_max = (initial, later);
    }

    /// Consumes `input` until it has a result or needs more input.
    ///
    /// # Errors
    /// The input is not a valid frame. The decoder cannot be used after that.
    pub fn poll(&mut self, input: &mut BytesMut) -> Result<Found, Malformed> {
        loop {
            let progress = match self.stage {
                Stage::Frame => self.skip_line_ends(input)?,
                Stage::Command => self.read_command(input)?,
                Stage::Headers => self.read_headers(input)?,
                Stage::Body => self.read_body(input)?,
                Stage::FrameReady | Stage::HeadReady => return Ok(Found::Frame),
                Stage::Streaming => return self.stream(input),
            };
            if !progress {
                return Ok(Found::Nothing);
            }
        }
    }

    /// The command of the frame that waits, or is being read.
    pub fn command(&self) -> ClientCommand {
        self.command
    }

    /// The size in bytes of the frame that is ready, without a streamed body.
    pub fn frame_size(&self) -> usize {
        self.head + self.body.len()
    }

    /// Whether the frame that is ready has a streamed body.
    pub fn body_follows(&self) -> bool {
        self.stage == Stage::HeadReady
    }

    /// The frame that [`poll`](Self::poll) found.
    ///
    /// # Panics
    /// If it did not find one.
    pub fn take(&mut self) -> Frame<'_> {
        let body_follows = match self.stage {
            Stage::FrameReady => false,
            Stage::HeadReady => true,
            other => panic!("a frame is taken after poll found it, not in {other:?}"),
        };
        self.has_had_frame = true;
        self.stage = match body_follows {
            true => Stage::Streaming,
            false => Stage::Frame,
        };
        Frame {
            command: self.command,
            body: mem::take(&mut self.body),
            body_follows,
            has_content_length: self.content_length.is_some(),
            text: &self.whole,
            spans: &self.spans,
        }
    }

    /// The `receipt` of a frame that turned out to be malformed, if that header had arrived whole.
    pub fn receipt(&self) -> Option<&str> {
        let text = match self.growing.as_slice() {
            [] => self.whole.as_bytes(),
            growing => growing,
        };
        let span = self
            .spans
            .iter()
            .find(|span| &text[span.name()] == b"receipt")?;
        std::str::from_utf8(&text[span.value()]).ok()
    }

    /// Line ends between frames: heart-beats, what a NUL may be followed by, and what a person at a terminal types
    /// before the first frame. Some clients end a frame with a second NUL.
    fn skip_line_ends(&mut self, input: &mut BytesMut) -> Result<bool, Malformed> {
        let mut at = 0;
        loop {
            match input.get(at) {
                Some(b'\n') => at += 1,
                Some(0) if self.has_had_frame => at += 1,
                Some(b'\r') => match input.get(at + 1) {
                    Some(b'\n') => at += 2,
                    Some(_) => {
                        // Forget the previous frame, so that the error does not carry its receipt.
                        self.start();
                        return Err(Malformed::CarriageReturn);
                    }
                    None => break,
                },
                _ => break,
            }
        }
        input.advance(at);
        if matches!(input.first(), None | Some(b'\r')) {
            return Ok(false);
        }
        self.start();
        Ok(true)
    }

    fn start(&mut self) {
        self.stage = Stage::Command;
        self.scanned = 0;
        self.spans.clear();
        self.spans.shrink_to(USUAL_HEAD / mem::size_of::<Span>());
        self.growing = mem::take(&mut self.whole).into_bytes();
        self.growing.clear();
        self.growing.shrink_to(USUAL_HEAD);
        self.has_backslash = false;
        self.escaped_returns = 0;
        self.head = 0;
        self.content_length = None;
    }

    fn read_command(&mut self, input: &mut BytesMut) -> Result<bool, Malformed> {
        let window = &input[..input.len().min(COMMAND + 2)];
        let Some(end) = memchr::memchr2(b'\n', 0, window) else {
            return if window.len() == COMMAND + 2 {
                Err(unknown_command(window))
            } else {
                Ok(false)
            };
        };
        let name = without_carriage_return(&window[..end]);
        match ClientCommand::named(name) {
            Some(command) if window[end] == b'\n' => self.command = command,
            Some(_) => return Err(Malformed::NulInHead),
            None => return Err(unknown_command(name)),
        }
        input.advance(end + 1);
        self.stage = Stage::Headers;
        Ok(true)
    }

    fn read_headers(&mut self, input: &mut BytesMut) -> Result<bool, Malformed> {
        let mut start = 0;
        let mut from = self.scanned;
        // One search per line: whatever needs care stops it before the line end.
        while let Some(found) = memchr::memchr3(b'\n', b'\\', 0, &input[from..]) {
            let at = from + found;
            from = at + 1;
            match input[at] {
                b'\n' => {
                    let line = without_carriage_return(&input[start..at]);
                    if line.is_empty() {
                        input.advance(from);
                        self.finish_head()?;
                        return Ok(true);
                    }
                    self.header(line)?;
                    start = from;
                }
                b'\\' => self.has_backslash = true,
                // The blank line is missing. In a SEND, the last line could be meant as the body.
                _ if at == start && self.command != ClientCommand::Send => {
                    input.advance(at);
                    self.finish_head()?;
                    return Ok(true);
                }
                _ => return Err(Malformed::NulInHead),
            }
        }
        input.advance(start);
        self.scanned = input.len();
        // The line end may be `\r\n`, of which only the first octet is here.
        check("header line", self.scanned, self.limits.line + 1)?;
        Ok(false)
    }

    fn header(&mut self, line: &[u8]) -> Result<(), Malformed> {
        self.head += line.len() + 1;
        check("header line", line.len(), self.limits.line)?;
        check("size of all headers", self.head, self.limits.head)?;
        self.check_frame(0)?;
        check(
            "number of headers",
            self.spans.len() + 1,
            self.limits.headers,
        )?;
        let has_backslash = mem::take(&mut self.has_backslash);
        // A name is short: looking at its octets one by one is quicker than calling a vectorised search.
        let colon = match line.iter().position(|octet| *octet == b':') {
            // As in Artemis, a line without a name is ignored.
            None | Some(0) => return Ok(()),
            Some(colon) => colon,
        };
        let escaped = has_backslash && self.version >= Version::V1_1 && self.command.is_escaped();
        let span = if escaped {
            self.append_escaped(&line[..colon], &line[colon + 1..])?
        } else {
            self.append(line, colon)
        };
        self.spans.push(span);
        self.note_content_length(span)
    }

    /// Copies a line behind the text as it is. Name, value and the next name stay separated by the octets that separate
    /// them on the wire, so that halves of a character can never join.
    fn append(&mut self, line: &[u8], colon: usize) -> Span {
        let name = self.growing.len();
        let padding = self.padding(&line[colon + 1..]);
        self.growing.extend_from_slice(line);
        self.growing.push(b'\n');
        let colon = name + colon;
        Span::new(name, colon, colon + 1 + padding, name + line.len())
    }

    /// Appends a line with its escapes decoded.
    fn append_escaped(&mut self, name: &[u8], value: &[u8]) -> Result<Span, Malformed> {
        let text = &mut self.growing;
        let start = text.len();
        self.escaped_returns += unescape(name, self.version, text)?;
        let colon = text.len();
        text.push(b':');
        self.escaped_returns += unescape(value, self.version, text)?;
        let end = text.len();
        text.push(b'\n');
        Ok(Span::new(start, colon, colon + 1, end))
    }

    /// Clients of 1.0 pad values, as its examples do; later versions must not be trimmed [1.1 §Value Encoding].
    fn padding(&self, value: &[u8]) -> usize {
        if self.version == Version::V1_0 && self.command.is_escaped() {
            value.iter().take_while(|octet| **octet == b' ').count()
        } else {
            0
        }
    }

    /// The length is checked as soon as its header is read, before the body is buffered.
    fn note_content_length(&mut self, span: Span) -> Result<(), Malformed> {
        let is_length = &self.growing[span.name()] == b"content-length";
        let value = &self.growing[span.value()];
        // Artemis takes -1 for a missing length.
        if is_length && self.content_length.is_none() && value != b"-1" {
            let length = octets(value.strip_prefix(b"+").unwrap_or(value))?;
            self.check_body(length)?;
            self.content_length = Some(length);
        }
        Ok(())
    }

    fn finish_head(&mut self) -> Result<(), Malformed> {
        self.whole = String::from_utf8(mem::take(&mut self.growing))
            .or_else(|it| self.with_latin_1(it.into_bytes()))?;
        // Before 1.2 a carriage return is an octet like any other, except before a line feed.
        if self.version >= Version::V1_2 && self.command.is_escaped() {
            let returns = self.whole.bytes().filter(|octet| *octet == b'\r').count();
            if returns != self.escaped_returns {
                return Err(Malformed::CarriageReturn);
            }
        }
        self.stage = Stage::Body;
        self.scanned = 0;
        Ok(())
    }

    /// A head in which each name or value that is not UTF-8 is read as ISO-8859-1.
    fn with_latin_1(&mut self, head: Vec<u8>) -> Result<String, Malformed> {
        let (mut text, mut spans) = (String::new(), Vec::new());
        for span in &self.spans {
            let mut append = |part: &[u8], end| {
                match std::str::from_utf8(part) {
                    Ok(part) => text.push_str(part),
                    Err(_) => text.extend(part.iter().copied().map(char::from)),
                }
                text.push(end);
                text.len() - 1
            };
            let name = spans.last().map_or(0, |it: &Span| it.value().end + 1);
            let colon = append(&head[span.name()], ':');
            let end = append(&head[span.value()], '\n');
            if end - name > self.limits.line {
                self.growing = head;
                return Err(Malformed::NotUtf8);
            }
            spans.push(Span::new(name, colon, colon + 1, end));
        }
        self.spans = spans;
        Ok(text)
    }
}

impl Default for Decoder {
    fn default() -> Self {
        Self::new()
    }
}

/// The value of a `content-length`.
fn octets(value: &[u8]) -> Result<usize, Malformed> {
    if value.is_empty() || !value.iter().all(u8::is_ascii_digit) {
        let shown = &value[..value.len().min(32)];
        return Err(Malformed::ContentLength(
            String::from_utf8_lossy(shown).into_owned(),
        ));
    }
    // An overflow saturates, and so exceeds any limit.
    Ok(value.iter().fold(0, |sum: usize, digit| {
        sum.saturating_mul(10)
            .saturating_add(usize::from(digit - b'0'))
    }))
}

fn without_carriage_return(line: &[u8]) -> &[u8] {
    line.strip_suffix(b"\r").unwrap_or(line)
}

fn unknown_command(name: &[u8]) -> Malformed {
    Malformed::UnknownCommand(name.escape_ascii().to_string())
}

fn check(part: &'static str, size: usize, limit: usize) -> Result<(), Malformed> {
    if size > limit {
        Err(Malformed::TooLarge { part, limit })
    } else {
        Ok(())
    }
}
