// SPDX-License-Identifier: Apache-2.0
//! The charts of rates and backlog, as SVG that needs neither script nor inline styles.

use std::time::UNIX_EPOCH;

use askama::Template;

use super::context::Context;
use super::history::{BROKER_SPAN, Counter, QUEUE_SPAN, Series};
use super::text;
use super::widget::{Link, Tile};

/// The size of the view box, which the style sheet stretches.
const WIDTH: f64 = 600.0;
const HEIGHT: f64 = 100.0;

/// A range of time that a chart can show, in ms.
#[derive(Clone, Copy, Debug)]
struct Range {
    /// The value of the parameter `range`; empty for the default.
    key: &'static str,
    span: u64,
    step: u64,
    /// The distance of the clock times on the axis.
    tick: u64,
}

const DEFAULT: Range = range("", 300_000, 5_000, 60_000);
const RANGES: [Range; 4] = [
    range("minute", 60_000, 2_000, 15_000),
    DEFAULT,
    range("hour", QUEUE_SPAN, 60_000, 900_000),
    range("day", BROKER_SPAN, 900_000, 6 * QUEUE_SPAN),
];

const fn range(key: &'static str, span: u64, step: u64, tick: u64) -> Range {
    Range {
        key,
        span,
        step,
        tick,
    }
}

/// Both charts, and the choice of their range.
#[derive(Template, Debug)]
#[template(path = "charts.html")]
pub struct Charts {
    ranges: Vec<Link>,
    span: String,
    /// The clock times of the axis, each with its place in percent.
    ticks: Vec<(String, String)>,
    charts: [Chart; 2],
}

#[derive(Debug)]
struct Chart {
    title: &'static str,
    /// The labels of the top and the middle of the axis.
    axis: [String; 2],
    lines: Vec<Line>,
    strips: Vec<Strip>,
}

/// The part of a chart that shows the values of one time while the pointer is over it. Places are in percent.
#[derive(Debug)]
struct Strip {
    left: String,
    width: String,
    x: String,
    is_right: bool,
    /// The class of each line, and its height.
    dots: Vec<(&'static str, String)>,
    values: String,
}

#[derive(Debug)]
struct Line {
    label: &'static str,
    class: &'static str,
    points: String,
    /// The points, closed along the bottom.
    area: String,
}

/// The label, the class and the values of a line.
type Values<'a> = (&'static str, &'static str, &'a dyn Fn(u64) -> Option<f64>);

impl Charts {
    /// The charts of a series that reaches back for `span_max`.
    pub fn new(cx: &Context<'_>, series: &Series, span_max: u64) -> Self {
        let ranges = RANGES.into_iter().filter(|range| range.span <= span_max);
        let chosen = ranges
            .clone()
            .find(|range| range.key == cx.parameters.get("range"));
        let chosen = chosen.unwrap_or(DEFAULT);
        let label = |range: Range| text::duration(range.span / 1_000);
        let times = chosen.times(series);
        let wall = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        let age = times.last().map_or(0, |last| cx.now.saturating_sub(*last));
        let end = wall.saturating_sub(age);
        let rate = |counter: Counter, time| series.rate_before(counter, time, chosen.step);
        let rates: [Values<'_>; 2] = [
            ("In", "in", &|time| rate(|it| it.added, time)),
            ("Out", "out", &|time| rate(|it| it.acknowledged, time)),
        ];
        let backlog: Values<'_> = ("Messages", "backlog", &|time| {
            series.value(|it| it.backlog, time).map(f64::round)
        });
        Self {
            ranges: ranges
                .map(|range| cx.choice(&label(range), "range", range.key))
                .collect(),
            span: label(chosen),
            ticks: chosen.ticks(end),
            charts: [
                Chart::new("Messages per second", chosen, end, &times, &rates),
                Chart::new("Backlog", chosen, end, &times, &[backlog]),
            ],
        }
    }
}

/// The tiles of a series' current rates.
pub fn rate_tiles(series: &Series) -> [Tile; 2] {
    let tile = |label, counter: Counter, note: &str| Tile {
        is_rate: true,
        ..Tile::new(label, text::rate(series.rate(counter)), note)
    };
    [
        tile("In", |it| it.added, "added"),
        tile("Out", |it| it.acknowledged, "acknowledged"),
    ]
}

impl Range {
    /// The round clock times in the span before `end`, which is in ms since 1970. None is so near an edge that it would stick out.
    fn ticks(self, end: u64) -> Vec<(String, String)> {
        let numbers = end.saturating_sub(self.span).div_ceil(self.tick)..=end / self.tick;
        let ticks = numbers.filter_map(|number| {
            let wall = number * self.tick;
            let x = 100.0 * (1.0 - (end - wall) as f64 / self.span as f64);
            let clock = text::clock(wall, self.tick < 60_000);
            (3.0..=97.0)
                .contains(&x)
                .then(|| (format!("{x:.1}"), clock))
        });
        ticks.collect()
    }

    /// Multiples of the step, so that a line keeps its shape as it moves, and the ends of the series.
    fn times(self, series: &Series) -> Vec<u64> {
        let Some((first, last)) = series.extent() else {
            return Vec::new();
        };
        let first = first.max(last.saturating_sub(self.span));
        let steps = (first / self.step + 1..last.div_ceil(self.step)).map(|step| step * self.step);
        // A step just beside an end would leave a strip too narrow to point at.
        let steps = steps.filter(|time| (time - first).min(last - time) >= self.step / 2);
        let mut times = Vec::from_iter([first].into_iter().chain(steps).chain([last]));
        times.dedup();
        times
    }
}

impl Chart {
    /// `end` is the last of the `times` in ms since 1970.
    fn new(
        title: &'static str,
        range: Range,
        end: u64,
        times: &[u64],
        lines: &[Values<'_>],
    ) -> Self {
        let last = times.last().copied().unwrap_or(0);
        let x = |time: u64| WIDTH * (1.0 - (last - time) as f64 / range.span as f64);
        let all = lines
            .iter()
            .flat_map(|(.., value)| times.iter().filter_map(|time| value(*time)));
        let top = axis_top(all.fold(0.0, f64::max));
        let line = |&(label, class, value): &Values<'_>| {
            let known = Vec::from_iter(
                times
                    .iter()
                    .filter_map(|time| Some((x(*time), value(*time)?))),
            );
            let points = known
                .iter()
                .map(|(x, value)| format!("{x:.1},{:.1}", HEIGHT * (1.0 - value / top)));
            let points = Vec::from_iter(points).join(" ");
            let left = known.first().map_or(WIDTH, |(x, _)| *x);
            let area = format!("{left:.1},{HEIGHT} {points} {WIDTH},{HEIGHT}");
            Line {
                label,
                class,
                points,
                area,
            }
        };
        let strips = times.iter().zip(times.iter().skip(1)).map(|(&from, &to)| {
            let (left, right) = (x(from) / WIDTH * 100.0, x(to) / WIDTH * 100.0);
            let values = lines
                .iter()
                .map(|(label, _, value)| format!(" · {label} {}", text::rate(value(to))));
            let clock = text::clock(end.saturating_sub(last - to), range.step < 60_000);
            let dot = |&(_, class, value): &Values<'_>| {
                Some((class, format!("{:.1}", 100.0 * (1.0 - value(to)? / top))))
            };
            Strip {
                left: format!("{left:.2}"),
                width: format!("{:.2}", right - left),
                x: format!("{right:.2}"),
                is_right: right > 50.0,
                dots: lines.iter().filter_map(dot).collect(),
                values: format!("{clock} UTC{}", String::from_iter(values)),
            }
        });
        Self {
            title,
            axis: [top, top / 2.0].map(text::short),
            lines: lines.iter().map(line).collect(),
            strips: strips.collect(),
        }
    }
}

/// The least round number above `value` whose half is round too.
fn axis_top(value: f64) -> f64 {
    let power = 10_f64.powf(value.max(1.0).log10().floor());
    let mut tops = [2.0, 4.0, 6.0, 8.0]
        .into_iter()
        .map(|factor| factor * power);
    tops.find(|top| *top > value).unwrap_or(10.0 * power)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_axis_ends_at_a_round_number_above_the_values() {
        assert_eq!(
            [0.0, 2.0, 85.0, 1_234.0].map(axis_top),
            [2.0, 4.0, 100.0, 2_000.0]
        );
    }

    #[test]
    fn a_line_ends_at_the_right_edge_and_skips_unknown_values() {
        let value = |time: u64| (time > 0).then_some(time as f64 / 100_000.0);
        let chart = Chart::new(
            "",
            DEFAULT,
            3_600_000,
            &[0, 150_000, 300_000],
            &[("In", "in", &value)],
        );
        assert_eq!(chart.lines[0].points, "300.0,62.5 600.0,25.0");
        assert_eq!(chart.strips[0].values, "00:57:30 UTC · In 1.5");
    }

    #[test]
    fn a_step_just_beside_an_end_of_the_series_is_left_out() {
        let mut series = Series::default();
        for now in [4_999, 20_001] {
            series.record(now, Default::default(), QUEUE_SPAN);
        }
        assert_eq!(DEFAULT.times(&series), [4_999, 10_000, 15_000, 20_001]);
    }

    #[test]
    fn the_axis_has_round_clock_times() {
        let ticks = DEFAULT.ticks(3_630_000).into_iter();
        let ticks = Vec::from_iter(ticks.map(|(x, clock)| format!("{clock}@{x}")));
        assert_eq!(
            ticks.join(" "),
            "00:56@10.0 00:57@30.0 00:58@50.0 00:59@70.0 01:00@90.0"
        );
    }
}
