// SPDX-License-Identifier: Apache-2.0
//! `<broker-connections>`: AMQP connections to other sites (manual, chapter Broker Connections).

pub(crate) mod mqtt_bridges;
mod policies;
mod target;

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::Factor;
use hind_model::ha::cluster::Peers;
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::security::user::Credentials;
use hind_model::site::{BrokerConnection, Mirror, SiteSettings, Wire};

use crate::broker::lock_coordinators::{self, LockCoordinator};
use crate::broker::udp_groups;
use crate::error::{ConfigError, Findings};
use crate::security::masked;
use crate::security::secrets::Codec;
use crate::settings::Settings;
use crate::vocabulary::Vocabulary;
use crate::xml::Element;
use crate::xml::reader::Reader;
use policies::Policies;
use target::Target;

/// The time limits, where the URI sets none.
const TIMEOUTS: Timeouts = Timeouts {
    check_period: Duration::from_secs(30),
    connection_ttl: Some(Duration::from_secs(60)),
    call_timeout: Duration::from_secs(30),
};

/// What a broker connection refers to.
#[derive(Clone, Copy)]
pub(crate) struct SiteContext<'a> {
    pub vocabulary: &'a Vocabulary,
    pub codec: &'a Codec,
    pub locks: &'a [LockCoordinator],
    /// `connection-ttl-override`.
    pub connection_ttl: Option<Duration>,
}

impl Settings {
    /// The connections to other sites.
    #[doc(hidden)]
    #[must_use]
    pub fn sites(&self) -> Arc<SiteSettings> {
        Arc::new(self.sites.clone())
    }
}

/// Reads all of them; a name that is given twice is an error.
pub(crate) fn read(
    core: &Element,
    context: SiteContext<'_>,
    findings: &mut Findings,
) -> SiteSettings {
    let named = udp_groups::named(core, "broker-connections", "amqp-connection", findings);
    let read = |(name, element)| connection(name, element, context, findings).map(Arc::new);
    SiteSettings {
        connections: named.into_iter().filter_map(read).collect(),
        ..SiteSettings::default()
    }
}

fn connection(
    name: &str,
    element: &Element,
    context: SiteContext<'_>,
    findings: &mut Findings,
) -> Option<BrokerConnection> {
    let prefix = format!("broker-connections[{name}]/");
    let target = Target::read("broker-connections", name, element, context, findings);
    let is_pulling = target.as_ref().is_some_and(|it| it.is_pulling);
    let policies = Policies::read(name, element, is_pulling, findings);
    let mirror = mirror(element, &prefix, findings);
    if let Some(lock) = element.attribute("lock-coordinator") {
        lock_coordinators::require(&lock.value, &lock.position, context.locks, findings);
    }
    let mut reader = Reader::new(Some(element), prefix, findings);
    let credentials = Credentials {
        user: credential(&mut reader, "user", context.codec),
        password: credential(&mut reader, "password", context.codec),
    };
    let (auto_start, retry) = (reader.bool("auto-start", true), retry(&mut reader));
    let lock_coordinator = reader.optional_text("lock-coordinator").map(Into::into);
    let target = target?;
    Some(BrokerConnection {
        name: name.into(),
        uri: target.shown().into(),
        wire: Wire::Amqp,
        timeouts: Timeouts {
            call_timeout: target.connect_timeout().unwrap_or(TIMEOUTS.call_timeout),
            ..TIMEOUTS
        },
        peers: Peers::Static {
            connectors: target.connectors,
            allow_direct_connections_only: true,
        },
        credentials,
        auto_start,
        lock_coordinator,
        retry,
        policies: policies.local,
        federations: policies.federations,
        mirror,
    })
}

/// The user or the password. As in Artemis, either is masked only if it stands in `ENC(…)`.
fn credential(reader: &mut Reader<'_>, name: &str, codec: &Codec) -> Option<String> {
    let (text, position) = reader.written(name)?;
    let is_masked = masked::enclosed(text).is_some();
    if is_masked {
        codec.check(text, position, name, reader.findings);
    }
    let plain = |text: &str| match is_masked {
        true => codec.plain(text),
        false => Some(text.to_owned()),
    };
    let show = |text: &String| match is_masked || name == "password" {
        true => "****".to_owned(),
        false => text.clone(),
    };
    Some(reader.value(name, String::new(), plain, show)).filter(|it| !it.is_empty())
}

fn retry(reader: &mut Reader<'_>) -> Retry {
    let interval = reader.millis("retry-interval", Duration::from_secs(5));
    let attempts = reader.limit("reconnect-attempts", None);
    Retry {
        interval,
        multiplier: Factor::ONE,
        max_interval: interval,
        initial_attempts: attempts,
        reconnect_attempts: attempts,
    }
}

fn mirror(connection: &Element, prefix: &str, findings: &mut Findings) -> Option<Mirror> {
    for second in connection.all("mirror").skip(1) {
        let problem = "duplicate <mirror> in one <amqp-connection>";
        let error = ConfigError::new(&second.position, "mirror", problem);
        findings.error(error.expected("an <amqp-connection> for each mirror"));
    }
    let element = connection.child("mirror")?;
    policies::check_each_property(element, Mirror::check_property, findings);
    let mut reader = Reader::new(Some(element), format!("{prefix}mirror/"), findings);
    Some(Mirror {
        acknowledgements: reader.bool("message-acknowledgements", true),
        queue_creation: reader.bool("queue-creation", true),
        queue_removal: reader.bool("queue-removal", true),
        durable: reader.bool("durable", true),
        sync: reader.bool("sync", false),
        address_filter: reader.text("address-filter", ""),
        properties: policies::properties(element),
    })
}
