// SPDX-License-Identifier: Apache-2.0
//! The download of a body, which is fetched from the broker as the client reads it.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::management::{Caller, Fault, Resource};
use http::header::{CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderValue, StatusCode};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::content::{Content, Format, Layout};
use super::context::Context;
use super::messages;
use crate::broker::{Broker, Management};
use crate::{Response, reply};

/// The path below the console's. It takes the parameters of a message's page, and `stored` for a body that is not inflated.
pub(super) const PATH: &str = "/message/body";
/// Each download holds less than 1 MiB, and at times one of the broker's 64 bulk operations.
const DOWNLOADS_MAX: usize = 16;
/// The characters of a queue's name in a file name.
const NAME_MAX: usize = 100;

/// The body that a response is to have.
#[derive(Clone, Debug)]
struct Subject {
    queue: Resource,
    id: u64,
    position: String,
    layout: Layout,
}

/// The head of a download. [`Downloads::attach`] adds its body.
pub(super) async fn head(cx: &Context<'_>) -> Result<Response, Fault> {
    let (queue, id, message) = messages::find(cx).await?;
    let layout = Layout::of(&message);
    let is_stored = layout.is_compressed && !cx.parameters.get("stored").is_empty();
    let layout = if is_stored { layout.stored() } else { layout };
    let position = message.text("position");
    // After the head, a refusal could only break the connection.
    Content::new(layout, id, position.clone())
        .next(cx.management, &queue)
        .await?;
    let extension = match layout.format {
        _ if is_stored => "zlib",
        Format::Bytes => "bin",
        Format::Text => "txt",
        Format::Object => "ser",
        Format::CoreMap => "map",
        Format::CoreStream => "stream",
        Format::Amqp => "amqp",
    };
    let name = file_stem(&queue.name);
    let disposition = format!("attachment; filename=\"{name}-{id}.{extension}\"");
    let disposition = HeaderValue::try_from(disposition).expect("the file name is ASCII");
    let mut response = Response::default();
    let headers = response.headers_mut();
    headers.insert(CONTENT_DISPOSITION, disposition);
    // The producer's content type could make a browser run the body as a script of the console.
    let opaque = HeaderValue::from_static("application/octet-stream");
    headers.insert(CONTENT_TYPE, opaque);
    if let Some(size) = layout.size() {
        headers.insert(CONTENT_LENGTH, size.into());
    }
    response.extensions_mut().insert(Subject {
        queue,
        id,
        position,
        layout,
    });
    Ok(response)
}

/// A name without anything that a header, a file system or a shell would interpret.
fn file_stem(name: &str) -> String {
    let safe = name.chars().take(NAME_MAX).enumerate().map(|(index, it)| {
        let is_safe = it.is_ascii_alphanumeric() || index > 0 && matches!(it, '-' | '.');
        if is_safe { it } else { '_' }
    });
    safe.collect()
}

/// Limits the downloads that are in progress.
#[derive(Debug)]
pub(crate) struct Downloads(Arc<Semaphore>);

impl Default for Downloads {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(DOWNLOADS_MAX)))
    }
}

impl Downloads {
    /// If a response of the console is the head of a download, adds its [`Download`] as an extension.
    pub fn attach(
        &self,
        mut response: Response,
        broker: Arc<dyn Broker>,
        caller: Caller,
    ) -> Response {
        let Some(subject) = response.extensions_mut().remove::<Subject>() else {
            return response;
        };
        let Ok(permit) = Arc::clone(&self.0).try_acquire_owned() else {
            let text = format!("{DOWNLOADS_MAX} downloads are in progress; try again.");
            let mut refusal = reply::text(StatusCode::TOO_MANY_REQUESTS, &text);
            refusal.headers_mut().insert(RETRY_AFTER, 1.into());
            return refusal;
        };
        response.extensions_mut().insert(Download {
            subject,
            broker,
            caller,
            _permit: Arc::new(permit),
        });
        response
    }
}

/// The extension of a response whose body the server must take from [`Download::into_parts`].
#[derive(Clone)]
pub struct Download {
    subject: Subject,
    broker: Arc<dyn Broker>,
    caller: Caller,
    _permit: Arc<OwnedSemaphorePermit>,
}

impl fmt::Debug for Download {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Download").field(&self.subject).finish()
    }
}

impl Download {
    /// The body from its beginning.
    pub fn into_parts(self) -> Parts {
        Parts {
            content: Content::new(
                self.subject.layout,
                self.subject.id,
                self.subject.position.clone(),
            ),
            download: self,
        }
    }
}

/// The rest of a [`Download`]. The access rules are applied to each part.
#[derive(Debug)]
pub struct Parts {
    download: Download,
    content: Content,
}

impl Parts {
    /// The next part, which may be empty; `None` after the last.
    ///
    /// # Errors
    /// The rest cannot be read. The server must break the connection, so that the client does not keep a part as the whole.
    pub async fn next_part(&mut self) -> Result<Option<Bytes>, Fault> {
        let (broker, caller) = (&*self.download.broker, &self.download.caller);
        let management = Management { broker, caller };
        self.content
            .next(management, &self.download.subject.queue)
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_has_only_safe_characters() {
        assert_eq!(file_stem("orders.eu-1"), "orders.eu-1");
        assert_eq!(file_stem("../a\"\r\n;\u{202e}é\\"), "_._a_______");
        assert_eq!(file_stem(&"-".repeat(999)).len(), NAME_MAX);
    }
}
