// SPDX-License-Identifier: Apache-2.0
//! `hind` without arguments: a broker to try, in a folder below the current one.

use crate::arguments::{self, Command, Request};
use crate::commands::create;
use crate::failure::{Failure, Outcome};
use crate::instance::Instance;
use crate::instance::configuration::{Configuration, Overrides};
use crate::print_line;
use std::ffi::OsString;
use std::net::IpAddr;
use std::path::Path;

const FOLDER: &str = "hind-instance";
/// Long enough to type a CONNECT frame by hand; the usual 10 seconds are not.
const STOMP_HANDSHAKE_SECONDS: u32 = 300;

/// Runs `./hind-instance`, which the first start creates with loopback acceptors and anonymous access.
pub fn run() -> Outcome {
    let folder = Path::new(FOLDER);
    if folder.join("etc").join("bootstrap.xml").exists() {
        print_line!("Starting the instance in ./{FOLDER}.");
    } else {
        create_instance()?;
        print_line!("Created an instance in ./{FOLDER}.");
    }
    let instance = Instance::at(folder)?;
    let configuration = Configuration::load(&instance, Overrides::default())
        .map_err(|problems| Failure::remarks(&problems))?;
    print_line!("{}", reach(&configuration));
    print_line!("{}", access(&configuration));
    crate::perform(command(&["run", "--instance", FOLDER])?)
}

fn create_instance() -> Outcome {
    // The password is never shown: guests need none, and `user reset` sets another.
    let password = random_password()?;
    let words = [
        "create",
        FOLDER,
        "--silent",
        "--no-autotune",
        "--name",
        "hind",
        "--host",
        "127.0.0.1",
        "--allow-anonymous",
        "--user",
        "admin",
        "--password",
        &password,
    ];
    let Command::Create(mut arguments) = command(&words)? else {
        unreachable!("the first word is create");
    };
    arguments.acceptors.stomp_handshake_timeout = Some(STOMP_HANDSHAKE_SECONDS);
    let directory = std::path::absolute(FOLDER)
        .map_err(|error| Failure::io("find", Path::new(FOLDER), &error))?;
    create::write_instance(&arguments, directory).map(|_| ())
}

fn command(words: &[&str]) -> Result<Command, Failure> {
    let words: Vec<OsString> = ["hind"].iter().chain(words).map(OsString::from).collect();
    match arguments::parse(&words) {
        Request::Run(Some(command)) => Ok(*command),
        other => Err(Failure::new(format!(
            "internal error: cannot parse {words:?}: {other:?}"
        ))),
    }
}

/// Describes from where the broker can be reached.
fn reach(configuration: &Configuration) -> String {
    let acceptors = &configuration.loaded.settings.acceptors;
    let mut hosts: Vec<&str> = acceptors
        .iter()
        .flat_map(|acceptor| &acceptor.hosts)
        .map(String::as_str)
        .collect();
    hosts.sort_unstable();
    hosts.dedup();
    let loopback = |host: &&str| {
        *host == "localhost"
            || host
                .parse::<IpAddr>()
                .is_ok_and(|address| address.is_loopback())
    };
    if hosts.iter().all(loopback) {
        "It listens on the loopback address only: no other machine can reach it.".to_owned()
    } else {
        format!(
            "It listens on {}: other machines may reach it.",
            hosts.join(", ")
        )
    }
}

/// Describes whether clients must log in.
fn access(configuration: &Configuration) -> &'static str {
    match configuration.realms.as_ref().map(|realms| &realms.first) {
        None => "Security is off: every client may do everything, without a login.",
        Some(realm) if realm.admits_guests() => {
            "Anonymous clients are allowed: no password is needed."
        }
        Some(_) => "Clients must log in.",
    }
}

fn random_password() -> Result<String, Failure> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        Failure::new(format!("cannot get random bytes for the password: {error}"))
    })?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}
