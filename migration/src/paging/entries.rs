// SPDX-License-Identifier: Apache-2.0
//! Reads the entries of a page file through a window: `{`, a length, that many bytes, and `}`.

use bytes::Bytes;

use super::folders::Page;
use crate::context::{Context, has_shrunk};
use crate::fields::Fields;
use crate::{Error, Unreadable};

const WINDOW: usize = 1 << 20;
/// The bytes of an entry before its content, and all bytes around it.
const HEAD: usize = 5;
const FRAME: u64 = 6;

#[derive(Debug)]
pub(super) struct Entries<'a> {
    page: &'a Page,
    /// The offset of the next entry.
    at: u64,
    window: Bytes,
    window_start: u64,
}

impl<'a> Entries<'a> {
    pub fn new(page: &'a Page) -> Self {
        Self {
            page,
            at: 0,
            window: Bytes::new(),
            window_start: 0,
        }
    }

    /// The offset and content of the next entry. Acknowledgements name an entry by its index, so none can be used behind
    /// one that is not framed.
    pub fn next(&mut self, cx: &mut Context<'_>) -> Result<Option<(u64, Bytes)>, Error> {
        let (start, size) = (self.at, self.page.size);
        if start == size {
            return Ok(None);
        }
        let head = self.read(cx, start, HEAD)?;
        let length = stated_length(&head);
        let end = length.map(|length| start + FRAME + length as u64);
        if let (Some(length), Some(end)) = (length, end.filter(|end| *end <= size))
            // A damaged length must not decide how much is allocated.
            && (length <= WINDOW || self.read(cx, end - 1, 1)? == b"}"[..])
        {
            let mut content = self.read(cx, start + HEAD as u64, length + 1)?;
            if content[length] == b'}' {
                content.truncate(length);
                self.at = end;
                return Ok(Some((start, content)));
            }
        }
        // After a power failure, what was not written can read as zeros.
        let is_torn = match end {
            Some(end) if end > size => !self.ends_with_entry(cx, start + 1)?,
            Some(end) => self.is_zero_from(cx, end - 1)?,
            None if head.len() < HEAD && head[0] == b'{' => true,
            None => self.is_zero_from(cx, start)?,
        };
        self.at = size;
        let what = format!("the last {} bytes of the page are damaged", size - start);
        match is_torn {
            true => cx.warn_of_torn_tail(&self.page.name, start),
            false => cx.skip(Unreadable::at(&self.page.name, start, what))?,
        }
        Ok(None)
    }

    /// `length` bytes, or those up to the end of the page.
    fn read(&mut self, cx: &mut Context<'_>, start: u64, length: usize) -> Result<Bytes, Error> {
        let left = usize::try_from(self.page.size - start).unwrap_or(usize::MAX);
        let length = length.min(left);
        let window_end = self.window_start + self.window.len() as u64;
        if start < self.window_start || start + length as u64 > window_end {
            let wanted = length.max(WINDOW).min(left);
            self.window = cx.source.read(&self.page.name, start, wanted)?;
            self.window_start = start;
            if self.window.len() < wanted {
                return Err(has_shrunk(&self.page.name));
            }
        }
        let within = (start - self.window_start) as usize;
        Ok(self.window.slice(within..within + length))
    }

    fn is_zero_from(&mut self, cx: &mut Context<'_>, start: u64) -> Result<bool, Error> {
        for at in (start..self.page.size).step_by(WINDOW) {
            if self.read(cx, at, WINDOW)?.iter().any(|byte| *byte != 0) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether a complete entry that begins at or after `start` ends the page, which it would not after a torn write.
    fn ends_with_entry(&mut self, cx: &mut Context<'_>, start: u64) -> Result<bool, Error> {
        let size = self.page.size;
        if self.read(cx, size - 1, 1)? != b"}"[..] {
            return Ok(false);
        }
        for at in (start..size).step_by(WINDOW) {
            let bytes = self.read(cx, at, WINDOW + HEAD)?;
            let end_of = |within: usize| {
                let length = stated_length(&bytes[within..])?;
                Some(at + within as u64 + FRAME + length as u64)
            };
            if memchr::memchr_iter(b'{', &bytes).any(|within| end_of(within) == Some(size)) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn stated_length(head: &[u8]) -> Option<usize> {
    Some(Fields(head.strip_prefix(b"{")?).count()? as usize)
}
