# SPDX-License-Identifier: Apache-2.0
"""Wrong passwords at the web server are throttled. Each test is a client at a loopback address of its own."""

import http.client
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.broker import PASSWORD, USER, basic, wait_until
from support.browser import Browser
from support.jolokia import BASE, Managed

pytestmark = pytest.mark.hind_only


@pytest.fixture(scope="module")
def web(share_broker):
    broker = share_broker(Managed)
    broker.wait_for_web()
    return broker


def attempt(web, source, password, user=USER, forwarded=None):
    connection = http.client.HTTPConnection("127.0.0.1", web.web_port, timeout=30, source_address=(source, 0))
    headers = {"Origin": "http://localhost", "Authorization": basic(user, password)}
    connection.request("GET", f"{BASE}/version", headers=headers | ({"X-Forwarded-For": forwarded} if forwarded else {}))
    with connection.getresponse() as reply:
        connection.close()
        return reply


def in_parallel(call, count=60):
    with ThreadPoolExecutor(count) as pool:
        return Counter(it.status for it in pool.map(call, range(count)))


def test_parallel_guesses_get_five_checks_and_affect_no_other_user_or_address(web):
    assert in_parallel(lambda _: attempt(web, "127.0.0.2", PASSWORD)) == {200: 60}
    assert in_parallel(lambda it: attempt(web, "127.0.0.2", f"guess{it}")) == {403: 5, 429: 55}
    reply = attempt(web, "127.0.0.2", PASSWORD)
    assert reply.status == 429 and 1 <= int(reply.headers["Retry-After"]) <= 10
    assert (attempt(web, "127.0.0.2", "viewer", "viewer").status, attempt(web, "127.0.0.3", PASSWORD).status) == (200, 200)
    line = f'HIND2205: Too many failed logins at the web server from 127.0.0.2, now as user "{USER}"'
    assert wait_until(lambda: web.log_text().count(line)) == 1
    assert "guess" not in web.log_text()


def test_an_outdated_password_does_not_lock_out_the_right_one_at_the_same_address(web):
    assert in_parallel(lambda _: attempt(web, "127.0.0.4", "outdated")) == {403: 5, 429: 55}
    assert attempt(web, "127.0.0.4", PASSWORD).status == 200


def test_the_clients_of_a_proxy_are_told_apart_but_inventing_them_is_limited(web):
    assert in_parallel(lambda it: attempt(web, "127.0.0.5", f"guess{it}", forwarded=f"192.0.2.{it}, 192.0.2.200")) == {403: 5, 429: 55}
    assert attempt(web, "127.0.0.5", PASSWORD, forwarded="192.0.2.201").status == 200
    # One more failure is free every 2 s.
    assert 30 <= in_parallel(lambda it: attempt(web, "127.0.0.6", f"guess{it}", forwarded=f"192.0.2.{it}"))[403] < 40


def test_the_form_shares_the_limit_and_an_open_session_continues(web):
    earlier = Browser(web)
    earlier.log_in()
    assert in_parallel(lambda it: Browser(web).log_in(password=f"guess{it}"), 20) == {403: 5, 429: 15}
    reply = Browser(web).log_in()
    assert reply.status == 429 and f"Try again in {reply.headers['Retry-After']} s." in reply.text
    assert web.http(f"{BASE}/version").status == 429
    assert earlier.is_logged_in()
