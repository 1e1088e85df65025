// SPDX-License-Identifier: Apache-2.0
//! [`Metered`]: shows on standard error how much of an archive has been read.

use std::fs::File;
use std::io::{self, BufReader, IsTerminal, Read};
use std::path::Path;
use std::time::{Duration, Instant};

use hind_acceptors::archive::Reader;
use indicatif::{HumanBytes, ProgressBar, ProgressFinish, ProgressStyle};

use crate::terminal;

/// The pause between two lines of progress where there is no terminal, as in the log of a job.
const LINE_PERIOD: Duration = Duration::from_secs(10);

/// An input with a progress bar.
#[derive(Debug)]
pub struct Metered<R> {
    input: R,
    bar: ProgressBar,
    /// `None` if no lines are printed.
    last_line: Option<Instant>,
}

/// A file, or standard input for `-`.
pub fn input(path: &Path) -> io::Result<Box<dyn Read>> {
    match path == "-" {
        true if io::stdin().is_terminal() => Err(io::Error::other("standard input is a terminal")),
        true => Ok(Box::new(io::stdin().lock())),
        false => Ok(Box::new(BufReader::new(File::open(path)?))),
    }
}

/// Opens an archive.
pub fn open<R: Read>(input: R, is_silent: bool) -> io::Result<Reader<Metered<R>>> {
    let style = ProgressStyle::with_template(
        "[{elapsed_precise}] {wide_bar} {bytes}/{total_bytes} {bytes_per_sec}",
    );
    let bar = if is_silent {
        ProgressBar::hidden()
    } else {
        ProgressBar::no_length()
    };
    let bar = bar
        .with_style(style.expect("the template is valid"))
        .with_finish(ProgressFinish::AndClear);
    let last_line = (bar.is_hidden() && !is_silent).then(Instant::now);
    let archive = Reader::open(Metered {
        input,
        bar: bar.clone(),
        last_line,
    })?;
    bar.set_length(archive.description.bytes);
    Ok(archive)
}

impl<R: Read> Read for Metered<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        self.bar.inc(length as u64);
        if let Some(last) = self
            .last_line
            .as_mut()
            .filter(|it| it.elapsed() >= LINE_PERIOD)
            && let Some(total) = self.bar.length()
        {
            *last = Instant::now();
            let done = self.bar.position().min(total);
            terminal::warn(format_args!(
                "Read {} of {}",
                HumanBytes(done),
                HumanBytes(total)
            ));
        }
        Ok(length)
    }
}
