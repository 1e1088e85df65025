// SPDX-License-Identifier: Apache-2.0
//! `mask`: the forms a password takes in the configuration files.

use crate::failure::{Failure, Outcome};
use crate::instance::InstanceArgument;
use crate::print_line;
use hind_config::security::masked;
use hind_config::security::scram::{Hash, ITERATIONS, Keys};

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The password to be masked.
    #[arg(value_name = "password", allow_hyphen_values = true)]
    password: String,
    /// Whether to use a hash (one-way), for the users file.
    #[arg(long)]
    hash: bool,
    /// Print this user's entries for the users file of a SCRAMPropertiesLoginModule.
    #[arg(long, value_name = "user", conflicts_with = "hash")]
    scram: Option<String>,
    /// The key to be used for masking; the one that broker.xml's password-codec uses.
    #[arg(long)]
    key: Option<String>,
    /// Use the password-codec of the instance's broker.xml. Not supported yet.
    #[arg(long)]
    password_codec: bool,
    /// Print additional information.
    #[arg(long)]
    verbose: bool,
    #[command(flatten)]
    instance: InstanceArgument,
}

pub fn mask(arguments: &Arguments) -> Outcome {
    if arguments.password_codec {
        // Find the instance first, so that a wrong directory is reported before the missing feature.
        let instance = arguments.instance.find()?;
        return Err(Failure::new(format!(
            "--password-codec: reading the codec's key from {} is not supported yet; give the key with --key",
            instance.etc.join("broker.xml").display()
        )));
    }
    if let Some(user) = &arguments.scram {
        for hash in Hash::ALL {
            let keys = Keys::of(hash, &arguments.password, &random_salt()?, ITERATIONS);
            print_line!("{}", keys.line(hash, user));
        }
        return Ok(());
    }
    let result = if arguments.hash {
        masked::hash(&arguments.password, random_salt()?)
    } else {
        let key = arguments.key.as_deref().unwrap_or(masked::DEFAULT_KEY);
        masked::mask(&arguments.password, key)
            .map_err(|error| Failure::new(format!("--key: {error}")))?
    };
    print_line!("result: {result}");
    Ok(())
}

/// The one-way form of a password as the users file holds it.
pub fn stored_hash(password: &str) -> Result<String, Failure> {
    Ok(format!("ENC({})", masked::hash(password, random_salt()?)))
}

fn random_salt() -> Result<[u8; 32], Failure> {
    let mut salt = [0; 32];
    getrandom::fill(&mut salt)
        .map_err(|error| Failure::new(format!("cannot get random bytes for the salt: {error}")))?;
    Ok(salt)
}
