// SPDX-License-Identifier: Apache-2.0
//! What replaces Java plugins: stamps, the authorization plugin, and the hint in every report of a class.

use hind_config::{BrokerProperties, Loaded, load_with};
use hind_model::address::stamps::Stamp::{self, *};
use hind_model::settings::SEE_PLUGINS;

const AUTHORIZATION: &str =
    "org.apache.activemq.artemis.core.server.plugin.impl.BrokerMessageAuthorizationPlugin";

pub(crate) fn read(inside: &str, properties: &str) -> Result<Loaded, Vec<String>> {
    let xml =
        format!("<configuration><core xmlns=\"urn:activemq:core\">{inside}</core></configuration>");
    let properties = BrokerProperties::parse("broker.properties", properties).expect("properties");
    let loaded = load_with(
        "broker.xml",
        &[properties],
        &mut |_| Ok(xml.clone()),
        &|_| None,
    );
    loaded.map_err(|errors| errors.iter().map(ToString::to_string).collect())
}

/// The errors, or else the notes.
fn reports(inside: &str) -> Vec<String> {
    let notes = |it: Loaded| it.notes.iter().map(ToString::to_string).collect();
    read(inside, "").map_or_else(|errors| errors, notes)
}

fn stamps(settings: &hind_config::Settings, address: &str) -> Vec<Stamp> {
    let stamps = settings.node().engine.address_settings.stamps_for(address);
    Vec::from_iter(Stamp::ALL.into_iter().filter(|it| stamps.has(*it)))
}

fn authorization(properties: &str) -> String {
    format!(
        "<broker-plugins><broker-plugin class-name='{AUTHORIZATION}'>{properties}</broker-plugin></broker-plugins>"
    )
}

#[test]
fn stamps_come_from_broker_xml_and_broker_properties_and_are_reloaded() {
    let xml = "<address-settings><address-setting match='#'><stamp-arrival-time>true</stamp-arrival-time>\
               <stamp-client-id>true</stamp-client-id></address-setting></address-settings>";
    let properties = "addressSettings.a.stampClientId=false\naddressSettings.a.stampNodeId=true\n\
                      addressSettings.a.stampSourceAddress=true";
    let loaded = read(xml, properties).expect("valid");
    assert_eq!(loaded.notes, []);
    assert_eq!(stamps(&loaded.settings, "b"), [ArrivalTime, ClientId]);
    let reload = (read("", "").expect("valid").settings).reload(&loaded.settings, true);
    assert!(reload.waiting.is_empty());
    assert_eq!(
        stamps(&reload.settings, "a"),
        [ArrivalTime, NodeId, SourceAddress]
    );
}

#[test]
fn the_authorization_plugin_names_its_property_in_broker_xml_or_broker_properties() {
    let named = authorization("<property key='ROLE_PROPERTY' value='permissions'/>");
    let by_properties = format!("brokerPlugins.\"{AUTHORIZATION}.class\".init=ROLE_PROPERTY=needs");
    for (xml, properties, expected) in [
        (&*authorization(""), "", "requiredRole"),
        (&named, "", "permissions"),
        ("", &by_properties, "needs"),
    ] {
        let loaded = read(xml, properties).expect("valid");
        assert_eq!(loaded.notes, []);
        let facts = loaded.settings.node().engine.management;
        assert_eq!(Vec::from_iter(facts.role_properties()), [expected]);
    }
}

#[test]
fn a_mistake_in_the_authorization_plugin_is_reported() {
    let misspelt = authorization("<property key='ROLE_PROPRETY' value='p'/>");
    let errors = read(&misspelt, "").expect_err("it would hold nothing back");
    assert!(errors[0].ends_with("has no property \"ROLE_PROPRETY\"; expected ROLE_PROPERTY"));
    let empty = authorization("<property key='ROLE_PROPERTY' value=''/>");
    assert!(read(&empty, "").expect_err("no name")[0].contains("ROLE_PROPERTY is empty"));
    let open = format!(
        "<security-enabled>false</security-enabled>{}",
        authorization("")
    );
    assert!(reports(&open)[0].contains("no client has a role"));
}

#[test]
fn every_report_of_a_java_class_points_to_the_manual() {
    for inside in [
        "<broker-plugins><broker-plugin class-name='x.Y'/></broker-plugins>",
        "<remoting-incoming-interceptors><class-name>x.Y</class-name></remoting-incoming-interceptors>",
        "<remoting-outgoing-interceptors><class-name>x.Y</class-name></remoting-outgoing-interceptors>",
        "<security-settings><security-setting-plugin class-name='x.Y'/></security-settings>",
        "<metrics><plugin class-name='x.Y'/></metrics>",
        "<password-codec>x.Y</password-codec>",
        "<connector-services><connector-service><factory-class>x.Y</factory-class></connector-service></connector-services>",
        "<acceptors><acceptor name='a'>tcp://h:1?trustManagerFactoryPlugin=x.Y</acceptor></acceptors>",
        "<diverts><divert name='d'><address>a</address><forwarding-address>b</forwarding-address>\
         <transformer-class-name>x.Y</transformer-class-name></divert></diverts>",
    ] {
        let reports = reports(inside);
        assert!(
            reports.iter().any(|it| it.contains(SEE_PLUGINS)),
            "{inside}: {reports:?}"
        );
    }
    let page = include_str!("../../../docs/guides/plugins.md");
    assert!(page.starts_with("# Replacing plugins\n"));
}
