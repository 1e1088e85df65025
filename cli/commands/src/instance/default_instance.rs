// SPDX-License-Identifier: Apache-2.0
//! `hind` without arguments: a broker to try, in a folder below the current one.

use crate::arguments::{self, Command, Request};
use crate::commands::create;
use crate::failure::{Failure, Outcome};
use crate::instance::Instance;
use crate::print_line;
use hind_acceptors::auth::login::{Applicant, Authenticator};
use hind_acceptors::auth::login_modules::RealmAuthenticator;
use hind_config::security::login_config::Realm;
use hind_instance::configuration::{Configuration, Overrides};
use hind_model::security::user::Credentials;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::Write;
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

const FOLDER: &str = "hind-instance";
const USER: &str = "admin";
/// Holds the generated password, in etc, so that every start can show it.
const PASSWORD_FILE: &str = "initial-password";
/// Long enough to type a CONNECT frame by hand; the usual 10 seconds are not.
const STOMP_HANDSHAKE_SECONDS: u32 = 300;

/// Runs `./hind-instance`, which the first start creates with loopback acceptors and anonymous access.
pub fn run() -> Outcome {
    crate::terminal::detach();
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
    if let Some(line) = console(&instance, &configuration) {
        print_line!("{line}");
    }
    crate::perform(command(&["run", "--instance", FOLDER])?)
}

fn create_instance() -> Outcome {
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
        USER,
        "--password",
        &password,
    ];
    let Command::Create(mut arguments) = command(&words)? else {
        unreachable!("the first word is create");
    };
    arguments.acceptors.stomp_handshake_timeout = Some(STOMP_HANDSHAKE_SECONDS);
    let directory = std::path::absolute(FOLDER)
        .map_err(|error| Failure::io("find", Path::new(FOLDER), &error))?;
    let path = directory.join("etc").join(PASSWORD_FILE);
    create::write_instance(&arguments, directory)?;
    let file = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&path);
    let written = file.and_then(|mut file| writeln!(file, "{password}"));
    written.map_err(|error| Failure::io("write", &path, &error))
}

/// Describes where the console is, and how to log in.
fn console(instance: &Instance, configuration: &Configuration) -> Option<String> {
    let web = configuration.web.as_ref()?;
    let url = web.console_url()?;
    let Some(realms) = &web.realms else {
        return Some(format!("Console: {url}"));
    };
    Some(match initial_password(instance, &realms.first) {
        Some(password) => format!("Console: {url} (user {USER}, password {password})"),
        None => format!(
            "Console: {url} (set a password with: {FOLDER}/bin/artemis user reset --user-command-user {USER})"
        ),
    })
}

/// The generated password, unless it has been changed.
fn initial_password(instance: &Instance, realm: &Realm) -> Option<String> {
    let password = fs::read_to_string(instance.etc.join(PASSWORD_FILE)).ok()?;
    let credentials = Credentials {
        user: Some(USER.to_owned()),
        password: Some(password.trim().to_owned()),
    };
    let applicant = Applicant {
        credentials,
        certificate: None,
    };
    let modules = RealmAuthenticator::open(realm.clone(), &instance.login_folder()).ok()?;
    modules.check(&applicant).ok()?;
    applicant.credentials.password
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
