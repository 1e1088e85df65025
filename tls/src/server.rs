// SPDX-License-Identifier: Apache-2.0
//! The TLS server, for acceptors.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hind_model::security::certificate::ServerCertificate;
use parking_lot::RwLock;
use regex::Regex;
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::Ticketer;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::error::Error;
use crate::file_stamp::FileStamp;
use crate::identity::{self, Identity};
use crate::options::{Options, whole_name_pattern};
use crate::revocation::Revocation;
use crate::{resumption, store, suites, trust};

/// The TLS configuration of an acceptor. Its files can be reloaded at any time without affecting open connections.
#[derive(Debug)]
pub struct Server {
    options: Options,
    folder: PathBuf,
    /// The server names (SNI) that clients may request.
    names: Option<Regex>,
    loaded: RwLock<Loaded>,
}

/// The configuration of the handshake, and the checks that must follow it.
#[derive(Debug)]
struct Configured {
    handshake: Arc<ServerConfig>,
    revocation: Option<Arc<Revocation>>,
    certificate: Option<ServerCertificate>,
}

/// The configuration built from the files, and their stamps at that time.
#[derive(Debug)]
struct Loaded {
    config: Configured,
    stamps: Vec<Option<FileStamp>>,
}

impl Server {
    /// Reads the files that the parameters name. Relative names are looked for in the working directory, then in `folder`. With
    /// it come warnings for the log.
    ///
    /// # Errors
    /// A file or a parameter cannot be used; the text says which and why.
    pub fn open(options: Options, folder: &Path) -> Result<(Self, Vec<String>), Error> {
        let stamps = stamps(&options, folder);
        let (config, warnings) = config(&options, folder)?;
        let loaded = RwLock::new(Loaded { config, stamps });
        let server = Self {
            names: options.sni_pattern.as_deref().and_then(whole_name_pattern),
            folder: folder.to_owned(),
            options,
            loaded,
        };
        Ok((server, warnings))
    }

    /// The configuration for a new connection. It asks no OCSP responder.
    pub fn config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.loaded.read().config.handshake)
    }

    /// The check that a client's certificates must pass after the handshake, if any.
    #[doc(hidden)]
    pub fn revocation(&self) -> Option<Arc<Revocation>> {
        self.loaded.read().config.revocation.clone()
    }

    /// As [`Self::config`]. If there is a [`Revocation`], a session is resumed only if its certificates are known to pass it.
    #[doc(hidden)]
    pub fn config_resuming(
        &self,
        is_known_to_pass: fn(&Revocation, &[CertificateDer<'_>]) -> bool,
    ) -> Arc<ServerConfig> {
        let mut config = self.config();
        if let Some(revocation) = self.revocation() {
            resumption::restrict(Arc::make_mut(&mut config), move |chain| {
                is_known_to_pass(&revocation, chain)
            });
        }
        config
    }

    /// The certificate in force that expires first.
    #[doc(hidden)]
    pub fn certificate(&self, listener: &str) -> Option<ServerCertificate> {
        let certificate = self.loaded.read().config.certificate.clone()?;
        Some(ServerCertificate {
            listener: listener.to_owned(),
            ..certificate
        })
    }

    /// Whether clients may ask for this name.
    pub fn answers_to(&self, name: Option<&str>) -> bool {
        let pattern = self.names.as_ref();
        pattern
            .zip(name)
            .is_none_or(|(pattern, name)| pattern.is_match(name))
    }

    /// The timeout for a client's handshake; `None`: no timeout.
    pub fn handshake_timeout(&self) -> Option<Duration> {
        self.options.handshake_timeout
    }

    /// Whether the certificate of a client has to name its host.
    pub fn verifies_host(&self) -> bool {
        self.options.verify_host
    }

    /// See [`Options::files`].
    #[doc(hidden)]
    pub fn files(&self) -> String {
        self.options.files()
    }

    /// Whether files that change are to be read again.
    pub fn reloads(&self) -> bool {
        self.options.auto_reload
    }

    /// Reloads the files if one has changed. Returns whether it did, and warnings for the log.
    ///
    /// # Errors
    /// A file cannot be used; the previous configuration stays in force.
    pub fn refresh(&self) -> Result<(bool, Vec<String>), Error> {
        let stamps = stamps(&self.options, &self.folder);
        if self.loaded.read().stamps == stamps {
            return Ok((false, Vec::new()));
        }
        // One attempt for each change.
        self.loaded.write().stamps = stamps;
        self.reload().map(|warnings| (true, warnings))
    }

    /// Reloads the files and returns warnings for the log.
    ///
    /// # Errors
    /// A file cannot be used; the previous configuration stays in force.
    pub fn reload(&self) -> Result<Vec<String>, Error> {
        let (config, warnings) = config(&self.options, &self.folder)?;
        self.loaded.write().config = config;
        Ok(warnings)
    }
}

fn stamps(options: &Options, folder: &Path) -> Vec<Option<FileStamp>> {
    let stores = [&options.keys, &options.trust].into_iter();
    let mut files: Vec<PathBuf> = stores.flat_map(|file| store::files(file, folder)).collect();
    let revoked = options.crl_path.as_deref();
    files.extend(revoked.and_then(|path| store::find(path, folder).ok()));
    files.iter().map(|path| FileStamp::of(path)).collect()
}

fn config(options: &Options, folder: &Path) -> Result<(Configured, Vec<String>), Error> {
    let provider = Arc::new(suites::provider(&options.suites)?);
    let versions = suites::versions(&options.versions)?;
    let Some(identity) = identity::load(options, &provider, folder)? else {
        return Err(Error::new("sslEnabled needs a keyStorePath"));
    };
    let (clients, revocation) = trust::client_verifier(options, &provider, folder)?;
    let Identity { keys, warnings } = identity;
    let certificate = identity::first_to_expire(&keys, options);
    let mut config = ServerConfig::builder_with_provider(Arc::<CryptoProvider>::clone(&provider))
        .with_protocol_versions(&versions)
        .map_err(|error| Error::new(format!("enabledProtocols and enabledCipherSuites: {error}")))?
        .with_client_cert_verifier(Arc::clone(&clients))
        .with_cert_resolver(Arc::new(Keys(keys)));
    // The keys of the tickets exist only in this configuration, so a reload ends all resumption.
    config.ticketer = Ticketer::new()
        .map_err(|error| Error::new(format!("cannot make a key for session tickets: {error}")))?;
    config.send_tls13_tickets = 1;
    if clients.offer_client_auth() {
        // The check of the host looks up names, for which the handshake cannot wait.
        let verifies_host = options.verify_host;
        resumption::restrict(&mut config, move |chain| {
            !verifies_host
                && clients
                    .verify_client_cert(&chain[0], &chain[1..], UnixTime::now())
                    .is_ok()
        });
    }
    Ok((
        Configured {
            handshake: Arc::new(config),
            revocation,
            certificate,
        },
        warnings,
    ))
}

/// Presents the first certificate whose signature scheme the client supports.
#[derive(Debug)]
struct Keys(Vec<Arc<CertifiedKey>>);

impl ResolvesServerCert for Keys {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let is_supported =
            |key: &&Arc<CertifiedKey>| key.key.choose_scheme(hello.signature_schemes()).is_some();
        self.0.iter().find(is_supported).cloned()
    }
}
