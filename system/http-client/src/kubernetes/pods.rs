// SPDX-License-Identifier: Apache-2.0
//! Lists the addresses of pods.

use std::net::IpAddr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use ureq::http::Method;

use super::{Client, Reply, reply};

/// So that a page fits the limit of a reply, also if each pod has a long description.
const PODS_PER_PAGE: usize = 50;
const PAGES_MAX: usize = 20;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-');

impl Client {
    /// The addresses of the pods that match a label selector and have not ended. An empty namespace stands for all.
    ///
    /// # Errors
    /// The cause, with the remedy where one is known.
    pub fn pod_addresses(&mut self, labels: &str) -> Result<Vec<IpAddr>, String> {
        let escaped = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
        let scope = match self.namespace()?.as_str() {
            "" => String::new(),
            name => format!("namespaces/{}/", escaped(name)),
        };
        let (server, labels) = (self.url()?, escaped(labels));
        let first = format!("api/v1/{scope}pods?labelSelector={labels}&limit={PODS_PER_PAGE}");
        let (mut path, mut addresses) = (first.clone(), Vec::new());
        for _ in 0..PAGES_MAX {
            let (status, content) = self.request(Method::GET, &path, None)?;
            let page = match reply(status, &content, "pods") {
                Ok(Reply::Object(page)) if page["kind"] == "PodList" => page,
                Ok(_) => return Err(format!("{server}: the reply is no list of pods")),
                Err(error) => return Err(format!("{server}: {error}")),
            };
            let pods = page["items"].as_array().into_iter().flatten();
            addresses.extend(pods.filter_map(address));
            match page["metadata"]["continue"].as_str() {
                None | Some("") => return Ok(addresses),
                Some(next) => path = format!("{first}&continue={}", escaped(next)),
            }
        }
        let max = PAGES_MAX * PODS_PER_PAGE;
        Err(format!("there are more than {max} (narrow the labels)"))
    }
}

/// A pod that has ended still shows its address, which another pod may have by now.
fn address(pod: &Value) -> Option<IpAddr> {
    let status = &pod["status"];
    let has_ended = matches!(status["phase"].as_str(), Some("Succeeded" | "Failed"));
    status["podIP"]
        .as_str()
        .filter(|_| !has_ended)?
        .parse()
        .ok()
}
