// SPDX-License-Identifier: Apache-2.0
//! The import of Artemis's data at the start of `run`: its options and its progress bar.

use std::io;

use clap::ValueEnum;
use hind_acceptors::import::{self, Host, ImportOptions, Importer, Progress};
use hind_acceptors::options::BrokerOptions;
use hind_config::Settings;
use indicatif::{ProgressBar, ProgressStyle};

use crate::commands::user;
use crate::failure::Failure;
use crate::instance::Instance;

/// Options that matter only while there is Artemis data to import.
#[derive(Debug, clap::Args)]
pub struct ImportArguments {
    /// When importing Artemis's data, skip and log the records that cannot be read, instead of stopping at the first.
    #[arg(long)]
    import_skip_unreadable: bool,
    /// The broker of a replicated pair that imports its Artemis data; the other one replicates from it. Default: the one
    /// that was active last.
    #[arg(long, value_name = "broker")]
    import_on: Option<Side>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Side {
    /// This broker.
    This,
    /// The other broker of the pair.
    Peer,
}

impl ImportArguments {
    pub fn options(&self) -> ImportOptions {
        ImportOptions {
            skips_unreadable: self.import_skip_unreadable,
            importer: match self.import_on {
                None => Importer::LastActive,
                Some(Side::This) => Importer::This,
                Some(Side::Peer) => Importer::Peer,
            },
        }
    }

    /// Imports if that is still to do. Returns `false` if the broker was asked to stop meanwhile.
    pub fn import(
        &self,
        instance: &Instance,
        settings: &Settings,
        options: &BrokerOptions,
    ) -> Result<bool, Failure> {
        let style =
            ProgressStyle::with_template("{wide_bar} {percent:>3}% of {binary_total_bytes}")
                .map_err(|error| Failure::new(error.to_string()))?;
        // It draws nothing unless the standard error is a terminal.
        let mut bar: Option<ProgressBar> = None;
        let mut draw = |progress: Option<Progress>| match progress {
            Some(Progress { done, total }) => {
                let bar =
                    bar.get_or_insert_with(|| ProgressBar::new(total).with_style(style.clone()));
                bar.set_length(total);
                bar.set_position(done);
            }
            None => bar.take().iter().for_each(ProgressBar::finish_and_clear),
        };
        let host = Host {
            instance: &instance.directory,
            bar: &mut draw,
            store_users: &|users| {
                let stored = user::add_imported_users(instance, users);
                stored.map_err(|failure| io::Error::other(failure.to_string()))
            },
        };
        import::before_start(settings, options, self.options(), host)
            .map_err(|error| Failure::new(format!("Cannot start on Artemis's data: {error}")))
    }
}
