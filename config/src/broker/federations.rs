// SPDX-License-Identifier: Apache-2.0
//! `<federations>`: the upstreams and downstreams of Core federation (manual, chapter Federation).

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::Factor;
use hind_model::ha::cluster::Peers;
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::security::user::Credentials;
use hind_model::settings::{ADD_HEADERS, SEE_PLUGINS};
use hind_model::site::{
    AutoDelete, BrokerConnection, CoreStream, Downstream, Match, Policy, Scope, SiteSettings, Wire,
    referenced_policies,
};
use hind_model::topology;

use crate::broker::bridges::BridgeContext;
use crate::broker::udp_groups;
use crate::error::{ConfigError, Findings};
use crate::nearest::nearest;
use crate::value;
use crate::xml::Element;
use crate::xml::check::shown;
use crate::xml::reader::Reader;

/// The elements that a `<policy>` can refer to.
const POLICIES: [&str; 3] = ["address-policy", "queue-policy", "policy-set"];

/// Reads the federations. A stream with a fault is left out with a warning: its messages stay at their broker, so this one can
/// start.
pub(crate) fn read(
    core: &Element,
    context: BridgeContext<'_>,
    findings: &mut Findings,
) -> SiteSettings {
    let mut settings = SiteSettings::default();
    let Some(all) = core.child("federations") else {
        return settings;
    };
    let roles =
        Reader::new(Some(all), "federations/", findings).text("downstream-authorization", "");
    let roles = roles.split(',').map(str::trim).filter(|it| !it.is_empty());
    settings.downstream_roles = roles.map(str::to_owned).collect();
    let earlier = findings.errors.len();
    let named = udp_groups::named(core, "federations", "federation", findings);
    findings.tolerate_since(earlier, "the first one applies");
    for (name, element) in named {
        let prefix = format!("federations[{name}]/");
        let federation = Federation {
            name: name.into(),
            credentials: credentials(element, &prefix, context, findings),
            element,
            context,
        };
        for stream in element.all("upstream").chain(element.all("downstream")) {
            let earlier = findings.errors.len();
            let connection = federation.stream(stream, &prefix, findings);
            if settings
                .connections
                .iter()
                .any(|it| it.name == connection.name)
            {
                let problem = format!("duplicate upstream or downstream {}", connection.name);
                let error = ConfigError::new(&stream.position, &stream.name, problem);
                findings.error(error.expected("a name that is unique in its federation"));
            }
            let consequence = format!("{} {} is not deployed", stream.name, connection.name);
            if findings.errors.len() == earlier {
                settings.connections.push(Arc::new(connection));
            }
            findings.tolerate_since(earlier, &consequence);
        }
    }
    settings
}

fn attribute<'a>(element: &'a Element, name: &str) -> &'a str {
    element.attribute(name).map_or("", |it| &it.value)
}

/// What the `<policy>` children refer to.
fn references(element: &Element) -> impl Iterator<Item = &str> {
    element.all("policy").map(|it| attribute(it, "ref"))
}

fn credentials(
    element: &Element,
    prefix: &str,
    context: BridgeContext<'_>,
    findings: &mut Findings,
) -> Credentials {
    if let Some(it) = element.attribute("password") {
        (context.codec).check(&it.value, &it.position, "password", findings);
    }
    let mut reader = Reader::new(Some(element), prefix, findings);
    let plain = |text: &str| context.codec.plain(text);
    let password = reader.value("password", String::new(), plain, |_| "****".into());
    Credentials {
        user: Some(reader.text("user", "")).filter(|it| !it.is_empty()),
        password: Some(password).filter(|it| !it.is_empty()),
    }
}

/// One `<federation>`.
struct Federation<'a> {
    name: Arc<str>,
    credentials: Credentials,
    element: &'a Element,
    context: BridgeContext<'a>,
}

impl Federation<'_> {
    /// An `<upstream>` or a `<downstream>`.
    fn stream(&self, element: &Element, prefix: &str, findings: &mut Findings) -> BrokerConnection {
        let name = attribute(element, "name");
        let prefix = format!("{prefix}{}[{name}]/", element.name);
        let peers = self.peers(element, &prefix, findings);
        let own = credentials(element, &prefix, self.context, findings);
        let mut policies = self.policies(element, &prefix, findings);
        let downstream = (element.name == "downstream").then(|| {
            let connector = self.upstream_connector(element, &prefix, findings)?;
            let policies = std::mem::take(&mut policies);
            Some(Downstream {
                connector,
                policies,
            })
        });
        let mut reader = Reader::new(Some(element), prefix, findings);
        let stream = CoreStream {
            federation: Arc::clone(&self.name),
            name: name.into(),
            ha: reader.bool("ha", false),
            downstream: downstream.flatten(),
        };
        BrokerConnection {
            name: stream.connection_name(),
            uri: uri(&peers).into(),
            wire: Wire::Core(Arc::new(stream)),
            peers,
            credentials: Credentials {
                user: own.user.or_else(|| self.credentials.user.clone()),
                password: own.password.or_else(|| self.credentials.password.clone()),
            },
            auto_start: true,
            lock_coordinator: None,
            timeouts: Timeouts {
                check_period: reader.millis("check-period", Duration::from_secs(30)),
                connection_ttl: reader
                    .optional_millis("connection-ttl", Some(Duration::from_secs(60))),
                call_timeout: reader.millis("call-timeout", Duration::from_secs(30)),
            },
            retry: retry(&mut reader),
            policies,
            federations: Vec::new(),
            mirror: None,
        }
    }

    fn peers(&self, stream: &Element, prefix: &str, findings: &mut Findings) -> Peers {
        let (
            earlier,
            BridgeContext {
                groups, connectors, ..
            },
        ) = (findings.errors.len(), self.context);
        let peers = groups.or_listed(stream, prefix, "static-connectors", connectors, findings);
        if peers == Peers::NONE && earlier == findings.errors.len() {
            let problem = format!(
                "<{}> has no usable connector or discovery group",
                stream.name
            );
            let error = ConfigError::new(&stream.position, &stream.name, problem);
            findings.error(error.expected("<static-connectors> or <discovery-group-ref>"));
        }
        peers
    }

    fn upstream_connector(
        &self,
        stream: &Element,
        prefix: &str,
        findings: &mut Findings,
    ) -> Option<hind_model::ha::connector::Connector> {
        let earlier = findings.errors.len();
        let reference = stream.child("upstream-connector-ref");
        let connector = reference.and_then(|it| self.context.connectors.get(it, prefix, findings));
        if connector.is_none() && earlier == findings.errors.len() {
            let problem = "<downstream> has no usable <upstream-connector-ref>";
            let error = ConfigError::new(&stream.position, &stream.name, problem);
            findings.error(
                error.expected("a TCP connector by which the other broker reaches this one"),
            );
        }
        connector
    }

    fn named(&self, kinds: &[&str], name: &str) -> Option<&Element> {
        let mut children = self.element.children.iter();
        children.rfind(|it| kinds.contains(&&*it.name) && attribute(it, "name") == name)
    }

    /// Reports a reference in `element` to none of the federation's children of these kinds.
    fn unknown(&self, element: &Element, kinds: &[&str], name: &str, findings: &mut Findings) {
        let children = self.element.children.iter();
        let known = children.filter(|it| kinds.contains(&&*it.name));
        let near = nearest(name, known.map(|it| attribute(it, "name"))).map(str::to_owned);
        let problem = format!("<{}> refers to the unknown {}", element.name, shown(name));
        let error = ConfigError::new(&element.position, &element.name, problem);
        let expected = format!("the name of a <{}> of its federation", kinds.join(">, <"));
        findings.error(error.expected(expected).nearest(near));
    }

    fn policies(
        &self,
        stream: &Element,
        prefix: &str,
        findings: &mut Findings,
    ) -> Vec<Arc<Policy>> {
        let adjustment: i32 =
            Reader::new(Some(stream), prefix, findings).number("priority-adjustment", 0);
        let members = |name: &str| {
            let set = self
                .named(&POLICIES, name)
                .filter(|it| it.name == "policy-set");
            set.map(|it| references(it).collect())
        };
        let mut policies = Vec::new();
        for name in referenced_policies(references(stream), members) {
            let Some(element) = self.named(&POLICIES, name) else {
                // As in Artemis, the other policies apply.
                let earlier = findings.errors.len();
                self.unknown(stream, &POLICIES, name, findings);
                findings.tolerate_since(earlier, "the reference is ignored");
                continue;
            };
            let mut policy = self.policy(element, format!("{prefix}policy[{name}]/"), findings);
            policy.priority_adjustment = policy.priority_adjustment.saturating_add(adjustment);
            policies.push(Arc::new(policy));
        }
        policies
    }

    fn policy(&self, element: &Element, prefix: String, findings: &mut Findings) -> Policy {
        let matches = |word| {
            Vec::from_iter(element.all(word).map(|it| Match {
                address: attribute(it, "address-match").to_owned(),
                queue: attribute(it, "queue-match").to_owned(),
            }))
        };
        let scope = match &*element.name {
            "queue-policy" => Scope::Queue,
            _ => Scope::Address,
        };
        let names = (Arc::clone(&self.name), attribute(element, "name").into());
        let mut policy = Policy::of_core(names, scope, (matches("include"), matches("exclude")));
        policy.headers = self.headers(element, findings);
        let mut reader = Reader::new(Some(element), prefix, findings);
        if scope == Scope::Queue {
            policy.include_federated = reader.bool("include-federated", false);
            policy.priority_adjustment = reader.number("priority-adjustment", -1);
            return policy;
        }
        policy.max_hops = reader.limit("max-hops", policy.max_hops);
        policy.divert_bindings = reader.bool("enable-divert-bindings", false);
        let default = policy
            .auto_delete
            .filter(|_| reader.bool("auto-delete", true));
        policy.auto_delete = default.map(|default| AutoDelete {
            delay: reader.millis("auto-delete-delay", default.delay),
            message_count: reader.limit("auto-delete-message-count", None),
        });
        policy
    }

    /// The properties that a policy's transformer sets.
    fn headers(&self, policy: &Element, findings: &mut Findings) -> Vec<(Arc<str>, Arc<str>)> {
        let name = attribute(policy, "transformer-ref");
        let Some(transformer) = self.named(&["transformer"], name) else {
            if !name.is_empty() {
                self.unknown(policy, &["transformer"], name, findings);
            }
            return Vec::new();
        };
        let class = transformer.child("class-name").map_or("", |it| &it.text);
        if class != ADD_HEADERS {
            let problem = format!(
                "the transformer {} is a Java class, which Hind cannot load; messages would be federated unchanged {SEE_PLUGINS}",
                shown(class)
            );
            let error = ConfigError::new(&transformer.position, &transformer.name, problem);
            findings.error(error.expected(ADD_HEADERS));
        }
        let pair = |it| (attribute(it, "key").into(), attribute(it, "value").into());
        transformer.all("property").map(pair).collect()
    }
}

/// Artemis tries again for as long as it has demand, whatever the numbers of attempts are.
fn retry(reader: &mut Reader<'_>) -> Retry {
    Retry {
        interval: reader.millis("retry-interval", Duration::from_millis(500)),
        multiplier: reader.value(
            "retry-interval-multiplier",
            Factor::ONE,
            value::decimal,
            Factor::to_string,
        ),
        max_interval: reader.millis("max-retry-interval", Duration::from_secs(2)),
        initial_attempts: None,
        reconnect_attempts: None,
    }
}

/// The target as management shows it.
fn uri(peers: &Peers) -> String {
    match peers {
        Peers::Static { connectors, .. } => {
            let addresses = connectors
                .iter()
                .map(|it| topology::address(&it.host, it.port));
            Vec::from_iter(addresses.map(|it| format!("tcp://{it}"))).join(",")
        }
        Peers::Discovered(group) => format!("discovery group {}", group.name),
        Peers::Resolved(group) => format!("discovery group {}", group.name),
    }
}
