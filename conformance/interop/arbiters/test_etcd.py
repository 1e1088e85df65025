# SPDX-License-Identifier: Apache-2.0
"""The etcd lock manager against a real etcd. A lock coordinator opens the STOMP acceptor while the broker holds the lock."""

import re
import shutil
import subprocess

import pytest

from arbiters.services import EtcdProxy, Locked, await_lock, await_log, locked, manager, run_etcd, self_signed
from support.broker import wait_until
from support.servers import free_port

pytestmark = pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed")

SECONDS = 60
REGISTER = "/hind/the-lock/register"


@pytest.fixture
def etcd(tmp_path):
    with run_etcd(tmp_path) as server:
        yield server


@pytest.fixture
def compete(start_broker):
    return lambda endpoints, **properties: start_broker(Locked, configure=locked(manager("etcd", endpoints=endpoints, **properties)))


def test_renewals_add_no_revision(etcd, compete):
    with EtcdProxy(etcd) as proxy:
        broker = compete(proxy.url)
        await_lock(broker)
        revision = etcd.get(REGISTER)["header"]["revision"]
        proxy.await_more("lease/keepalive", 4)
        assert etcd.get(REGISTER)["header"]["revision"] == revision
        assert broker.accepts("stomp")


def test_a_revoked_lease_is_replaced_and_the_holder_key_written_again(etcd, compete):
    def holder():
        return etcd.get("/hind/the-lock/holder").get("kvs")

    await_lock(compete(etcd.url))
    revoked = holder()[0]["lease"]
    etcd.call("lease/revoke", ID=revoked)
    assert wait_until(holder, SECONDS, "the holder key")[0]["lease"] != revoked


@pytest.mark.parametrize("endpoints", [1, 2])
def test_a_write_whose_reply_is_lost_is_read_back_and_not_made_again(etcd, compete, endpoints):
    with EtcdProxy(etcd) as proxy:
        proxy.writes_to_lose = 1
        await_lock(compete(",".join([proxy.url] * endpoints)))
        assert proxy.writes_to_lose == 0
        assert etcd.get(REGISTER)["kvs"][0]["version"] == "1"


def test_an_expired_token_is_renewed_without_a_failed_request(tmp_path, compete):
    _, key = self_signed(tmp_path)
    public = tmp_path / "public.pem"
    subprocess.run(["openssl", "pkey", "-in", key, "-pubout", "-out", public], check=True)
    tokens = f"jwt,pub-key={public},priv-key={key},sign-method=RS256,ttl=2s"
    with run_etcd(tmp_path, "--auth-token", tokens) as etcd, EtcdProxy(etcd) as proxy:
        etcd.enable_authentication("secret")
        broker = compete(proxy.url, user="root", password="secret")
        await_lock(broker)
        wait_until(lambda: any(status == 401 for _, status in proxy.seen), SECONDS, "the token's expiry")
        proxy.await_more("kv/txn", 2)
        assert not re.search("HTTP 401|Unauthorized", broker.log_text())
        assert broker.accepts("stomp")


def test_a_user_is_accepted_by_an_etcd_without_authentication(etcd, compete):
    await_lock(compete(etcd.url, user="root", password="secret"))


def test_a_wrong_password_is_logged_once_in_etcds_words(etcd, compete):
    etcd.enable_authentication("secret")
    with EtcdProxy(etcd) as proxy:
        broker = compete(proxy.url, user="root", password="not-the-secret")
        await_log(broker, "invalid user ID or password")
        logins = len(proxy.seen)
        wait_until(lambda: len(proxy.seen) >= logins + 3, SECONDS, "further logins")
        assert broker.log_text().count("invalid user ID or password") == 1
        assert "not-the-secret" not in broker.log_text()


def test_a_full_database_is_named_and_the_lock_taken_after_the_alarm(etcd, compete):
    member = etcd.get(REGISTER)["header"]["member_id"]
    etcd.call("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=member)
    broker = compete(etcd.url)
    await_log(broker, "database space exceeded (compact and defragment")
    etcd.call("maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=member)
    await_lock(broker)


def test_a_missing_gateway_is_named(tmp_path, compete):
    with run_etcd(tmp_path, "--enable-grpc-gateway=false") as etcd:
        await_log(compete(etcd.url), "enable-grpc-gateway: true")


def test_proxy_variables_are_ignored(etcd, compete, monkeypatch):
    for name in ("ALL_PROXY", "HTTP_PROXY", "HTTPS_PROXY"):
        monkeypatch.setenv(name, f"http://127.0.0.1:{free_port()}")
    for name in ("NO_PROXY", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    await_lock(compete(etcd.url))


def test_a_self_signed_certificate_is_accepted_only_from_the_trust_store(tmp_path, compete):
    (certificate, key), port = self_signed(tmp_path), free_port()
    (tmp_path / "other").mkdir()
    other, _ = self_signed(tmp_path / "other")
    with run_etcd(tmp_path, "--cert-file", certificate, "--key-file", key, tls_port=port):
        await_log(compete(f"https://127.0.0.1:{port}", trustStorePath=other), "invalid peer certificate")
        await_lock(compete(f"https://127.0.0.1:{port}", trustStorePath=certificate))


def test_a_client_certificate_with_a_common_name_is_named_as_the_cause(tmp_path, compete):
    (certificate, key), port = self_signed(tmp_path), free_port()
    keys = tmp_path / "keys.pem"
    keys.write_bytes(key.read_bytes() + certificate.read_bytes())
    flags = ["--cert-file", certificate, "--key-file", key, "--client-cert-auth", "--trusted-ca-file", certificate]
    with run_etcd(tmp_path, *flags, tls_port=port) as etcd:
        etcd.enable_authentication("secret")
        broker = compete(f"https://127.0.0.1:{port}", trustStorePath=certificate, keyStorePath=keys, user="root", password="secret")
        await_log(broker, "refuses client certificates that have a CN")
