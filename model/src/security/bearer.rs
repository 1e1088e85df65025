// SPDX-License-Identifier: Apache-2.0
//! The messages in which a client sends a bearer token, by SASL or by MQTT's enhanced authentication.

use super::user::Credentials;

/// Separates the fields of a message; two end it.
const SEPARATOR: char = '\x01';

/// A mechanism whose only message carries a token.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bearer {
    /// RFC 7628: `n,a=USER,^Aauth=Bearer TOKEN^A^A`, where the user is optional.
    OAuthBearer,
    /// `user=USER^Aauth=Bearer TOKEN^A^A`.
    XOAuth2,
    /// The token alone. It is no SASL mechanism, and only MQTT has it.
    Jwt,
}

impl Bearer {
    /// The mechanism with this name.
    pub fn named(name: &str) -> Option<Self> {
        let all = [Self::OAuthBearer, Self::XOAuth2, Self::Jwt];
        all.into_iter().find(|it| it.name() == name)
    }

    /// Its name on the wire.
    pub const fn name(self) -> &'static str {
        match self {
            Self::OAuthBearer => "OAUTHBEARER",
            Self::XOAuth2 => "XOAUTH2",
            Self::Jwt => "OAUTH2-JWT",
        }
    }

    /// The credentials in a message: the token is the password.
    ///
    /// # Errors
    /// What is wrong with the message. The text quotes nothing of it.
    pub fn read(self, message: &[u8]) -> Result<Credentials, &'static str> {
        let text = str::from_utf8(message).map_err(|_| "the token's message is not UTF-8")?;
        let (user, token) = match self {
            Self::Jwt => (String::new(), text),
            Self::OAuthBearer => {
                let (header, token) = fields(text)?;
                (authorization_identity(header)?, token)
            }
            Self::XOAuth2 => {
                let (first, token) = fields(text)?;
                let user = first.strip_prefix("user=");
                let user = user.ok_or("the XOAUTH2 message does not begin with user=")?;
                (user.to_owned(), token)
            }
        };
        if token.is_empty() {
            return Err("the token is empty");
        }
        Ok(Credentials {
            user: Some(user).filter(|it| !it.is_empty()),
            password: Some(token.to_owned()),
        })
    }
}

/// The first field and the token. Other fields, such as `host` and `port`, are ignored.
fn fields(text: &str) -> Result<(&str, &str), &'static str> {
    let text = text.strip_suffix("\x01\x01");
    let text = text.ok_or("the token's message does not end with two bytes 0x01")?;
    let mut fields = text.split(SEPARATOR);
    let first = fields.next().unwrap_or_default();
    let mut values = fields.filter_map(|field| field.strip_prefix("auth="));
    let only = values.next().filter(|_| values.next().is_none());
    match only.and_then(|value| value.split_once(' ')) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("Bearer") => {
            Ok((first, token.trim_start_matches(' ')))
        }
        _ => Err("the token's message needs exactly one field auth=Bearer TOKEN"),
    }
}

/// The user in a GS2 header (RFC 5801); empty if there is none.
fn authorization_identity(header: &str) -> Result<String, &'static str> {
    let mut parts = header.split(',');
    if !matches!(parts.next(), Some("n" | "y")) {
        return Err(
            "the OAUTHBEARER message must begin with n or y; channel binding is not supported",
        );
    }
    let user = parts.find_map(|part| part.strip_prefix("a="));
    let user = user.unwrap_or_default();
    Ok(user.replace("=2C", ",").replace("=3D", "="))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `^` stands for the separator.
    fn read(bearer: Bearer, message: &str) -> Option<(Option<String>, String)> {
        let read = bearer.read(message.replace('^', "\x01").as_bytes()).ok()?;
        Some((read.user, read.password.expect("a token")))
    }

    #[test]
    fn the_token_becomes_the_password_and_the_user_is_optional() {
        use Bearer::{Jwt, OAuthBearer, XOAuth2};
        let rows = [
            (OAuthBearer, "n,,^auth=Bearer t.k^^", None),
            (
                OAuthBearer,
                "n,a=ann,^host=h^port=1^auth=Bearer t.k^^",
                Some("ann"),
            ),
            (
                OAuthBearer,
                "y,a=a=2Cb=3D2C,^auth=bearer  t.k^x=y^^",
                Some("a,b=2C"),
            ),
            (XOAuth2, "user=ann^auth=Bearer t.k^^", Some("ann")),
            (XOAuth2, "user=^auth=Bearer t.k^^", None),
            (Jwt, "t.k", None),
        ];
        for (bearer, message, user) in rows {
            let expected = (user.map(str::to_owned), "t.k".to_owned());
            assert_eq!(read(bearer, message), Some(expected), "{message}");
            assert_eq!(Bearer::named(bearer.name()), Some(bearer));
        }
    }

    #[test]
    fn a_malformed_message_is_refused() {
        use Bearer::{Jwt, OAuthBearer, XOAuth2};
        let rows = [
            (OAuthBearer, ""),
            (OAuthBearer, "^"),
            (OAuthBearer, "n,,^auth=Bearer t^"),
            (OAuthBearer, "n,,^auth=Bearer ^^"),
            (OAuthBearer, "n,,^auth=Basic t^^"),
            (OAuthBearer, "n,,^auth=Bearer t^auth=Bearer u^^"),
            (OAuthBearer, "p=tls-unique,,^auth=Bearer t^^"),
            (OAuthBearer, "user=ann^auth=Bearer t^^"),
            (XOAuth2, "n,,^auth=Bearer t^^"),
            (XOAuth2, "user=ann^^"),
            (Jwt, ""),
        ];
        for (bearer, message) in rows {
            assert_eq!(read(bearer, message), None, "{message}");
        }
        assert!(Jwt.read(b"\xff").is_err());
    }
}
