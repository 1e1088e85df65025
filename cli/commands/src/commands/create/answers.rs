// SPDX-License-Identifier: Apache-2.0
//! Values that `create` needs and was not given: prompted for, or with `--silent` defaulted as in Artemis.

use super::arguments::Arguments;
use crate::failure::Failure;
use crate::terminal;

/// The guesses of `--silent`.
const USER: &str = "admin";
const PASSWORD: &str = "admin";
const CLUSTER_USER: &str = "cluster-admin";
const CLUSTER_PASSWORD: &str = "password-admin";
const KEY_STORE_PASSWORD: &str = "password";

pub fn user(arguments: &Arguments) -> Result<String, Failure> {
    text(
        arguments,
        arguments.login.user.as_ref(),
        USER,
        "--user",
        "What is the default username?",
    )
}

/// The password, and whether it is the published default.
pub fn password(arguments: &Arguments) -> Result<(String, bool), Failure> {
    let known = arguments.silent && arguments.login.password.is_none();
    let password = secret(
        arguments,
        arguments.login.password.as_ref(),
        PASSWORD,
        "--password",
        "What is the default password?",
    )?;
    Ok((password, known))
}

/// `--require-login` wins over `--allow-anonymous`.
pub fn allow_anonymous(arguments: &Arguments) -> Result<bool, Failure> {
    if arguments.login.require_login {
        return Ok(false);
    }
    if arguments.login.allow_anonymous || arguments.silent {
        return Ok(true);
    }
    terminal::ask_yes_no(
        "--allow-anonymous | --require-login",
        "Allow anonymous access?",
    )
}

/// The others cannot reach a member of a cluster by the address that means all of its own.
pub fn host(arguments: &Arguments, clustered: bool) -> Result<String, Failure> {
    const ANY: &str = "0.0.0.0";
    let host = arguments.place.host.as_deref().unwrap_or(ANY);
    if !clustered || host != ANY {
        return Ok(host.to_owned());
    }
    text(
        arguments,
        None,
        "localhost",
        "--host",
        "Host 0.0.0.0 is not valid for clustering. Please provide a valid IP or hostname",
    )
}

pub fn cluster_user(arguments: &Arguments) -> Result<String, Failure> {
    let given = arguments.cluster.cluster_user.as_ref();
    text(
        arguments,
        given,
        CLUSTER_USER,
        "--cluster-user",
        "What is the cluster user?",
    )
}

pub fn cluster_password(arguments: &Arguments) -> Result<String, Failure> {
    let given = arguments.cluster.cluster_password.as_ref();
    secret(
        arguments,
        given,
        CLUSTER_PASSWORD,
        "--cluster-password",
        "What is the cluster password?",
    )
}

pub fn key_password(arguments: &Arguments) -> Result<String, Failure> {
    let given = arguments.web.ssl_key_password.as_ref();
    secret(
        arguments,
        given,
        KEY_STORE_PASSWORD,
        "--ssl-key-password",
        "What is the key store's password?",
    )
}

pub fn trust_password(arguments: &Arguments) -> Result<String, Failure> {
    let given = arguments.web.ssl_trust_password.as_ref();
    secret(
        arguments,
        given,
        KEY_STORE_PASSWORD,
        "--ssl-trust-password",
        "What is the trust store's password?",
    )
}

fn text(
    arguments: &Arguments,
    given: Option<&String>,
    guess: &str,
    option: &str,
    question: &str,
) -> Result<String, Failure> {
    match given {
        Some(text) => Ok(text.clone()),
        None if arguments.silent => Ok(guess.to_owned()),
        None => terminal::ask(option, question),
    }
}

fn secret(
    arguments: &Arguments,
    given: Option<&String>,
    guess: &str,
    option: &str,
    question: &str,
) -> Result<String, Failure> {
    match given {
        Some(text) => Ok(text.clone()),
        None if arguments.silent => Ok(guess.to_owned()),
        None => terminal::ask_password(option, question),
    }
}
