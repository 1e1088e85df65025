// SPDX-License-Identifier: Apache-2.0
//! One line for the log: its logger, level and text.

use std::cell::RefCell;
use std::sync::Arc;

use hind_engine::audit::AuditLogger;

thread_local! {
    static LABEL: RefCell<Option<Arc<str>>> = const { RefCell::new(None) };
}

/// Ends this thread's lines with `[label]`, which tells the brokers of one process apart.
#[doc(hidden)]
pub fn label_thread(label: Option<Arc<str>>) {
    LABEL.set(label);
}

/// This thread's label, for the threads that it starts.
#[doc(hidden)]
pub fn thread_label() -> Option<Arc<str>> {
    // A line may be logged while the thread ends.
    LABEL.try_with(|it| it.borrow().clone()).ok().flatten()
}

/// The logger that a line is written to. `log4j2.properties` sets levels by these names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Logger {
    /// `org.apache.activemq.artemis.core.server`
    Server,
    /// `org.apache.activemq.artemis.integration.bootstrap`
    Bootstrap,
    /// `org.apache.activemq.audit.…`
    Audit(AuditLogger),
    /// `org.apache.activemq.artemis.core.server.plugin.impl`
    Plugin,
}

impl Logger {
    /// The name of [`Logger::Server`].
    pub const SERVER: &str = "org.apache.activemq.artemis.core.server";
    /// The name of [`Logger::Audit`] for [`AuditLogger::Base`].
    pub const AUDIT_BASE: &str = "org.apache.activemq.audit.base";
    /// The name of [`Logger::Audit`] for [`AuditLogger::Resource`].
    pub const AUDIT_RESOURCE: &str = "org.apache.activemq.audit.resource";
    /// The name of [`Logger::Audit`] for [`AuditLogger::Message`].
    pub const AUDIT_MESSAGE: &str = "org.apache.activemq.audit.message";
    /// The name of [`Logger::Plugin`].
    pub const PLUGIN: &str = "org.apache.activemq.artemis.core.server.plugin.impl";
    /// The name of [`Logger::Bootstrap`].
    pub const BOOTSTRAP: &str = "org.apache.activemq.artemis.integration.bootstrap";
}

/// The id with which a message starts, such as `AMQ221007`.
pub(crate) fn id_of(message: &str) -> Option<&str> {
    let rest = message
        .strip_prefix("AMQ")
        .or(message.strip_prefix("HIND"))?;
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    (4..=6)
        .contains(&digits)
        .then(|| &message[..message.len() - rest.len() + digits])
}

/// The severity of a line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Level {
    /// An operation failed.
    Error,
    /// A condition needs an operator's attention.
    Warn,
    /// An event of normal operation.
    Info,
    /// A detail for diagnosis.
    Debug,
}

/// One line for the log. The broker creates its warnings and errors with [`Entry::line`](super::catalogue::Entry::line).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Line {
    /// The logger that it is written to.
    pub logger: Logger,
    /// Its severity.
    pub level: Level,
    /// The message, which starts with its id if it has one.
    pub text: String,
}

impl Line {
    /// Whether it is a warning or an error.
    pub(crate) const fn is_warning(&self) -> bool {
        matches!(self.level, Level::Warn | Level::Error)
    }

    pub(super) fn server(level: Level, text: String) -> Self {
        Self {
            logger: Logger::Server,
            level,
            text,
        }
    }

    /// An ERROR line without a catalogue entry, for a program that embeds the broker.
    pub fn server_error(text: String) -> Self {
        Self::server(Level::Error, text)
    }

    /// A WARN line without a catalogue entry, for a program that embeds the broker.
    pub fn server_warn(text: String) -> Self {
        Self::server(Level::Warn, text)
    }

    /// An INFO line of [`Logger::Server`].
    pub fn server_info(text: String) -> Self {
        Self::server(Level::Info, text)
    }

    /// An INFO line of an audit logger.
    #[doc(hidden)]
    pub fn audit(logger: AuditLogger, text: String) -> Self {
        Self {
            logger: Logger::Audit(logger),
            level: Level::Info,
            text,
        }
    }

    /// Writes the line to the log.
    pub fn log(&self) {
        crate::warnings::note(self);
        let label = thread_label().map_or_else(String::new, |it| format!(" [{it}]"));
        macro_rules! emit {
            ($target:expr) => {
                match self.level {
                    Level::Error => tracing::error!(target: $target, "{}{label}", self.text),
                    Level::Warn => tracing::warn!(target: $target, "{}{label}", self.text),
                    Level::Info => tracing::info!(target: $target, "{}{label}", self.text),
                    Level::Debug => tracing::debug!(target: $target, "{}{label}", self.text),
                }
            };
        }
        match self.logger {
            Logger::Server => emit!(Logger::SERVER),
            Logger::Plugin => emit!(Logger::PLUGIN),
            Logger::Bootstrap => emit!(Logger::BOOTSTRAP),
            Logger::Audit(AuditLogger::Base) => emit!(Logger::AUDIT_BASE),
            Logger::Audit(AuditLogger::Resource) => emit!(Logger::AUDIT_RESOURCE),
            Logger::Audit(AuditLogger::Message) => emit!(Logger::AUDIT_MESSAGE),
        }
    }
}
