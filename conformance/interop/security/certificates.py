# SPDX-License-Identifier: Apache-2.0
"""The sample certificates, and the TLS settings of each client library."""

import ssl
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from proton import SSLDomain

from support.paths import TLS_SAMPLES

SERVER = TLS_SAMPLES / "server-certificate.pem"
AUTHORITY = TLS_SAMPLES / "authority.pem"
ANN = {"cert": TLS_SAMPLES / "client.pem", "key": TLS_SAMPLES / "client-key.pem"}
STORE = "keyStorePassword=store-secret"


def stomp_tls(authority: Path | None, certificate: Mapping[str, Path] | None = None) -> dict[str, str]:
    told = {"ca_certs": str(authority)} if authority else {}
    if certificate:
        told |= {"cert_file": str(certificate["cert"]), "key_file": str(certificate["key"])}
    return told


def mqtt_tls(authority: Path | None, certificate: Mapping[str, Path] | None = None) -> dict[str, Any]:
    told: dict[str, Any] = {"ca_certs": str(authority)} if authority else {"cert_reqs": ssl.CERT_NONE}
    if certificate:
        told |= {"certfile": str(certificate["cert"]), "keyfile": str(certificate["key"])}
    return told


def amqp_tls(authority: Path | None, certificate: Mapping[str, Path] | None = None) -> SSLDomain:
    domain = SSLDomain(SSLDomain.MODE_CLIENT)
    domain.set_peer_authentication(SSLDomain.ANONYMOUS_PEER)
    if authority:
        domain.set_trusted_ca_db(str(authority))
        domain.set_peer_authentication(SSLDomain.VERIFY_PEER)
    if certificate:
        domain.set_credentials(str(certificate["cert"]), str(certificate["key"]), None)
    return domain
