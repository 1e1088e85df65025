// SPDX-License-Identifier: Apache-2.0
//! The log lines of an import.

use std::time::{Duration, Instant};

use hind_logging::catalogue::import;
use hind_logging::escape;
use hind_migration::{Progress, Summary};

use super::ProgressBar;

/// Passes progress to the bar, and logs it every few seconds.
pub(super) fn progress(verb: &'static str, bar: &mut ProgressBar<'_>) -> impl FnMut(Progress) {
    const PERIOD: Duration = Duration::from_secs(5);
    let mut logged: Option<Instant> = None;
    move |progress| {
        if logged.is_none_or(|at| at.elapsed() >= PERIOD) {
            logged = Some(Instant::now());
            let Progress { done, total } = progress;
            let percent = done.saturating_mul(100).checked_div(total).unwrap_or(0);
            let (done, total) = (done >> 20, total.div_ceil(1 << 20));
            bar(None);
            import::PROGRESS.log(format!(
                "{verb} Artemis's data: {percent}% ({done} of {total} MiB)"
            ));
        }
        bar(Some(progress));
    }
}

pub(super) fn summary(summary: &Summary, took: Duration) {
    for queue in &summary.queues {
        let (name, address) = (escape::line(&queue.name), escape::line(&queue.address));
        import::QUEUE.log(format!(
            "Imported queue {name} on address {address}: {} messages ({} paged, {} large, {} scheduled)",
            queue.messages, queue.paged, queue.large, queue.scheduled
        ));
    }
    for warning in &summary.warnings {
        import::NOT_IMPORTED.log(escape::line(warning));
    }
    for record in &summary.skipped {
        import::SKIPPED.log(format!(
            "Skipped an unreadable record: {}",
            escape::line(&record.to_string())
        ));
    }
    let messages: u64 = summary.queues.iter().map(|it| it.messages).sum();
    let mut counts = format!("{} queues, {messages} messages", summary.queues.len());
    let skipped = [("unreadable records skipped", summary.skipped_count)];
    let others = summary.counts.iter().chain(&skipped).filter(|it| it.1 > 0);
    counts.extend(others.map(|(noun, count)| format!(", {count} {noun}")));
    import::DONE.log(format!(
        "Imported Artemis's data in {:.3} s: {counts}. Artemis's files are unchanged; remove them when you no longer need \
         to go back.",
        took.as_secs_f64()
    ));
}
