// SPDX-License-Identifier: Apache-2.0
//! Log messages about logins and TLS.

subject! {
    "Logins and TLS";

    CLIENT_HANDSHAKE_FAILED = AMQ222208, Warn, ends: Event,
        meaning: "The TLS handshake with a client failed, and its connection was closed.",
        action: "Check that the client uses TLS, that each side trusts the certificate of the other, and that they share \
            a protocol version and cipher suite.";
    #[doc(hidden)]
    REVOCATION_UNDETERMINED = AMQ212081, Warn, ends: Event,
        meaning: "The revocation status of a peer's certificate cannot be determined. The peer is accepted, because \
            `crcOptions` has `SOFT_FAIL`.",
        action: "Check the OCSP responder that the line names, or set `ocspResponderURL` or `crlPath`.";
    #[doc(hidden)]
    LOGINS_THROTTLED_AT_ACCEPTOR = HIND2130, Warn, ends: With[LoginsThrottled],
        meaning: "A client has sent too many wrong passwords. Its further logins are delayed, or refused without a check.",
        action: "Correct the password of the client that the line names, or block its address if it is guessing.";
    CONNECTOR_HANDSHAKE_FAILED = HIND2101, Warn, ends: Silence,
        meaning: "The TLS handshake with another broker or a witness failed, so it is unreachable.",
        action: "Check the certificates and trust stores of both sides.";
    CERTIFICATE_NOT_VALID = HIND2102, Warn, ends: With[CertificateExpired, CertificateNotYetValid],
        meaning: "A certificate in a key store has expired or is not yet valid. Clients that verify it cannot connect.",
        action: "Renew the certificate, or correct the host's clock.";
    #[doc(hidden)]
    CERTIFICATE_EXPIRING = HIND2109, Warn, ends: With[CertificateExpiring],
        meaning: "A certificate of an acceptor or of the web server expires within 14 days.",
        action: "Renew the certificate, and reload the key store.";
    KEY_RELOAD_FAILED = HIND2103, Error, ends: Recovery,
        meaning: "A changed key store or trust store cannot be read. The acceptor keeps its previous keys.",
        action: "Correct the file. It is read again when it changes.";
    USER_RELOAD_FAILED = HIND2104, Warn, ends: Silence,
        meaning: "A changed file of users or roles cannot be read. The previous users and roles stay in force.",
        action: "Correct the file. It is read again when it changes.";
    LDAP_FAILED = HIND2105, Warn, ends: Silence,
        meaning: "An LDAP server cannot be queried. Unless another server of `connectionURL` answers, the directory \
            authenticates no user and grants no role.",
        action: "Check the server, and the URL and credentials in `login.config`.";
    GUEST_LOGIN = HIND2106, Warn, ends: Event,
        meaning: "A login failed, and `GuestLoginModule` admitted the client as a guest. Logged once.",
        action: "To refuse such clients, remove the module from `login.config`, or set its `credentialsInvalidate`.";
    SCRAM_UNAVAILABLE = HIND2107, Warn, ends: Event,
        meaning: "An acceptor lists a SCRAM mechanism, but its realm has no `SCRAMPropertiesLoginModule`, so SCRAM is not \
            offered.",
        action: "Add the module to the realm that `saslLoginConfigScope` names.";
    #[doc(hidden)]
    TOKEN_REFUSED = HIND2120, Warn, ends: Event,
        meaning: "A client's token was refused. The line gives the reason, never the token. At most 10 lines a minute for each \
            security domain.",
        action: "Give the client a valid token, or correct the option that the line names. See \
            [Token logins](../guides/token-logins.md).";
    #[doc(hidden)]
    KEYS_UNAVAILABLE = HIND2121, Warn, ends: Silence,
        meaning: "The keys of an OpenID Connect provider cannot be fetched. Keys that were fetched earlier stay in force.",
        action: "Check the provider, and `provider` and `caCertificate` in `login.config`.";
    #[doc(hidden)]
    PROVIDER_FAILED = HIND2122, Warn, ends: Silence,
        meaning: "The Kubernetes API server, an HTTP login service or a silent LDAP directory gave no usable answer, so its \
            module refused a login.",
        action: "Correct the cause that the line names.";
    #[doc(hidden)]
    KERBEROS_REFUSED = HIND2140, Warn, ends: Event,
        meaning: "A client's Kerberos ticket was refused. The line gives the reason.",
        action: "Check the host name that the client uses, the keytab and the clocks.";
    #[doc(hidden)]
    KEYTAB_UNUSABLE = HIND2141, Warn, ends: Silence,
        meaning: "A keytab cannot be read, or has no AES key of the service. The previous keys, if any, stay in force.",
        action: "Correct the file. It is read again at the next login.";
    #[doc(hidden)]
    GSSAPI_UNAVAILABLE = HIND2142, Warn, ends: Event,
        meaning: "An acceptor lists GSSAPI, but no Kerberos service was loaded for it, so GSSAPI is not offered.",
        action: "Enable security, add the entry that the line names to `login.config`, and restart the broker.";
    #[doc(hidden)]
    LOGIN_WITHDRAWN = HIND2108, Warn, ends: Event,
        meaning: "The login of an open connection is no longer valid: its token has expired, or its user was removed or has \
            another password. The connection has no permissions, and its consumers are closed.",
        action: "The client must connect again with valid credentials.";
}
