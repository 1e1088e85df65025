# SPDX-License-Identifier: Apache-2.0
"""A real OpenID Connect provider on loopback (npm `oidc-provider`, found by NODE_PATH), and a broker with a given login.config."""

import json
import ssl
import subprocess
import time
import urllib.request
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Self

from support.broker import Broker, basic, die_with_parent
from support.paths import TLS_SAMPLES
from support.servers import free_port

JAAS = "org.apache.activemq.artemis.spi.core.security.jaas"
AUDIENCE = "hind"
CERTIFICATE = TLS_SAMPLES / "server-certificate.pem"


def module(name: str, flag: str, **options: object) -> str:
    """An entry of login.config. A name without a package is Artemis's."""
    written = "".join(f' {option}="{value}"' for option, value in options.items() if value is not None)
    return f"{name if '.' in name else f'{JAAS}.{name}'} {flag}{written};\n"


def properties_module(flag: str = "sufficient") -> str:
    """The module for the users that `create` writes."""
    return module("PropertiesLoginModule", flag, **{f"org.apache.activemq.jaas.properties.{it}": f"artemis-{it}s.properties"
                                                    for it in ("user", "role")})


class Provider:
    """`with Provider() as provider`. Its clients `ann` and `bob` get tokens by the client credentials grant."""

    def __init__(self, tls: bool = False) -> None:
        self.url = f"https://localhost:{free_port()}" if tls else f"http://127.0.0.1:{free_port()}"
        self.tls = ssl.create_default_context(cafile=CERTIFICATE) if tls else None
        command = ["node", str(Path(__file__).with_name("oidc_provider.js")), self.url]
        command += [str(TLS_SAMPLES / "server.p12"), "store-secret"] if tls else []
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
        self.fetches()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.communicate(timeout=30)

    def command(self, *words: object) -> Any:
        assert self.process.stdin and self.process.stdout
        print(json.dumps(words), file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        assert answer, "the provider has ended; is oidc-provider in NODE_PATH?"
        return json.loads(answer)

    def module(self, flag: str = "sufficient", **options: object) -> str:
        """The entry of login.config that accepts this provider's tokens."""
        usual = {"provider": self.url, "audience": AUDIENCE, "rolesPaths": "realm_access.roles",
                 "caCertificate": CERTIFICATE if self.tls else None}
        return module("OIDCLoginModule", flag, **usual | options)

    def token(self, user: str = "ann", roles: Iterable[str] = ("amq",), seconds: int = 600, audience: str = AUDIENCE, **claims: object) -> str:
        """An access token from the token endpoint, which works during `fail` too."""
        self.command("grant", {"audience": audience, "seconds": seconds, "claims": {"realm_access": {"roles": list(roles)}, **claims}})
        request = urllib.request.Request(f"{self.url}/token", b"grant_type=client_credentials", {"Authorization": basic(user, "secret")})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls))
        with opener.open(request, timeout=30) as response:
            return str(json.load(response)["access_token"])

    def claims(self, **changes: object) -> str:
        """The payload of a valid token, with these changes."""
        valid = {"iss": self.url, "aud": AUDIENCE, "sub": "ann", "azp": "ann", "exp": int(time.time()) + 600, "realm_access": {"roles": ["amq"]}}
        return json.dumps(valid | changes)

    def sign(self, *payloads: str, foreign: bool = False, **header: object) -> list[str]:
        """Tokens that the provider would not issue. They are signed with its key, or with a `foreign` one under the same id."""
        return list(self.command("sign", header, payloads, foreign))

    def rotate(self, algorithm: str = "ES256", keep_old: bool = False) -> None:
        self.command("rotate", algorithm, keep_old)

    def fail(self, fault: str | Mapping[str, object] | None) -> None:
        """`reset` or `hang` for all requests; a `status`, `headers` and `body` in place of the key set; None to recover."""
        self.command("fail", fault)

    def fetches(self) -> int:
        """How often the key set has been requested."""
        return int(self.command("fetches"))


class WithLogins(Broker):
    """The default domain has the modules `logins`. Each of `domains` has its own acceptor for all protocols, at `door(name)`.

    `parameters` are added to these acceptors, by name. `files` are written to `etc`. `audited` enables the audit log of logins.
    """

    def __init__(self, program: str | Path, logins: str, domains: Mapping[str, str] | None = None, parameters: Mapping[str, str] | None = None,
                 files: Mapping[str, bytes] | None = None, audited: bool = True, **options: Any) -> None:
        super().__init__(program, anonymous=False, **options)
        self.audit_level = "INFO" if audited else "OFF"
        self.logins, self.domains, self.parameters, self.files = logins, domains or {}, parameters or {}, files or {}

    def door(self, name: str) -> int:
        return self.further_port(list(self.domains).index(name))

    def create(self) -> None:
        super().create()
        etc = self.instance / "etc"
        domains = {"activemq": self.logins, **self.domains}
        (etc / "login.config").write_text("".join(f"{name} {{\n{modules}}};\n" for name, modules in domains.items()), encoding="utf-8")
        for name, content in self.files.items():
            (etc / name).write_bytes(content)
        doors = "".join(f'<acceptor name="{name}">tcp://127.0.0.1:{self.door(name)}?securityDomain={name}{self.parameters.get(name, "")}</acceptor>'
                        for name in self.domains)
        for name, old, new in [("broker.xml", "<acceptors>", f"<acceptors>{doors}"),
                               ("log4j2.properties", "audit_resource.level = OFF", f"audit_resource.level = {self.audit_level}")]:
            (etc / name).write_text((etc / name).read_text(encoding="utf-8").replace(old, new, 1), encoding="utf-8")

    def audit_text(self) -> str:
        return (self.instance / "log" / "audit.log").read_text(encoding="utf-8")
