// SPDX-License-Identifier: Apache-2.0
//! The log lines about paging and the limits of memory and disk usage.

use std::fmt;

use hind_engine::notice::{DiskLimit, Fill, Notice, PageLimit};
use hind_ha::input::DiskUsage;

use super::catalogue::limits;
use super::line::Line;

/// The line for a notice about a limit; `None` if it is about something else. `disk` is the latest measurement
/// of the disk.
pub fn line(notice: &Notice, disk: Option<DiskUsage>) -> Option<Line> {
    Some(match notice {
        Notice::DiskFull(limit) => disk_full(*limit, disk),
        Notice::DiskFree(limit) => disk_free(*limit, disk),
        Notice::GlobalFull(fill) => limits::GLOBAL_LIMIT_REACHED.line(format!(
            "Messages in memory have reached global-max-size or global-max-messages, so every address applies its \
             address-full-policy; {}",
            GlobalSize(fill)
        )),
        Notice::GlobalNotFull(fill) => Line::server_info(format!(
            "Messages in memory are below global-max-size and global-max-messages again; {}",
            GlobalSize(fill)
        )),
        Notice::PagingStarted { address, fill } => limits::PAGING_STARTED.line(format!(
            "Starting paging on address '{address}'; {}",
            AddressSize(fill)
        )),
        Notice::PagingStopped { address, fill } => limits::PAGING_STOPPED.line(format!(
            "Stopped paging on address '{address}'; {}",
            AddressSize(fill)
        )),
        Notice::AddressBlocked { address, fill } => limits::ADDRESS_BLOCKED.line(format!(
            "Blocking message production on address '{address}'; {}",
            AddressSize(fill)
        )),
        Notice::AddressBlockedByDisk { address } => limits::ADDRESS_BLOCKED_BY_DISK.line(format!(
            "Disk Full! Blocking message production on address '{address}'. Clients will report blocked."
        )),
        Notice::AddressUnblocked { address, fill } => limits::ADDRESS_UNBLOCKED.line(format!(
            "Unblocking message production on address '{address}'; {}",
            AddressSize(fill)
        )),
        Notice::AddressDropping { address, fill } => {
            let why = fill.as_ref().map_or("the disk is full".to_owned(), |fill| {
                AddressSize(fill).to_string()
            });
            limits::ADDRESS_DROPPING.line(format!(
                "Messages sent to address '{address}' are being dropped; {why}"
            ))
        }
        other => return pages(other),
    })
}

fn pages(notice: &Notice) -> Option<Line> {
    Some(match notice {
        Notice::PageLimitReached { address, limit } => {
            page_limit(address, limit)
        }
        Notice::PageLimitReleased { address } => limits::PAGE_LIMIT_RELEASED.line(format!(
            "Address {address} number of messages is under page limit again, and it should be allowed to \
             page again."
        )),
        Notice::PageReadFailed { address, page, why } => limits::PAGE_READ_FAILED.line(format!(
            "Cannot read page file {page} of address {address}: {why}. Its messages wait until a retry succeeds."
        )),
        Notice::PageDamaged {
            address,
            page,
            what,
            lost,
        } => limits::PAGE_DAMAGED.line(format!(
            "Page file {page} of address {address} had incomplete records: {what}; {lost} messages are lost"
        )),
        Notice::PageSetAside { file } => limits::PAGE_SET_ASIDE.line(format!(
            "File {} being renamed to {file} as it was loaded partially. Please verify your data.",
            file.strip_suffix(".damaged").unwrap_or_default()
        )),
        Notice::PageReadsHeld {
            address,
            queue,
            messages,
            bytes,
            messages_max,
            bytes_max,
        } => limits::DEPAGING_BLOCKED.line(format!(
            "Message dispatch from paging is blocked. Address {address}/Queue {queue} will not read any \
             more messages from paging until pending messages are acknowledged. There are currently {messages} \
             messages pending ({bytes} bytes) with max reads at maxPageReadMessages({}) and maxPageReadBytes({}). \
             Either increase reading attributes at the address-settings or change your consumers to acknowledge more \
             often.",
            Limit(*messages_max),
            Limit(*bytes_max)
        )),
        _ => return None,
    })
}

fn page_limit(address: &str, limit: &PageLimit) -> Line {
    match limit {
        PageLimit::Bytes {
            pages,
            pages_max,
            limit,
            page_size,
        } => limits::PAGE_LIMIT_BYTES.line(format!(
            "Address {address} has more pages than allowed. System currently has {pages} pages, while the \
             estimated max number of pages is {pages_max} based on the page-limit-bytes ({limit}) / page-size \
             ({page_size})"
        )),
        PageLimit::Messages {
            queue,
            messages,
            limit,
        } => limits::PAGE_LIMIT_MESSAGES.line(format!(
            "Queue {queue} on Address {address} has more messages than configured page limit. \
             PageLimitMessages={limit} while currentValue={messages}"
        )),
    }
}

fn disk_full(limit: DiskLimit, disk: Option<DiskUsage>) -> Line {
    let consequence = "System will start blocking producers.";
    match limit {
        DiskLimit::MaxDiskUsage => limits::DISK_FULL.line(format!(
            "{} which is beyond the configured <max-disk-usage>. {consequence}",
            usage(disk)
        )),
        DiskLimit::MinDiskFree => limits::DISK_FREE_LOW.line(format!(
            "{} which is below the configured <min-disk-free>. {consequence}",
            free(disk)
        )),
        DiskLimit::Reserve => limits::DISK_FULL.line(format!(
            "{} which leaves only the broker's reserve for acknowledgements and restarts. {consequence} \
             Consume messages or free disk space.",
            usage(disk)
        )),
    }
}

fn disk_free(limit: DiskLimit, disk: Option<DiskUsage>) -> Line {
    let consequence = "System will unblock producers.";
    match limit {
        DiskLimit::MaxDiskUsage => limits::DISK_USAGE_RESTORED.line(format!(
            "{} which is below the configured <max-disk-usage>. {consequence}",
            usage(disk)
        )),
        DiskLimit::MinDiskFree => limits::DISK_FREE_RESTORED.line(format!(
            "{} which is above the configured <min-disk-free>. {consequence}",
            free(disk)
        )),
        DiskLimit::Reserve => limits::DISK_USAGE_RESTORED.line(format!(
            "{} which leaves more than the broker's reserve. {consequence}",
            usage(disk)
        )),
    }
}

fn free(disk: Option<DiskUsage>) -> String {
    disk.map_or("Free storage space is not known".to_owned(), |disk| {
        format!("Free storage space is at {}", format_bytes(disk.free))
    })
}

fn usage(disk: Option<DiskUsage>) -> String {
    let Some(DiskUsage { total, free: left }) = disk else {
        return free(disk);
    };
    let used = total.saturating_sub(left) as f64 / total.max(1) as f64;
    format!(
        "{} of {} total. Usage rate is {:.1}%",
        free(disk),
        format_bytes(total),
        used * 100.0
    )
}

/// As Artemis prints sizes: `0B`, `512.0B`, `1.5GB`; units of 1000.
fn format_bytes(bytes: u64) -> String {
    if bytes == 0 {
        return "0B".to_owned();
    }
    let units = ["", "K", "M", "G", "T", "P", "E"];
    let power = bytes.ilog10() / 3;
    let unit = units[power as usize];
    format!(
        "{:.1}{unit}B",
        bytes as f64 / 1000_f64.powi(power.cast_signed())
    )
}

/// A limit as Artemis prints it: −1 for none.
struct Limit(Option<u64>);

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(limit) => write!(f, "{limit}"),
            None => f.write_str("-1"),
        }
    }
}

/// Formats the size of an address and the global size, as Artemis does.
struct AddressSize<'a>(&'a Fill);

impl fmt::Display for AddressSize<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fill = self.0;
        write!(
            f,
            "size={} bytes ({} messages); maxSize={} bytes ({} messages); {}",
            fill.bytes,
            fill.messages,
            Limit(fill.bytes_max),
            Limit(fill.messages_max),
            GlobalSize(fill)
        )
    }
}

/// Formats the global size and its limits.
struct GlobalSize<'a>(&'a Fill);

impl fmt::Display for GlobalSize<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fill = self.0;
        write!(
            f,
            "globalSize={} bytes ({} messages); globalMaxSize={} bytes ({} messages);",
            fill.global_bytes,
            fill.global_messages,
            Limit(fill.global_bytes_max),
            Limit(fill.global_messages_max)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::Level;
    use hind_model::id::PageId;

    const DISK: Option<DiskUsage> = Some(DiskUsage {
        total: 500_000_000_000,
        free: 1_500_000_000,
    });

    const FILL: Fill = Fill {
        bytes: 105,
        messages: 3,
        bytes_max: Some(100),
        messages_max: None,
        global_bytes: 200,
        global_messages: 4,
        global_bytes_max: Some(1000),
        global_messages_max: None,
    };

    fn logged(notice: &Notice) -> (Level, String) {
        let line = line(notice, DISK).expect("is about a limit");
        (line.level, line.text)
    }

    #[test]
    fn address_limits_are_logged_with_the_ids_and_words_of_artemis() {
        let address = || "orders".into();
        let full = "size=105 bytes (3 messages); maxSize=100 bytes (-1 messages); globalSize=200 bytes (4 messages); \
                    globalMaxSize=1000 bytes (-1 messages);";
        let table = [
            (
                Notice::PagingStarted {
                    address: address(),
                    fill: FILL,
                },
                Level::Info,
                "AMQ222038: Starting paging on address 'orders'; ",
            ),
            (
                Notice::PagingStopped {
                    address: address(),
                    fill: FILL,
                },
                Level::Info,
                "AMQ224108: Stopped paging on address 'orders'; ",
            ),
            (
                Notice::AddressBlocked {
                    address: address(),
                    fill: FILL,
                },
                Level::Warn,
                "AMQ222183: Blocking message production on address 'orders'; ",
            ),
            (
                Notice::AddressUnblocked {
                    address: address(),
                    fill: FILL,
                },
                Level::Info,
                "AMQ221046: Unblocking message production on address 'orders'; ",
            ),
            (
                Notice::AddressDropping {
                    address: address(),
                    fill: Some(FILL),
                },
                Level::Warn,
                "AMQ222039: Messages sent to address 'orders' are being dropped; ",
            ),
        ];
        for (notice, level, text) in table {
            assert_eq!(logged(&notice), (level, format!("{text}{full}")));
        }
        let disk = Notice::AddressBlockedByDisk { address: address() };
        assert_eq!(
            logged(&disk),
            (
                Level::Warn,
                "AMQ222212: Disk Full! Blocking message production on address 'orders'. Clients will report blocked."
                    .to_owned()
            )
        );
        let (_, text) = logged(&Notice::AddressDropping {
            address: address(),
            fill: None,
        });
        assert_eq!(
            text,
            "AMQ222039: Messages sent to address 'orders' are being dropped; the disk is full"
        );
        let (level, text) = logged(&Notice::GlobalFull(FILL));
        assert!(
            level == Level::Warn && text.ends_with("globalMaxSize=1000 bytes (-1 messages);"),
            "{text}"
        );
    }

    #[test]
    fn page_limits_are_logged_with_the_ids_and_words_of_artemis() {
        let address = || "orders".into();
        let bytes = PageLimit::Bytes {
            pages: 4,
            pages_max: 3,
            limit: 30,
            page_size: 10,
        };
        let messages = PageLimit::Messages {
            queue: "q".into(),
            messages: 8,
            limit: 7,
        };
        let table = [
            (
                Notice::PageLimitReached {
                    address: address(),
                    limit: bytes,
                },
                "AMQ224123: Address orders has more pages than allowed. System currently has 4 pages, while the \
                 estimated max number of pages is 3 based on the page-limit-bytes (30) / page-size (10)",
            ),
            (
                Notice::PageLimitReached {
                    address: address(),
                    limit: messages,
                },
                "AMQ224120: Queue q on Address orders has more messages than configured page limit. \
                 PageLimitMessages=7 while currentValue=8",
            ),
            (
                Notice::PageLimitReleased { address: address() },
                "AMQ224122: Address orders number of messages is under page limit again, and it should be allowed to \
                 page again.",
            ),
            (
                Notice::PageReadFailed {
                    address: address(),
                    page: PageId(9),
                    why: "an error".to_owned(),
                },
                "HIND3102: Cannot read page file 9 of address orders: an error. Its messages wait until a retry succeeds.",
            ),
            (
                Notice::PageDamaged {
                    address: address(),
                    page: PageId(9),
                    what: "cut short".to_owned(),
                    lost: 3,
                },
                "AMQ222033: Page file 9 of address orders had incomplete records: cut short; 3 messages are lost",
            ),
            (
                Notice::PageSetAside {
                    file: "f.damaged".to_owned(),
                },
                "AMQ222030: File f being renamed to f.damaged as it was loaded partially. Please verify your data.",
            ),
        ];
        for (notice, text) in table {
            assert_eq!(logged(&notice).1, text);
        }
    }

    #[test]
    fn disk_limits_are_logged_with_the_ids_and_words_of_artemis() {
        let table = [
            (
                Notice::DiskFull(DiskLimit::MaxDiskUsage),
                Level::Warn,
                "AMQ222210: Free storage space is at 1.5GB of 500.0GB total. Usage rate is 99.7% which is beyond the \
                 configured <max-disk-usage>. System will start blocking producers.",
            ),
            (
                Notice::DiskFree(DiskLimit::MaxDiskUsage),
                Level::Info,
                "AMQ222211: Free storage space is at 1.5GB of 500.0GB total. Usage rate is 99.7% which is below the \
                 configured <max-disk-usage>. System will unblock producers.",
            ),
            (
                Notice::DiskFull(DiskLimit::MinDiskFree),
                Level::Warn,
                "AMQ224128: Free storage space is at 1.5GB which is below the configured <min-disk-free>. System will \
                 start blocking producers.",
            ),
            (
                Notice::DiskFree(DiskLimit::MinDiskFree),
                Level::Warn,
                "AMQ224129: Free storage space is at 1.5GB which is above the configured <min-disk-free>. System will \
                 unblock producers.",
            ),
        ];
        for (notice, level, text) in table {
            assert_eq!(logged(&notice), (level, text.to_owned()));
        }
    }

    #[test]
    fn sizes_are_formatted_as_in_artemis() {
        let table = [
            (0, "0B"),
            (7, "7.0B"),
            (999, "999.0B"),
            (1_000, "1.0KB"),
            (536_870_912, "536.9MB"),
            (u64::MAX, "18.4EB"),
        ];
        for (bytes, words) in table {
            assert_eq!(format_bytes(bytes), words);
        }
    }
}
