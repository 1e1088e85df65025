// SPDX-License-Identifier: Apache-2.0
//! The content of a `<body>`, however its XML divides that into CDATA sections, text and references.

use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// A body that is being read. White space before and after the content only indents it, unless it is in a CDATA section or a reference.
#[derive(Debug, Default)]
pub(super) struct BodyReader {
    is_base64: bool,
    /// `None` until the body has had content.
    bytes: Option<Vec<u8>>,
    /// White space that counts if content follows; in Base64, the characters of an incomplete group.
    pending: String,
}

impl BodyReader {
    pub fn new(is_base64: bool) -> Self {
        Self {
            is_base64,
            ..Self::default()
        }
    }

    /// Takes a CDATA section or a reference.
    pub fn content(&mut self, text: &str) -> Result<(), String> {
        let bytes = self.bytes.get_or_insert_default();
        if !self.is_base64 {
            bytes.extend(self.pending.drain(..).as_str().bytes().chain(text.bytes()));
            return Ok(());
        }
        let url_safe = |it| match it {
            '+' => '-',
            '/' => '_',
            other => other,
        };
        self.pending
            .extend(text.chars().filter(|it| !it.is_whitespace()).map(url_safe));
        if !self.pending.is_ascii() {
            return Err("a body is not Base64: it has a character beyond ASCII".to_owned());
        }
        self.decode(self.pending.len() / 4 * 4)
    }

    /// Takes the text outside of CDATA sections.
    pub fn text(&mut self, text: &str) -> Result<(), String> {
        let text = if self.bytes.is_none() {
            text.trim_ascii_start()
        } else {
            text
        };
        let content = text.trim_ascii_end();
        match (content, self.is_base64) {
            // Each section of a large body is encoded by itself.
            ("", true) => return self.decode(self.pending.len()),
            ("", false) => {}
            _ => self.content(content)?,
        }
        if !self.is_base64 {
            self.pending.push_str(&text[content.len()..]);
        }
        Ok(())
    }

    /// `None`: the element has no content, as for a null text.
    pub fn finish(mut self) -> Result<Option<Vec<u8>>, String> {
        if self.is_base64 {
            self.decode(self.pending.len())?;
        }
        Ok(self.bytes)
    }

    /// Decodes so many pending characters. Padding can end any group.
    fn decode(&mut self, length: usize) -> Result<(), String> {
        let text = self.pending.drain(..length);
        for piece in text.as_str().split('=').filter(|it| !it.is_empty()) {
            let decoded = BASE64.decode_vec(piece, self.bytes.get_or_insert_default());
            decoded.map_err(|error| format!("a body is not Base64: {error}"))?;
        }
        Ok(())
    }
}

/// Base64 of either alphabet, with or without its padding.
pub(super) fn decode(text: &str) -> Result<Vec<u8>, String> {
    let mut reader = BodyReader::new(true);
    reader.content(text)?;
    reader.finish().map(Option::unwrap_or_default)
}
