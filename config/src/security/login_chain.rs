// SPDX-License-Identifier: Apache-2.0
//! A security domain with every kind of login module. [`LoginModule`] and [`Realm`] are released and cannot grow, so a new
//! module is a variant of [`Module`].

use std::ops::Deref;

use crate::file_error::FileError;
use crate::security::login_config::{ControlFlag, LoginModule, Realm, RealmEntry};
use crate::security::login_grammar::WrittenModule;
use crate::security::login_modules::{self, Options, PACKAGE, Unusable};
use crate::security::provider_logins::{
    HTTP_MODULE, HttpLogin, KubernetesLogin, OidcLogin, Provider,
};

/// Any login module, with its options.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Module {
    /// One that a [`Realm`] can hold.
    Basic(LoginModule),
    /// `OIDCLoginModule`: the password is a JWT of an OpenID Connect provider.
    Oidc(Box<OidcLogin>),
    /// `KubernetesLoginModule`: the API server reviews the password as a token.
    Kubernetes(KubernetesLogin),
    /// `hind.HttpLoginModule`: a web service decides.
    Http(HttpLogin),
    /// `Krb5LoginModule`: admits the principal that a client has proved by GSSAPI, and ignores all other clients.
    Kerberos,
}

/// A login module of a [`Chain`], with its control flag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    pub module: Module,
    pub flag: ControlFlag,
    /// Line of the module's class in `login.config`.
    pub line: u32,
}

/// A resolved security domain: its login modules in order. It dereferences to the [`Realm`] of its basic modules, which has
/// the name and the user files but must not decide a login.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chain {
    links: Vec<Link>,
    basic: Realm,
}

impl Chain {
    pub(crate) fn new(name: String, links: Vec<Link>) -> Self {
        let entry = |link: &Link| match &link.module {
            Module::Basic(module) => Some(RealmEntry {
                module: module.clone(),
                flag: link.flag,
                line: link.line,
            }),
            _ => None,
        };
        let entries = links.iter().filter_map(entry).collect();
        let basic = Realm { name, entries };
        Self { links, basic }
    }

    pub fn links(&self) -> &[Link] {
        &self.links
    }

    pub fn remove_guests(&mut self) {
        self.links.retain(|link| !link.module.is_guest());
        *self = Self::new(self.name.clone(), std::mem::take(&mut self.links));
    }

    /// Whether a module connects to a server over TLS with the default trust store.
    pub fn uses_default_trust(&self) -> bool {
        let mut providers = self.links.iter().filter_map(|it| it.module.provider());
        self.uses_ldaps() || providers.any(|it| it.uses_tls() && it.ca_certificate.is_none())
    }
}

impl Deref for Chain {
    type Target = Realm;

    fn deref(&self) -> &Realm {
        &self.basic
    }
}

impl From<Realm> for Chain {
    fn from(realm: Realm) -> Self {
        let link = |entry: RealmEntry| Link {
            module: Module::Basic(entry.module),
            flag: entry.flag,
            line: entry.line,
        };
        Self::new(realm.name, realm.entries.into_iter().map(link).collect())
    }
}

impl Module {
    pub fn is_guest(&self) -> bool {
        matches!(self, Self::Basic(LoginModule::Guest(_)))
    }

    /// The provider that `login.config` names.
    pub fn provider(&self) -> Option<&Provider> {
        match self {
            Self::Oidc(oidc) => Some(&oidc.provider),
            Self::Http(http) => Some(&http.provider),
            _ => None,
        }
    }

    /// Reads one module and its options. What is ignored of them is appended to `warnings`.
    pub(crate) fn resolve(
        written: &WrittenModule,
        warnings: &mut Vec<FileError>,
    ) -> Result<Self, Unusable> {
        let mut options = Options::new(written, warnings);
        let module = match written.class.strip_prefix(PACKAGE) {
            Some("OIDCLoginModule") => options.oidc().map(|it| Self::Oidc(Box::new(it))),
            Some("KubernetesLoginModule") => Some(Self::Kubernetes(options.kubernetes())),
            Some("Krb5LoginModule") => {
                options.only(&["debug"]);
                Some(Self::Kerberos)
            }
            None if written.class == HTTP_MODULE => options.http().map(Self::Http),
            _ => return login_modules::resolve(written, warnings).map(Self::Basic),
        };
        options.finish(module)
    }

    /// As [`Self::resolve`], but a module that a [`Realm`] cannot hold counts as missing.
    pub(crate) fn resolve_basic(
        written: &WrittenModule,
        warnings: &mut Vec<FileError>,
    ) -> Result<Self, Unusable> {
        login_modules::resolve(written, warnings).map(Self::Basic)
    }
}
