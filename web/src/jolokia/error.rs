// SPDX-License-Identifier: Apache-2.0
//! Failures as Jolokia reports them: a status and a Java exception.

use hind_model::json::Json;
use hind_model::management::{Cause, Fault};

use super::options::Options;
use crate::mbean::object_name::ObjectName;

const ILLEGAL_ARGUMENT: &str = "java.lang.IllegalArgumentException";
const ILLEGAL_STATE: &str = "java.lang.IllegalStateException";
const SECURITY: &str = "java.lang.SecurityException";

/// The failure of a request. It is sent as JSON with HTTP status 200, unless it has no class.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Error {
    pub status: u16,
    /// The exception. `None`: the status is that of the HTTP response.
    pub class: Option<&'static str>,
    pub message: String,
}

impl Error {
    pub fn new(status: u16, class: &'static str, message: impl Into<String>) -> Self {
        let (class, message) = (Some(class), message.into());
        Self {
            status,
            class,
            message,
        }
    }

    pub fn http(status: u16, message: impl Into<String>) -> Self {
        let (class, message) = (None, message.into());
        Self {
            status,
            class,
            message,
        }
    }

    pub fn argument(message: impl Into<String>) -> Self {
        Self::new(400, ILLEGAL_ARGUMENT, message)
    }

    pub fn forbidden(message: impl Into<String>) -> Self {
        Self::new(403, "java.lang.Exception", message)
    }

    pub fn no_mbean(message: impl Into<String>) -> Self {
        Self::new(404, "javax.management.InstanceNotFoundException", message)
    }

    pub fn attribute(message: impl Into<String>) -> Self {
        Self::new(404, "javax.management.AttributeNotFoundException", message)
    }

    pub fn no_attribute(name: &str) -> Self {
        Self::attribute(format!("No such attribute: {name}"))
    }

    /// The failure of a method of an MBean.
    pub fn of(fault: Fault, name: &ObjectName, method: &str) -> Self {
        match fault.cause {
            Cause::NoResource => Self::no_mbean(name.to_string()),
            Cause::Denied => Self::forbidden(fault.message),
            Cause::NoMember => Self::new(
                500,
                "java.lang.UnsupportedOperationException",
                fault.message,
            ),
            Cause::Passive | Cause::Failed => {
                let class = exception(&fault.message, method);
                let status = if class == ILLEGAL_ARGUMENT { 400 } else { 500 };
                Self::new(status, class, fault.message)
            }
        }
    }

    /// The member `error` of the answer.
    pub fn text(&self) -> String {
        match (self.class, self.message.as_str()) {
            (Some(class), "") => class.to_owned(),
            (Some(class), message) => format!("{class} : {message}"),
            (None, message) => message.to_owned(),
        }
    }

    /// The exception that a JMX client should get in place of a checked one, which Jolokia's connector would take for a missing
    /// answer.
    pub fn jmx_class(&self) -> Option<&'static str> {
        match self.class? {
            _ if self.status == 403 => Some(SECURITY),
            class if class.starts_with("org.apache.") || class == "java.lang.Exception" => {
                Some("javax.management.MBeanException")
            }
            _ => None,
        }
    }

    /// What stands in for an attribute's value under `ignoreErrors`.
    pub fn as_value(&self, options: &Options) -> Json {
        let class = match self.status {
            403 => SECURITY,
            _ => self.class.unwrap_or(ILLEGAL_STATE),
        };
        match options.open_types {
            true => Json::object([("error_type", class.into()), ("error", self.text().into())]),
            false => format!("ERROR: {} (class {class})", self.message).into(),
        }
    }
}

macro_rules! artemis {
    ($name:literal) => {
        concat!(
            "org.apache.activemq.artemis.api.core.ActiveMQ",
            $name,
            "Exception"
        )
    };
}

/// The exception that Artemis throws with the id at the start of the message. Most operations turn Artemis's own exceptions
/// into `IllegalStateException`.
fn exception(message: &str, method: &str) -> &'static str {
    let id = message
        .strip_prefix("AMQ")
        .and_then(|it| it.get(..6)?.parse::<u32>().ok());
    match id {
        Some(229_012) => artemis!("InternalError"),
        Some(229_017) => artemis!("NonExistentQueue"),
        Some(229_020) if method != "createQueue" && method != "browse" => {
            artemis!("InvalidFilterExpression")
        }
        Some(229_203) if method != "deleteAddress" && method != "createQueue" => {
            artemis!("AddressDoesNotExist")
        }
        Some(229_204) => artemis!("AddressExists"),
        Some(229_231) => artemis!("DivertDoesNotExist"),
        Some(229_245) => artemis!("Timeout"),
        Some(
            229_036..=229_074
            | 229_206..=229_208
            | 229_212
            | 229_223
            | 229_224
            | 229_226..=229_229
            | 229_239,
        ) => ILLEGAL_ARGUMENT,
        None if message.starts_with("Cannot call ") || message.starts_with("No enum constant") => {
            ILLEGAL_ARGUMENT
        }
        _ => ILLEGAL_STATE,
    }
}
