// SPDX-License-Identifier: Apache-2.0
//! Sets up logging from the instance's log4j2.properties.

use crate::failure::{Failure, Outcome};
use crate::instance::Instance;
use hind_acceptors::logging::log::{self, LevelFilter, LogOptions, Route};
use hind_config::logging::log4j2::{Appender, Level, LogSettings, Logger, Part, Rollover, Target};
use std::io;

/// Installs the log.
pub fn install(instance: &Instance, settings: &LogSettings, json: bool) -> Outcome {
    log::install(options(instance, settings, json)).map_err(|error| unwritable(&error))
}

/// Applies changed settings to the installed log.
pub fn change(instance: &Instance, settings: &LogSettings, json: bool) -> Outcome {
    log::change(options(instance, settings, json)).map_err(|error| unwritable(&error))
}

fn unwritable(error: &io::Error) -> Failure {
    Failure::new(format!(
        "Cannot open the log: {error}; check the appenders in log4j2.properties"
    ))
}

fn options(instance: &Instance, settings: &LogSettings, json: bool) -> LogOptions {
    let appender = |appender: &Appender| log::Appender {
        file: match &appender.target {
            Target::Stdout | Target::Stderr => None,
            Target::File { path, .. } => Some(instance.resolve(path)),
        },
        pattern: appender.pattern.clone(),
    };
    let used = settings.appenders.iter().filter(|it| is_used(settings, it));
    let used: Vec<&Appender> = used.collect();
    let place = |name: &String| used.iter().position(|appender| appender.name == *name);
    let route = |logger: &Logger| Route {
        logger: logger.name.clone(),
        appenders: logger.appenders.iter().filter_map(place).collect(),
        additive: logger.additive,
    };
    let loggers = settings.loggers.iter().chain([&settings.root]);
    let rollovers = used.iter().enumerate();
    let rollovers =
        rollovers.filter_map(|(place, it)| Some((place, resolved(instance, it.rollover.clone()?))));
    LogOptions {
        rollovers: rollovers.collect(),
        json,
        root: settings.root.level.map_or(LevelFilter::ERROR, filter),
        levels: levels(settings),
        routes: loggers.map(route).collect(),
        appenders: used.iter().map(|it| appender(it)).collect(),
    }
}

/// Makes a relative `filePattern` relative to the instance, as `fileName` is.
fn resolved(instance: &Instance, mut rollover: Rollover) -> Rollover {
    let parts = &mut rollover.pattern.parts;
    if !matches!(parts.first(), Some(Part::Text(text)) if text.starts_with('/')) {
        parts.insert(0, Part::Text(format!("{}/", instance.directory.display())));
    }
    rollover
}

/// Whether a logger that is not off writes to it: the file of any other is not made.
fn is_used(settings: &LogSettings, appender: &Appender) -> bool {
    let loggers = settings.loggers.iter().chain([&settings.root]);
    loggers
        .filter(|logger| settings.level_of(&logger.name) != Level::Off)
        .any(|logger| logger.appenders.contains(&appender.name))
}

fn levels(settings: &LogSettings) -> Vec<(String, LevelFilter)> {
    let with_level = settings
        .loggers
        .iter()
        .filter_map(|logger| Some((logger.name.clone(), filter(logger.level?))));
    with_level.collect()
}

fn filter(level: Level) -> LevelFilter {
    match level {
        Level::Off => LevelFilter::OFF,
        Level::Fatal | Level::Error => LevelFilter::ERROR,
        Level::Warn => LevelFilter::WARN,
        Level::Info => LevelFilter::INFO,
        Level::Debug => LevelFilter::DEBUG,
        Level::Trace | Level::All => LevelFilter::TRACE,
    }
}
