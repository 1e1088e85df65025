// SPDX-License-Identifier: Apache-2.0
//! TLS to LDAP directories and login providers. Artemis uses the JVM's default context for it, which `-Djavax.net.ssl.*` configures.

use crate::configuration::Remark;
use crate::instance::Instance;
use hind_config::Level;
use hind_tls::{Client, Options, Secret, StoreFile};

const TRUST_STORE: &str = "javax.net.ssl.trustStore";
const KEY_STORE: &str = "javax.net.ssl.keyStore";

/// Opens the stores that the instance's profile names; `None` if it names none. A key store that cannot be used is only a
/// remark: most directories ask for no client certificate.
///
/// # Errors
/// The trust store cannot be used.
pub fn open(instance: &Instance, remarks: &mut Vec<Remark>) -> Result<Option<Client>, Remark> {
    let mut options = Options::connector();
    options.trust = store(instance, TRUST_STORE);
    let mut client = None;
    if options.trust.path.is_some() {
        let opened = Client::open(&options, &instance.etc).map_err(|error| {
            let text = format!("cannot open the trust store for LDAP and login providers: {error}");
            remark(TRUST_STORE, text)
        });
        client = Some(opened?);
    }
    options.keys = store(instance, KEY_STORE);
    if options.keys.path.is_some() {
        match Client::open(&options, &instance.etc) {
            Ok(with_keys) => client = Some(with_keys),
            Err(error) => {
                let text = format!(
                    "connections to LDAP and login providers present no client certificate: {error}"
                );
                remarks.push(remark(KEY_STORE, text));
            }
        }
    }
    Ok(client)
}

/// Both stores that the profile names.
pub(crate) fn stores(instance: &Instance) -> Options {
    let mut options = Options::connector();
    (options.keys, options.trust) = (store(instance, KEY_STORE), store(instance, TRUST_STORE));
    options
}

fn store(instance: &Instance, property: &str) -> StoreFile {
    let get = |suffix: &str| {
        let value = instance.definitions.get(&format!("{property}{suffix}"));
        value.filter(|value| !value.is_empty()).map(str::to_owned)
    };
    StoreFile {
        // Java's word for a store that is not a file.
        path: get("").filter(|path| path != "NONE"),
        password: get("Password").map(Secret::new),
        kind: get("Type"),
    }
}

fn remark(property: &str, text: String) -> Remark {
    Remark {
        file: format!("-D{property}"),
        line: 0,
        column: 0,
        element: property.to_owned(),
        text,
        level: Level::Warn,
    }
}
