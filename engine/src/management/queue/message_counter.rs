// SPDX-License-Identifier: Apache-2.0
//! The operations that list and reset the message counter of a queue. Dates are in UTC, in Java's format for English.

use hind_model::id::QueueId;
use hind_model::json::Json;
use hind_model::time::calendar_day;

use crate::failure::Failure;
use crate::management::handler::{Handler, operation};
use crate::management::html::{cells, escaped};
use crate::management::operation::{Call, Outcome};
use crate::queue::message_counter::{MessageCounter, Totals};

/// A date, and the messages added in each of its hours.
type Day = (String, [Option<u64>; 24]);

pub(super) const OPERATIONS: &[Handler<QueueId>] = &[
    operation("listMessageCounter", |call, id, _| call.counter_as_json(id)),
    operation("listMessageCounterAsHTML", |call, id, _| {
        call.counter_as_html(id)
    }),
    operation("listMessageCounterHistory", |call, id, _| {
        call.history_as_json(id)
    }),
    operation("listMessageCounterHistoryAsHTML", |call, id, _| {
        call.history_as_html(id)
    }),
    operation("resetMessageCounter", |call, id, _| {
        call.counter(id)?.totals = Totals::default();
        Ok(Json::Null)
    }),
];

/// A counter and its queue's depth, with their changes since the previous listing.
struct Listing {
    totals: Totals,
    count_delta: i64,
    depth: u64,
    depth_delta: i64,
}

impl Call<'_, '_> {
    fn counter(&mut self, id: QueueId) -> Result<&mut MessageCounter, Failure> {
        let wall = self.turn.wall();
        let queue = self.router.store.queue_mut(id);
        let queue = queue.ok_or_else(|| Failure::new("The queue no longer exists"))?;
        Ok(queue.start_message_counter(wall.stamp()))
    }

    fn list_counter(&mut self, id: QueueId) -> Result<Listing, Failure> {
        let depth = self.router.store.message_count(id);
        let totals = &mut self.counter(id)?.totals;
        let listing = Listing {
            totals: *totals,
            count_delta: totals.count.wrapping_sub(totals.listed_count).cast_signed(),
            depth,
            depth_delta: depth.wrapping_sub(totals.listed_depth).cast_signed(),
        };
        (totals.listed_count, totals.listed_depth) = (totals.count, depth);
        Ok(listing)
    }

    fn counter_as_json(&mut self, id: QueueId) -> Outcome {
        let listing = self.list_counter(id)?;
        let (queue, totals) = (self.queue(id)?, listing.totals);
        let shown = Json::object([
            ("destinationName", queue.name().into()),
            ("destinationSubscription", Json::Null),
            ("destinationDurable", queue.is_durable().into()),
            ("count", totals.count.into()),
            ("countDelta", Json::Number(listing.count_delta)),
            ("messageCount", listing.depth.into()),
            ("messageCountDelta", Json::Number(listing.depth_delta)),
            ("lastAddTimestamp", timestamp(totals.last_add).into()),
            (
                "lastAckTimestamp",
                timestamp(totals.last_acknowledge).into(),
            ),
            ("updateTimestamp", timestamp(totals.last_sample).into()),
        ]);
        Ok(shown.to_string().into())
    }

    fn counter_as_html(&mut self, id: QueueId) -> Outcome {
        const HEAD: &str = "Type,Name,Subscription,Durable,Count,CountDelta,Depth,DepthDelta,Last Add,Last Ack,Last Update";
        let listing = self.list_counter(id)?;
        let (name, totals) = (self.queue(id)?.name(), listing.totals);
        let or_dash = |is_zero, text| if is_zero { "-".to_owned() } else { text };
        let numbers = [
            listing.count_delta,
            listing.depth.cast_signed(),
            listing.depth_delta,
        ];
        let times = [totals.last_add, totals.last_acknowledge, totals.last_sample];
        let row = [
            cells(
                "td",
                ["Queue", &**name, "-", "-", &totals.count.to_string()],
            ),
            cells("td", numbers.map(|it| or_dash(it == 0, it.to_string()))),
            cells("td", times.map(|it| or_dash(it == 0, timestamp(it)))),
        ];
        let (head, row) = (cells("th", HEAD.split(',')), row.concat());
        Ok(format!(
            "<table class=\"activemq-message-counter\">\n<tr>{head}</tr>\n<tr bgcolor=\"#FFFFFF\">{row}</tr>\n</table>\n"
        ).into())
    }

    fn history(&mut self, id: QueueId) -> Result<Vec<Day>, Failure> {
        let (wall, days) = (self.turn.wall(), self.management.sampler.days());
        let days = self.counter(id)?.days(wall.stamp(), days);
        let days: Vec<_> = days.map(|(day, hours)| (short_date(day), hours)).collect();
        self.router.store.spend_each(8 * days.len());
        Ok(days)
    }

    fn history_as_json(&mut self, id: QueueId) -> Outcome {
        let days = self.history(id)?.into_iter().map(|(date, hours)| {
            let hours = hours.map(|count| count.map_or(Json::Number(-1), Json::from));
            Json::object([
                ("date", date.into()),
                ("counters", Json::List(hours.into())),
            ])
        });
        let shown = Json::object([("dayCounters", Json::List(days.collect()))]);
        Ok(shown.to_string().into())
    }

    fn history_as_html(&mut self, id: QueueId) -> Outcome {
        let days = self.history(id)?.into_iter();
        let rows = days
            .zip(["FFFFFF", "F0F0F0"].iter().cycle())
            .map(|((date, hours), colour)| {
                let total: u64 = hours.iter().flatten().sum();
                let hours = hours.map(|count| count.map(|it| it.to_string()).unwrap_or_default());
                let hours = cells("td", hours);
                format!("<tr bgcolor=\"#{colour}\"><td>{date}</td>{hours}<td>{total}</td></tr>\n")
            });
        let rows = rows.collect::<Vec<_>>().concat();
        let name = escaped(self.queue(id)?.name());
        let hours = cells("th", (0..24).map(|hour: u8| hour.to_string()));
        Ok(format!(
            "<ul>\n<li>\n  <ul>\n    <li>Queue '{name}'</li>\n    <li><table class=\"activemq-message-counter-history\">\n\
             <tr><th>Date</th>{hours}<th>Total</th></tr>\n{rows}</table></li>\n  </ul>\n</li>\n</ul>\n"
        ).into())
    }
}

/// `12/26/26`
fn short_date(day: u64) -> String {
    let (year, month, day) = calendar_day(day);
    format!("{month}/{day}/{:02}", year % 100)
}

/// `12/26/26, 6:05:00 PM`
fn timestamp(wall: u64) -> String {
    let seconds = wall / 1_000;
    let (hour, minute, second) = (seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60);
    let half = if hour < 12 { "AM" } else { "PM" };
    let (date, hour) = (short_date(seconds / 86_400), (hour + 11) % 12 + 1);
    format!("{date}, {hour}:{minute:02}:{second:02} {half}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_read_like_those_of_java() {
        assert_eq!(timestamp(0), "1/1/70, 12:00:00 AM");
        assert_eq!(timestamp(1_798_309_660_790), "12/26/26, 6:27:40 PM");
    }
}
