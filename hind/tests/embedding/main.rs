// SPDX-License-Identifier: Apache-2.0
//! The crate as a program that embeds the broker uses it.

mod client;
mod lifecycle;
mod loading;
mod restarts;

/// A `broker.xml` without security and with these further elements. Its acceptor `all` listens on `port` of loopback.
fn xml(port: u16, elements: &str) -> String {
    format!(
        r#"<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core">
            <security-enabled>false</security-enabled>
            <max-disk-usage>-1</max-disk-usage>
            <journal-file-size>1M</journal-file-size>
            <acceptors><acceptor name="all">tcp://127.0.0.1:{port}</acceptor></acceptors>
            <addresses><address name="orders"><anycast><queue name="orders"/></anycast></address></addresses>
            {elements}
        </core></configuration>"#
    )
}

fn start(folder: impl AsRef<std::path::Path>, elements: &str) -> hind::Broker {
    let config = hind::Config::from_xml(&xml(0, elements), folder).expect("valid");
    hind::Broker::start(config).expect("started")
}

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a folder")
}
