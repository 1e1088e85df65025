// SPDX-License-Identifier: Apache-2.0
//! The `jmx-*` settings of broker.xml, which name the MBeans that Jolokia serves.

use crate::error::Findings;
use crate::xml::Element;
use crate::xml::reader::Reader;

/// How the broker's MBeans are named.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Jmx {
    /// False: Jolokia serves none of the broker's MBeans.
    pub enabled: bool,
    /// The domain of their names.
    pub domain: String,
    /// False: the key `broker` has the value `artemis` instead of the broker's name.
    pub use_broker_name: bool,
}

impl Default for Jmx {
    fn default() -> Self {
        Self {
            enabled: true,
            domain: "org.apache.activemq.artemis".to_owned(),
            use_broker_name: true,
        }
    }
}

impl Jmx {
    pub(crate) fn read(core: &Element, findings: &mut Findings) -> Self {
        let default = Self::default();
        let mut reader = Reader::new(Some(core), "", findings);
        Self {
            enabled: reader.bool("jmx-management-enabled", default.enabled),
            domain: reader.text("jmx-domain", &default.domain),
            use_broker_name: reader.bool("jmx-use-broker-name", default.use_broker_name),
        }
    }
}
