// SPDX-License-Identifier: Apache-2.0
//! The security domains that bootstrap.xml and the acceptors name, with their users files.

use crate::configuration::Remark;
use crate::directory_tls;
use crate::instance::Instance;
use crate::variables;
use hind_acceptors::auth::check_ca_certificate;
use hind_config::BrokerProperties;
use hind_config::file_error::FileError;
use hind_config::properties_file::PropertiesFile;
use hind_config::security::bootstrap::Security;
use hind_config::security::kerberos::KerberosService;
use hind_config::security::login_chain::{Chain, Module};
use hind_config::security::login_config::{
    ControlFlag, LoginConfig, LoginModule, PropertiesLogin, Realm, RealmEntry,
};
use hind_config::security::users::{UserFiles, UserTable};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The realms of an instance.
#[derive(Debug)]
pub struct Realms {
    /// The default realm.
    pub first: Chain,
    /// The realm for clients with a certificate.
    pub certificates: Option<Chain>,
    /// The realms of acceptors with a `securityDomain` or a `saslLoginConfigScope`.
    pub acceptors: Vec<Chain>,
    /// The stores for TLS to directories and providers; `None`: the system's trust store.
    pub directory_tls: Option<hind_tls::Client>,
    /// The services of the acceptors that offer GSSAPI.
    pub kerberos: Vec<KerberosService>,
}

impl Realms {
    pub(crate) fn chains(&self) -> impl Iterator<Item = &Chain> {
        std::iter::once(&self.first)
            .chain(&self.certificates)
            .chain(&self.acceptors)
    }
}

/// login.config, and the domains that broker properties define.
pub(crate) struct Definitions {
    path: PathBuf,
    config: LoginConfig,
    others: Vec<(Arc<str>, LoginConfig)>,
}

impl Definitions {
    pub fn read(instance: &Instance, properties: &[BrokerProperties]) -> Result<Self, Vec<Remark>> {
        let path = instance.login_config();
        let bytes = fs::read(&path).map_err(|error| vec![Remark::unreadable(&path, &error)])?;
        let text = PropertiesFile::decode(&bytes);
        let config = LoginConfig::parse(&text, &|name| variables::variable(instance, name))
            .map_err(|errors| Remark::of_file_all(&path, &errors))?;
        let others =
            LoginConfig::of_properties(properties, &|name| variables::variable(instance, name))
                .map_err(|errors| errors.iter().map(Remark::of_error).collect::<Vec<_>>())?;
        Ok(Self {
            path,
            config,
            others,
        })
    }

    /// The file that defines a domain, and its content.
    pub fn of(&self, domain: &str) -> (&Path, &LoginConfig) {
        let is_there =
            |it: &&(Arc<str>, LoginConfig)| it.1.realm_names().any(|name| name == domain);
        let other = self.others.iter().find(is_there);
        other.map_or((&self.path, &self.config), |(file, other)| {
            (Path::new(&**file), other)
        })
    }
}

/// The realms that `security` and the acceptors (`acceptors`) name. Notes on their modules and users are appended to `remarks`.
pub fn load<'a>(
    instance: &Instance,
    properties: &[BrokerProperties],
    security: &Security,
    acceptors: impl Iterator<Item = &'a str>,
    remarks: &mut Vec<Remark>,
) -> Result<Realms, Vec<Remark>> {
    let Security::Domains {
        domain,
        certificate_domain,
    } = security
    else {
        // The basic security manager applies to every acceptor, whatever domain that names.
        let realms = Realms {
            first: basic(instance).into(),
            certificates: None,
            acceptors: Vec::new(),
            directory_tls: None,
            kerberos: Vec::new(),
        };
        return Ok(realms);
    };
    let definitions = Definitions::read(instance, properties)?;
    let mut problems = Vec::new();
    let mut realm = |domain: &str| {
        let (path, config) = definitions.of(domain);
        let notes = config.notes(domain).into_iter();
        let notes = notes.map(|(level, note)| Remark {
            level,
            ..Remark::of_file(path, &note)
        });
        let mut notes: Vec<Remark> = notes.collect();
        let realm = config
            .chain(domain)
            .map_err(|errors| Remark::of_file_all(path, &errors));
        let realm =
            realm.and_then(|realm| check_users(instance, &realm, &mut notes).map(|()| realm));
        // Acceptors may name the domain of bootstrap.xml again.
        notes.retain(|note| !remarks.contains(note));
        remarks.append(&mut notes);
        realm.map_err(|found| problems.extend(found)).ok()
    };
    let first = realm(domain);
    let certificates = certificate_domain.as_deref().and_then(&mut realm);
    let acceptors: Vec<Chain> = acceptors.filter_map(&mut realm).collect();
    let mut directory_tls = None;
    if first
        .iter()
        .chain(&certificates)
        .chain(&acceptors)
        .any(Chain::uses_default_trust)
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
            acceptors,
            directory_tls,
            kerberos: Vec::new(),
        }),
        _ => Err(problems),
    }
}

/// The users of the basic security manager. They stand in two files in `etc`, where Artemis has them in its
/// bindings journal.
pub fn basic(instance: &Instance) -> Realm {
    let files = PropertiesLogin {
        users_file: "basic-users.properties".to_owned(),
        roles_file: "basic-roles.properties".to_owned(),
        base_dir: Some(instance.etc.to_string_lossy().into_owned()),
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

/// Reads the two files of a login module. A missing one counts as empty, as in Artemis.
pub(crate) fn read_user_files(
    instance: &Instance,
    module: &PropertiesLogin,
    notes: &mut Vec<Remark>,
) -> Result<UserFiles, Vec<Remark>> {
    let (users_path, roles_path) = user_files(instance, module);
    let mut text = |path: &Path| match fs::read(path) {
        Ok(bytes) => Ok(PropertiesFile::decode(&bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            notes.push(missing(path, &error));
            Ok(String::new())
        }
        Err(error) => Err(vec![Remark::unreadable(path, &error)]),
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
    UserFiles::parse(&users, &roles).map_err(|(users, roles)| {
        let of = |path: &Path, errors: &[FileError]| Remark::of_file_all(path, errors);
        [of(&users_path, &users), of(&roles_path, &roles)].concat()
    })
}

fn missing(path: &Path, error: &io::Error) -> Remark {
    Remark {
        text: "the file is missing and counts as empty; create it, or correct its name in login.config".to_owned(),
        ..Remark::unreadable(path, error)
    }
}

/// Returns the problems of the certificates and roles files that the modules with a provider name.
fn check_provider_files(
    instance: &Instance,
    chain: &Chain,
    notes: &mut Vec<Remark>,
) -> Vec<Remark> {
    let (folder, mut problems) = (instance.login_folder(), Vec::new());
    for module in chain.links().iter().map(|link| &link.module) {
        if let Some(file) = module.provider().and_then(|it| it.ca_certificate.as_ref()) {
            let path = folder.join(file);
            problems.extend(
                check_ca_certificate(&path)
                    .err()
                    .map(|error| Remark::unreadable(&path, &error)),
            );
        }
        if let Module::Kubernetes(module) = module
            && let Some(file) = &module.roles_file
        {
            let path = folder
                .join(module.base_dir.as_deref().unwrap_or_default())
                .join(file);
            match fs::read(&path)
                .map(|bytes| PropertiesFile::parse(&PropertiesFile::decode(&bytes)))
            {
                Ok(parsed) => problems.extend(Remark::of_file_all(
                    &path,
                    &parsed.err().unwrap_or_default(),
                )),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    notes.push(missing(&path, &error))
                }
                Err(error) => problems.push(Remark::unreadable(&path, &error)),
            }
        }
    }
    problems
}

/// The users file and the roles file of a login module.
pub fn user_files(instance: &Instance, module: &PropertiesLogin) -> (PathBuf, PathBuf) {
    let base = match &module.base_dir {
        Some(base) => instance.login_folder().join(base),
        None => instance.login_folder(),
    };
    (base.join(&module.users_file), base.join(&module.roles_file))
}

/// Reads the users and roles files of a realm, and notes the passwords that cannot work.
fn check_users(
    instance: &Instance,
    realm: &Chain,
    notes: &mut Vec<Remark>,
) -> Result<(), Vec<Remark>> {
    let mut problems = check_provider_files(instance, realm, notes);
    for module in realm.files().chain(realm.scram_logins()) {
        match read_user_files(instance, module, notes).map(|it| UserTable::new(&it)) {
            Ok(table) if realm.properties_logins().any(|it| it == module) => {
                let (path, _) = user_files(instance, module);
                notes.extend(table.unusable().map(|user| Remark::unusable(&path, user)));
            }
            Ok(_) => {}
            Err(found) => problems.extend(found),
        }
    }
    if problems.is_empty() {
        Ok(())
    } else {
        Err(problems)
    }
}
