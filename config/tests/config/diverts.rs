// SPDX-License-Identifier: Apache-2.0
//! `<diverts>` as the manual writes them, and what is wrong with others.

use hind_config::load;
use hind_model::address::routing_type::RoutingType;
use hind_model::settings::{DivertDeployment, DivertRouting};

fn read(diverts: &str) -> Result<Vec<DivertDeployment>, Vec<String>> {
    let text = format!(
        "<configuration><core xmlns=\"urn:activemq:core\"><diverts>{diverts}</diverts></core></configuration>"
    );
    let loaded = load("broker.xml", &mut |_| Ok(text.clone()), &|_| None);
    match loaded {
        Ok(loaded) => Ok(loaded.settings.node().engine.diverts),
        Err(errors) => Err(errors.iter().map(ToString::to_string).collect()),
    }
}

#[test]
fn all_attributes_of_a_divert_are_read() {
    let diverts = read(
        r#"<divert name="shipping">
             <address>shipping</address>
             <forwarding-address>dallas, chicago,denver</forwarding-address>
             <filter string="office='New York'"/>
             <transformer>
               <class-name>org.apache.activemq.artemis.core.server.transformer.AddHeadersTransformer</class-name>
               <property key="via" value="divert"/>
             </transformer>
             <exclusive>true</exclusive>
             <routing-type>MULTICAST</routing-type>
             <routing-name>cities</routing-name>
           </divert>
           <divert name="spy"><address>orders</address><forwarding-address>spies</forwarding-address></divert>"#,
    )
    .expect("valid");
    let shipping = DivertDeployment {
        name: "shipping".into(),
        address: "shipping".into(),
        forwarding: ["dallas", "chicago", "denver"].map(Into::into).to_vec(),
        filter: "office='New York'".to_owned(),
        exclusive: true,
        routing: DivertRouting::Set(RoutingType::Multicast),
        headers: vec![("via".into(), "divert".into())],
        routing_name: Some("cities".into()),
    };
    assert_eq!(diverts[0], shipping);
    assert!(!diverts[1].exclusive);
    assert_eq!(diverts[1].routing, DivertRouting::Strip);
}

#[test]
fn a_transformer_of_the_operators_own_is_refused_by_name() {
    let errors = read(
        r#"<divert name="d"><address>a</address><forwarding-address>b</forwarding-address>
             <transformer-class-name>org.example.Mine</transformer-class-name></divert>"#,
    )
    .expect_err("a Java class");
    assert_eq!(errors.len(), 1);
    assert!(errors[0].contains("org.example.Mine"), "{errors:?}");
}

#[test]
fn two_diverts_of_one_name_and_a_filter_that_is_none_are_errors() {
    let one = r#"<divert name="d"><address>a</address><forwarding-address>b</forwarding-address></divert>"#;
    let twice = read(&format!("{one}{one}")).expect_err("twice");
    assert!(twice[0].contains("duplicate divert d"), "{twice:?}");
    let filter = one.replace("<address>", "<filter string=\"1 +\"/><address>");
    assert!(read(&filter).is_err());
}
