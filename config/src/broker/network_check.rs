// SPDX-License-Identifier: Apache-2.0
//! The `network-check-*` elements, by which a broker detects that it is isolated.

use std::net::IpAddr;
use std::time::Duration;

use hind_model::ha::policy::{Arbiter, HaPolicy, IsolationPolicy};

use crate::error::{Findings, Level};
use crate::xml::Element;
use crate::xml::reader::Reader;

/// The targets and timing of the network check. One answer is enough for it to pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkCheck {
    /// The interval between checks.
    pub period: Duration,
    /// How long an answer may take.
    pub timeout: Duration,
    /// Names and addresses that are pinged.
    pub addresses: Vec<String>,
    /// Pages that are asked for.
    pub urls: Vec<String>,
    /// The network card that pings go through; `None`: any.
    pub interface: Option<String>,
    /// The command that pings an IPv4 address; `None`: the broker's built-in ping.
    pub ping: Option<PingCommand>,
    /// The command that pings an IPv6 address; `None`: the broker's built-in ping.
    pub ping6: Option<PingCommand>,
}

impl NetworkCheck {
    /// Whether the check can fail. Loopback addresses are ignored, so a check of nothing else always passes.
    #[must_use]
    pub fn can_fail(&self) -> bool {
        let is_loopback = |name: &String| {
            name.eq_ignore_ascii_case("localhost")
                || name.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        };
        !self.urls.is_empty() || !self.addresses.iter().all(is_loopback)
    }
}

/// A command that succeeds if an address answers, with placeholders for the timeout and the address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PingCommand(Vec<String>);

impl PingCommand {
    /// The system's ping command.
    #[must_use]
    pub fn of_system(is_v6: bool) -> Self {
        let command = if is_v6 {
            "ping -6 -c 1 -w %d %s"
        } else {
            "ping -c 1 -w %d %s"
        };
        Self::new(command)
    }

    fn new(text: &str) -> Self {
        Self(text.split_whitespace().map(str::to_owned).collect())
    }

    /// The program and its arguments.
    #[must_use]
    pub fn words(&self, timeout: Duration, address: &str) -> Vec<String> {
        let seconds = timeout.as_secs().max(1).to_string();
        let put_in = |word: &String| {
            let word = word.replace("%1$d", &seconds).replace("%1$s", &seconds);
            let word = word.replace("%2$s", address).replace("%d", &seconds);
            word.replace("%s", address).replace("%%", "%")
        };
        self.0.iter().map(put_in).collect()
    }

    /// Replaces `-t`, which Artemis's default command uses for the timeout but which sets the TTL on Linux. Returns
    /// whether it changed anything.
    fn fix_timeout_flag(&mut self) -> bool {
        let is_timeout = |word: &String| word == "%d" || word == "%1$d";
        let mut pairs = self.0.windows(2);
        let wrong = pairs.position(|two| two[0] == "-t" && is_timeout(&two[1]));
        if let Some(at) = wrong {
            "-w".clone_into(&mut self.0[at]);
        }
        wrong.is_some()
    }
}

/// Reads the check; `None` if it has no targets.
pub(crate) fn read(
    core: &Element,
    policy: &HaPolicy,
    findings: &mut Findings,
) -> Option<NetworkCheck> {
    let mut reader = Reader::new(Some(core), "", findings);
    let period = reader.millis("network-check-period", Duration::from_secs(5));
    let timeout = reader.millis("network-check-timeout", Duration::from_secs(1));
    let addresses = list(&mut reader, "network-check-list");
    let urls = list(&mut reader, "network-check-URL-list");
    let interface = reader.optional_text("network-check-NIC");
    let ping = command(&mut reader, "network-check-ping-command");
    let ping6 = command(&mut reader, "network-check-ping6-command");
    let asks = !(addresses.is_empty() && urls.is_empty());
    if asks && waits_for_network(policy) {
        let text = "with <isolation-policy>safe</isolation-policy>, an active broker that loses these addresses and its \
                    peer stops, and neither broker serves until the network is back. To let the backup take over, \
                    remove <isolation-policy> from both brokers or choose safe-standby";
        let lists = ["network-check-list", "network-check-URL-list"];
        note(&mut reader, Level::Warn, &lists, text);
    }
    asks.then_some(NetworkCheck {
        period,
        timeout,
        addresses,
        urls,
        interface,
        ping,
        ping6,
    })
}

/// Whether an explicit policy keeps the backup from taking over when the active broker is cut off.
fn waits_for_network(policy: &HaPolicy) -> bool {
    let HaPolicy::Replication(replication) = policy else {
        return false;
    };
    let Arbiter::Members(vote) = &replication.arbiter else {
        return false;
    };
    vote.isolation_policy == Some(IsolationPolicy::Safe)
}

fn list(reader: &mut Reader<'_>, name: &str) -> Vec<String> {
    let parse = |text: &str| {
        let names = text.split(',').map(str::trim);
        Some(
            names
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
                .collect(),
        )
    };
    reader.value(name, Vec::new(), parse, |names: &Vec<String>| {
        names.join(",")
    })
}

fn command(reader: &mut Reader<'_>, name: &str) -> Option<PingCommand> {
    let text = reader.optional_text(name)?;
    let mut command = PingCommand::new(&text);
    if cfg!(target_os = "linux") && command.fix_timeout_flag() {
        let text = "on Linux, ping -t sets the TTL and not the timeout; -w is used instead";
        note(reader, Level::Info, &[name], text);
    }
    Some(command)
}

/// Notes something about the first of these that is written.
fn note(reader: &mut Reader<'_>, level: Level, names: &[&str], text: &str) {
    let written = names
        .iter()
        .find_map(|name| Some((name, reader.written(name)?.1)));
    if let Some((name, position)) = written {
        reader.findings.note(level, position, name, text.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> String {
        let mut command = PingCommand::new(text);
        command.fix_timeout_flag();
        command
            .words(Duration::from_millis(2_500), "10.0.0.1")
            .join(" ")
    }

    #[test]
    fn patterns_of_every_form_are_filled_in() {
        for (written, run) in [
            ("ping -c 1 -w %d %s", "ping -c 1 -w 2 10.0.0.1"),
            ("ping -c 1 -t %d %s", "ping -c 1 -w 2 10.0.0.1"),
            ("ping6 -c 1 %2$s", "ping6 -c 1 10.0.0.1"),
            (
                "ping -t 5 -c 1 -W %1$d %2$s",
                "ping -t 5 -c 1 -W 2 10.0.0.1",
            ),
            (
                "check --host=%s --percent=100%%",
                "check --host=10.0.0.1 --percent=100%",
            ),
        ] {
            assert_eq!(words(written), run);
        }
    }
}
