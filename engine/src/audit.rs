// SPDX-License-Identifier: Apache-2.0
//! The audit loggers (manual, chapter Logging, "Configuring the Audit Log").

pub use hind_model::settings::{Audit, AuditLogger};
