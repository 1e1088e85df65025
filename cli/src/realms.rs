// SPDX-License-Identifier: Apache-2.0
//! Who judges logins: the security domains that bootstrap.xml and the acceptors name, with their users' files.

use crate::configuration::Remark;
use crate::directory_tls;
use crate::instance::Instance;
use crate::variables;
use hind_config::BrokerProperties;
use hind_config::bootstrap::Security;
use hind_config::file_error::FileError;
use hind_config::login_config::{
    ControlFlag, LoginConfig, LoginModule, PropertiesLogin, Realm, RealmEntry,
};
use hind_config::properties_file::PropertiesFile;
use hind_config::users::{UserFiles, UserTable};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The realms of an instance.
#[derive(Debug)]
pub struct Realms {
    /// For everybody for whom there is no other.
    pub first: Realm,
    /// For clients that have shown a certificate.
    pub certificates: Option<Realm>,
    /// For those who come through acceptors with a `securityDomain` or a `saslLoginConfigScope`.
    pub doors: Vec<Realm>,
    /// The stores for `ldaps://` connections; `None`: the system's trust store.
    pub directory_tls: Option<hind_tls::Client>,
}

/// The realms that `security` and the acceptors (`doors`) name. Notes on their modules and users are appended to `remarks`.
pub fn load<'a>(
    instance: &Instance,
    properties: &[BrokerProperties],
    security: &Security,
    doors: impl Iterator<Item = &'a str>,
    remarks: &mut Vec<Remark>,
) -> Result<Realms, Vec<Remark>> {
    let Security::Domains {
        domain,
        certificate_domain,
    } = security
    else {
        // It judges at every acceptor, whatever domain that names.
        let realms = Realms {
            first: basic(),
            certificates: None,
            doors: Vec::new(),
            directory_tls: None,
        };
        return Ok(realms);
    };
    let path = instance.etc.join("login.config");
    let text =
        fs::read_to_string(&path).map_err(|error| vec![Remark::unreadable(&path, &error)])?;
    let config = LoginConfig::parse(&text, &|name| variables::variable(instance, name))
        .map_err(|errors| Remark::of_file_all(&path, &errors))?;
    let others =
        LoginConfig::of_properties(properties, &|name| variables::variable(instance, name))
            .map_err(|errors| errors.iter().map(Remark::of_error).collect::<Vec<_>>())?;
    let place = |domain: &str| {
        let is_there =
            |it: &&(Arc<str>, LoginConfig)| it.1.realm_names().any(|name| name == domain);
        let other = others.iter().find(is_there);
        other.map_or((path.as_path(), &config), |(file, other)| {
            (Path::new(&**file), other)
        })
    };
    let mut problems = Vec::new();
    let mut realm = |domain: &str| {
        let (path, config) = place(domain);
        let realm = config.realm(domain);
        let realm = realm.map_err(|errors| Remark::of_file_all(path, &errors));
        let found = realm.and_then(|realm| Ok((odd_users(instance, &realm)?, realm)));
        match found {
            Ok((odd, realm)) => {
                let notes = config.notes(domain).into_iter();
                let notes = notes.map(|(level, note)| Remark {
                    level,
                    ..Remark::of_file(path, &note)
                });
                for remark in odd.into_iter().chain(notes) {
                    // Acceptors may name the domain of bootstrap.xml again.
                    if !remarks.contains(&remark) {
                        remarks.push(remark);
                    }
                }
                Some(realm)
            }
            Err(found) => {
                problems.extend(found);
                None
            }
        }
    };
    let first = realm(domain);
    let certificates = certificate_domain.as_deref().and_then(&mut realm);
    let doors: Vec<Realm> = doors.filter_map(&mut realm).collect();
    let mut directory_tls = None;
    if first
        .iter()
        .chain(&certificates)
        .chain(&doors)
        .any(Realm::uses_ldaps)
    {
        match directory_tls::open(instance, remarks) {
            Ok(tls) => directory_tls = tls,
            Err(problem) => problems.push(problem),
        }
    }
    match first {
        Some(first) if problems.is_empty() => Ok(Realms {
            first,
            certificates,
            doors,
            directory_tls,
        }),
        _ => Err(problems),
    }
}

/// The users of the basic security manager. They stand in two files beside login.config, where Artemis has them in its
/// bindings journal.
pub fn basic() -> Realm {
    let files = PropertiesLogin {
        users_file: "basic-users.properties".to_owned(),
        roles_file: "basic-roles.properties".to_owned(),
        base_dir: None,
        reload: true,
        debug: false,
    };
    Realm {
        name: "basic".to_owned(),
        entries: vec![RealmEntry {
            module: LoginModule::Properties(files),
            flag: ControlFlag::Required,
            line: 0,
        }],
    }
}

/// Reads the two files of a login module.
pub fn user_table(instance: &Instance, module: &PropertiesLogin) -> Result<UserTable, Vec<Remark>> {
    let (users_path, roles_path) = user_files(instance, module);
    let text = |path: &Path| {
        fs::read(path)
            .map(|bytes| PropertiesFile::decode(&bytes))
            .map_err(|error| vec![Remark::unreadable(path, &error)])
    };
    let (users, roles) = (text(&users_path), text(&roles_path));
    let (users, roles) = match (users, roles) {
        (Ok(users), Ok(roles)) => (users, roles),
        (users, roles) => {
            return Err([users.err(), roles.err()]
                .into_iter()
                .flatten()
                .flatten()
                .collect());
        }
    };
    let files = UserFiles::parse(&users, &roles).map_err(|(users, roles)| {
        let of = |path: &Path, errors: &[FileError]| Remark::of_file_all(path, errors);
        [of(&users_path, &users), of(&roles_path, &roles)].concat()
    })?;
    Ok(UserTable::new(&files))
}

/// The users file and the roles file of a login module.
pub fn user_files(instance: &Instance, module: &PropertiesLogin) -> (PathBuf, PathBuf) {
    let base = match &module.base_dir {
        Some(base) => instance.etc.join(base),
        None => instance.etc.clone(),
    };
    (base.join(&module.users_file), base.join(&module.roles_file))
}

/// What is odd about the users of a realm.
fn odd_users(instance: &Instance, realm: &Realm) -> Result<Vec<Remark>, Vec<Remark>> {
    let (mut problems, mut remarks) = (Vec::new(), Vec::new());
    for module in realm.properties_logins() {
        match user_table(instance, module) {
            Ok(table) => {
                let (path, _) = user_files(instance, module);
                remarks.extend(table.unusable().map(|user| Remark::unusable(&path, user)));
            }
            Err(found) => problems.extend(found),
        }
    }
    if problems.is_empty() {
        Ok(remarks)
    } else {
        Err(problems)
    }
}
