// SPDX-License-Identifier: Apache-2.0
//! `run`: loads an instance's configuration and runs the broker until it stops.

mod drift;
pub(super) mod import;
mod log;
mod management;
pub(super) mod missing_data;
mod reload;
mod web;

use crate::failure::{Failure, Outcome};
use crate::instance::{Instance, InstanceArgument, launcher};
use crate::print_line;
use clap::ValueEnum;
use hind_acceptors::acceptor::binding;
use hind_acceptors::broker::{Broker, Ending};
use hind_acceptors::colocation::Colocation;
use hind_acceptors::http::WebServer;
use hind_acceptors::options::BrokerOptions;
use hind_acceptors::reporter::{Reporter, Stage};
use hind_acceptors::startup::assembly;
use hind_acceptors::startup::global_max_size::GlobalMaxSize;
use hind_acceptors::supervisor::network::wait_for_network;
use hind_acceptors::supervisor::restarts::Restarts;
use hind_acceptors::system::allocator;
use hind_instance::broker_properties;
use hind_instance::configuration::{Configuration, Overrides, Remark};
use hind_instance::dead_lines::refuse_at_first_start;
use hind_instance::options::broker_options;
use hind_instance::variables;
use management::ManagedFiles;
use reload::{BrokerFiles, LiveConfiguration, LogFiles};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The bootstrap file. Default: etc/bootstrap.xml of the instance.
    #[arg(value_name = "configuration")]
    pub configuration: Option<PathBuf>,
    /// Allow the `kill` command to halt this broker.
    #[arg(long)]
    pub allow_kill: bool,
    /// Check the configuration as `check config` does, and do not run.
    #[arg(long)]
    pub check: bool,
    /// Refuse to start if this instance has had data and finds none. The variable `HIND_REQUIRE_DATA=true` does the same.
    #[arg(long)]
    require_data: bool,
    /// The format of log lines.
    #[arg(long, value_name = "format", default_value = "text")]
    pub log_format: LogFormat,
    #[command(flatten)]
    pub folders: FolderArguments,
    #[command(flatten)]
    import: import::ImportArguments,
    /// Comma-separated files of broker properties. A path that ends in / means all .properties, .json and .yaml files of
    /// that directory. Default: etc/broker.properties of the instance, if it exists.
    #[arg(long)]
    pub properties: Option<String>,
    /// Print additional information.
    #[arg(long)]
    pub verbose: bool,
    #[command(flatten)]
    pub instance: InstanceArgument,
}

/// Options that override values of bootstrap.xml and broker.xml.
#[derive(Debug, clap::Args)]
pub struct FolderArguments {
    /// The broker configuration to use instead of the one that bootstrap.xml names.
    #[arg(long)]
    broker: Option<PathBuf>,
    /// The folder used for bindings. Default: read from broker.xml.
    #[arg(long)]
    bindings: Option<PathBuf>,
    /// The folder used for messages. Default: read from broker.xml.
    #[arg(long)]
    journal: Option<PathBuf>,
    /// The folder used for large messages. Default: read from broker.xml.
    #[arg(long)]
    large_messages: Option<PathBuf>,
    /// The folder used for paged messages. Default: read from broker.xml.
    #[arg(long)]
    paging: Option<PathBuf>,
}

/// The format of log lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum LogFormat {
    /// The pattern layout of log4j2.properties.
    Text,
    /// One JSON object per line.
    Json,
}

pub fn run(arguments: &Arguments) -> Outcome {
    if !arguments.check {
        crate::terminal::detach();
    }
    let mut instance = Instance::at(&arguments.instance.directory()?)?;
    if let Some(paths) = &arguments.properties {
        broker_properties::name(&mut instance, paths);
    }
    let overrides = Overrides {
        bootstrap: arguments.configuration.as_deref(),
        broker_xml: arguments.folders.broker.as_deref(),
    };
    let mut notes = Vec::new();
    let mut configuration = Configuration::examine(&instance, overrides, &mut notes)
        .map_err(|errors| refusal(&errors, &notes))?;
    if arguments.check {
        let opened = configuration.try_files(&instance, &mut notes);
        opened.map_err(|errors| refusal(&errors, &notes))?;
        warning_lines(&notes).for_each(crate::terminal::warn);
        print_line!("{}: valid", configuration.broker_xml.display());
        return Ok(());
    }
    arguments.folders.apply_to(&mut configuration)?;
    let checked = refuse_at_first_start(&instance, &configuration.loaded.settings, &mut notes);
    checked.map_err(|errors| refusal(&errors, &notes))?;
    let json = arguments.log_format == LogFormat::Json;
    if GlobalMaxSize::of(&configuration.loaded.settings).is_low() {
        // Before the threads of the log start, or each would get an arena.
        allocator::minimize_retention();
    }
    log::install(&instance, &configuration.log, json)?;
    notes.iter().for_each(Remark::log);
    if configuration.log.root.appenders.is_empty() {
        // The log goes nowhere, and a warning may explain why.
        warning_lines(&notes).for_each(crate::terminal::warn);
    }
    let marker = missing_data::DataMarker::check(
        &instance,
        &configuration.loaded.settings,
        arguments.require_data,
    )?;
    let ipv4_only = variables::variable(&instance, "java.net.preferIPv4Stack");
    if ipv4_only.is_some_and(|it| it.eq_ignore_ascii_case("true")) {
        binding::prefer_ipv4();
    }
    let _restarts = Restarts::begin();
    let reporter = start_reporter(&instance, &configuration)?;
    let mut options = broker_options(&instance, &configuration)?;
    options.kill_allowed = arguments.allow_kill;
    let acceptors = std::mem::take(&mut options.acceptors);
    let live = Arc::new(LiveConfiguration::new(
        configuration.loaded.settings.clone(),
        acceptors,
    ));
    let web = configuration.web.as_ref();
    let web = web
        .map(|web| web::start(&instance, web, &options))
        .transpose()?;
    options.web_server = web.as_ref().map(WebServer::control);
    watch_files(&mut options, &instance, configuration, &notes, json, &live);
    let starting = BrokerOptions {
        acceptors: live.acceptors(),
        ..options.clone()
    };
    if !arguments
        .import
        .import(&instance, &live.settings(), &starting)?
    {
        print_line!("Server stopped!");
        return Ok(());
    }
    let source = Arc::clone(&live);
    let colocation = Colocation::start(Arc::new(move || source.settings()), &starting);
    serve(
        &options,
        &live,
        web.as_ref(),
        colocation,
        &reporter,
        marker.as_ref(),
    )
}

/// A trial gets no variables, because the label of a pod would draw its original's clients.
fn start_reporter(instance: &Instance, configuration: &Configuration) -> Result<Reporter, Failure> {
    let is_trial = configuration.loaded.settings.trial_of().is_some();
    let failure = |error: std::io::Error| Failure::new(error.to_string());
    let reporter =
        Reporter::start(&|name| variables::variable(instance, name).filter(|_| !is_trial))
            .map_err(failure)?;
    reporter
        .delete_when_ready(instance.directory.join(launcher::START_MARKER))
        .map_err(failure)?;
    Ok(reporter)
}

/// The errors that refuse the start, followed by the warnings.
fn refusal(errors: &[Remark], notes: &[Remark]) -> Failure {
    let errors = errors.iter().map(ToString::to_string);
    let lines: Vec<String> = errors.chain(warning_lines(notes)).collect();
    Failure::new(lines.join("\n"))
}

fn warning_lines(notes: &[Remark]) -> impl Iterator<Item = String> {
    let warnings = notes.iter().filter(|note| note.is_warning());
    warnings.map(|warning| format!("warn: {warning}"))
}

impl FolderArguments {
    /// A relative folder is seen from where the command was given.
    fn apply_to(&self, configuration: &mut Configuration) -> Outcome {
        let paths = &mut configuration.loaded.settings.paths;
        let folders = [
            (&self.bindings, &mut paths.bindings),
            (&self.journal, &mut paths.journal),
            (&self.large_messages, &mut paths.large_messages),
            (&self.paging, &mut paths.paging),
        ];
        for (given, folder) in folders {
            if let Some(given) = given {
                let absolute = std::path::absolute(given)
                    .map_err(|error| Failure::io("find", given, &error))?;
                *folder = absolute.to_string_lossy().into_owned();
            }
        }
        Ok(())
    }
}

/// Gives the broker the files that it reads again when they change, and those that management changes.
fn watch_files(
    options: &mut BrokerOptions,
    instance: &Instance,
    configuration: Configuration,
    notes: &[Remark],
    json: bool,
    live: &Arc<LiveConfiguration>,
) {
    let period = configuration
        .loaded
        .settings
        .periods
        .configuration_file_refresh;
    let survey = Arc::new(drift::FileSurvey::new(instance, &configuration));
    options
        .watches
        .push(Arc::<drift::FileSurvey>::clone(&survey));
    let broker = Arc::new(BrokerFiles {
        instance: instance.clone(),
        broker_xml: configuration.broker_xml,
        status: Mutex::new(broker_properties::status(
            &configuration.broker_files,
            notes,
            &[],
        )),
        empty_passwords: Vec::from_iter(
            reload::empty_passwords(notes).map(|it| it.element.clone()),
        ),
        files: Mutex::new(configuration.broker_files),
        survey: Arc::clone(&survey),
        live: Arc::clone(live),
        period: period.unwrap_or_default(),
    });
    if period.is_some() {
        options.watches.push(Arc::<BrokerFiles>::clone(&broker));
    }
    let realm = configuration.realms.map(|realms| realms.first);
    options.instance = Some(Arc::new(ManagedFiles { broker, realm }));
    if let Some(period) = configuration.log.monitor_interval {
        options.watches.push(Arc::new(LogFiles {
            instance: instance.clone(),
            json,
            survey,
            files: Mutex::new(configuration.log_files),
            live: Arc::clone(live),
            period,
        }));
    }
}

/// Serves an instance until it ends.
fn serve(
    options: &BrokerOptions,
    live: &LiveConfiguration,
    web: Option<&WebServer>,
    colocation: Option<Colocation>,
    reporter: &Reporter,
    marker: Option<&missing_data::DataMarker>,
) -> Outcome {
    let mut cut_off = false;
    let ending = loop {
        if options.network_check.is_some() {
            reporter.enter(Stage::AwaitsNetwork);
        }
        let may_start = wait_for_network(options, cut_off);
        reporter.enter(Stage::Starting);
        if !may_start.map_err(|error| {
            Failure::new(format!(
                "Cannot start the threads for the network check: {error}"
            ))
        })? {
            break Ending::Stopped;
        }
        let node = assembly::node(&live.settings()).map_err(|error| {
            Failure::new(format!(
                "Cannot get random bytes for the broker's ids: {error}"
            ))
        })?;
        let may_be_passive = !assembly::is_alone(&live.settings());
        let options = BrokerOptions {
            acceptors: live.acceptors(),
            ..options.clone()
        };
        let broker = Broker::start_with(options, node, Some(&live.settings()))
            .map_err(|error| Failure::new(error.to_string()))?;
        colocation.iter().for_each(|it| it.attach(&broker));
        marker.iter().for_each(|it| it.set());
        if let Some(web) = web {
            web.attach(&broker, may_be_passive);
        }
        reporter.enter(Stage::Running(broker.monitor()));
        let ending = broker.wait();
        if let Some(web) = web {
            web.detach();
        }
        match ending {
            Ending::Again => cut_off = false,
            Ending::CutOff => cut_off = true,
            ending => break ending,
        }
    };
    match colocation {
        Some(colocation) if ending == Ending::Killed => colocation.abandon(),
        colocation => drop(colocation),
    }
    match ending {
        Ending::Again | Ending::CutOff => unreachable!("the loop goes on"),
        Ending::Stopped => {
            print_line!("Server stopped!");
            Ok(())
        }
        Ending::Killed => Err(Failure::new(
            "The broker was killed by the marker file etc/KILL_ME",
        )),
        Ending::Failed => Err(Failure::new(
            "The broker has failed and stopped; see its log for the cause",
        )),
    }
}
