// SPDX-License-Identifier: Apache-2.0
//! The simple elements of `<core>`: periods, timeouts, management addresses and the critical analyzer.

use std::sync::Arc;
use std::time::Duration;

use hind_model::settings::MessageRbac;

use crate::error::{ConfigError, Findings};
use crate::xml::Element;
use crate::xml::reader::Reader;

/// Periods and time-outs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Periods {
    /// How often expired messages are looked for; `None`: never.
    pub message_expiry_scan: Option<Duration>,
    /// How often unused addresses and queues are looked for; `None`: never.
    pub address_queue_scan: Option<Duration>,
    /// A transaction without activity for so long is rolled back.
    pub transaction_timeout: Duration,
    /// How often such transactions are looked for.
    pub transaction_timeout_scan: Duration,
    /// A connection that is silent for so long is dead, whatever the client asked for; `None`: as the client asks.
    pub connection_ttl_override: Option<Duration>,
    /// How often dead connections are looked for.
    pub connection_ttl_check: Duration,
    /// How often broker.xml is looked at for changes; `None`: never.
    pub configuration_file_refresh: Option<Duration>,
}

/// The `graceful-shutdown-*` settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GracefulShutdown {
    /// Waits for clients to disconnect.
    pub enabled: bool,
    /// The longest wait; `None`: no limit.
    pub timeout: Option<Duration>,
}

/// What the critical analyzer does when a component is unresponsive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CriticalAnalyzerPolicy {
    /// Logs it.
    Log,
    /// Exits at once, so that a backup can take over.
    Halt,
    /// Shuts down in order.
    Shutdown,
}

impl CriticalAnalyzerPolicy {
    /// The word of broker.xml.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Log => "LOG",
            Self::Halt => "HALT",
            Self::Shutdown => "SHUTDOWN",
        }
    }

    fn from_word(word: &str) -> Option<Self> {
        [Self::Log, Self::Halt, Self::Shutdown]
            .into_iter()
            .find(|policy| policy.word() == word)
    }
}

/// The settings of the critical analyzer, which detects unresponsive components.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CriticalAnalyzer {
    /// Whether it runs.
    pub enabled: bool,
    /// A component counts as unresponsive after this time.
    pub timeout: Duration,
    /// How often it checks; by default half the timeout.
    pub check_period: Duration,
    /// The reaction to an unresponsive component.
    pub policy: CriticalAnalyzerPolicy,
}

/// The addresses for management requests and notifications.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManagementAddresses {
    /// Requests go here.
    pub requests: String,
    /// Notifications come from here.
    pub notifications: String,
}

pub(crate) fn periods(core: &Element, findings: &mut Findings) -> Periods {
    let mut reader = Reader::new(Some(core), "", findings);
    let seconds = |count| Some(Duration::from_secs(count));
    Periods {
        message_expiry_scan: reader.optional_millis("message-expiry-scan-period", seconds(30)),
        address_queue_scan: reader.optional_millis("address-queue-scan-period", seconds(30)),
        transaction_timeout: reader.millis("transaction-timeout", Duration::from_secs(300)),
        transaction_timeout_scan: reader
            .millis("transaction-timeout-scan-period", Duration::from_secs(1)),
        connection_ttl_override: reader.optional_millis("connection-ttl-override", None),
        connection_ttl_check: reader
            .millis("connection-ttl-check-interval", Duration::from_secs(2)),
        configuration_file_refresh: reader
            .optional_millis("configuration-file-refresh-period", seconds(5)),
    }
}

pub(crate) fn graceful_shutdown(core: &Element, findings: &mut Findings) -> GracefulShutdown {
    let mut reader = Reader::new(Some(core), "", findings);
    GracefulShutdown {
        enabled: reader.bool("graceful-shutdown-enabled", false),
        timeout: reader.optional_millis("graceful-shutdown-timeout", None),
    }
}

pub(crate) fn worker_threads(core: &Element, findings: &mut Findings) -> Option<usize> {
    Reader::new(Some(core), "", findings).limit("worker-threads", None)
}

pub(crate) fn critical_analyzer(core: &Element, findings: &mut Findings) -> CriticalAnalyzer {
    let mut reader = Reader::new(Some(core), "", findings);
    let enabled = reader.bool("critical-analyzer", true);
    let timeout = reader.millis("critical-analyzer-timeout", Duration::from_secs(120));
    let written = reader.millis("critical-analyzer-check-period", Duration::ZERO);
    CriticalAnalyzer {
        enabled,
        timeout,
        check_period: if written.is_zero() {
            timeout / 2
        } else {
            written
        },
        policy: reader.word(
            "critical-analyzer-policy",
            CriticalAnalyzerPolicy::Log,
            CriticalAnalyzerPolicy::from_word,
            CriticalAnalyzerPolicy::word,
        ),
    }
}

pub(crate) fn disk_stall_timeout(core: &Element, findings: &mut Findings) -> Option<Duration> {
    let default = Some(Duration::from_secs(10));
    Reader::new(Some(core), "", findings).optional_millis("disk-stall-timeout", default)
}

pub(crate) fn management(core: &Element, findings: &mut Findings) -> ManagementAddresses {
    let mut reader = Reader::new(Some(core), "", findings);
    ManagementAddresses {
        requests: reader.text("management-address", "activemq.management"),
        notifications: reader.text("management-notification-address", "activemq.notifications"),
    }
}

/// Reads per-method authorization for management, and whether it applies to messages. Only a pattern that lists prefixes of
/// method names is supported. With another one, every method needs `edit`.
pub(crate) fn rbac(core: &Element, findings: &mut Findings) -> (MessageRbac, bool) {
    const PATTERN: &str = "view-permission-method-match-pattern";
    let mut reader = Reader::new(Some(core), "", findings);
    let for_messages = reader.bool("management-message-rbac", false);
    let prefix = reader.text("management-rbac-prefix", MessageRbac::PREFIX);
    let default = format!("^({}).*$", MessageRbac::VIEW.join("|"));
    let pattern = reader.text(PATTERN, &default);
    let view = method_prefixes(&pattern);
    if view.is_none() && for_messages {
        let written = reader.written(PATTERN);
        let position = written.map_or(&core.position, |(_, position)| position);
        let problem = format!(
            "the pattern {pattern} is not supported: it may only list prefixes of method names"
        );
        let error = ConfigError::new(position, PATTERN, problem);
        findings.error(error.expected(&default));
    }
    let rbac = MessageRbac {
        prefix: prefix.as_str().into(),
        view: view.unwrap_or_default(),
    };
    (rbac, for_messages)
}

/// The words of `^(get|is).*$`.
fn method_prefixes(pattern: &str) -> Option<Vec<Arc<str>>> {
    let words = pattern.strip_prefix('^').unwrap_or(pattern);
    let words = words
        .strip_suffix('$')
        .unwrap_or(words)
        .strip_suffix(".*")?;
    let group = words.strip_prefix('(').and_then(|it| it.strip_suffix(')'));
    let words = group.unwrap_or(words).split('|');
    let is_plain = |word: &str| !word.is_empty() && word.chars().all(char::is_alphanumeric);
    words
        .map(|word| is_plain(word).then(|| word.into()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn view_pattern_may_only_list_method_prefixes() {
        let words = |pattern| method_prefixes(pattern).map(|words| words.join(" "));
        assert_eq!(words("^(get|is).*$").as_deref(), Some("get is"));
        assert_eq!(words("list.*").as_deref(), Some("list"));
        assert_eq!(words("^(get|is)$"), None);
        assert_eq!(words("^[gG]et.*$"), None);
        assert_eq!(words(".*"), None);
    }
}
