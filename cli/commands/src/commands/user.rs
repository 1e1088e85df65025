// SPDX-License-Identifier: Apache-2.0
//! `user add|list|reset|rm`: edits the two files that the security domain's properties module reads.
//!
//! The broker may run or not: it reads changed files at the next login. The flags of a connection are accepted, for
//! scripts written for the Java broker, and not needed.

mod management;

pub use management::manage;

/// The warning after a change of users in a pair.
const NOT_COPIED: &str = "Only the files of this broker were changed. After a failover, those of the other broker of the pair \
                              apply; make the same change there with `hind user`.";

use crate::commands::mask;
use crate::failure::{Failure, Outcome};
use crate::instance::{Instance, InstanceArgument};
use crate::print_line;
use crate::terminal;
use hind_acceptors::startup::assembly;
use hind_instance::configuration;
use hind_instance::user_files::{UserFilesOnDisk, WriteFirst, failed};

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// List user(s).
    List(ListArguments),
    /// Add a user.
    Add(PasswordArguments),
    /// Remove an existing user.
    Rm(NameArguments),
    /// Reset user's password or roles.
    Reset(PasswordArguments),
}

#[derive(Debug, clap::Args)]
pub struct ListArguments {
    /// The user to list. Default: all.
    #[arg(long, allow_hyphen_values = true)]
    user_command_user: Option<String>,
    /// List only users that have this role.
    #[arg(long)]
    role: Option<String>,
    #[command(flatten)]
    connection: ConnectionArguments,
}

#[derive(Debug, clap::Args)]
pub struct NameArguments {
    /// The user chosen for the command. Default: input.
    #[arg(long, allow_hyphen_values = true)]
    user_command_user: Option<String>,
    /// No effect; accepted for Artemis's scripts.
    #[arg(long)]
    role: Option<String>,
    #[command(flatten)]
    connection: ConnectionArguments,
}

#[derive(Debug, clap::Args)]
pub struct PasswordArguments {
    /// The user chosen for the command. Default: input.
    #[arg(long, allow_hyphen_values = true)]
    user_command_user: Option<String>,
    /// The password of the chosen user. Default: input.
    #[arg(long, allow_hyphen_values = true)]
    user_command_password: Option<String>,
    /// The user's role(s), separated by comma.
    #[arg(long)]
    role: Option<String>,
    /// Store the password as plain text instead of hashed.
    #[arg(long)]
    plaintext: bool,
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// Artemis's connection options, accepted for its scripts. Only `silent` has an effect.
#[derive(Debug, clap::Args)]
struct ConnectionArguments {
    #[arg(long, hide = true)]
    url: Option<String>,
    #[arg(long, hide = true, allow_hyphen_values = true)]
    user: Option<String>,
    #[arg(long, hide = true, allow_hyphen_values = true)]
    password: Option<String>,
    #[arg(long, hide = true)]
    acceptor: Option<String>,
    #[arg(long = "clientID", hide = true)]
    client_id: Option<String>,
    #[arg(long, hide = true)]
    protocol: Option<String>,
    /// Disable all the inputs.
    #[arg(long)]
    silent: bool,
    /// Print additional information.
    #[arg(long)]
    verbose: bool,
    #[command(flatten)]
    instance: InstanceArgument,
}

pub fn user(command: &Command) -> Outcome {
    match command {
        Command::List(arguments) => list(arguments),
        Command::Add(arguments) => add(arguments),
        Command::Rm(arguments) => remove(arguments),
        Command::Reset(arguments) => reset(arguments),
    }
}

fn list(arguments: &ListArguments) -> Outcome {
    let files = UserFilesOnDisk::find(&arguments.connection.instance.find()?)?.read()?;
    let wanted = |name: &String| {
        arguments
            .user_command_user
            .as_ref()
            .is_none_or(|wanted| wanted == name)
    };
    let has_role = |roles: &[String]| {
        arguments
            .role
            .as_ref()
            .is_none_or(|role| roles.contains(role))
    };
    let users: Vec<_> = files
        .list()
        .into_iter()
        .filter(|user| wanted(&user.name) && has_role(&user.roles))
        .collect();
    print_line!("--- \"user\"(roles) ---");
    for user in &users {
        print_line!("\"{}\"({})", user.name, user.roles.join(","));
    }
    print_line!("\n Total: {}", users.len());
    Ok(())
}

fn add(arguments: &PasswordArguments) -> Outcome {
    let name = chosen_user(arguments.user_command_user.as_ref(), &arguments.connection)?;
    let password = arguments.password()?;
    let roles = match &arguments.role {
        Some(roles) => split(roles),
        None if arguments.connection.silent => return Err(missing("--role")),
        None => split(&terminal::ask(
            "--role",
            "What is the user's role(s)? Separate multiple roles with comma.",
        )?),
    };
    let stored = arguments.stored(&password)?;
    UserFilesOnDisk::find(&arguments.connection.instance.find()?)?.edit(
        WriteFirst::Roles,
        |files| {
            files
                .add(&name, &stored, &roles)
                .map_err(|error| failed("add", &name, &error))
        },
    )?;
    print_line!("{name} added successfully.");
    warn_of_pair(&arguments.connection);
    Ok(())
}

/// Without roles the roles stay; with roles and no password the password stays.
fn reset(arguments: &PasswordArguments) -> Outcome {
    let name = chosen_user(arguments.user_command_user.as_ref(), &arguments.connection)?;
    let roles = arguments.role.as_deref().map(split);
    let stored = match (&arguments.user_command_password, &roles) {
        (None, Some(_)) => None,
        _ => Some(arguments.stored(&arguments.password()?)?),
    };
    UserFilesOnDisk::find(&arguments.connection.instance.find()?)?.edit(
        WriteFirst::Roles,
        |files| {
            files
                .reset(&name, stored.as_deref(), roles.as_deref())
                .map_err(|error| failed("reset", &name, &error))
        },
    )?;
    print_line!("{name} reset successfully.");
    warn_of_pair(&arguments.connection);
    Ok(())
}

fn remove(arguments: &NameArguments) -> Outcome {
    let name = chosen_user(arguments.user_command_user.as_ref(), &arguments.connection)?;
    UserFilesOnDisk::find(&arguments.connection.instance.find()?)?.edit(
        WriteFirst::Users,
        |files| {
            files
                .remove(&name)
                .map_err(|error| failed("remove", &name, &error))
        },
    )?;
    print_line!("{name} removed successfully.");
    warn_of_pair(&arguments.connection);
    Ok(())
}

/// Adds the users that Artemis's basic security manager has stored. One that exists, as a bootstrap user does, is kept.
pub fn add_imported_users(instance: &Instance, users: &[hind_acceptors::import::User]) -> Outcome {
    if users.is_empty() {
        return Ok(());
    }
    UserFilesOnDisk::basic(instance)?.edit(WriteFirst::Roles, |files| {
        for user in users {
            if files.users.get(&user.name).is_none()
                && let Err(error) = files.add(&user.name, &user.password, &user.roles)
            {
                // A name that the files cannot hold must not keep the messages from being imported.
                let failure = failed("import", &user.name, &error);
                hind_acceptors::logging::catalogue::import::NOT_IMPORTED.log(failure);
            }
        }
        Ok(())
    })
}

impl PasswordArguments {
    fn password(&self) -> Result<String, Failure> {
        match &self.user_command_password {
            Some(password) => Ok(password.clone()),
            None if self.connection.silent => Err(missing("--user-command-password")),
            None => terminal::ask_password(
                "--user-command-password",
                "What is the password to use for the chosen user command?",
            ),
        }
    }

    fn stored(&self, password: &str) -> Result<String, Failure> {
        if self.plaintext {
            Ok(password.to_owned())
        } else {
            mask::stored_hash(password)
        }
    }
}

/// An invalid broker.xml does not concern these commands.
fn warn_of_pair(connection: &ConnectionArguments) {
    if let Ok(instance) = connection.instance.find()
        && let Ok(bootstrap) = instance.bootstrap(None)
        && let Ok(loaded) =
            configuration::broker(Some(&instance), &instance.resolve(&bootstrap.configuration))
        && !assembly::is_alone(&loaded.settings)
    {
        terminal::warn(format_args!("Warning: {NOT_COPIED}"));
    }
}

fn chosen_user(
    given: Option<&String>,
    connection: &ConnectionArguments,
) -> Result<String, Failure> {
    match given {
        Some(name) => Ok(name.clone()),
        None if connection.silent => Err(missing("--user-command-user")),
        None => terminal::ask(
            "--user-command-user",
            "What is the username for the chosen user command?",
        ),
    }
}

fn split(roles: &str) -> Vec<String> {
    roles
        .split(',')
        .map(|role| role.trim().to_owned())
        .collect()
}

fn missing(option: &str) -> Failure {
    Failure::new(format!("Missing required option: '{option}'"))
}
