// SPDX-License-Identifier: Apache-2.0
//! The headers by which a SUBSCRIBE reads a history as a stream. They are RabbitMQ's, and one for the consumer's name.

use hind_model::event::Refusal;
use hind_model::history::stream::{
    self, CONSUMER, FILTER, MATCH_UNFILTERED, OFFSET, StreamOptions,
};

use crate::codec::Frame;
use crate::destination::Destination;

/// Appends the options among the headers to the address, and returns whether that is the name of a stream.
///
/// # Errors
/// An option is invalid, or the destination has options too.
pub(crate) fn resolve(frame: &Frame<'_>, destination: &mut Destination) -> Result<bool, Refusal> {
    let names = [OFFSET, CONSUMER, FILTER, MATCH_UNFILTERED].into_iter();
    let headers = names.filter_map(|name| Some((name, frame.header(name)?)));
    let is_in_name = stream::split(&destination.address).is_some();
    let Some(options) = StreamOptions::among(headers)? else {
        return Ok(is_in_name);
    };
    if is_in_name {
        let why = "both the destination and the headers have options";
        return Err(Refusal::InvalidStream(why.to_owned()));
    }
    destination.address = options.name(&destination.address).into();
    Ok(true)
}
