// SPDX-License-Identifier: Apache-2.0
//! The login modules of a realm of login.config, with the user and role files of the instance (manual, chapter Authentication &
//! Authorization).

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hind_config::security::authentication::{self, Answer, Asked, Outcome, Subject, Tables};
use hind_config::security::kerberos::KerberosService;
use hind_config::security::login_chain::{Chain, Module};
use hind_config::security::login_config::{LoginModule, Realm};
use hind_config::security::users::UserTable;
use hind_connections::login::{Applicant, Authenticator, Rejected, UserFile};
use hind_connections::login_verdict::{Accepted, Basis, Pending, Reply, Verdict};
use hind_connections::token;
use hind_ha::cluster::ClusterUser;
use hind_logging::catalogue::security;
use hind_logging::quota::Quota;
use hind_model::security::exchange::Method;
use hind_model::security::login::Proof;
use hind_model::security::user::{Credentials, Identity};
use hind_tls::Client;

use crate::decision::{self, Decision};
use crate::http::HttpModule;
use crate::kubernetes::KubernetesModule;
use crate::ldap::LdapModule;
use crate::oidc::OidcModule;
use crate::reloading::{CHECK_WAIT, Reloading};
use crate::scram;
use crate::user_files::LoadedFiles;

#[doc(hidden)]
pub use crate::compat::login_modules::*;

/// Accepts every client under the name that it gives, for `security-enabled` false.
#[derive(Clone, Copy, Debug)]
pub struct Open;

impl Authenticator for Open {
    fn reads_certificates(&self) -> bool {
        false
    }

    fn check(&self, applicant: &Applicant) -> Result<Identity, Rejected> {
        let credentials = &applicant.credentials;
        let user = token::redacted(credentials.user.as_deref().unwrap_or_default()).into();
        Ok(Identity {
            user,
            roles: Arc::default(),
            is_member: false,
            seat: None,
        })
    }
}

/// Authenticates the cluster user itself, and leaves all other users to `others`.
struct WithClusterUser {
    user: Credentials,
    others: Arc<dyn Authenticator>,
}

/// Extends `others` by the cluster user, if there is one.
pub fn with_cluster_user(
    user: Option<&ClusterUser>,
    others: Arc<dyn Authenticator>,
) -> Arc<dyn Authenticator> {
    match user {
        Some(user) => Arc::new(WithClusterUser {
            user: cluster_credentials(user),
            others,
        }),
        None => others,
    }
}

/// The credentials with which a cluster member logs in.
pub fn cluster_credentials(user: &ClusterUser) -> Credentials {
    Credentials {
        user: Some(user.name.clone()),
        password: Some(user.password.clone()),
    }
}

impl Authenticator for WithClusterUser {
    fn check(&self, applicant: &Applicant) -> Result<Identity, Rejected> {
        let credentials = &applicant.credentials;
        if credentials.user != self.user.user {
            return self.others.check(applicant);
        }
        if credentials != &self.user {
            return Err(Rejected);
        }
        Ok(Identity {
            user: credentials.user.as_deref().unwrap_or_default().into(),
            roles: Arc::default(),
            is_member: true,
            seat: None,
        })
    }

    fn decide(&self, applicant: &Applicant, proof: Proof, replies: &mut Vec<Reply>) -> Verdict {
        match applicant.credentials.user == self.user.user {
            true => self.check(applicant).into(),
            false => self.others.decide(applicant, proof, replies),
        }
    }

    fn basis(&self, applicant: &Applicant, user: &str) -> Basis {
        self.others.basis(applicant, user)
    }

    fn methods(&self) -> Vec<Arc<dyn Method>> {
        self.others.methods()
    }

    fn gssapi(&self, scope: &str) -> Option<Arc<dyn Method>> {
        self.others.gssapi(scope)
    }

    fn reads_certificates(&self) -> bool {
        self.others.reads_certificates()
    }

    fn generation(&self) -> u64 {
        self.others.generation()
    }

    fn last_generation(&self) -> u64 {
        self.others.last_generation()
    }

    fn refresh_briefly(&self) -> bool {
        self.others.refresh_briefly()
    }

    fn user_files(&self) -> Vec<UserFile> {
        self.others.user_files()
    }
}

/// One realm for clients with a certificate, and another for the rest.
struct Dual {
    certificates: Arc<dyn Authenticator>,
    others: Arc<dyn Authenticator>,
}

/// Authenticates clients that present a certificate with `certificates` (`certificate-domain`), and the rest with `others`.
pub fn dual(
    certificates: Arc<dyn Authenticator>,
    others: Arc<dyn Authenticator>,
) -> Arc<dyn Authenticator> {
    Arc::new(Dual {
        certificates,
        others,
    })
}

impl Authenticator for Dual {
    fn check(&self, applicant: &Applicant) -> Result<Identity, Rejected> {
        match applicant.certificate {
            Some(_) => self.certificates.check(applicant),
            None => self.others.check(applicant),
        }
    }

    fn decide(&self, applicant: &Applicant, proof: Proof, replies: &mut Vec<Reply>) -> Verdict {
        match applicant.certificate {
            Some(_) => self.certificates.decide(applicant, proof, replies),
            None => self.others.decide(applicant, proof, replies),
        }
    }

    fn basis(&self, applicant: &Applicant, user: &str) -> Basis {
        match applicant.certificate {
            Some(_) => self.certificates.basis(applicant, user),
            None => self.others.basis(applicant, user),
        }
    }

    fn methods(&self) -> Vec<Arc<dyn Method>> {
        self.others.methods()
    }

    fn gssapi(&self, scope: &str) -> Option<Arc<dyn Method>> {
        self.others.gssapi(scope)
    }

    fn generation(&self) -> u64 {
        // Both only grow.
        self.certificates.generation() + self.others.generation()
    }

    fn last_generation(&self) -> u64 {
        self.certificates.last_generation() + self.others.last_generation()
    }

    fn refresh_briefly(&self) -> bool {
        self.certificates.refresh_briefly() && self.others.refresh_briefly()
    }

    fn user_files(&self) -> Vec<UserFile> {
        [self.others.user_files(), self.certificates.user_files()].concat()
    }
}

/// A realm with its users and roles, read again when the files change.
#[derive(Debug)]
pub struct RealmAuthenticator {
    realm: Chain,
    /// One for each link of the chain.
    modules: Vec<OpenModule>,
    read: Reloading<LoadedFiles>,
    guest_warned: AtomicBool,
    quota: Quota,
    methods: Vec<Arc<dyn Method>>,
    /// The mechanism of each Kerberos service, with the name of its entry.
    gssapi: Vec<(String, Arc<dyn Method>)>,
    directory_tls: Option<Client>,
}

/// A [`Module`] with its connections and caches.
#[derive(Debug)]
enum OpenModule {
    Basic(LoginModule),
    Ldap(Arc<LdapModule>),
    Oidc(Arc<OidcModule>),
    Kubernetes(Arc<KubernetesModule>),
    Http(Arc<HttpModule>),
    Kerberos,
}

/// How a login waits for an LDAP directory.
#[derive(Clone, Copy)]
enum Waiting {
    /// It blocks the thread.
    InPlace,
    /// Its verdict is pending.
    ByCaller,
}

/// What login modules take from their instance.
#[doc(hidden)]
pub struct Surroundings<'a> {
    /// The base of relative file names: the folder of login.config.
    pub folder: &'a Path,
    /// The stores for TLS to directories and providers; `None`: the system's trust store.
    pub tls: Option<&'a Client>,
    /// System properties and environment variables.
    pub variables: &'a dyn Fn(&str) -> Option<String>,
}

impl std::fmt::Debug for Surroundings<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Surroundings")
            .field("folder", &self.folder)
            .finish_non_exhaustive()
    }
}

impl RealmAuthenticator {
    /// Reads the files of every module of the realm.
    ///
    /// # Errors
    /// A file cannot be read or understood; the text names it. A missing file counts as empty, as in Artemis.
    pub fn open(realm: Realm, folder: &Path) -> io::Result<Self> {
        let surroundings = Surroundings {
            folder,
            tls: None,
            variables: &|_| None,
        };
        Self::of_chain(realm.into(), &surroundings)
    }

    /// As [`Self::open`], with every kind of module. [`Authenticator::check`] then rejects a login that has to wait for a
    /// provider; [`Authenticator::decide`] does not.
    #[doc(hidden)]
    pub fn of_chain(realm: Chain, surroundings: &Surroundings<'_>) -> io::Result<Self> {
        let folder = surroundings.folder;
        let mut modules = Vec::new();
        for link in realm.links() {
            modules.push(match &link.module {
                Module::Basic(LoginModule::Ldap(it)) => OpenModule::Ldap(LdapModule::open(it)),
                Module::Basic(module) => OpenModule::Basic(module.clone()),
                Module::Oidc(it) => OpenModule::Oidc(OidcModule::open(it, surroundings)?),
                Module::Kubernetes(it) => {
                    OpenModule::Kubernetes(KubernetesModule::open(it, surroundings)?)
                }
                Module::Kerberos => OpenModule::Kerberos,
                Module::Http(it) => {
                    OpenModule::Http(HttpModule::open(it, &realm.name, surroundings)?)
                }
            });
        }
        let read = LoadedFiles::open(&realm, folder)?;
        let mut methods = Vec::new();
        for module in realm.scram_logins() {
            methods.extend(scram::methods(folder, module)?);
        }
        Ok(Self {
            methods,
            gssapi: Vec::new(),
            realm,
            modules,
            read,
            guest_warned: AtomicBool::new(false),
            quota: Quota::default(),
            directory_tls: surroundings.tls.cloned(),
        })
    }

    /// Sets the stores for `ldaps://` connections. With `None`, the default, the system's trust store is used.
    #[must_use]
    pub fn with_directory_tls(mut self, tls: Option<Client>) -> Self {
        self.directory_tls = tls;
        self
    }

    /// Sets the Kerberos services. Acceptors take them from the broker's default realm, whichever realm checks their logins.
    #[doc(hidden)]
    #[must_use]
    pub fn with_kerberos(mut self, services: &[KerberosService]) -> Self {
        let open = |it: &KerberosService| (it.scope.clone(), crate::kerberos::method(it.clone()));
        self.gssapi = services.iter().map(open).collect();
        self
    }

    /// The current users and roles.
    fn tables(&self) -> Arc<Tables> {
        Arc::clone(&self.read.current(CHECK_WAIT).tables)
    }

    /// The roles files of the Kubernetes modules.
    fn roles_files(&self) -> impl Iterator<Item = &Reloading<UserTable>> {
        self.modules.iter().filter_map(|module| match module {
            OpenModule::Kubernetes(module) => module.roles.as_ref(),
            _ => None,
        })
    }

    /// Warns once that a failed login was admitted as a guest. Artemis does that silently.
    fn warn_of_guest(&self, user: Option<&str>, why: authentication::Reason) {
        if !self.guest_warned.swap(true, Ordering::Relaxed) {
            let user = user.map_or("(none)", token::redacted);
            security::GUEST_LOGIN.log(format!(
                "The login of user {user} failed ({why}), but GuestLoginModule admitted the client as a guest. To refuse \
                 such clients, remove that module from login.config (logged once)"
            ));
        }
    }

    fn log_refused_token(&self, applicant: &Applicant, replies: &[Reply]) {
        let problems = Vec::from_iter(replies.iter().filter_map(|it| it.problem.as_deref()));
        let is_token = applicant
            .credentials
            .password
            .as_deref()
            .is_some_and(|it| token::redacted(it) != it);
        if is_token && !problems.is_empty() && self.quota.admits("", "token", 10).is_some() {
            security::TOKEN_REFUSED.log(format!(
                "Refused a token in security domain {}: {}. Check the client's token and login.config",
                self.realm.name,
                problems.join("; ")
            ));
        }
    }

    fn run_chain(
        &self,
        applicant: &Applicant,
        proof: Proof,
        replies: &mut Vec<Reply>,
        waiting: Waiting,
    ) -> Verdict {
        let tables = self.tables();
        let ask = |index, what: Asked<'_>, aliases: &[String]| {
            self.ask(
                &self.modules[index],
                (what, aliases),
                applicant,
                proof,
                &tables,
                waiting,
            )
        };
        match decision::decide(&self.realm, applicant, proof, replies, ask) {
            Ok(Decision {
                outcome: Outcome::Accepted(identity),
                expiry,
            }) => {
                if let Some(why) = identity.guest_despite {
                    self.warn_of_guest(applicant.credentials.user.as_deref(), why);
                }
                let identity = Identity {
                    user: identity.user.into(),
                    roles: Arc::new(identity.roles),
                    is_member: false,
                    seat: None,
                };
                Verdict::Accepted(Accepted {
                    identity,
                    expiry,
                    is_cacheable: replies.iter().all(|it| it.is_cacheable),
                })
            }
            Ok(_) => {
                self.log_refused_token(applicant, replies);
                Verdict::Rejected
            }
            Err(pending) => Verdict::Pending(pending),
        }
    }

    fn ask(
        &self,
        module: &OpenModule,
        (what, aliases): (Asked<'_>, &[String]),
        applicant: &Applicant,
        proof: Proof,
        tables: &Tables,
        waiting: Waiting,
    ) -> Result<Reply, Pending> {
        let credentials = &applicant.credentials;
        let answer = match (module, what) {
            (OpenModule::Ldap(module), _) => {
                let tls = self.directory_tls.as_ref();
                return match waiting {
                    Waiting::InPlace => Ok(module.query(tls, what, aliases, credentials).into()),
                    Waiting::ByCaller => module.ask(tls, what, aliases, credentials),
                };
            }
            (OpenModule::Basic(module), Asked::Roles(user)) => {
                let roles = |name: &str| authentication::roles(module, tables, name);
                decision::with_roles_of_aliases(roles(user), aliases, roles)
            }
            (OpenModule::Basic(module), Asked::Who) => {
                authentication::ask(module, tables, &borrowed(applicant))
            }
            (_, Asked::Roles(_)) => Answer::Ignored,
            (OpenModule::Kerberos, _) => match &credentials.user {
                Some(principal) if proof == Proof::Kerberos => Answer::Yes {
                    user: principal.clone(),
                    roles: Vec::new(),
                    guest: false,
                },
                _ => Answer::Ignored,
            },
            (OpenModule::Oidc(module), _) => return module.ask(applicant),
            (OpenModule::Kubernetes(module), _) => {
                return module.ask(credentials.password.as_deref());
            }
            (OpenModule::Http(module), _) => return module.ask(applicant),
        };
        Ok(answer.into())
    }
}

fn borrowed(applicant: &Applicant) -> authentication::Credentials<'_> {
    authentication::Credentials {
        user: applicant.credentials.user.as_deref(),
        password: applicant.credentials.password.as_deref(),
        certificate: applicant.certificate.as_deref().map(|it| Subject {
            name: it.subject(),
            uris: it.uris(),
        }),
    }
}

impl Authenticator for RealmAuthenticator {
    fn check(&self, applicant: &Applicant) -> Result<Identity, Rejected> {
        match self.run_chain(
            applicant,
            Proof::Ordinary,
            &mut Vec::new(),
            Waiting::InPlace,
        ) {
            Verdict::Accepted(accepted) => Ok(accepted.identity),
            Verdict::Rejected | Verdict::Pending(_) => Err(Rejected),
        }
    }

    fn decide(&self, applicant: &Applicant, proof: Proof, replies: &mut Vec<Reply>) -> Verdict {
        self.run_chain(applicant, proof, replies, Waiting::ByCaller)
    }

    fn basis(&self, applicant: &Applicant, user: &str) -> Basis {
        let has_provider = self.modules.iter().any(|module| match module {
            OpenModule::Ldap(_)
            | OpenModule::Oidc(_)
            | OpenModule::Kubernetes(_)
            | OpenModule::Http(_) => true,
            OpenModule::Basic(_) | OpenModule::Kerberos => false,
        });
        let names = [user, applicant.credentials.user.as_deref().unwrap_or(user)];
        match has_provider {
            true => Basis::Provider,
            // The caller has just read the generation, which reloads the files.
            false => Basis::Files(self.read.last().tables.hash_of(&names)),
        }
    }

    fn methods(&self) -> Vec<Arc<dyn Method>> {
        self.methods.clone()
    }

    fn gssapi(&self, scope: &str) -> Option<Arc<dyn Method>> {
        let found = self.gssapi.iter().find(|(name, _)| name == scope);
        found.map(|(_, method)| Arc::clone(method))
    }

    fn reads_certificates(&self) -> bool {
        use LoginModule::{ExternalCertificate, TextFileCertificate};
        use OpenModule::{Basic, Http, Oidc};
        let mut modules = self.modules.iter();
        modules.any(|it| {
            matches!(
                it,
                Basic(TextFileCertificate(_) | ExternalCertificate(_)) | Oidc(_) | Http(_)
            )
        })
    }

    fn generation(&self) -> u64 {
        self.read.refresh(CHECK_WAIT);
        for file in self.roles_files() {
            file.refresh(CHECK_WAIT);
        }
        self.last_generation()
    }

    fn last_generation(&self) -> u64 {
        self.read.reloads() + self.roles_files().map(Reloading::reloads).sum::<u64>()
    }

    fn refresh_briefly(&self) -> bool {
        self.read.refresh_briefly() && self.roles_files().all(Reloading::refresh_briefly)
    }

    fn user_files(&self) -> Vec<UserFile> {
        self.read.refresh_briefly();
        self.read.last().files.concat()
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use hind_config::security::login_config::{ControlFlag, PropertiesLogin, RealmEntry};

    use super::*;

    const USERS: &str = "users.properties";

    /// One module over two files in a new folder, read again when they change.
    fn realm() -> (tempfile::TempDir, RealmAuthenticator) {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join(USERS), "ann = one\n").expect("users");
        fs::write(folder.path().join("roles.properties"), "amq = ann\n").expect("roles");
        let module = PropertiesLogin {
            users_file: USERS.to_owned(),
            roles_file: "roles.properties".to_owned(),
            base_dir: None,
            reload: true,
            debug: false,
        };
        let entry = RealmEntry {
            module: LoginModule::Properties(module),
            flag: ControlFlag::Required,
            line: 1,
        };
        let realm = Realm {
            name: "activemq".to_owned(),
            entries: vec![entry],
        };
        let authenticator = RealmAuthenticator::open(realm, folder.path()).expect("opens");
        (folder, authenticator)
    }

    fn accepts(authenticator: &RealmAuthenticator, password: &str) -> bool {
        let credentials = Credentials {
            user: Some("ann".to_owned()),
            password: Some(password.to_owned()),
        };
        let applicant = Applicant {
            credentials,
            certificate: None,
        };
        authenticator.check(&applicant).is_ok()
    }

    #[test]
    fn a_replaced_user_file_is_reloaded_even_with_the_same_time_and_length() {
        let (folder, authenticator) = realm();
        assert!(accepts(&authenticator, "one"));
        let users = folder.path().join(USERS);
        let modified = fs::metadata(&users).and_then(|old| old.modified());
        let other = folder.path().join("new");
        fs::write(&other, "ann = two\n").expect("written beside it");
        let file = File::options().write(true).open(&other).expect("there");
        let same_time = file.set_modified(modified.expect("has a time"));
        same_time.expect("a time may be set");
        fs::rename(&other, &users).expect("takes its place");
        assert!(accepts(&authenticator, "two") && !accepts(&authenticator, "one"));
        assert_eq!(authenticator.generation(), 1);
    }

    #[test]
    fn logins_share_the_tables_until_a_file_changes() {
        let (folder, authenticator) = realm();
        let before = authenticator.tables();
        assert!(Arc::ptr_eq(&before, &authenticator.tables()));
        fs::write(folder.path().join(USERS), "ann = three\n").expect("users");
        assert!(accepts(&authenticator, "three"));
        assert!(!Arc::ptr_eq(&before, &authenticator.tables()));
    }
}
