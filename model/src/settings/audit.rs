// SPDX-License-Identifier: Apache-2.0
//! The audit loggers (manual, chapter Logging, "Configuring the Audit Log").

/// Which audit loggers are enabled.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Audit {
    /// Logs the requests of clients and of management.
    pub base: bool,
    /// Logs outcomes: resources created and deleted, logins accepted and refused, connections.
    pub resource: bool,
    /// Logs every message that is sent, consumed and acknowledged.
    pub message: bool,
}

impl Audit {
    /// Whether `logger` is enabled.
    #[inline]
    pub const fn is_enabled(self, logger: AuditLogger) -> bool {
        match logger {
            AuditLogger::Base => self.base,
            AuditLogger::Resource => self.resource,
            AuditLogger::Message => self.message,
        }
    }
}

/// One of Artemis's three audit loggers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AuditLogger {
    /// `org.apache.activemq.audit.base`
    Base,
    /// `org.apache.activemq.audit.resource`
    Resource,
    /// `org.apache.activemq.audit.message`
    Message,
}
