// SPDX-License-Identifier: Apache-2.0
//! `queue stat`: a table of queues, or the same as JSON.

use crate::client::connect::{self, Broker};
use crate::client::{Error, Login, Management, Mode, pairs};
use crate::failure::{Failure, Outcome};
use crate::table::Table;
use crate::{print_line, terminal};
use hind_acceptors::logging::escape;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::time::Duration;

/// The columns: the title, the name in the broker's answer, whether it is centred.
const FIELDS: [(&str, &str, bool); 10] = [
    ("NAME", "name", false),
    ("ADDRESS", "address", false),
    ("CONSUMER_COUNT", "consumerCount", true),
    ("MESSAGE_COUNT", "messageCount", true),
    ("MESSAGES_ADDED", "messagesAdded", true),
    ("DELIVERING_COUNT", "deliveringCount", true),
    ("MESSAGES_ACKED", "messagesAcked", true),
    ("SCHEDULED_COUNT", "scheduledCount", true),
    ("ROUTING_TYPE", "routingType", true),
    ("INTERNAL", "internalQueue", true),
];
const OPERATIONS: [&str; 5] = [
    "CONTAINS",
    "NOT_CONTAINS",
    "EQUALS",
    "GREATER_THAN",
    "LESS_THAN",
];
/// The prefix of management reply queues.
const MANAGEMENT: &str = "activemq.management";
const SLEEP: u64 = 60_000;

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// Only queues whose names contain this.
    #[arg(long = "queueName")]
    queue_name: Option<String>,
    /// Compare this column with --value: NAME, ADDRESS, MESSAGE_COUNT, MESSAGES_ADDED, DELIVERING_COUNT, MESSAGES_ACKED,
    /// SCHEDULED_COUNT, ROUTING_TYPE …
    #[arg(long)]
    field: Option<String>,
    /// The comparison: CONTAINS, NOT_CONTAINS, EQUALS, GREATER_THAN or LESS_THAN.
    #[arg(long)]
    operation: Option<String>,
    /// What the column is compared with.
    #[arg(long, allow_hyphen_values = true)]
    value: Option<String>,
    /// How many queues are shown at most.
    #[arg(long = "maxRows", default_value_t = 50)]
    max_rows: u32,
    /// The largest column width; -1: unlimited.
    #[arg(
        long = "maxColumnSize",
        default_value_t = 25,
        allow_negative_numbers = true
    )]
    max_column_size: i32,
    /// Show the queues of all members of the cluster.
    #[arg(long)]
    clustered: bool,
    /// Include the reply queues of management requests.
    #[arg(long)]
    include_management: bool,
    /// Repeat until Ctrl-C.
    #[arg(long = "loop")]
    again: bool,
    /// The pause between repetitions, in milliseconds; implies --loop. Default: 60000.
    #[arg(long, alias = "loop-sleep")]
    sleep: Option<u64>,
    /// Print the header on one line.
    #[arg(long)]
    single_line_header: bool,
    /// Print all attributes of the queues as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connect: connect::Arguments,
}

/// The broker's answer.
#[derive(Debug, Deserialize)]
struct Listing {
    data: Vec<Map<String, Value>>,
    count: u64,
}

impl Listing {
    fn parse(text: &str) -> Result<Self, Failure> {
        serde_json::from_str(text)
            .map_err(|error| Error::UnexpectedResponse(error.to_string()).into())
    }

    /// Artemis's warning, if `--maxRows` or the broker's own limit left queues out.
    fn truncation_warning(&self) -> Option<String> {
        let (shown, count) = (self.data.len() as u64, self.count);
        (count > shown).then(|| {
            format!("WARNING: the displayed queues are {shown}/{count}, set maxRows to display more queues.")
        })
    }
}

pub fn stat(arguments: &Arguments) -> Outcome {
    let filter = arguments.filter()?;
    let mut broker = arguments.connect.broker(arguments.json)?;
    if arguments.json {
        let text = arguments.ask(&mut broker, &filter)?;
        return print_json(&text);
    }
    arguments.report(&mut broker, &filter)?;
    if !arguments.again && arguments.sleep.is_none() {
        return Ok(());
    }
    let pause = arguments.sleep.unwrap_or(SLEEP);
    loop {
        print_line!("Waiting {pause} before another queue stat iteration");
        std::thread::sleep(Duration::from_millis(pause));
        if !terminal::try_line(format_args!(">> Queue stat results for {}", broker.text)) {
            return Ok(());
        }
        // A broker that is away for a moment is looked at again later.
        if let Err(failure) = arguments.report(&mut broker, &filter) {
            terminal::warn(failure);
        }
    }
}

impl Arguments {
    /// What the broker is asked to compare.
    fn filter(&self) -> Result<String, Failure> {
        let given = |text: &Option<String>| text.clone().filter(|text| !text.trim().is_empty());
        let (field, value, operation) = match (given(&self.field), given(&self.queue_name)) {
            (Some(_), Some(_)) => {
                return Err(Failure::new(
                    "'--field' and '--queueName' cannot be specified together.",
                ));
            }
            (None, Some(name)) => ("NAME", name, "CONTAINS"),
            (None, None) => ("", String::new(), ""),
            (Some(field), None) => {
                let field = field_title(&field)?;
                let value = given(&self.value).ok_or_else(|| {
                    Failure::new("'--value' needs to be set when '--field' is specified")
                })?;
                (field, value, operation(self.operation.as_deref())?)
            }
        };
        Ok(json!({"field": field, "value": value, "operation": operation}).to_string())
    }

    fn ask(&self, broker: &mut Broker, filter: &str) -> Result<String, Failure> {
        let mut session = broker.open(Mode::AutoCommit)?;
        let listed = self.list(&mut Management::open(&mut session)?, filter)?;
        session.close()?;
        Ok(listed)
    }

    fn list(&self, management: &mut Management<'_>, filter: &str) -> Result<String, Failure> {
        let parameters = [json!(filter), json!(1), json!(self.max_rows)];
        management
            .call("broker", "listQueues", &parameters)
            .map_err(|error| {
                Failure::new(format!("Failed to get Stats for Queues. Reason: {error}"))
            })
    }

    fn report(&self, broker: &mut Broker, filter: &str) -> Outcome {
        let mut session = broker.open(Mode::AutoCommit)?;
        let mut management = Management::open(&mut session)?;
        let node_id: String = management.call("broker", "getNodeID", &[])?;
        let members = pairs(&mut management)?;
        let several = members.len() > 1;
        if self.clustered && several {
            title(&node_id, &broker.text);
        }
        let listing = self.list(&mut management, filter)?;
        session.close()?;
        self.print(&listing)?;
        if !several {
            return Ok(());
        }
        if !self.clustered {
            print_line!(
                "\nNote: Use --clustered to expand the report to other nodes in the topology.\n"
            );
            return Ok(());
        }
        let others = members.iter().filter(|member| member.id != node_id);
        for member in others {
            let Some(place) = &member.primary else {
                continue;
            };
            let url = format!("tcp://{place}");
            title(&member.id, &url);
            let login: Login = broker.login.clone();
            let mut other = Broker::new(&url, login, self.connect.silent)?;
            let listing = self.ask(&mut other, filter)?;
            self.print(&listing)?;
        }
        Ok(())
    }

    fn print(&self, listing: &str) -> Outcome {
        for line in self.lines(listing)? {
            print_line!("{line}");
        }
        Ok(())
    }

    fn lines(&self, listing: &str) -> Result<Vec<String>, Failure> {
        let listing = Listing::parse(listing)?;
        let shown = |queue: &&Map<String, Value>| {
            self.include_management || !cell(queue, "name").contains(MANAGEMENT)
        };
        let queues: Vec<&Map<String, Value>> = listing.data.iter().filter(shown).collect();
        let table = self.table(&queues);
        let mut lines = self.head(&table);
        for queue in queues {
            let cells = FIELDS.map(|(_, name, _)| cell(queue, name));
            lines.extend(table.row(&cells.each_ref().map(|cell| &**cell)));
        }
        lines.extend(listing.truncation_warning());
        Ok(lines)
    }

    /// Columns are as wide as their titles and what they hold, but no wider than they may be.
    fn table(&self, queues: &[&Map<String, Value>]) -> Table {
        let max = usize::try_from(self.max_column_size).unwrap_or(usize::MAX);
        let width = |(title, name, _): &(&str, &str, bool)| {
            let words = title.split('_').map(str::len);
            let title = if self.single_line_header {
                title.len()
            } else {
                words.max().unwrap_or(0)
            };
            let cells = queues.iter().map(|queue| cell(queue, name).chars().count());
            cells.max().unwrap_or(0).min(max).max(title)
        };
        Table {
            widths: FIELDS.iter().map(width).collect(),
            centred: FIELDS
                .iter()
                .map(|(_, _, centred)| *centred && !self.single_line_header)
                .collect(),
        }
    }

    fn head(&self, table: &Table) -> Vec<String> {
        let titles = FIELDS.iter().map(|(title, _, _)| {
            if self.single_line_header {
                vec![(*title).to_owned()]
            } else {
                title.split('_').map(str::to_owned).collect()
            }
        });
        table.lines(&titles.collect::<Vec<_>>())
    }
}

fn title(node_id: &str, url: &str) {
    print_line!(
        "{}\n>>> Queue stats on node {node_id}, url={url}",
        "*".repeat(127)
    );
}

/// Escaped here, so that the column is as wide as what is printed.
fn cell<'a>(queue: &'a Map<String, Value>, name: &str) -> Cow<'a, str> {
    escape::line(queue.get(name).and_then(Value::as_str).unwrap_or_default())
}

/// Prints the broker's JSON with a line for each queue, as Artemis does.
fn print_json(listing: &str) -> Outcome {
    terminal::lines(format_args!("{}", json_lines(listing)));
    if let Some(warning) = Listing::parse(listing)?.truncation_warning() {
        terminal::warn(warning);
    }
    Ok(())
}

/// Inside a JSON string quotes are escaped, so `{"id":` and `],"count":` occur only as structure.
fn json_lines(listing: &str) -> String {
    let rows = listing.replace("{\"id\":", "\n   {\"id\":");
    rows.replace("],\"count\":", "\n],\"count\":")
}

/// By its title, or by the name in the broker's answer.
fn field_title(text: &str) -> Result<&'static str, Failure> {
    let found = FIELDS
        .iter()
        .find(|(title, name, _)| *title == text || name.eq_ignore_ascii_case(text));
    let titles = FIELDS.map(|(title, _, _)| title).join(", ");
    found.map(|(title, _, _)| *title).ok_or_else(|| {
        Failure::new(format!(
            "'--field' must be set to one of the following [{titles}]"
        ))
    })
}

fn operation(text: Option<&str>) -> Result<&'static str, Failure> {
    let all = OPERATIONS.join(", ");
    let text = text.ok_or_else(|| {
        Failure::new(format!(
            "'--operation' must be set when '--field' is specified [{all}]"
        ))
    })?;
    let found = OPERATIONS.into_iter().find(|known| *known == text);
    found.ok_or_else(|| {
        Failure::new(format!(
            "'--operation' must be set to one of the following [{all}]"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    /// What Artemis 2.44 printed for these queues.
    const TABLE: &str = "\
|NAME              |ADDRESS           |CONSUMER|MESSAGE|MESSAGES|DELIVERING|MESSAGES|SCHEDULED|ROUTING|INTERNAL|
|                  |                  | COUNT  | COUNT | ADDED  |  COUNT   | ACKED  |  COUNT  | TYPE  |        |
|$sys.mqtt.sessions|$sys.mqtt.sessions|   0    |   0   |   0    |    0     |   0    |    0    |ANYCAST|  true  |
|jq                |jaddr             |   0    |   2   |   2    |    0     |   0    |    0    |ANYCAST| false  |";
    const SINGLE_LINE: &str = "\
|NAME|ADDRESS|CONSUMER_COUNT|MESSAGE_COUNT|MESSAGES_ADDED|DELIVERING_COUNT|MESSAGES_ACKED|SCHEDULED_COUNT|ROUTING_TYPE|INTERNAL|
|jq  |jaddr  |0             |2            |2             |0               |0             |0              |ANYCAST     |false   |";

    fn queue(name: &str, address: &str, messages: &str, internal: &str) -> Value {
        json!({"name": name, "address": address, "consumerCount": "0", "messageCount": messages,
            "messagesAdded": messages, "deliveringCount": "0", "messagesAcked": "0",
            "scheduledCount": "0", "routingType": "ANYCAST", "internalQueue": internal})
    }

    #[test]
    fn the_table_is_that_of_artemis_to_the_letter() {
        let jq = queue("jq", "jaddr", "2", "false");
        let mqtt = queue("$sys.mqtt.sessions", "$sys.mqtt.sessions", "0", "true");
        let answers = queue(
            "activemq.management.1",
            "activemq.management.1",
            "0",
            "false",
        );
        for (line, queues, expected) in [
            (vec!["stat"], vec![mqtt, answers, jq.clone()], TABLE),
            (vec!["stat", "--single-line-header"], vec![jq], SINGLE_LINE),
        ] {
            let arguments = Line::parse_from(line).arguments;
            let listing = json!({"count": queues.len(), "data": queues}).to_string();
            let lines = arguments.lines(&listing).expect("valid");
            assert_eq!(lines.join("\n"), expected);
        }
    }

    #[test]
    fn control_characters_are_escaped_and_a_truncated_table_ends_with_a_warning() {
        let forged = queue("\x1b[2J\n|forged", "a", "0", "false");
        let listing = json!({"count": 7, "data": [forged]}).to_string();
        let arguments = Line::parse_from(["stat", "--single-line-header"]).arguments;
        let lines = arguments.lines(&listing).expect("valid");
        assert!(lines[1].starts_with(r"|\u001b[2J\n|forged|a "), "{lines:?}");
        assert_eq!(lines[0].len(), lines[1].len());
        assert!(lines[2].starts_with("WARNING: the displayed queues are 1/7"));
    }

    #[test]
    fn json_stays_valid_whatever_a_name_holds() {
        let listing = "{\"data\":[{\"id\":\"1\",\"name\":\"a[0]\u{9b}{\\\"id\\\":\"}],\"count\":1}";
        let printed = escape::lines(&json_lines(listing));
        assert_eq!(printed.lines().count(), 3);
        let parse = |text| serde_json::from_str::<Value>(text).expect("JSON");
        assert_eq!(parse(&printed), parse(listing));
    }
}
