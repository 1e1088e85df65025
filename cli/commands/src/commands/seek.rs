// SPDX-License-Identifier: Apache-2.0
//! `seek`: sets the stored offset of a named stream consumer.

use hind_model::history::stream::Start;
use serde_json::json;

use crate::client::{Management, managed};
use crate::failure::{Failure, Outcome};
use crate::{json, position, print_line};

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The address whose history the consumer reads.
    address: String,
    /// The consumer's name. It must not be connected.
    consumer: String,
    /// Where it resumes: first, next, an offset, an age such as 10m, or a time such as 2026-12-30T08:00:00.
    #[arg(long, value_name = "POSITION", value_parser = position::start)]
    to: Start,
    #[command(flatten)]
    managed: managed::Arguments,
}

pub fn seek(arguments: &Arguments) -> Outcome {
    let Arguments {
        address,
        consumer,
        to,
        managed,
    } = arguments;
    let mut session = managed.open()?;
    let offset = Management::open(&mut session)?.call::<u64>(
        "broker",
        "setStoredOffset",
        &[json!(address), json!(consumer), json!(to.to_string())],
    );
    let offset = offset.map_err(|why| {
        Failure::new(format!(
            "Failed to set the offset of {consumer}. Reason: {why}"
        ))
    })?;
    session.close()?;
    match managed.json {
        true => json::print(&json!({"address": address, "consumer": consumer, "offset": offset})),
        false => print_line!("{consumer} resumes {address} at offset {offset}."),
    }
    Ok(())
}
