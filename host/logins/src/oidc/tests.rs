// SPDX-License-Identifier: Apache-2.0
//! Tokens, key sets and metadata, without a provider.

use std::time::Duration;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hind_config::security::login_chain::Module;
use hind_config::security::login_config::LoginConfig;
use serde_json::{Value, json};

use super::key_set::KeySet;
use super::*;
use crate::mutation::mutants;

const NOW: u64 = 1_000_000;
const CERTIFICATE: &[u8] = b"abc";
/// The SHA-256 of `abc` (FIPS 180-2).
const THUMBPRINT: &str = "ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0";

fn options(more: &str) -> OidcLogin {
    let text = format!(
        "d {{ org.apache.activemq.artemis.spi.core.security.jaas.OIDCLoginModule required provider=\"https://id\" \
         audience=\"hind, other\" {more}; }};"
    );
    let chain = LoginConfig::parse(&text, &|_| None).and_then(|it| it.chain("d"));
    match &chain.expect("valid").links()[0].module {
        Module::Oidc(options) => OidcLogin::clone(options),
        other => panic!("{other:?}"),
    }
}

fn key() -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[7; 32]).expect("a seed")
}

fn key_set() -> Value {
    let x = URL_SAFE_NO_PAD.encode(key().public_key());
    json!({"keys": [{"kty": "oct", "kid": "k", "k": x}, {"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": x}]})
}

fn merged(mut base: Value, changes: &Value) -> Value {
    for (name, value) in changes.as_object().expect("an object") {
        base[name] = value.clone();
    }
    base
}

fn token(header: &Value, claims: &Value) -> String {
    let header = merged(json!({"alg": "EdDSA", "kid": "k"}), header);
    let valid =
        json!({"iss": "https://id", "aud": "hind", "sub": "ann", "azp": "app", "exp": NOW + 10});
    let parts = [header, merged(valid, claims)].map(|it| URL_SAFE_NO_PAD.encode(it.to_string()));
    let signed = parts.join(".");
    format!(
        "{signed}.{}",
        URL_SAFE_NO_PAD.encode(key().sign(signed.as_bytes()))
    )
}

fn checked(options: &OidcLogin, token: &Jwt) -> Result<Reply, String> {
    let now = SystemTime::UNIX_EPOCH + Duration::from_secs(NOW);
    claims::check(options, token, Some(CERTIFICATE), now)
}

/// `user+aliases[roles]`, or the problem.
fn outcome(more: &str, header: &Value, claims: &Value) -> String {
    let token = Jwt::parse(&token(header, claims)).expect("a JWT");
    match checked(&options(more), &token) {
        Ok(Reply {
            answer: Answer::Yes { user, roles, .. },
            aliases,
            ..
        }) => {
            format!(
                "{}[{}]",
                [vec![user], aliases].concat().join("+"),
                roles.join(",")
            )
        }
        Ok(other) => panic!("{other:?}"),
        Err(problem) => problem,
    }
}

#[test]
fn the_claims_decide_the_user_and_the_roles() {
    let roles = r#"rolesPaths="a.roles, scope" roleMapping="x = amq""#;
    let rows = [
        ("", json!({}), "ann[]"),
        ("", json!({"sub": "admin of nothing"}), "admin of nothing[]"),
        ("", json!({"sub": " "}), "it names no user"),
        (
            "",
            json!({"sub": 7}),
            "it has no string or array of strings at sub",
        ),
        (r#"identityPaths="azp, sub""#, json!({}), "app+ann[]"),
        (
            roles,
            json!({"a": {"roles": ["x", "y z"]}, "scope": " p  q"}),
            "ann[amq,y z,p,q]",
        ),
        (roles, json!({"a.roles": [], "scope": ""}), "ann[]"),
        (
            roles,
            json!({"a": {"roles": ["x", 1]}, "scope": ""}),
            "it has no string or array",
        ),
        (
            roles,
            json!({"a": [], "scope": ""}),
            "it has no string or array",
        ),
        ("", json!({"azp": null}), "it lacks the claim azp"),
        (
            "requiredClaims=sub",
            json!({"azp": null, "exp": null}),
            "ann[]",
        ),
        ("", json!({"iss": "https://id/"}), "ann[]"),
        (
            "",
            json!({"iss": "https://id.evil\n"}),
            r#"its issuer is "https://id.evil\n""#,
        ),
        ("", json!({"iss": ["https://id"]}), "its issuer is"),
        (
            r#"issuer="https://a, https://b""#,
            json!({"iss": "https://b"}),
            "ann[]",
        ),
        (r#"issuer="https://a""#, json!({}), "its issuer is"),
        ("", json!({"aud": ["x", "other"]}), "ann[]"),
        (
            "",
            json!({"aud": "hindsight"}),
            "its audience is not hind or other",
        ),
        (
            "requiredClaims=sub",
            json!({"aud": null}),
            "its audience is not",
        ),
        ("", json!({"exp": NOW - 59}), "ann[]"),
        ("", json!({"exp": NOW - 60}), "it has expired"),
        ("", json!({"exp": -1e300}), "it has expired"),
        ("", json!({"exp": 1e300}), "ann[]"),
        ("", json!({"exp": "never"}), "its claim exp is not a number"),
        ("", json!({"nbf": NOW + 60}), "ann[]"),
        ("", json!({"nbf": NOW + 61}), "it is not valid yet"),
        ("requireOAuth2MTLS=true", json!({}), "it is not bound"),
        (
            "requireOAuth2MTLS=true",
            json!({"cnf": {"x5t#S256": THUMBPRINT}}),
            "ann[]",
        ),
        (
            "requireOAuth2MTLS=true",
            json!({"cnf": {"x5t#256": THUMBPRINT}}),
            "ann[]",
        ),
        (
            "",
            json!({"cnf": {"x5t#S256": "other"}}),
            "it is bound to another",
        ),
        (
            "",
            json!({"cnf": {"x5t#S256": THUMBPRINT, "x5t#256": 1}}),
            "it is bound to another",
        ),
        (
            "",
            json!({"cnf": {"jkt": THUMBPRINT}}),
            "it is bound to a key",
        ),
    ];
    for (more, claims, expected) in rows {
        let found = outcome(more, &json!({}), &claims);
        assert!(found.starts_with(expected), "{more} {claims}: {found}");
    }
}

#[test]
fn a_path_may_be_optional_and_a_claim_may_need_a_value() {
    let values = r#"requiredClaimValues="typ=a, typ=b, scope=mq, ok=true""#;
    let rows = [
        (
            r#"rolesPaths="roles?, a.b.c""#,
            json!({"a": {"x": 1}, "a.b": {"c": ["r"]}}),
            "ann[r]",
        ),
        (
            r#"rolesPaths="roles?""#,
            json!({"roles": 1}),
            "it has no string or array",
        ),
        (
            values,
            json!({"typ": "b", "scope": "x mq", "ok": true}),
            "ann[]",
        ),
        (
            values,
            json!({"typ": ["c", "a"], "scope": ["mq"], "ok": "true"}),
            "ann[]",
        ),
        (
            values,
            json!({"typ": "a b", "scope": "mq", "ok": true}),
            "its claim typ is not a or b",
        ),
        (
            values,
            json!({"typ": "a", "scope": "mq"}),
            "its claim ok is not true",
        ),
    ];
    for (more, claims, expected) in rows {
        let found = outcome(more, &json!({}), &claims);
        assert!(found.starts_with(expected), "{more} {claims}: {found}");
    }
}

#[test]
fn a_token_of_another_type_or_with_critical_extensions_is_refused() {
    let of = |header| outcome("", &header, &json!({}));
    assert_eq!(of(json!({"typ": "application/AT+JWT"})), "ann[]");
    assert!(of(json!({"typ": "logout+jwt"})).starts_with("its type"));
    assert!(of(json!({"crit": ["b64"]})).contains("critical"));
}

#[test]
fn a_key_verifies_only_with_its_algorithm_and_use() {
    let verify = |header, key| {
        let keys = json!({"keys": [merged(key_set()["keys"][1].clone(), &key)]});
        let token = Jwt::parse(&token(&header, &json!({}))).expect("a JWT");
        KeySet::read(&keys).expect("a key set").verify(&token)
    };
    let rows = [
        (
            json!({}),
            json!({"use": "sig", "key_ops": ["verify"]}),
            Signature::Valid,
        ),
        (json!({"kid": null}), json!({}), Signature::Valid),
        (json!({"kid": "new"}), json!({}), Signature::UnknownKey),
        (json!({"alg": "HS256"}), json!({}), Signature::Invalid),
        (
            json!({"alg": "ES256"}),
            json!({"crv": "P-256"}),
            Signature::Invalid,
        ),
        (json!({}), json!({"alg": "RS256"}), Signature::Invalid),
        (json!({}), json!({"use": "enc"}), Signature::UnknownKey),
        (
            json!({}),
            json!({"key_ops": ["wrapKey"]}),
            Signature::UnknownKey,
        ),
    ];
    for (header, key, expected) in rows {
        assert_eq!(
            verify(header.clone(), key.clone()),
            expected,
            "{header} {key}"
        );
    }
    assert!(KeySet::read(&json!({"keys": vec![0; 101]})).is_err());
}

#[test]
fn a_coordinate_without_its_leading_zero_or_with_a_further_one_verifies() {
    let mut keys = std::iter::repeat_with(|| {
        EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).expect("a key")
    });
    let key = keys
        .find(|it| it.public_key().as_ref()[1] == 0)
        .expect("one in 256");
    let point = key.public_key().as_ref();
    let (x, y) = (&point[2..33], [&[0], &point[33..]].concat());
    let jwk = json!({"kty": "EC", "crv": "P-256", "kid": "k", "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y)});
    let mut token = Jwt::parse(&token(&json!({"alg": "ES256"}), &json!({}))).expect("a JWT");
    let signature = key
        .sign(&SystemRandom::new(), token.signed.as_bytes())
        .expect("a signature");
    token.signature = URL_SAFE_NO_PAD.encode(signature);
    let keys = KeySet::read(&json!({"keys": [jwk]})).expect("a key set");
    assert_eq!(keys.verify(&token), Signature::Valid);
}

#[test]
fn a_huge_or_deeply_nested_token_is_refused() {
    let problem = |claim: Value| Jwt::parse(&token(&json!({}), &json!({"x": claim}))).err();
    let nested = |depth| (0..depth).fold(json!(0), |inner, _| json!([inner]));
    assert_eq!(problem(nested(126)), None);
    assert!(problem(nested(127)).is_some_and(|it| it.contains("nested")));
    assert_eq!(problem("x".repeat(24_000).into()), None);
    assert_eq!(
        problem("x".repeat(25_000).into()),
        Some("it is larger than 32 KiB")
    );
}

#[test]
fn no_mutant_of_a_token_has_a_valid_signature() {
    let (original, keys) = (
        token(&json!({}), &json!({})),
        KeySet::read(&key_set()).expect("keys"),
    );
    let mut parsed = 0;
    for (seed, mutant) in mutants(original.as_bytes(), 3_000) {
        let mutant = String::from_utf8_lossy(&mutant);
        if let Ok(token) = Jwt::parse(&mutant) {
            parsed += 1;
            assert_eq!(
                keys.verify(&token) == Signature::Valid,
                mutant.trim_ascii() == original,
                "seed {seed}"
            );
        }
    }
    assert!(parsed > 100, "{parsed}");
}

#[test]
fn a_mutant_of_the_claims_is_accepted_only_with_its_issuer_and_audience() {
    let original = token(
        &json!({}),
        &json!({"nbf": 5, "a": {"roles": ["x"]}, "cnf": {"x5t#S256": THUMBPRINT}}),
    );
    let original = Jwt::parse(&original).expect("a JWT").claims.to_string();
    let (options, mut accepted) = (options("rolesPaths=a.roles"), 0);
    for (seed, mutant) in mutants(original.as_bytes(), 5_000) {
        if let Ok(token) = Jwt::parse(&format!("e30.{}.", URL_SAFE_NO_PAD.encode(mutant)))
            && checked(&options, &token).is_ok()
        {
            accepted += 1;
            let issuer = token.claims["iss"]
                .as_str()
                .map(|it| it.trim_end_matches('/'));
            assert!(
                issuer == Some("https://id") && token.claims["aud"] == "hind",
                "seed {seed}"
            );
        }
    }
    assert!(accepted > 10, "{accepted}");
}

#[test]
fn no_mutant_of_a_key_set_verifies_a_forged_token() {
    let mut forged = Jwt::parse(&token(&json!({"kid": null}), &json!({}))).expect("a JWT");
    forged.signed.push('A');
    for (seed, mutant) in mutants(key_set().to_string().as_bytes(), 3_000) {
        let keys = KeySet::read(&serde_json::from_slice(&mutant).unwrap_or_default());
        assert_ne!(
            keys.unwrap_or_default().verify(&forged),
            Signature::Valid,
            "seed {seed}"
        );
    }
}

#[test]
fn metadata_must_name_the_issuer_and_keep_tls() {
    let url = |more, issuer, keys| {
        key_cache::keys_url(&options(more), &json!({"issuer": issuer, "jwks_uri": keys}))
    };
    assert_eq!(
        url("", "https://id/", "https://k").as_deref(),
        Ok("https://k")
    );
    assert!(url("", "https://other", "https://k").is_err());
    assert!(url("issuer=\"https://other\"", "https://other", "https://k").is_ok());
    assert!(url("", "https://id", "http://k").is_err());
}
