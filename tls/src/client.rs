// SPDX-License-Identifier: Apache-2.0
//! The TLS client, for connectors and the command line.

use std::path::Path;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::CertifiedKey;

use crate::error::Error;
use crate::identity;
use crate::options::{ClientAuth, Options, Secret};
use crate::pem::Pem;
use crate::revocation::Revocation;
use crate::store::KeyEntry;
use crate::{store, suites, trust};

/// The TLS configuration of a connector.
#[derive(Clone, Debug)]
pub struct Client {
    config: Arc<ClientConfig>,
    name: Option<String>,
    revocation: Option<Arc<Revocation>>,
}

impl Client {
    /// Reads the files that the parameters name. Relative names are looked for in the working directory, then in `folder`.
    ///
    /// # Errors
    /// A file or a parameter cannot be used; the text says which and why.
    pub fn open(options: &Options, folder: &Path) -> Result<Self, Error> {
        let provider = Arc::new(suites::provider(&options.suites)?);
        let (servers, revocation) = trust::server_verifier(options, &provider, folder)?;
        let keys = identity::load(options, &provider, folder)?.map(|identity| identity.keys);
        let client = Self::new(options, provider, servers, keys.unwrap_or_default())?;
        Ok(Self {
            revocation,
            ..client
        })
    }

    /// The URI parameters with which a program that can read an acceptor's key store connects to that acceptor. It trusts the
    /// store's certificates, which rarely name the local address.
    ///
    /// # Errors
    /// The key store cannot be read.
    #[doc(hidden)]
    pub fn parameters_for(
        acceptor: &Options,
        folder: &Path,
    ) -> Result<Vec<(&'static str, String)>, Error> {
        let keys = &acceptor.keys;
        let path = store::find(keys.path.as_deref().unwrap_or_default(), folder)?;
        let clear = |it: Option<&Secret>| it.map(|it| it.text().to_owned());
        let file = [
            Some(path.display().to_string()),
            clear(keys.password.as_ref()),
            keys.kind.clone(),
        ];
        let mut all = vec![
            ("sslEnabled", Some("true".to_owned())),
            ("verifyHost", Some("false".to_owned())),
            // For an IP address no name is sent, which every `sniHost` allows.
            (
                "sniHost",
                acceptor
                    .sni_pattern
                    .as_ref()
                    .map(|_| "127.0.0.1".to_owned()),
            ),
        ];
        all.extend(
            ["trustStorePath", "trustStorePassword", "trustStoreType"]
                .into_iter()
                .zip(file.clone()),
        );
        if acceptor.client_auth == ClientAuth::Needed {
            all.extend(
                ["keyStorePath", "keyStorePassword", "keyStoreType"]
                    .into_iter()
                    .zip(file),
            );
            all.push(("keyPassword", clear(acceptor.key_password.as_ref())));
            all.push(("keyStoreAlias", acceptor.key_alias.clone()));
        }
        Ok(Vec::from_iter(
            all.into_iter()
                .filter_map(|(name, value)| Some((name, value?))),
        ))
    }

    /// A client with a connector's defaults and these certificates as its stores.
    ///
    /// # Errors
    /// A certificate or the key cannot be used.
    pub fn from_pem(pem: &Pem) -> Result<Self, Error> {
        let unreadable = |error| Error::new(format!("cannot read PEM: {error}"));
        let certificates = |text: &str| {
            let all = CertificateDer::pem_slice_iter(text.as_bytes());
            all.collect::<Result<Vec<_>, _>>().map_err(unreadable)
        };
        let provider = Arc::new(suites::provider(&[])?);
        let servers = trust::pem_server_verifier(certificates(&pem.trusted)?, &provider)?;
        let mut keys = Vec::new();
        if let Some((chain, key)) = &pem.identity {
            let entry = KeyEntry {
                alias: String::new(),
                key: Ok(PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(unreadable)?),
                chain: certificates(chain)?,
            };
            let key = identity::certified(entry, &provider).map_err(Error::new)?;
            keys.push(Arc::new(key));
        }
        Self::new(&Options::connector(), provider, servers, keys)
    }

    fn new(
        options: &Options,
        provider: Arc<CryptoProvider>,
        servers: Arc<dyn ServerCertVerifier>,
        keys: Vec<Arc<CertifiedKey>>,
    ) -> Result<Self, Error> {
        let versions = suites::versions(&options.versions)?;
        let config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions)
            .map_err(|error| {
                Error::new(format!("enabledProtocols and enabledCipherSuites: {error}"))
            })?
            .dangerous()
            .with_custom_certificate_verifier(servers)
            .with_client_cert_resolver(Arc::new(Keys(keys)));
        Ok(Self {
            config: Arc::new(config),
            name: options.sni_name.clone(),
            revocation: None,
        })
    }

    /// The check that a server's certificates must pass after the handshake, if any.
    #[doc(hidden)]
    pub fn revocation(&self) -> Option<&Arc<Revocation>> {
        self.revocation.as_ref()
    }

    /// The same client, which offers this application protocol (ALPN).
    #[doc(hidden)]
    #[must_use]
    pub fn with_alpn(mut self, protocol: Option<&str>) -> Self {
        Arc::make_mut(&mut self.config)
            .alpn_protocols
            .extend(protocol.map(|it| it.as_bytes().to_vec()));
        self
    }

    /// The configuration for a new connection. It asks no OCSP responder.
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.config)
    }

    /// The server name to request (SNI) when connecting to `host`.
    ///
    /// # Errors
    /// The name is neither a DNS name nor an IP address.
    pub fn server_name(&self, host: &str) -> Result<ServerName<'static>, Error> {
        let name = self.name.as_deref().unwrap_or(host);
        let name = name.trim_start_matches('[').trim_end_matches(']');
        let parsed = ServerName::try_from(name.to_owned());
        parsed
            .map_err(|error| Error::new(format!("cannot use {name} as a TLS server name: {error}")))
    }
}

/// Presents the first certificate whose signature scheme the server supports.
#[derive(Debug)]
struct Keys(Vec<Arc<CertifiedKey>>);

impl ResolvesClientCert for Keys {
    fn resolve(&self, _: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let is_supported = |key: &&Arc<CertifiedKey>| key.key.choose_scheme(schemes).is_some();
        self.0.iter().find(is_supported).cloned()
    }

    fn has_certs(&self) -> bool {
        !self.0.is_empty()
    }
}
