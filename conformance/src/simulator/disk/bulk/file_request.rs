// SPDX-License-Identifier: Apache-2.0
//! A common form for page requests and large-message requests.

use bytes::Bytes;
use hind_engine::journal::file::Directory;
use hind_engine::journal::request::{self, LargeRequest, PageRequest, Request};

use super::Name;

/// An operation on one file, or the listing of a directory.
pub(super) enum FileRequest {
    List(Directory),
    Common(request::FileRequest),
    Append(Name, u64, Vec<Bytes>),
    Seal(Name),
    Read(Name, u64, u32),
    Patch(Name, u64, Bytes),
    Delete(Name),
    SetAside(Name),
}

impl From<&Request> for FileRequest {
    fn from(request: &Request) -> Self {
        match request.clone() {
            Request::Page(PageRequest::List) => Self::List(Directory::Paging),
            Request::Large(LargeRequest::List) => Self::List(Directory::LargeMessages),
            Request::File(request) => Self::Common(request),
            Request::Page(PageRequest::Append {
                page,
                offset,
                pieces,
            }) => Self::Append(Name::Page(page), offset, pieces),
            Request::Large(LargeRequest::Append {
                body,
                offset,
                bytes,
            }) => Self::Append(Name::Body(body), offset, vec![bytes]),
            Request::Page(PageRequest::Seal(page)) => Self::Seal(Name::Page(page)),
            Request::Large(LargeRequest::Seal(body)) => Self::Seal(Name::Body(body)),
            Request::Page(PageRequest::Read {
                page,
                offset,
                length,
            }) => Self::Read(Name::Page(page), offset, length),
            Request::Large(LargeRequest::Read {
                body,
                offset,
                length,
            }) => Self::Read(Name::Body(body), offset, length),
            Request::Page(PageRequest::Patch {
                page,
                offset,
                bytes,
            }) => Self::Patch(Name::Page(page), offset, bytes),
            Request::Large(LargeRequest::Patch {
                body,
                offset,
                bytes,
            }) => Self::Patch(Name::Body(body), offset, bytes),
            Request::Page(PageRequest::Delete(page)) => Self::Delete(Name::Page(page)),
            Request::Large(LargeRequest::Delete(body)) => Self::Delete(Name::Body(body)),
            Request::Page(PageRequest::SetAside(page)) => Self::SetAside(Name::Page(page)),
            Request::Large(LargeRequest::SetAside(body)) => Self::SetAside(Name::Body(body)),
            other => unreachable!("this is the journal's: {other:?}"),
        }
    }
}
