// SPDX-License-Identifier: Apache-2.0
//! A page, and the layout around it.

use askama::Template;
use hind_model::management::Resource;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, StatusCode};

use super::configuration;
use super::context::Context;
use super::text;
use super::widget::{Button, Html, Link, Notice, Tag};
use crate::Response;
use crate::status::{Role, Severity};

/// The groups of the navigation: path, label, and the key that follows `g`.
const SECTIONS: [&[(&str, &str, char)]; 4] = [
    &[
        ("/", "Overview", 'o'),
        ("/queues", "Queues", 'q'),
        ("/addresses", "Addresses", 'a'),
        ("/dead-letters", "Dead letters", 'd'),
        ("/histories", "Histories", 'h'),
        ("/route", "Route", 'r'),
    ],
    &[
        ("/connections", "Connections", 'c'),
        ("/refusals", "Client failures", 'f'),
        ("/consumers", "Consumers", 's'),
        ("/producers", "Producers", 'p'),
        ("/mqtt", "MQTT sessions", 'm'),
    ],
    &[
        ("/bridges", "Bridges", 'b'),
        ("/broker-connections", "Broker connections", 'k'),
        ("/diverts", "Diverts", 'v'),
        ("/settings", "Address settings", 'e'),
        ("/users", "Users and roles", 'u'),
        ("/configuration", "Configuration", 'f'),
    ],
    &[("/log", "Log", 'l'), ("/operations", "Operations", 'x')],
];

/// The content of a page.
#[derive(Default, Debug)]
pub struct Page {
    pub status: StatusCode,
    /// The path of its entry in the navigation.
    pub section: &'static str,
    pub title: String,
    /// The page above it.
    pub parent: Option<Link>,
    pub tags: Vec<Tag>,
    /// Links that look like buttons.
    pub links: Vec<Link>,
    pub buttons: Vec<Button>,
    pub tabs: Vec<Link>,
    /// What follows the faults of the broker at the top.
    pub alarm: Option<Notice>,
    pub parts: Vec<Html>,
    /// Whether the script refreshes it.
    pub is_live: bool,
}

#[derive(Template)]
#[template(path = "page.html")]
struct Layout<'a> {
    base: &'a str,
    user: &'a str,
    token: &'a str,
    broker: String,
    role: Role,
    sections: Vec<Vec<(Link, char)>>,
    alarms: Vec<Notice>,
    outcome: Option<Notice>,
    page: &'a Page,
}

impl Page {
    /// A page without content.
    pub fn new(section: &'static str, title: impl Into<String>) -> Self {
        Self {
            section,
            title: title.into(),
            ..Self::default()
        }
    }

    /// Appends a part.
    pub fn add(&mut self, part: &impl Template) {
        self.parts.push(Html::of(part));
    }

    /// The whole document. `outcome` is that of the change that has led here.
    pub fn respond(&self, cx: &Context<'_>, outcome: Option<Notice>) -> Response {
        let status = cx.visit.status;
        let may_compare = cx.may(&Resource::broker(), configuration::OPERATION);
        let may_read_log = cx.may(&Resource::broker(), crate::broker::READ_LOG);
        let sections = SECTIONS.map(|group| {
            let offered = group
                .iter()
                .filter(|(path, ..)| *path != "/log" || may_read_log)
                .filter(|(path, ..)| *path != configuration::PATH || may_compare);
            Vec::from_iter(offered.map(|(path, label, key)| {
                let link = Link::new(*label, cx.plain_url(path));
                (link.current(*path == self.section), *key)
            }))
        });
        let alarms = status.faults().into_iter().map(|fault| {
            let tone = match fault.severity {
                Severity::Standby => "info",
                Severity::Degraded => "warning",
                Severity::Unavailable | Severity::Fatal => "bad",
            };
            Notice::new(tone, fault.text).titled(fault.condition.name())
        });
        let layout = Layout {
            base: cx.visit.base,
            user: &text::line(cx.visit.user, 40),
            token: cx.visit.token,
            broker: text::line(&status.name, 40),
            role: status.role,
            sections: sections.into(),
            alarms: alarms.chain(self.alarm.clone()).collect(),
            outcome,
            page: self,
        };
        document(self.status, Html::of(&layout))
    }
}

/// A response of HTML.
pub fn document(status: StatusCode, html: Html) -> Response {
    let mut response = Response::new(html.into_string().into());
    *response.status_mut() = status;
    let kind = HeaderValue::from_static("text/html; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}
