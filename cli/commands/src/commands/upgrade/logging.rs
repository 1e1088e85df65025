// SPDX-License-Identifier: Apache-2.0
//! Translates the `logging.properties` of JBoss LogManager, which Artemis used before 2.27, to `log4j2.properties`.
//!
//! Artemis's own upgrade writes the default file instead, which turns off an enabled audit log.

use crate::instance::Instance;
use hind_config::logging::log4j2::{Level, LogSettings};
use hind_config::properties_file::PropertiesFile;
use hind_instance::configuration::Remark;
use hind_instance::variables;
use regex::{Captures, Regex};
use std::path::Path;

const DEFAULT: &str = include_str!("../../templates/log4j2.properties");

/// The text of `log4j2.properties` for the text of the file at `path`. What it cannot express is added to `notes`.
pub fn translate(instance: &Instance, path: &Path, text: &str, notes: &mut Vec<Remark>) -> String {
    let mut warnings = Vec::new();
    let variable = |name: &str| variables::variable(instance, name);
    let translated = PropertiesFile::parse(text).and_then(|old| {
        let mut translation = Translation {
            old: &old,
            new: PropertiesFile::parse("# Translated from logging.properties by `upgrade`.\n")?,
            handlers: Vec::new(),
            warnings: &mut warnings,
        };
        translation.loggers();
        let text = translation.new.to_string();
        let settings = LogSettings::parse(&text, &variable)?;
        let notes = settings.notes.into_iter();
        warnings.extend(notes.map(|note| format!("in its translation, {}", note.message)));
        Ok((!settings.appenders.is_empty()).then_some(text))
    });
    let translated = translated.unwrap_or_else(|errors| {
        notes.extend(Remark::of_file_all(path, &errors));
        None
    });
    if translated.is_none() {
        warnings.push("cannot be translated; the default log4j2.properties applies".to_owned());
    }
    notes.extend(warnings.iter().map(|text| Remark::about(path, text)));
    translated.unwrap_or_else(|| DEFAULT.to_owned())
}

struct Translation<'a> {
    old: &'a PropertiesFile,
    new: PropertiesFile,
    /// The handlers met so far, with the id of their appender if they have one.
    handlers: Vec<(&'a str, Option<String>)>,
    warnings: &'a mut Vec<String>,
}

impl<'a> Translation<'a> {
    fn get(&self, key: &str) -> Option<&'a str> {
        self.old.get(key).map(str::trim).filter(|it| !it.is_empty())
    }

    fn list(&self, key: &str) -> Vec<&'a str> {
        let items = self.get(key).unwrap_or_default().split(',');
        items.map(str::trim).filter(|it| !it.is_empty()).collect()
    }

    /// JBoss configures only the loggers that `loggers` lists.
    fn loggers(&mut self) {
        self.new.set("monitorInterval", "5");
        self.new.set("rootLogger.level", "INFO");
        self.logger("logger", "rootLogger");
        for name in self.list("loggers") {
            let id = format!("logger.{}", name.replace('.', "_"));
            self.new.set(&format!("{id}.name"), name);
            self.logger(&format!("logger.{name}"), &id);
        }
    }

    fn logger(&mut self, old: &str, new: &str) {
        if let Some(name) = self.get(&format!("{old}.level")) {
            self.new.set(&format!("{new}.level"), &level(name));
        }
        if let Some(additive) = self.get(&format!("{old}.useParentHandlers")) {
            self.new.set(&format!("{new}.additivity"), additive);
        }
        for handler in self.list(&format!("{old}.handlers")) {
            if !self.handlers.iter().any(|(name, _)| *name == handler) {
                let id = self.appender(handler);
                self.handlers.push((handler, id));
            }
            let known = self.handlers.iter().find(|(name, _)| *name == handler);
            if let Some((_, Some(id))) = known {
                self.new.set(&format!("{new}.appenderRef.{id}.ref"), id);
            }
        }
    }

    /// Writes the appender for a handler, and returns its id.
    fn appender(&mut self, handler: &str) -> Option<String> {
        let old = self.old;
        let get = |key: &str| old.get(&format!("handler.{handler}.{key}")).map(str::trim);
        let class = self.get(&format!("handler.{handler}")).unwrap_or("missing");
        let file = lookups(get("fileName").unwrap_or_default());
        let mut settings = match class.rsplit('.').next().unwrap_or(class) {
            "ConsoleHandler" => {
                let target = get("target").unwrap_or("SYSTEM_OUT");
                vec![
                    ("type", "Console".to_owned()),
                    ("target", target.to_owned()),
                ]
            }
            "FileHandler" => vec![("type", "File".to_owned()), ("fileName", file)],
            "PeriodicRotatingFileHandler" => rolling(file, false, &get),
            "SizeRotatingFileHandler" | "PeriodicSizeRotatingFileHandler" => {
                rolling(file, true, &get)
            }
            _ => {
                let text =
                    format!("the handler {handler} ({class}) is not supported and is left out");
                self.warnings.push(text);
                return None;
            }
        };
        let threshold = get("level").and_then(|name| level(name).parse::<Level>().ok());
        if threshold.is_some_and(|it| it < Level::Info) || get("filter").is_some() {
            self.warnings.push(format!(
                "the level and filter of the handler {handler} are left out: only the levels of loggers apply"
            ));
        }
        let format = get("formatter").and_then(|it| self.get(&format!("formatter.{it}.pattern")));
        let id = handler.replace('.', "_");
        settings.extend([
            ("name", id.clone()),
            ("layout.type", "PatternLayout".to_owned()),
            (
                "layout.pattern",
                pattern(format.unwrap_or("%d %-5p [%c] %s%n")),
            ),
        ]);
        for (key, value) in settings {
            self.new.set(&format!("appender.{id}.{key}"), &value);
        }
        Some(id)
    }
}

/// The settings of a `RollingFile` appender for a rotating handler.
fn rolling<'a>(
    file: String,
    by_size: bool,
    get: &dyn Fn(&str) -> Option<&'a str>,
) -> Vec<(&'static str, String)> {
    let mut settings = vec![("type", "RollingFile"), ("policies.type", "Policies")];
    let mut archive = file.clone();
    let suffix = get("suffix").unwrap_or_default();
    let date = suffix.trim_end_matches(".gz").trim_end_matches(".zip");
    if let Some(start) = date.find(char::is_alphabetic) {
        archive += &format!("{}%d{{{}}}", &date[..start], &date[start..]);
        settings.push(("policies.time.type", "TimeBasedTriggeringPolicy"));
    }
    if by_size {
        archive += ".%i";
        settings.extend([
            ("policies.size.type", "SizeBasedTriggeringPolicy"),
            ("policies.size.size", get("rotateSize").unwrap_or("655360")),
            ("strategy.type", "DefaultRolloverStrategy"),
            ("strategy.fileIndex", "min"),
            ("strategy.max", get("maxBackupIndex").unwrap_or("1")),
        ]);
    }
    if date != suffix {
        archive += ".gz";
    }
    let settings = settings.into_iter().map(|(key, it)| (key, it.to_owned()));
    let paths = [("fileName", file), ("filePattern", archive)];
    settings.chain(paths).collect()
}

/// Log4j's name for a level, which may be one of `java.util.logging`.
fn level(name: &str) -> String {
    match name.to_uppercase().as_str() {
        "SEVERE" => "ERROR".to_owned(),
        "WARNING" => "WARN".to_owned(),
        "CONFIG" | "FINE" => "DEBUG".to_owned(),
        "FINER" | "FINEST" => "TRACE".to_owned(),
        _ => lookups(name),
    }
}

/// `${name:default}` and `${env.NAME}` as Log4j writes them.
fn lookups(text: &str) -> String {
    let lookup = Regex::new(r"\$\{(env\.)?([^}:]*)(?::([^}]*))?\}").expect("a valid expression");
    let replaced = lookup.replace_all(text, |found: &Captures<'_>| {
        let source = found.get(1).map_or("sys", |_| "env");
        let default = found.get(3).map(|it| format!(":-{}", it.as_str()));
        format!("${{{source}:{}{}}}", &found[2], default.unwrap_or_default())
    });
    replaced.into_owned()
}

/// JBoss's `%s` is the message. Its stack traces and colours have no counterpart.
fn pattern(format: &str) -> String {
    let word = Regex::new(r"%%|%([-.\d]*)([sEeK])(\{[^}]*\})?").expect("a valid expression");
    let replaced = word.replace_all(format, |found: &Captures<'_>| {
        match found.get(2).map(|it| it.as_str()) {
            None => found[0].to_owned(),
            Some("s") => format!("%{}m", &found[1]),
            Some(_) => String::new(),
        }
    });
    lookups(&replaced)
}
