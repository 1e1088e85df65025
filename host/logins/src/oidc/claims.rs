// SPDX-License-Identifier: Apache-2.0
//! The rules for a token's header and claims. An error says which one is broken, and has nothing of the token but its issuer.

use std::time::SystemTime;

use hind_config::security::authentication::Answer;
use hind_config::security::provider_logins::OidcLogin;
use hind_connections::login_verdict::{Expiry, Reply};
use serde_json::Value;

use super::jwt::{self, Jwt};
use crate::provider::{quoted, strings};

/// The reply that the token earns if its signature is valid. `certificate` is the client's, in DER.
pub(super) fn check(
    options: &OidcLogin,
    token: &Jwt,
    certificate: Option<&[u8]>,
    now: SystemTime,
) -> Result<Reply, String> {
    check_header(&token.header)?;
    check_parties(options, &token.claims)?;
    if let Some(name) = options
        .required_claims
        .iter()
        .find(|it| token.claims[it.as_str()].is_null())
    {
        return Err(format!("it lacks the claim {name} (requiredClaims)"));
    }
    check_values(options, token)?;
    let end = token.time("exp")?.map(|it| it + options.clock_skew);
    if end.is_some_and(|end| end <= now) {
        return Err("it has expired".to_owned());
    }
    if token
        .time("nbf")?
        .is_some_and(|start| start > now + options.clock_skew)
    {
        return Err("it is not valid yet (maxClockSkew)".to_owned());
    }
    check_binding(options, &token.claims["cnf"], certificate)?;
    let mut aliases = names(token, &options.identity_paths, "identityPaths", |it| {
        vec![it.to_owned()]
    })?;
    if aliases.is_empty() {
        return Err("it names no user (identityPaths)".to_owned());
    }
    let words = |text: &str| text.split_whitespace().map(str::to_owned).collect();
    let roles = names(token, &options.roles_paths, "rolesPaths", words)?.into_iter();
    let roles = roles.map(|role| options.role_mapping.get(&role).cloned().unwrap_or(role));
    let answer = Answer::Yes {
        user: aliases.remove(0),
        roles: roles.collect(),
        guest: false,
    };
    let closes = options.closes_on_expiry;
    let expiry = end.map(|at| Expiry { at, closes });
    Ok(Reply {
        aliases,
        expiry,
        ..answer.into()
    })
}

fn check_header(header: &Value) -> Result<(), &'static str> {
    // Other types, such as logout tokens, are signed with the same keys (RFC 8725, 3.11).
    let kind = header["typ"].as_str().unwrap_or("jwt").to_ascii_lowercase();
    if !["jwt", "at+jwt"].contains(&kind.trim_start_matches("application/")) {
        return Err("its type is neither JWT nor at+jwt");
    }
    match header.get("crit") {
        Some(_) => Err("its header has critical extensions"),
        None => Ok(()),
    }
}

fn check_parties(options: &OidcLogin, claims: &Value) -> Result<(), String> {
    let issuer = claims["iss"].as_str().unwrap_or_default();
    if !claims["iss"].is_null()
        && !options
            .issuers
            .iter()
            .any(|it| it == issuer.trim_end_matches('/'))
    {
        let expected = options.issuers.join(" or ");
        return Err(format!("its issuer is {}, not {expected}", quoted(issuer)));
    }
    let audience = &claims["aud"];
    let named = audience
        .as_array()
        .map_or(std::slice::from_ref(audience), Vec::as_slice);
    let is_named = |ours: &String| named.iter().any(|it| it == ours);
    if !options.audiences.is_empty() && !options.audiences.iter().any(is_named) {
        return Err(format!(
            "its audience is not {}",
            options.audiences.join(" or ")
        ));
    }
    Ok(())
}

fn check_values(options: &OidcLogin, token: &Jwt) -> Result<(), String> {
    for (path, accepted) in &options.required_values {
        let is_accepted = |text: &str| accepted.iter().any(|it| it == text);
        let has_value = match token.claim(path) {
            // RFC 8693, 4.2; Entra calls the claim `scp`.
            Value::String(words) if matches!(&**path, "scope" | "scp") => {
                words.split(' ').any(is_accepted)
            }
            Value::String(text) => is_accepted(text),
            Value::Array(items) => items.iter().filter_map(Value::as_str).any(is_accepted),
            other @ (Value::Bool(_) | Value::Number(_)) => is_accepted(&other.to_string()),
            Value::Null | Value::Object(_) => false,
        };
        if !has_value {
            return Err(format!(
                "its claim {path} is not {} (requiredClaimValues)",
                accepted.join(" or ")
            ));
        }
    }
    Ok(())
}

/// RFC 8705 calls the thumbprint `x5t#S256`, and Artemis `x5t#256`.
fn check_binding(
    options: &OidcLogin,
    confirmation: &Value,
    certificate: Option<&[u8]>,
) -> Result<(), &'static str> {
    let bound = Vec::from_iter(
        ["x5t#S256", "x5t#256"]
            .into_iter()
            .filter_map(|it| confirmation.get(it)),
    );
    match (&bound[..], certificate.map(jwt::thumbprint)) {
        ([], _) if options.requires_binding => {
            Err("it is not bound to a certificate (requireOAuth2MTLS)")
        }
        ([], _) if confirmation.is_null() => Ok(()),
        ([], _) => Err("it is bound to a key by a method that cannot be verified, such as DPoP"),
        (_, None) => Err("it is bound to a certificate, but the client presented none"),
        (_, Some(presented)) if bound.iter().all(|it| **it == presented) => Ok(()),
        _ => Err("it is bound to another certificate than the client's"),
    }
}

/// The names at all `paths`. Each must lead to an array of strings, or to a string, which `split` divides. A path that ends
/// in `?` may lead to nothing.
fn names(
    token: &Jwt,
    paths: &[String],
    option: &str,
    split: fn(&str) -> Vec<String>,
) -> Result<Vec<String>, String> {
    let mut names = Vec::new();
    for path in paths {
        let optional = path.strip_suffix('?');
        let claim = token.claim(optional.unwrap_or(path));
        if claim.is_null() && optional.is_some() {
            continue;
        }
        let found = claim.as_str().map(split).or_else(|| strings(claim));
        let found = found
            .ok_or_else(|| format!("it has no string or array of strings at {path} ({option})"))?;
        names.extend(found.into_iter().filter(|it| !it.trim().is_empty()));
    }
    Ok(names)
}
