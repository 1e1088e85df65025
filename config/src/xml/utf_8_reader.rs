// SPDX-License-Identifier: Apache-2.0
//! An XML file of any size as a stream of UTF-8, in whichever encoding it was saved.

use std::fmt;
use std::io::{self, BufRead, ErrorKind, Read};

use encoding_rs::{Decoder, DecoderResult, UTF_8, UTF_16BE, UTF_16LE};

use super::encoding::declared;

/// Reads what a byte order mark, the first character or the XML declaration selects. Invalid bytes are an error.
pub struct Utf8Reader<R> {
    source: R,
    /// `None` at the end of the file.
    decoder: Option<Decoder>,
    decoded: io::Cursor<Vec<u8>>,
}

impl<R> fmt::Debug for Utf8Reader<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Utf8Reader").finish_non_exhaustive()
    }
}

impl<R: BufRead> Utf8Reader<R> {
    /// # Errors
    /// The file cannot be read, or is in UTF-32.
    pub fn new(mut source: R) -> io::Result<Self> {
        let encoding = match source.fill_buf()? {
            [0xff, 0xfe, 0, 0, ..] | [b'<', 0, 0, 0, ..] | [0, 0, ..] => {
                return Err(io::Error::new(
                    ErrorKind::InvalidData,
                    "the file is in UTF-32 or is not text; save it as UTF-8",
                ));
            }
            [b'<', 0, ..] => UTF_16LE,
            [0, b'<', ..] => UTF_16BE,
            head => declared(head).unwrap_or(UTF_8),
        };
        Ok(Self {
            source,
            decoder: Some(encoding.new_decoder()),
            decoded: io::Cursor::default(),
        })
    }
}

impl<R: BufRead> BufRead for Utf8Reader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.decoded.fill_buf()?.is_empty()
            && let Some(decoder) = &mut self.decoder
        {
            let input = self.source.fill_buf()?;
            let is_last = input.is_empty();
            let size = decoder.max_utf8_buffer_length_without_replacement(input.len());
            let output = self.decoded.get_mut();
            output.resize(size.ok_or(ErrorKind::OutOfMemory)?, 0);
            let (result, read, written) =
                decoder.decode_to_utf8_without_replacement(input, output, is_last);
            if let DecoderResult::Malformed(..) = result {
                let problem = format!(
                    "the file is not valid {}; declare its encoding, or save it as UTF-8",
                    decoder.encoding().name()
                );
                return Err(io::Error::new(ErrorKind::InvalidData, problem));
            }
            output.truncate(written);
            self.decoded.set_position(0);
            self.source.consume(read);
            self.decoder.take_if(|_| is_last);
        }
        self.decoded.fill_buf()
    }

    fn consume(&mut self, amount: usize) {
        self.decoded.consume(amount);
    }
}

impl<R: BufRead> Read for Utf8Reader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(into)?;
        self.consume(length);
        Ok(length)
    }
}
