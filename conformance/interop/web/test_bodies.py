# SPDX-License-Identifier: Apache-2.0
"""The console shows and downloads the bodies of every protocol, and says why a message is a dead letter."""

import hashlib
import html
import http.client
import json
import random
import re
import time
import zlib
from contextlib import ExitStack
from dataclasses import replace
from urllib.parse import urlencode

import pytest
from proton import Message
from proton.utils import BlockingConnection

from bodies import clients, jms
from bodies.samples import Body, samples
from support.broker import PASSWORD, USER, address_setting, changes, core_settings, wait_until
from support.browser import Browser
from support.jolokia import DOMAIN, Managed, execute, queue, read
from support.qpid_proton import Capability
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only
SHOWN = 64 * 1024
ROLES = f"""<management-context><authorisation><role-access><match domain="{DOMAIN}">
  <access method="*" roles="amq"/><access method="get*" roles="amq,viewer,scaler"/><access method="is*" roles="amq,viewer,scaler"/>
  <access method="browse" roles="amq,viewer"/>
</match></role-access></authorisation></management-context>"""


@pytest.fixture(scope="module")
def web(share_broker):
    configure = changes(
        core_settings(max_disk_usage=100), clients.topic("memory", "memory"), clients.topic("paged", "paged"),
        address_setting("paged", max_size_messages=1, page_size_bytes=300_000, max_read_page_messages=1),
        clients.topic("marked", "marked"), address_setting("marked", max_size_messages=20, max_read_page_messages=1),
        address_setting("haystack", max_size_messages=300, page_size_bytes=1_000_000, max_read_page_messages=100),
        address_setting("secret", management_message_attribute_size_limit=0),
        address_setting("dying.#", max_delivery_attempts=1, dead_letter_address="DLQ", expiry_address="DLQ"))
    return share_broker(Managed, files={"management.xml": ROLES}, flags=["--no-fsync"], configure=configure)


@pytest.fixture
def browser(web):
    browser = Browser(web)
    browser.log_in()
    return browser


def ids(web, name, routing="anycast"):
    return [it["messageID"] for it in web.value(execute(queue(name, routing=routing), "browseMessages", "ready", "", 0, 200))]


def path(page, name, message=None, **more):
    return f"/console/{page}?" + urlencode({"name": name, **({"id": message} if message else {}), **more})


def send(web, name, body, **headers):
    """Returns the message's id."""
    with Client(web.port("stomp")) as client:
        client.send(name, body, **headers)
    return ids(web, name)[-1]


def shown(page):
    found = re.search(r"<pre[^>]*>\n(.*)</pre>", page, re.DOTALL)
    return re.sub(r"‹U\+(\w{4})›", lambda it: chr(int(it[1], 16)), html.unescape(found[1])) if found else ""


def words(page):
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", page)).split())


def search(browser, name, text):
    """The page of each step of a search in bodies."""
    link = [path("messages", name, q=text, by="body")]
    while link:
        page = browser.request(html.unescape(link[0])).text
        yield page
        link = re.findall(r'href="([^"]*)"[^>]*>Continue<', page)


def results(*pages):
    return [int(it) for page in pages for it in re.findall(r'name="id" value="(\d+)"', page)]


def as_shown(value):
    if isinstance(value, dict):
        return {key: as_shown(it) for key, it in value.items()}
    return [as_shown(it) for it in value] if isinstance(value, list) else f"0x{value.hex()}" if isinstance(value, bytes) else value


def downloaded(jars, sample, reply):
    kind, extension = sample.body.kind, reply.headers["Content-Disposition"].rstrip('"').rpartition(".")[2]
    if extension == "amqp":
        message = Message()
        message.decode(reply.body)
        return as_shown(json.loads(json.dumps(message.body, default=lambda it: f"0x{bytes(it).hex()}")))
    if kind in ("map", "stream"):
        return as_shown(jms.from_core_encoding(jars, extension, reply.body).value)
    return jms.deserialised(jars, reply.body) if kind == "object" else reply.text if kind == "text" else reply.body


@pytest.mark.needs("java")
@pytest.mark.parametrize("name", ["memory", "paged"])
def test_every_body_of_every_client_is_shown_and_downloaded(web, browser, artemis, name):
    jars = artemis.parents[1] / "lib"
    sent = [it for it in samples(1, 1) if it.body.value is not None and (name == "memory" or it.size > 100_000)]
    clients.send(jars, web, sent, name)
    assert web.value(read(queue(name, routing="multicast").partition(",subcomponent")[0], "Paging")) == (name == "paged")
    assert browser.request(path("messages", name)).status == 200
    for sample, message in zip(sent, ids(web, name, "multicast"), strict=True):
        kind, value = sample.body
        is_typed = kind in ("map", "stream")
        reply = browser.request(path("message/body", name, message))
        assert downloaded(jars, sample, reply) == (as_shown(value) if is_typed else value), sample

        page = browser.request(path("message", name, message, format="hex" if kind == "bytes" else "")).text
        text, is_cut = shown(page), "The body is cut" in page
        assert is_cut == (len(reply.body) > SHOWN), sample
        if kind == "text":
            assert text.rstrip("�") == value.encode()[:SHOWN].decode(errors="ignore").replace("\r\n", "\n"), sample
        elif kind == "bytes":
            assert bytes.fromhex("".join(line[10:57] for line in text.splitlines())) == value[:SHOWN], sample
        elif is_typed and is_cut:
            assert len(text) > SHOWN / 4 and "…" in text[-20:], sample
        elif is_typed and sample.size:
            assert json.loads(text, strict=False) == as_shown(value), sample


@pytest.mark.needs("java")
def test_a_search_finds_the_end_of_every_body_of_every_client(web, browser, artemis):
    def marked(sample):
        kind, value = sample.body
        word = "NÄdle" if kind in ("text", "map", "stream") else "NÄdle".encode()
        return replace(sample, body=Body(kind, value | {"z": word} if kind == "map" else [*value, word] if kind == "stream" else value + word))

    sent = [marked(it) for it in samples(1, 1) if it.size]
    clients.send(artemis.parents[1] / "lib", web, sent, "marked")
    found = results(*search(browser, "marked", "nädle"))
    assert [str(it) for it, message in zip(sent, ids(web, "marked", "multicast"), strict=True) if found.count(message) != 1] == []
    assert results(*search(browser, "marked", "nädles")) == []


def test_a_search_continues_where_its_budget_ended_while_messages_are_depaged(web, browser):
    with Client(web.port("stomp")) as client:
        for number in range(10_400):
            client.connection.send("haystack", f"{number} {'<b>Needle' if number % 1_020 == 0 else 'hay'}", headers={"destination-type": "ANYCAST"})
        # The word spans the first two parts of the body.
        client.send("haystack", "x" * (SHOWN - 3) + "needle")
        steps = search(browser, "haystack", "needle")
        first = next(steps)
        client.subscribe("haystack")
        (last,) = steps
    assert "Searched 10,000 of 10,401 messages" in first and "Searched 10,401 messages, to the end" in last
    assert len(set(results(first, last))) == len(results(first, last)) == 12
    assert "1020 <b><mark>Needle</mark>" in html.unescape(first) and "<b><mark>" not in first and 'value="all"' not in first
    link = html.unescape(re.findall(r'href="(/console/message\?[^"]*)"', last)[0])
    assert shown(browser.request(link).text) == browser.request(link.replace("message?", "message/body?")).text == "10200 <b>Needle"


def test_a_plain_word_searches_the_bodies_that_the_user_may_read(web, browser):
    message = send(web, "worded", "an urgent order")
    send(web, "secret", "urgent")
    assert results(browser.request(path("messages", "worded", q="Urgent")).text) == [message]
    assert results(browser.request(path("messages", "worded", q="urgent", by="selector")).text) == []
    for name, more, error in [("secret", {}, "is hidden"), ("worded", {"after": "1.x"}, "Invalid position"), ("worded", {"q": "x" * 201}, "at most 200")]:
        reply = browser.request(path("messages", name, **{"q": "urgent"} | more))
        assert (reply.status, error in reply.text) == (422, True)
    for after in [f"{2**64 - 1}", f"{2**64 - 1}.{2**32 - 1}"]:
        assert "Searched 0 messages" in browser.request(path("messages", "worded", q="urgent", after=after)).text
    for user, status in [("scaler", 403), ("viewer", 200)]:
        other = Browser(web)
        other.log_in(user, user)
        assert other.request(path("messages", "worded", q="urgent")).status == status


def test_a_nested_amqp_map_is_readable_in_the_list_and_on_its_page(web, browser):
    order = {"customer": "<b>Zoë", "lines": [{"count": 2, "price": 1.5}], "paid": None}
    connection = BlockingConnection(f"amqp://127.0.0.1:{web.port('amqp')}", user=USER, password=PASSWORD)
    connection.create_sender("nested", options=Capability("queue")).send(Message(body=order))
    connection.close()
    listed = browser.request(path("messages", "nested")).text
    assert json.dumps(order, ensure_ascii=False) in words(listed) and " map " in words(listed) and "<b>Zo" not in listed
    assert json.loads(shown(browser.request(path("message", "nested", *ids(web, "nested"))).text)) == order


def test_a_download_is_an_attachment_with_a_harmless_name_and_type(web, browser):
    name = '../a"b;é'
    message = send(web, name, "<script>", **{"content-type": "text/html"})
    reply = browser.request(path("message/body", name, message))
    assert (reply.body, reply.headers["Content-Type"], reply.headers["X-Content-Type-Options"]) == (b"<script>", "application/octet-stream", "nosniff")
    assert re.fullmatch(rf'attachment; filename="_._a_b__-{message}\.(txt|bin)"', reply.headers["Content-Disposition"])


def test_a_download_needs_a_session_the_right_to_browse_and_a_body_that_is_not_hidden(web, browser):
    for body in ("small", "large" * 50_000):
        message = send(web, "open", body)
        for user, status in [(None, 302), ("scaler", 403), ("viewer", 200)]:
            other = Browser(web)
            if user:
                other.log_in(user, user)
            assert other.request(path("message/body", "open", message)).status == status
        assert browser.request(path("message/body", "DLQ", message)).status == 404
        assert web.ask(execute(queue("open"), "browseMessageBody", message, 0), "scaler")["status"] == 403
        assert web.value(execute(queue("open"), "browseMessageBody", message, len(body) - 3))[0]["body"] == {"small": "YWxs"}.get(body, "cmdl")
        assert web.value(execute(queue("open"), "browseMessageBody", message, 2**62)) == [{"bodySize": len(body), "body": ""}]
        assert "Invalid offset" in web.ask(execute(queue("open"), "browseMessageBody", message, -1))["error"]

        message = send(web, "secret", body)
        for page, status in [("message", 200), ("message/body", 422)]:
            reply = browser.request(path(page, "secret", message))
            assert (reply.status, "is hidden" in reply.text, body in reply.text) == (status, True, False)
        assert "is hidden" in web.ask(execute(queue("secret"), "browseMessageBody", message, 1))["error"]


def test_a_body_that_cannot_be_inflated_is_reported_and_downloaded_as_it_is_stored(web, browser, artemis):
    def send_compressed(body):
        connection = clients.connect_jms(artemis.parents[1] / "lib", web, "core")
        session = connection.createSession(False, 1).getCoreSession()
        message = session.createMessage(True)
        message.putBooleanProperty("_AMQ_LARGE_COMPRESSED", True)
        message.getBodyBuffer().writeBytes(body)
        session.createProducer("damaged").send(message)
        connection.close()
        return ids(web, "damaged")[-1]

    send(web, "damaged", "creates the queue")
    message = send_compressed(b"xnot zlib")
    assert "not a valid zlib stream" in browser.request(path("message", "damaged", message)).text
    assert browser.request(path("message/body", "damaged", message)).status == 422
    assert browser.request(path("message/body", "damaged", message, stored="true")).body == b"xnot zlib"
    message = send_compressed(zlib.compress(bytes(1 << 20))[:-9])
    with pytest.raises((http.client.IncompleteRead, ConnectionError)):
        browser.request(path("message/body", "damaged", message))
    assert browser.request(path("messages", "damaged")).status == 200
    assert "Searched only in part" in next(search(browser, "damaged", "word"))


def test_a_damaged_file_is_reported_and_its_message_stays(web, browser):
    files = web.instance / "data" / "large-messages"
    before = set(files.iterdir())
    message = send(web, "rotten", "x" * 300_000)
    (file,) = set(files.iterdir()) - before
    with file.open("r+b") as opened:
        opened.write(b"y")
    assert "Cannot read the file of the large message: the checksum" in browser.request(path("message", "rotten", message)).text
    assert ids(web, "rotten") == [message]


def test_huge_downloads_take_little_memory_are_limited_and_break_when_the_message_goes(web, browser):
    body = random.Random(1).randbytes(48 << 20)
    message = send(web, "huge", body)
    cookie = {"Cookie": "; ".join(f"{name}={value}" for name, value in browser.cookies.items())}
    before = web.memory_kib("RssAnon")
    with ExitStack() as stack:
        def begin():
            connection = http.client.HTTPConnection(web.host, web.web_port, timeout=30)
            stack.callback(connection.close)
            connection.request("GET", path("message/body", "huge", message), headers=cookie)
            return stack.enter_context(connection.getresponse())

        replies = [begin() for _ in range(17)]
        assert [it.status for it in replies] == [200] * 16 + [429]
        assert hashlib.sha256(replies[0].read()).digest() == hashlib.sha256(body).digest()
        assert web.memory_kib("RssAnon") - before < 40 * 1024
        web.value(execute(queue("huge"), "removeAllMessages"))
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            replies[1].read()
    small = send(web, "huge", "small")
    assert all(wait_until(lambda: browser.request(path("message/body", "huge", small)).body == b"small") for _ in range(17))


def test_a_dead_letter_shows_its_origin_reason_and_time(web, browser):
    with Client(web.port("stomp")) as client:
        client.send("dying.a", "by hand")
        client.send("dying.b", "late")
        client.send("DLQ", "imported", _AMQ_ORIG_QUEUE="dying.b", _AMQ_ORIG_ADDRESS="dying.b")
        client.send("DLQ", "other", _AMQ_ORIG_ADDRESS="lost", _HIND_DEAD_REASON="<i>new")
    web.value(execute(queue("dying.a"), "sendMessagesToDeadLetterAddress", ""))
    web.value(execute(queue("dying.b"), "expireMessages", ""))
    now = time.strftime(r"\d\d \w{3} %Y [\d:]{8} UTC", time.gmtime())
    pages = [words(browser.request(path("message", "DLQ", it)).text) for it in ids(web, "DLQ")]
    for page, pattern in zip(pages, [
        r"^(?!.*Reason).*Came from dying\.b", r"came from address lost\. Reason: <i>new\.",
        rf"came from queue dying\.a on {now}\. Reason: a management operation", rf"came from queue dying\.b on {now}\. Reason: it expired",
    ], strict=True):
        assert re.search(pattern, page)
    assert re.search(rf"{now} bytes 4 7 B dying\.a by an operator by hand", words(browser.request(path("messages", "DLQ")).text))
    groups = words(browser.request("/console/dead-letters").text)
    for row in [rf"dying\.a 1 by an operator {now}", rf"dying\.b 2 expired \(1\), not recorded \(1\) {now}", "no queue 1 <i>new –"]:
        assert re.search(row, groups)
