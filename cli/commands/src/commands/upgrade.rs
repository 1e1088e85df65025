// SPDX-License-Identifier: Apache-2.0
//! `upgrade`: makes an instance that Artemis created run Hind. The data is only read; the next start imports it.

mod changes;
mod differences;
mod federation;
mod logging;
mod outages;
mod plan;
mod report;
mod running;

use crate::commands::run::import::ImportArguments;
use crate::failure::{Failure, Outcome};
use crate::json;
use hind_acceptors::import::{self, Progress, Survey};
use hind_instance::configuration::{Configuration, Remark};
use indicatif::{ProgressBar, ProgressStyle};
use plan::Plan;
use report::Report;
use std::fs::File;
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The instance's directory.
    #[arg(value_name = "directory")]
    directory: PathBuf,
    /// Only report, and write nothing. The broker may be running.
    #[arg(long)]
    dry_run: bool,
    /// Print the report as one JSON object.
    #[arg(long)]
    json: bool,
    /// The folder of the configuration, absolute or relative to the instance. Default: the one that bin/artemis names.
    #[arg(long)]
    etc: Option<PathBuf>,
    /// Set ARTEMIS_HOME in the profile, which is ${artemis.home}. Default: unchanged, unless it is the home of another Hind.
    #[arg(long = "home", value_name = "HOME")]
    installation: Option<PathBuf>,
    /// Words to add to JAVA_ARGS in the profile; each -Dname=value defines ${name}.
    #[arg(long, allow_hyphen_values = true)]
    java_options: Vec<String>,
    /// Words to add to JAVA_ARGS in artemis-utility.profile.
    #[arg(long, allow_hyphen_values = true)]
    java_utility_options: Vec<String>,
    #[command(flatten)]
    import: ImportArguments,
    #[command(flatten)]
    compatible: CompatibleArguments,
}

/// Options of Artemis's command that change nothing here.
#[derive(Debug, clap::Args)]
struct CompatibleArguments {
    /// No effect: the profile keeps its ARTEMIS_DATA_DIR.
    #[arg(long)]
    data: Option<PathBuf>,
    /// No effect: there is no JVM.
    #[arg(long)]
    java_memory: Option<String>,
    /// The encoding of text files; only UTF-8.
    #[arg(long, default_value = "UTF-8")]
    encoding: String,
    /// Write scripts for Windows. Not supported.
    #[arg(long)]
    windows: bool,
    /// Write scripts for Linux, which is the default.
    #[arg(long, visible_alias = "cygwin")]
    linux: bool,
    /// Ask no questions, which is the default.
    #[arg(long)]
    silent: bool,
    /// Print additional information.
    #[arg(long)]
    verbose: bool,
}

pub fn upgrade(arguments: &Arguments) -> Outcome {
    arguments.compatible.refuse_unsupported()?;
    let given = &arguments.directory;
    if !given.is_dir() {
        return Err(Failure::new(format!(
            "Could not find path '{}' to upgrade.",
            given.display()
        )));
    }
    let directory =
        std::fs::canonicalize(given).map_err(|error| Failure::io("find", given, &error))?;
    let _lock = (!arguments.dry_run).then(|| lock(&directory)).transpose()?;
    let mut report = examine(arguments, Plan::new(arguments, &directory)?);
    if !arguments.json {
        report.print_findings();
    }
    if report.errors.is_empty() && !arguments.dry_run {
        let plan = &report.plan;
        report.backup = changes::apply(&plan.instance.directory, &plan.changes)?;
    }
    if !arguments.json {
        return report.print_result();
    }
    json::print(&report.json());
    match report.errors.is_empty() {
        true => Ok(()),
        false => Err(Failure::silent()),
    }
}

impl CompatibleArguments {
    fn refuse_unsupported(&self) -> Outcome {
        if self.windows && !self.linux {
            return Err(Failure::new(
                "--windows: scripts for Windows are not supported yet",
            ));
        }
        if !self.encoding.eq_ignore_ascii_case("UTF-8") {
            return Err(Failure::new(format!(
                "--encoding {}: text files are written in UTF-8 only",
                self.encoding
            )));
        }
        Ok(())
    }
}

/// Keeps out a second upgrade, which would use the same temporary files.
fn lock(directory: &Path) -> Result<File, Failure> {
    let file = File::open(directory).map_err(|error| Failure::io("open", directory, &error))?;
    match file.try_lock() {
        Err(std::fs::TryLockError::WouldBlock) => Err(Failure::new(format!(
            "Another process is upgrading {}",
            directory.display()
        ))),
        // NFS cannot lock a directory.
        _ => Ok(file),
    }
}

/// Judges the instance as it would be after the planned changes.
fn examine(arguments: &Arguments, mut plan: Plan) -> Report {
    let mut notes = std::mem::take(&mut plan.notes);
    let mut errors = std::mem::take(&mut plan.errors);
    differences::of_profile(&plan, &mut notes, &mut errors);
    differences::of_files(&plan.instance, &mut notes);
    let directory = &plan.instance.directory;
    let mut survey = None;
    let checked = match plan.is_evaluated {
        true => Configuration::check(&plan.instance, &mut notes),
        false => Err(Vec::new()),
    };
    match checked {
        Ok(configuration) => {
            notes.extend(differences::of_memory(&configuration));
            notes.extend(federation::renamed_queues(&configuration));
            let settings = &configuration.loaded.settings;
            match arguments.import.check_other_data(&plan.instance, settings) {
                Ok(warning) => notes.extend(warning.map(|it| Remark::about(directory, &it))),
                Err(error) => errors.push(Remark::about(directory, &error.to_string())),
            }
            match read_data(arguments, directory, &configuration) {
                Ok(found) => survey = Some(found),
                Err(error) => errors.push(Remark::unreadable(directory, &error)),
            }
        }
        Err(mut found) => errors.append(&mut found),
    }
    let locked = survey.as_ref().and_then(|it| it.running.clone());
    let running = locked.or_else(|| running::artemis(directory));
    match (&running, &survey) {
        (Some(_), _) if arguments.dry_run => {}
        (Some(evidence), _) => {
            let text = format!("a broker is running ({evidence}); stop it, or use --dry-run");
            errors.push(Remark::about(directory, &text));
        }
        (None, Some(survey)) => {
            errors.extend(refusal(survey).map(|text| Remark::about(directory, text)));
        }
        (None, None) => {}
    }
    Report {
        plan,
        is_dry_run: arguments.dry_run,
        notes,
        errors,
        running,
        survey,
        backup: None,
    }
}

fn read_data(
    arguments: &Arguments,
    directory: &Path,
    configuration: &Configuration,
) -> std::io::Result<Survey> {
    let style = ProgressStyle::with_template("Reading {wide_bar} {bytes}/{total_bytes}");
    let bar = ProgressBar::no_length().with_style(style.expect("the template is valid"));
    let mut show = |progress: Progress| {
        bar.set_length(progress.total);
        bar.set_position(progress.done);
    };
    let settings = &configuration.loaded.settings;
    let survey = import::survey(settings, directory, arguments.import.options(), &mut show);
    bar.finish_and_clear();
    survey
}

/// Why the broker would not start on this data.
fn refusal(survey: &Survey) -> Option<&str> {
    match (survey.plan, &survey.summary) {
        (import::Plan::Refuse, _) => Some(&survey.reason),
        (import::Plan::Import | import::Plan::AskPeer, Some(Err(reason))) => Some(reason),
        _ => None,
    }
}
