// SPDX-License-Identifier: Apache-2.0
//! The result of the operation `getSiteStatus` in words, for `hind site status` and the console.

use crate::json::Json;

/// Labels with their texts. The texts include names that the caller must escape.
pub type Description = Vec<(&'static str, String)>;

/// One description for each site that a node mirrors to or from.
pub fn describe(status: &Json) -> Vec<Description> {
    let node = Object(status);
    node.list("sites")
        .iter()
        .map(|site| describe_site(node, Object(site)))
        .collect()
}

fn describe_site(node: Object<'_>, site: Object<'_>) -> Description {
    let acts_on = match node.text("actsOn") {
        "all" => "all messages",
        "own" => "its own messages",
        "new" => "messages accepted since its start",
        "none" => "no mirrored messages",
        other => other,
    };
    let there = match (site.flag("connected"), site.number("heardMillisAgo")) {
        (true, _) => format!("connected, {}", state(site.text("stateThere"))),
        (false, Some(millis)) => format!("NOT CONNECTED, last heard {} ago", duration(millis)),
        (false, None) => "NOT CONNECTED".to_owned(),
    };
    let mut lines = vec![
        (
            "This site",
            format!(
                "{}: {}, acts on {acts_on}",
                name(node),
                state(site.text("stateHere"))
            ),
        ),
        ("Other site", format!("{}: {there}", name(site))),
        ("Active", active(site)),
    ];
    let (outgoing, incoming) = (site.object("outgoing"), site.object("incoming"));
    let age = if site.flag("connected") {
        ""
    } else {
        " (as last reported)"
    };
    lines.extend(outgoing.map(|it| ("Mirror to there", mirror(it))));
    lines.extend(incoming.map(|it| ("Mirror to here", mirror(it) + age)));
    lines.extend(outgoing.map(|it| ("Takeover there", left_behind(it))));
    lines.extend(incoming.map(|it| ("Takeover here", left_behind(it) + age)));
    lines.extend(node.object("switch").map(|it| {
        let phase = it.text("phase").replace('-', " ");
        match it.text("detail") {
            "" => ("Last switch", phase),
            detail => ("Last switch", format!("{phase}: {detail}")),
        }
    }));
    lines
}

/// Brokers often have the same name, so the start of the node id follows it.
fn name(of: Object<'_>) -> String {
    let node = String::from_iter(of.text("nodeID").chars().take(8));
    match (of.text("name"), of.text("connection")) {
        ("", "") => format!("node {node}"),
        ("", connection) => format!("target of connection {connection}"),
        (name, _) => format!("{name} (node {node})"),
    }
}

fn state(word: &str) -> &str {
    match word {
        "catching-up" => "catching up",
        "behind" => "BEHIND (has lost data)",
        "unknown" => "state unknown",
        other => other,
    }
}

fn active(site: Object<'_>) -> String {
    let which = match site.text("active") {
        "here" => "this site",
        "there" => "the other site",
        _ => "each site for its own messages",
    };
    let notes = [
        ("exclusive", ", exclusively"),
        ("takenOver", "; this site has taken over"),
    ];
    notes
        .iter()
        .filter(|it| site.flag(it.0))
        .fold(which.to_owned(), |text, it| text + it.1)
}

fn mirror(of: Object<'_>) -> String {
    let mut parts = Vec::from_iter((!of.flag("connected")).then(|| "DOWN".to_owned()));
    parts.push(format!("sync {}", of.text("sync")));
    parts.push(match of.count("events") {
        0 => "no lag".to_owned(),
        events => format!(
            "lag {} ({})",
            duration(of.count("lagMillis")),
            counted(events, "event")
        ),
    });
    let queues = Vec::from_iter(of.list("queues").iter().filter_map(Json::as_text)).join(", ");
    parts.push(match of.count("differences") {
        0 if of.flag("compared") => "no differences".to_owned(),
        0 => "comparison pending".to_owned(),
        count if queues.is_empty() => counted(count, "difference"),
        count => format!("{} in {queues}", counted(count, "difference")),
    });
    parts.join(", ")
}

fn left_behind(of: Object<'_>) -> String {
    let about = if of.flag("exact") { "" } else { "about " };
    format!(
        "would leave {about}{} behind",
        counted(of.count("leftBehind"), "confirmed message")
    )
}

fn counted(count: i64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn duration(millis: i64) -> String {
    match millis {
        ..2_000 => format!("{millis} ms"),
        2_000..120_000 => format!("{} s", millis / 1_000),
        120_000..7_200_000 => format!("{} min", millis / 60_000),
        _ => format!("{} h", millis / 3_600_000),
    }
}

/// An object whose missing members count as empty, because the broker may have another version.
#[derive(Clone, Copy)]
struct Object<'a>(&'a Json);

impl<'a> Object<'a> {
    fn text(self, name: &str) -> &'a str {
        self.0.get(name).and_then(Json::as_text).unwrap_or_default()
    }

    fn flag(self, name: &str) -> bool {
        self.0.get(name) == Some(&Json::Flag(true))
    }

    fn number(self, name: &str) -> Option<i64> {
        self.0.get(name)?.as_number()
    }

    fn count(self, name: &str) -> i64 {
        self.number(name).unwrap_or(0)
    }

    fn object(self, name: &str) -> Option<Self> {
        self.0.get(name).filter(|it| **it != Json::Null).map(Self)
    }

    fn list(self, name: &str) -> &'a [Json] {
        match self.0.get(name) {
            Some(Json::List(items)) => items,
            _ => &[],
        }
    }
}
