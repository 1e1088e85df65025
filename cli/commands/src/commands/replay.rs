// SPDX-License-Identifier: Apache-2.0
//! `replay`: sends messages of an address's history again.

use std::time::Duration;

use hind_model::history::stream::Start;
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::{Value, json};

use super::why::text;
use crate::client::{Error, Management, managed};
use crate::failure::{Failure, Outcome};
use crate::{interruption, json, position, print_line, terminal};

/// The pause between two questions for the progress doubles between these.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The address whose history is replayed.
    address: String,
    /// The first message: an offset, an age such as 10m, or a time such as 2026-12-30T08:00:00. Default: the oldest.
    #[arg(long, value_name = "POSITION", value_parser = position::start)]
    from: Option<Start>,
    /// The last message, in the same forms. Default: the newest when the replay starts.
    #[arg(long, value_name = "POSITION", value_parser = position::end)]
    to: Option<Start>,
    /// Only messages that this selector matches.
    #[arg(long)]
    filter: Option<String>,
    /// The address, or ADDRESS::QUEUE, that gets the messages. Default: the address itself.
    #[arg(long)]
    target: Option<String>,
    /// Count the messages, and send none.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    managed: managed::Arguments,
}

pub fn replay(arguments: &Arguments) -> Outcome {
    let address = &arguments.address;
    let options = json!({
        "from": arguments.from.map(|it| it.to_string()),
        "to": arguments.to.map(|it| it.to_string()),
        "filter": arguments.filter,
        "target": arguments.target,
        "dryRun": arguments.dry_run,
    });
    let mut session = arguments.managed.open()?;
    let mut management = Management::open(&mut session)?;
    interruption::catch()?;
    let parameters = [json!(address), json!(options.to_string())];
    let id = management.call::<u64>("broker", "startReplay", &parameters);
    let id =
        id.map_err(|why| Failure::new(format!("Failed to replay {address}. Reason: {why}")))?;
    let bar = match arguments.managed.json || arguments.managed.connect.silent {
        true => ProgressBar::hidden(),
        false => ProgressBar::no_length(),
    };
    let style = ProgressStyle::with_template("[{elapsed_precise}] {wide_bar} {percent:>3}% {msg}");
    bar.set_style(style.expect("the template is valid"));
    let end = follow(&mut management, id, &bar);
    bar.finish_and_clear();
    let end = end.map_err(|why| {
        Failure::new(format!(
            "Cannot follow replay {id}: {why}. It may still run; ask with `hind manage broker listReplays`"
        ))
    })?;
    session.close()?;
    match arguments.managed.json {
        true => json::print(&end),
        false => print(&end),
    }
    let (offset, reason) = (&end["nextOffset"], text(&end, "reason"));
    match text(&end, "state") {
        "done" => Ok(()),
        "cancelled" => Err(Failure::new(format!(
            "The replay is cancelled. To go on, use --from {offset}"
        ))),
        _ => Err(Failure::new(format!(
            "The replay has failed at offset {offset}: {}",
            hind_acceptors::logging::escape::line(reason)
        ))),
    }
}

/// Shows the progress until the replay has ended, and returns its last state. Ctrl-C cancels it.
fn follow(management: &mut Management<'_>, id: u64, bar: &ProgressBar) -> Result<Value, Error> {
    let (mut pause, mut is_cancelled, mut has_warned) = (PAUSE_MIN, false, false);
    loop {
        if !is_cancelled && interruption::count() > 0 {
            management.call::<bool>("broker", "cancelReplay", &[json!(id)])?;
            is_cancelled = true;
        }
        let all = management.call::<String>("broker", "listReplays", &[])?;
        let all: Vec<Value> =
            serde_json::from_str(&all).map_err(|why| Error::UnexpectedResponse(why.to_string()))?;
        let replay = all.into_iter().find(|it| it["id"] == id);
        let replay =
            replay.ok_or_else(|| Error::Lost("the broker no longer lists it".to_owned()))?;
        let state = match text(&replay, "state") {
            "running" => "",
            "waiting" => ", waiting",
            _ => return Ok(replay),
        };
        if !state.is_empty() && !std::mem::replace(&mut has_warned, true) {
            let reason = text(&replay, "reason");
            bar.suspend(|| {
                terminal::warn(format!("The replay waits: {reason}. Ctrl-C cancels it."))
            });
        }
        let since_start =
            |name| number(&replay, name).saturating_sub(number(&replay, "startOffset"));
        bar.set_length(since_start("endOffset"));
        bar.set_position(since_start("nextOffset"));
        bar.set_message(format!("{}{state}", counted(number(&replay, "messages"))));
        std::thread::sleep(pause);
        pause = PAUSE_MAX.min(pause * 2);
    }
}

fn number(replay: &Value, name: &str) -> u64 {
    replay[name].as_u64().unwrap_or(0)
}

fn counted(messages: u64) -> String {
    format!("{messages} message{}", if messages == 1 { "" } else { "s" })
}

fn print(end: &Value) {
    let verb = match end["dryRun"] == true {
        true => "Would replay",
        false => "Replayed",
    };
    let (messages, bytes) = (counted(number(end, "messages")), number(end, "bytes"));
    let (address, target) = (text(end, "address"), text(end, "target"));
    print_line!("{verb} {messages} ({bytes} bytes) from {address} to {target}.");
    for (name, fate) in [
        ("unrouted", "Reached no queue"),
        ("deleted", "Skipped, because retention has deleted them"),
        ("damaged", "Skipped, because their file is damaged"),
    ] {
        if let count @ 1.. = number(end, name) {
            print_line!("{fate}: {}.", counted(count));
        }
    }
}
