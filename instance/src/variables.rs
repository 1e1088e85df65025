// SPDX-License-Identifier: Apache-2.0
//! What `${name}` stands for in an instance's files: the JVM's system properties, without a JVM.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::instance::{self, Instance};
use crate::java_properties;
use std::path::Path;

/// A name's value: a `-D` word of the profile, what the launcher or the JVM would define, or an environment variable.
/// Log4j's prefixes `sys:` and `env:` are understood.
pub fn variable(instance: &Instance, name: &str) -> Option<String> {
    let environment = |name: &str| instance.definitions.variable(name).map(str::to_owned);
    if let Some(name) = name.strip_prefix("env:") {
        return environment(name);
    }
    let name = name.strip_prefix("sys:").unwrap_or(name);
    let directory = || instance.directory.to_string_lossy().into_owned();
    instance
        .definitions
        .get(name)
        .map(str::to_owned)
        .or_else(|| match name {
            "artemis.instance" => Some(directory()),
            "artemis.instance.etc" => Some(instance.etc.to_string_lossy().into_owned()),
            "artemis.URI.instance" => Some(uri(&instance.directory)),
            "artemis.home" => environment("ARTEMIS_HOME")
                .filter(|home| !home.is_empty())
                .or_else(|| {
                    Some(
                        instance::installation_directory()
                            .to_string_lossy()
                            .into_owned(),
                    )
                }),
            "data.dir" => environment("ARTEMIS_DATA_DIR").or_else(|| Some(directory() + "/data")),
            "java.io.tmpdir" => Some(directory() + "/tmp"),
            _ => java_properties::standard(name, &environment).or_else(|| environment(name)),
        })
}

/// A name's value for a file that belongs to no instance.
pub fn without_instance(name: &str) -> Option<String> {
    let environment = |name: &str| std::env::var(name).ok();
    java_properties::standard(name, &environment).or_else(|| environment(name))
}

/// A path as a `file:` address.
pub fn uri(path: &Path) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'/')
        .remove(b'-')
        .remove(b'_')
        .remove(b'.')
        .remove(b'~')
        .remove(b'+')
        .remove(b',')
        .remove(b'@');
    format!(
        "file:{}",
        utf8_percent_encode(&path.to_string_lossy(), ESCAPED)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_becomes_an_address_that_reads_back() {
        assert_eq!(uri(Path::new("/a b/ü%")), "file:/a%20b/%C3%BC%25");
    }
}
