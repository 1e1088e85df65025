// SPDX-License-Identifier: Apache-2.0
//! `password-codec` and `mask-password`: how `ENC(…)` in this configuration is read.

use hind_model::settings::SEE_PLUGINS;

use crate::error::{ConfigError, Findings, Position};
use crate::security::masked::{self, DEFAULT_KEY};
use crate::value;
use crate::xml::Element;
use crate::xml::check::shown;

/// The one codec that exists without Java classes.
const CODECS: [&str; 2] = [
    "org.apache.activemq.artemis.utils.DefaultSensitiveStringCodec",
    "DefaultSensitiveStringCodec",
];

/// Where the key may come from when the configuration names none: property, then environment.
const KEY_VARIABLES: [&str; 3] = [
    "org.apache.activemq.artemis.utils.DefaultSensitiveStringCodec.key",
    "artemis.default.sensitive.string.codec.key",
    "ARTEMIS_DEFAULT_SENSITIVE_STRING_CODEC_KEY",
];

/// The key that the variables define. As in Artemis, a blank one is none.
pub(crate) fn defined_key(variables: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let mut keys = KEY_VARIABLES.into_iter().filter_map(variables);
    keys.find(|key| !key.trim().is_empty())
}

/// How masked passwords are read.
#[derive(Clone, Debug)]
pub(crate) struct Codec {
    key: String,
    /// `mask-password`: also what does not stand in `ENC(…)` is masked.
    all_masked: bool,
}

impl Codec {
    /// Reads the two elements; a custom codec class is an error.
    pub fn read(
        core: &Element,
        variables: &dyn Fn(&str) -> Option<String>,
        findings: &mut Findings,
    ) -> Self {
        let mut key = defined_key(variables);
        if let Some(codec) = core.child("password-codec") {
            let class = codec.text.split(';').next().unwrap_or_default().trim();
            if !class.is_empty() && !CODECS.contains(&class) {
                let problem = format!(
                    "the codec {} is a Java class of your own, which Hind cannot load {SEE_PLUGINS}",
                    shown(class)
                );
                let error = ConfigError::new(&codec.text_position, "password-codec", problem);
                findings.error(error.expected(CODECS[0]));
            }
            key = key_of(&codec.text).or(key);
        }
        let all_masked = core
            .child("mask-password")
            .and_then(|mask| value::boolean(&mask.text, false))
            == Some(true);
        let codec = Self {
            key: key.unwrap_or_else(|| DEFAULT_KEY.to_owned()),
            all_masked,
        };
        if let Some(password) = core.child("cluster-password") {
            codec.check(
                &password.text,
                &password.text_position,
                "cluster-password",
                findings,
            );
        }
        codec
    }

    /// The codec of a URI with these values of `activemq.usemaskedpassword` and `activemq.passwordcodec`.
    pub fn of_uri(&self, all_masked: Option<&str>, codec: Option<&str>) -> Self {
        Self {
            key: codec.and_then(key_of).unwrap_or_else(|| self.key.clone()),
            all_masked: self.all_masked
                || all_masked.is_some_and(|it| it.eq_ignore_ascii_case("true")),
        }
    }

    fn is_masked(&self, text: &str) -> bool {
        masked::enclosed(text).is_some() || self.all_masked
    }

    /// A password in the clear, masked or not; `None` when it cannot be read, which [`Self::check`] reports.
    pub fn plain(&self, text: &str) -> Option<String> {
        if self.is_masked(text) {
            masked::unmask(text, &self.key).ok()
        } else {
            Some(text.to_owned())
        }
    }

    /// Reports a masked password that cannot be read.
    pub fn check(&self, text: &str, position: &Position, name: &str, findings: &mut Findings) {
        if !self.is_masked(text) {
            return;
        }
        if let Err(reason) = masked::unmask(text, &self.key) {
            findings.error(ConfigError::new(
                position,
                name,
                format!("the value of {name} cannot be unmasked: {reason}"),
            ));
        }
    }
}

/// Whether `codec`, written as `class;name=value…`, is Artemis's default codec.
pub(crate) fn is_default_codec(codec: &str) -> bool {
    CODECS.contains(&codec.split(';').next().unwrap_or_default().trim())
}

/// The key in `class;key=…`.
pub(crate) fn key_of(codec: &str) -> Option<String> {
    let mut pairs = codec.split(';').filter_map(|part| part.split_once('='));
    let written = pairs.find(|(name, _)| name.trim() == "key");
    written.map(|(_, key)| key.trim().to_owned())
}
