// SPDX-License-Identifier: Apache-2.0
//! The client's side of SCRAM (RFC 5802), by which a broker connection logs in.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hind_model::security::exchange::ClientExchange;
use subtle::ConstantTimeEq;

use super::Hash;

/// The most iterations that a server may ask for. They run on the connection's worker thread.
const ITERATIONS_MAX: u32 = 100_000;
/// The GS2 header, which asks for no channel binding.
const HEADER: &str = "n,,";

/// One login. It is complete only when the server has proved that it has the user's keys.
pub struct ScramClient {
    hash: Hash,
    password: String,
    nonce: String,
    /// The first message without its header.
    first: String,
    stage: Stage,
}

/// What the client waits for.
enum Stage {
    /// The salt and the number of iterations.
    Challenge,
    /// This signature.
    Signature(Vec<u8>),
    /// Nothing.
    Complete,
}

/// The password never reaches a log.
impl fmt::Debug for ScramClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.hash.mechanism())
    }
}

impl ScramClient {
    /// `nonce` is random, and printable ASCII without a comma.
    #[must_use]
    pub fn new(hash: Hash, user: &str, password: &str, nonce: &str) -> Self {
        let user = stringprep::saslprep(user).unwrap_or(user.into());
        let user = user.replace('=', "=3D").replace(',', "=2C");
        Self {
            hash,
            password: password.to_owned(),
            nonce: nonce.to_owned(),
            first: format!("n={user},r={nonce}"),
            stage: Stage::Challenge,
        }
    }

    fn prove(&mut self, challenge: &str) -> Result<String, String> {
        let (nonce, salt, iterations) =
            fields(challenge).ok_or("the server's SCRAM challenge is malformed")?;
        if nonce.strip_prefix(&self.nonce).is_none_or(str::is_empty) {
            return Err("the server's SCRAM nonce does not extend this broker's".to_owned());
        }
        if !(1..=ITERATIONS_MAX).contains(&iterations) {
            return Err(format!(
                "the server asks for {iterations} SCRAM iterations; the limit is {ITERATIONS_MAX}"
            ));
        }
        let hash = self.hash;
        let salted = hash.salted(&self.password, &salt, iterations);
        let without_proof = format!("c={},r={nonce}", STANDARD.encode(HEADER));
        let signed = format!("{},{challenge},{without_proof}", self.first);
        let key = hash.mac(&salted, b"Client Key");
        let signature = hash.mac(&hash.digest(&key), signed.as_bytes());
        let proof = Vec::from_iter(key.iter().zip(signature).map(|(a, b)| a ^ b));
        let server_key = hash.mac(&salted, b"Server Key");
        self.stage = Stage::Signature(hash.mac(&server_key, signed.as_bytes()));
        Ok(format!("{without_proof},p={}", STANDARD.encode(proof)))
    }
}

/// The nonce, the salt and the iterations of the server's first message.
fn fields(challenge: &str) -> Option<(&str, Vec<u8>, u32)> {
    let mut fields = challenge.split(',');
    let mut next = |name| fields.next()?.strip_prefix(name);
    let (nonce, salt) = (next("r=")?, STANDARD.decode(next("s=")?).ok()?);
    Some((nonce, salt, next("i=")?.parse().ok()?))
}

impl ClientExchange for ScramClient {
    fn name(&self) -> &str {
        self.hash.mechanism()
    }

    fn respond(&mut self, challenge: Option<&[u8]>) -> Result<Vec<u8>, String> {
        let Some(challenge) = challenge else {
            return Ok(format!("{HEADER}{}", self.first).into_bytes());
        };
        let text = String::from_utf8_lossy(challenge);
        match &self.stage {
            Stage::Challenge => self.prove(&text).map(String::into_bytes),
            Stage::Signature(expected) => {
                let given = text.split(',').next().and_then(|it| it.strip_prefix("v="));
                let given = given.and_then(|it| STANDARD.decode(it).ok());
                if !given.is_some_and(|it| it.ct_eq(expected).into()) {
                    return Err("the server has not proved that it knows the password".to_owned());
                }
                self.stage = Stage::Complete;
                Ok(Vec::new())
            }
            // A server may sign in a challenge, and add the signature or nothing to the outcome.
            Stage::Complete => Ok(Vec::new()),
        }
    }

    fn is_complete(&self) -> bool {
        matches!(self.stage, Stage::Complete)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";

    fn answer(client: &mut ScramClient, challenge: &str) -> Result<String, String> {
        let response = client.respond(Some(challenge.as_bytes()))?;
        Ok(String::from_utf8(response).expect("text"))
    }

    fn client() -> ScramClient {
        ScramClient::new(Hash::Sha256, "user", "pencil", &NONCE[..20])
    }

    fn challenge(nonce: &str, iterations: u32) -> String {
        format!("r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i={iterations}")
    }

    #[test]
    fn rfc_7677_3_the_client_proves_the_password_and_checks_the_signature() {
        let mut client = client();
        assert_eq!(
            client.respond(None),
            Ok(b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO".to_vec())
        );
        let proof = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        let expected = format!("c=biws,r={NONCE},p={proof}");
        assert_eq!(answer(&mut client, &challenge(NONCE, 4096)), Ok(expected));
        assert!(answer(&mut client, &format!("v={proof}")).is_err());
        assert!(!client.is_complete());
        let signature = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
        assert_eq!(answer(&mut client, signature), Ok(String::new()));
        assert!(client.is_complete());
    }

    #[test]
    fn a_challenge_with_another_nonce_or_too_many_iterations_is_refused() {
        for (challenge, why) in [
            (challenge("other", 4096), "nonce"),
            (challenge(&NONCE[..20], 4096), "nonce"),
            (challenge(NONCE, ITERATIONS_MAX + 1), "iterations"),
            (challenge(NONCE, 0), "iterations"),
            ("m=extension".to_owned(), "malformed"),
        ] {
            let refusal = answer(&mut client(), &challenge).expect_err(why);
            assert!(refusal.contains(why), "{refusal}");
        }
    }
}
