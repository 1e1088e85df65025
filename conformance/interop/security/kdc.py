# SPDX-License-Identifier: Apache-2.0
"""MIT Kerberos on loopback: a KDC with a realm of its own, and the client side of its GSS-API library."""

import ctypes
import os
import subprocess
from ctypes import byref, c_char_p, c_size_t, c_uint32, c_void_p
from pathlib import Path
from typing import Self

from support.broker import can_bind, wait_until
from support.servers import Server, free_port

REALM = "EXAMPLE.TEST"
ENCRYPTION_TYPES = ["aes128-cts-hmac-sha1-96", "aes256-cts-hmac-sha1-96", "aes128-cts-hmac-sha256-128", "aes256-cts-hmac-sha384-192"]
CONFIGURATION = """
[libdefaults]
    default_realm = {realm}
    default_keytab_name = FILE:{home}/service.keytab
    dns_lookup_kdc = false
    dns_lookup_realm = false
    dns_uri_lookup = false
    dns_canonicalize_hostname = false
    rdns = false
    udp_preference_limit = 1
[realms]
    {realm} = {{
        kdc = 127.0.0.1:{port}
        kdc_listen = 127.0.0.1:{port}
        kdc_tcp_listen = 127.0.0.1:{port}
        database_name = {home}/database
        key_stash_file = {home}/stash
    }}
[logging]
    default = FILE:{home}/kdc.log
"""


class Kdc:
    """A running KDC in the folder `home`. Only `environment` leads MIT's programs and library to it."""

    def __init__(self, home: Path) -> None:
        self.home, self.port = home, free_port()
        self.configuration = home / "krb5.conf"
        self.configuration.write_text(CONFIGURATION.format(realm=REALM, home=home, port=self.port), encoding="utf-8")
        self.environment = {"KRB5_CONFIG": str(self.configuration), "KRB5_KDC_PROFILE": str(self.configuration),
                            "KRB5CCNAME": f"FILE:{home}/tickets", "KRB5RCACHETYPE": "none"}

    def __enter__(self) -> Self:
        self.run("kdb5_util", "create", "-s", "-P", "master")
        self.server = Server(self.home / "kdc.log", ["env", *(f"{name}={value}" for name, value in self.environment.items()), "krb5kdc", "-n"])
        wait_until(lambda: not can_bind(self.port), 20, "the KDC's start")
        return self

    def __exit__(self, *_: object) -> None:
        self.server.__exit__()

    def run(self, *words: object) -> None:
        subprocess.run(list(map(str, words)), env=os.environ | self.environment, check=True, timeout=60, stdout=subprocess.DEVNULL)

    def add(self, principal: str, keytab: str, *options: str, kind: str = ENCRYPTION_TYPES[1]) -> None:
        """A new principal, whose tickets and session keys have this encryption type."""
        self.run("kadmin.local", "addprinc", "-randkey", *options, principal)
        self.run("kadmin.local", "setstr", principal, "session_enctypes", kind)
        self.new_key(principal, keytab, kind)

    def new_key(self, principal: str, keytab: str, kind: str = ENCRYPTION_TYPES[1]) -> None:
        """Gives the principal its next key version, and appends that to the keytab."""
        self.run("kadmin.local", "ktadd", "-k", self.home / keytab, "-e", f"{kind}:normal", principal)

    def kinit(self, principal: str) -> None:
        """Replaces all tickets of `Initiator`."""
        self.run("kinit", "-k", "-t", self.home / "clients.keytab", principal)


class Buffer(ctypes.Structure):
    _fields_ = [("length", c_size_t), ("value", c_void_p)]

    @classmethod
    def of(cls, data: bytes) -> Self:
        return cls(len(data), ctypes.cast(c_char_p(data), c_void_p))

    def read(self) -> bytes:
        return ctypes.string_at(self.value, self.length)


class Initiator:
    """One context of the library that Cyrus SASL uses. The process needs the KDC's `environment`. Its little memory is not freed."""

    MUTUAL, REPLAY, SEQUENCE, CONFIDENTIALITY, INTEGRITY = 2, 4, 8, 16, 32

    def __init__(self, service: str, is_mutual: bool = True) -> None:
        self.library = ctypes.CDLL("libgssapi_krb5.so.2")
        self.flags = self.MUTUAL * is_mutual | self.REPLAY | self.SEQUENCE | self.CONFIDENTIALITY | self.INTEGRITY
        self.context, self.name, self.is_mutual = c_void_p(), c_void_p(), is_mutual
        kind = c_void_p.in_dll(self.library, "GSS_KRB5_NT_PRINCIPAL_NAME")
        self.call("gss_import_name", byref(Buffer.of(f"{service}@{REALM}".encode())), kind, byref(self.name))
        self.first = self.step(b"")

    def call(self, function: str, *arguments: object) -> None:
        minor = c_uint32()
        major = getattr(self.library, function)(byref(minor), *arguments)
        assert major in (0, 1), f"{function}: status {major:#x}, {minor.value:#x}"

    def step(self, token: bytes) -> bytes:
        out = Buffer()
        self.call("gss_init_sec_context", None, byref(self.context), self.name, None, self.flags, 0, None, byref(Buffer.of(token)), None,
                  byref(out), None, None)
        return out.read()

    def unwrap(self, token: bytes) -> bytes:
        out = Buffer()
        self.call("gss_unwrap", self.context, byref(Buffer.of(token)), byref(out), None, None)
        return out.read()

    def wrap(self, data: bytes, is_sealed: bool = False) -> bytes:
        out = Buffer()
        self.call("gss_wrap", self.context, int(is_sealed), 0, byref(Buffer.of(data)), None, byref(out))
        return out.read()
