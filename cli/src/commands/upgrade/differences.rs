// SPDX-License-Identifier: Apache-2.0
//! What changes for an instance without a JVM, beyond the findings of `check config`.

use super::plan::Plan;
use super::running::is_same_file;
use crate::instance::{Instance, launcher};
use hind_acceptors::startup::global_max_size::GlobalMaxSize;
use hind_config::Origin;
use hind_instance::configuration::{Configuration, Remark};
use hind_instance::profile::SOURCES;
use hind_instance::profile::assignments::UNKNOWN;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Beginnings of JVM options whose loss an operator would notice, each with the consequence.
const LOST_OPTIONS: [(&str, &str); 5] = [
    ("-javaagent:", "Hind runs no Java agent"),
    (
        "-Dcom.sun.management.jmxremote.port=",
        "Hind has no JMX connector; use Jolokia",
    ),
    (
        "-Dlog4j2.configurationFile=",
        "Hind reads log4j2.properties beside the profile",
    ),
    (
        "-Dlog4j.configurationFile=",
        "Hind reads log4j2.properties beside the profile",
    ),
    (
        "-Djava.security.properties=",
        "restrict TLS with the acceptors' enabledProtocols and enabledCipherSuites",
    ),
];

/// The variables that follow the launcher's own options on the JVM's command line, and so override them.
const OVERRIDING: [&str; 3] = ["ARTEMIS_CLUSTER_PROPS", "DEBUG_ARGS", "JAVA_ARGS_APPEND"];

pub fn of_profile(plan: &Plan, notes: &mut Vec<Remark>, errors: &mut Vec<Remark>) {
    let about = |text: String| Remark::about(&plan.profile_path(), &text);
    for name in SOURCES.into_iter().chain(["LOGGING_ARGS"]) {
        let words = plan.variable(name).unwrap_or_default();
        if words.contains(UNKNOWN) {
            notes.push(about(format!(
                "{name} has words that only a shell can compute; the broker gets them, but this report does not"
            )));
        }
        for word in words.replace(UNKNOWN, "…").split_whitespace() {
            let lost = LOST_OPTIONS.iter().find(|(it, _)| word.starts_with(it));
            notes.extend(lost.map(|(_, why)| about(format!("{word} has no effect: {why}"))));
        }
    }
    let lines = plan.profile.split('\n').zip(1..);
    let mut commands = lines.filter(|(line, _)| !line.trim_start().starts_with('#'));
    if let Some((_, line)) = commands.find(|(line, _)| line.ends_with('\r')) {
        errors.push(about(format!(
            "line {line} ends with CRLF, which the shell cannot read; convert the file to LF line ends"
        )));
    }
    errors.extend(other_login_config(plan).map(about));
    // The profile of a copied instance still names the original, which the launcher would then run.
    let named = plan.known_variable("ARTEMIS_INSTANCE");
    let directory = &plan.instance.directory;
    if let Some(named) = named.filter(|it| !is_same_file(Path::new(it), directory)) {
        let remark = about(format!(
            "ARTEMIS_INSTANCE is {named}, not {}. If the instance is a copy or has moved, correct the paths in \
             bin/artemis, the profiles and bootstrap.xml",
            directory.display()
        ));
        // A path that does not exist here may be that of the broker's container.
        match Path::new(&named).exists() {
            true => errors.push(remark),
            false => notes.push(remark),
        }
    }
}

/// Hind would authenticate with `etc/login.config`, which may admit guests.
fn other_login_config(plan: &Plan) -> Option<String> {
    let words = OVERRIDING.map(|name| plan.variable(name).unwrap_or_default());
    let words = words.join(" ").replace(UNKNOWN, "…");
    let mut words = words.split_whitespace().rev();
    let path = words.find_map(|it| it.strip_prefix("-Djava.security.auth.login.config="))?;
    let path = path.trim_start_matches('=').trim_start_matches("file:");
    let own = plan.instance.etc.join("login.config");
    (!is_same_file(&plan.instance.directory.join(path), &own)).then(|| {
        format!(
            "java.security.auth.login.config is {path}, but Hind reads {}; make that a link to it",
            own.display()
        )
    })
}

/// The jars in `lib`, and whether the instance's owner can start this program.
pub fn of_files(instance: &Instance, notes: &mut Vec<Remark>) {
    let entries = fs::read_dir(instance.directory.join("lib")).into_iter();
    let mut jars: Vec<_> = entries.flatten().flatten().map(|it| it.path()).collect();
    jars.retain(|path| {
        path.extension()
            .is_some_and(|it| it == "jar" || it == "zip")
    });
    jars.sort();
    let text =
        "is not loaded: Hind runs no Java plugins, interceptors, transformers or login modules";
    notes.extend(jars.iter().map(|jar| Remark::about(jar, text)));

    let (Ok(program), Ok(owner)) = (launcher::program(), fs::metadata(&instance.directory)) else {
        return;
    };
    let is_closed = |path: &Path| {
        fs::metadata(path).is_ok_and(|it| {
            let is_open_to_group = it.gid() == owner.gid() && it.mode() & 0o010 != 0;
            it.uid() != owner.uid() && !is_open_to_group && it.mode() & 0o001 == 0
        })
    };
    if owner.uid() != 0 && program.ancestors().any(is_closed) {
        let text = "the owner of the instance may not be allowed to run this program; install it in a folder such as \
                    /usr/local/bin and repeat the upgrade";
        notes.push(Remark::about(&program, text));
    }
}

/// Artemis derives the default `global-max-size` from `-Xmx`, which means nothing to Hind.
pub fn of_memory(configuration: &Configuration) -> Option<Remark> {
    let settings = &configuration.loaded.settings;
    let size = GlobalMaxSize::of(settings);
    let values = size.effective(settings);
    let origin = values.iter().find_map(|it| match &it.origin {
        Origin::Computed(origin) if it.name.starts_with("global-max-size") => Some(origin),
        _ => None,
    })?;
    let text = format!(
        "global-max-size will be {} bytes ({origin}), where Artemis takes a share of -Xmx; set it if the machine is shared",
        size.bytes?
    );
    Some(Remark::about(&configuration.broker_xml, &text))
}
