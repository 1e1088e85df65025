# SPDX-License-Identifier: Apache-2.0
"""`hind backup` and `hind restore`. See docs/guides/backup.md. `--set=backups=N` and `--set=megabytes=N` enlarge two of the tests."""

import os
import shutil
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest

from sites.dual import await_agreement, mirror_to, other_site
from storage.archives import CONFIGURE, Load, blocked_backup, body, compare, held, put, restore, run, wipe, words
from support.broker import ACTIVE, PASSWORD, USER, Broker, address_setting, changes, core_settings, free_offsets, wait_until
from support.disk import file_system
from support.manual import Terminal, examples, filled
from support.paths import REPOSITORY
from support.raw_stomp import encode
from support.replicated_pair import IN_SYNC, PASSIVE, ReplicatedPair, log_end, wait_for_log
from support.witnessed_pair import WitnessedPair
from upgrade.clients import SECONDS, Stomp

pytestmark = pytest.mark.hind_only
FLAGS = ["--no-autotune", "--no-web"]
GIVEN_UP = "HIND4120"


class Waiting(Broker):
    ready = "AMQ221032"


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def broker(start_broker):
    return start_broker(create_flags=FLAGS, configure=CONFIGURE)


@pytest.fixture
def archive(tmp_path):
    return tmp_path / "broker.hind"


def shared_store(start_broker, data):
    flags = [*FLAGS, "--shared-store", "--data", str(data)]
    return start_broker(create_flags=flags, configure=CONFIGURE), start_broker(Waiting, create_flags=[*flags, "--backup"], configure=CONFIGURE)


def purge(broker, queue):
    with Stomp(broker.port("stomp")) as client:
        client.manage(f"queue.{queue}", "removeAllMessages")


def files(broker, pattern):
    return sorted((broker.instance / "data").glob(pattern))


@pytest.mark.parametrize("kind", ["single", "pair", "shared-store"])
def test_each_backup_under_load_holds_the_state_of_one_moment(request, stack, start_broker, broker, archive, setting, kind):
    source = {"single": lambda: start_broker(create_flags=FLAGS, configure=CONFIGURE),
              "pair": lambda: ReplicatedPair(stack, broker.program, CONFIGURE).primary,
              "shared-store": lambda: shared_store(start_broker, archive.parent / "store")[0]}[kind]()
    rounds, messages, branches = setting("backups", 20 if request.config.getoption("--long") else 2), 0, 0
    with closing(Load(source)) as load:
        load.turn_over()
        for number in range(rounds):
            load.resume()
            before = load.ledger()
            with blocked_backup(source) as backup:
                after = load.ledger()
                if number % 2 == 0:
                    load.turn_over()
                archive.write_bytes(backup.stdout.read())
                assert backup.wait(SECONDS) == 0, backup.stderr.read()
            # The load would only slow the comparison down.
            load.is_paused = True
            wipe(broker)
            listed = restore(broker, archive)
            assert files(broker, "paging/hind-page-*") and files(broker, "large-messages/*.hlm")
            broker.start()
            compare(broker, listed, before, after)
            messages, branches = messages + sum(listed["queues"].values()), branches + listed["xaBranches"]
    print(f"{kind}: {rounds} backups compared, with {messages} messages and {branches} XA branches in doubt")


def test_clients_continue_and_memory_is_bounded_during_a_large_backup(request, start_broker, archive, setting):
    megabytes = setting("megabytes", 5000 if request.config.getoption("--long") else 150)
    broker = start_broker(create_flags=FLAGS, configure=changes(address_setting("paged", max_size_bytes="10M"), core_settings(max_disk_usage=100)))
    with Stomp(broker.port("stomp")) as client, ThreadPoolExecutor() as pool:
        for number in range(megabytes):
            queue, count = ("large", 1) if number % 5 == 0 else ("paged", 20)
            headers = [f"destination:{queue}", "destination-type:ANYCAST", "persistent:true", f"content-length:{10**6 // count}"]
            client.send(encode("SEND", *headers, body=b"x" * (10**6 // count)) * count)
            client.put("filled", "")
        client.subscribe("probe", "auto")

        def round_trips(goes_on):
            times = []
            while not times or goes_on():
                began = time.monotonic()
                client.put("probe", "durable")
                client.message()
                times.append(1000 * (time.monotonic() - began))
            times.sort()
            return f"{len(times)} round trips, median {times[len(times) // 2]:.1f} ms, longest {times[-1]:.1f} ms"

        broker.reset_peak()
        memory, began = broker.memory_kib("VmHWM"), time.monotonic()
        backup = pool.submit(run, broker, "backup", archive)
        during = round_trips(lambda: not backup.done())
        backup.result()
        seconds, growth = time.monotonic() - began, broker.memory_kib("VmHWM") - memory
        without = round_trips(lambda: time.monotonic() < began + 2 * seconds)
    print(f"backup of {archive.stat().st_size / 1e6:.0f} MB in {seconds:.1f} s, memory +{growth} KiB\n  during: {during}\n  without: {without}")
    queues = restore(broker, archive, "--verify")["queues"]
    archive.unlink()
    assert queues["large"] + queues["paged"] / 20 == megabytes
    assert growth < 64 * 1024


def test_the_golden_archive_is_restored_from_standard_input(broker):
    wipe(broker)
    listed = run(broker, "restore", "-", stdin=(REPOSITORY / "host/data/src/archive/version-1.hind").read_bytes())
    assert "Queue paged: 20 messages" in listed
    broker.start()
    with Stomp(broker.port("stomp")) as client:
        client.subscribe("large")
        assert (client.message()[1], client.count("paged"), client.count("plain")) == (b"large" * 21_000, 20, 3)


def test_a_restore_changes_nothing_without_a_stop_a_flag_and_a_whole_archive(broker, archive):
    put(broker, "large", range(3))
    run(broker, "backup", archive)
    assert archive.stat().st_mode & 0o777 == 0o600
    put(broker, "large", range(3, 5))
    assert "add --force" in run(broker, "backup", archive, fails=True)
    assert "Stop the broker first" in run(broker, "restore", archive, "--force", fails=True)
    broker.stop()
    whole, before = archive.read_bytes(), {it: it.is_file() and it.read_bytes() for it in files(broker, "**/*")}
    assert "add --force" in run(broker, "restore", archive, fails=True)
    for bad, error in [(whole[:-1], "truncated"), (whole[:-99] + b"!" + whole[-98:], "bad checksum"), (b"something else", "no archive")]:
        for flag in ["--force", "--verify"]:
            assert error in run(broker, "restore", "-", flag, stdin=bad, fails=True)
    assert {it: it.is_file() and it.read_bytes() for it in files(broker, "**/*")} == before
    restore(broker, archive, "--force")
    broker.start()
    assert held(broker, "large") == [0, 1, 2]

    broker.stop()
    for kept in files(broker, "*/before-restore.1"):
        kept.parent.rename(archive.parent / kept.parent.name)
        (archive.parent / kept.parent.name / kept.name).rename(kept.parent)
    broker.start()
    assert held(broker, "large") == [0, 1, 2, 3, 4]


def test_no_broker_starts_on_an_unfinished_restore(broker, archive):
    put(broker, "large", range(3))
    run(broker, "backup", archive)
    broker.stop()
    obstacle = broker.instance / "data/journal/hind-pool-99.tmp"
    obstacle.mkdir()
    assert "unfinished" in run(broker, "restore", archive, "--force", fails=True)
    obstacle.rmdir()
    broker.launch()
    assert broker.process.wait(SECONDS) != 0
    restore(broker, archive, "--force")
    broker.start()
    assert held(broker, "large") == [0, 1, 2]


def test_the_configuration_is_added_and_unpacked_on_request(broker, archive):
    etc = archive.parent / "etc"
    run(broker, "backup", archive)
    assert "without --etc" in run(broker, "restore", archive, "--etc-to", etc, fails=True)
    run(broker, "backup", "--etc", archive, "--force")
    run(broker, "restore", archive, "--etc-to", etc)
    assert {it.name: it.read_bytes() for it in etc.iterdir()} == {it.name: it.read_bytes() for it in (broker.instance / "etc").iterdir()}
    assert "not empty" in run(broker, "restore", archive, "--etc-to", etc, fails=True)


def test_a_damaged_file_is_reported_and_a_missing_one_leaves_no_archive(broker, archive):
    put(broker, "large", range(1))
    [file] = files(broker, "large-messages/*.hlm")
    file.write_bytes(file.read_bytes().replace(b"a", b"b"))
    run(broker, "backup", archive)
    assert "already damaged" in run(broker, "restore", archive, "--verify", fails=True)
    archive.unlink()
    file.unlink()
    assert file.name in run(broker, "backup", archive, fails=True)
    assert not list(archive.parent.iterdir())


@pytest.mark.parametrize(("old", "new", "error"), [
    ("", "", None),
    ('type="manage" roles="amq"', 'type="manage" roles="other"', "MANAGE"),
    ("<acceptors>", "<management-message-rbac>true</management-message-rbac><acceptors>", "EDIT"),
    ("<persistence-enabled>true", "<persistence-enabled>false", "no data"),
], ids=["administrator", "no manage", "no edit", "no persistence"])
def test_a_backup_needs_an_administrator_and_persistence(start_broker, archive, old, new, error):
    broker = start_broker(create_flags=FLAGS, anonymous=False, configure=lambda xml: xml.replace(old, new))
    run(broker, "backup", archive, fails=True)
    assert (error or "") in run(broker, "backup", archive, "--user", USER, "--password", PASSWORD, fails=bool(error))
    assert archive.exists() == (error is None)


@pytest.mark.parametrize(("denied", "error"), [("broker.forceFailover", None), ("broker.destroyQueue", "administrator"), ("queue.DLQ.browse", "DLQ")])
def test_under_rbac_a_backup_needs_the_rights_to_delete_and_browse_every_queue(start_broker, archive, denied, error):
    rules = "".join(f'<security-setting match="mops.{match}"><permission type="edit" roles="{role}"/><permission type="view" roles="{role}"/>'
                    "</security-setting>" for match, role in [("#", "amq"), (denied, "other")])
    edit = changes(core_settings(management_message_rbac="true"), lambda xml: xml.replace("<security-settings>", f"<security-settings>{rules}"))
    assert (error or "") in run(start_broker(create_flags=FLAGS, configure=edit), "backup", archive, fails=bool(error))


def test_a_wildcard_subscription_gets_no_part_and_full_memory_stops_no_backup(start_broker, archive):
    broker = start_broker(create_flags=FLAGS, configure=core_settings(global_max_size="500K"))
    put(broker, "plain", range(100))
    with Stomp(broker.port("stomp")) as client:
        client.create_queue("spy", address="activemq.management.#")
        run(broker, "backup", archive)
        assert client.count("spy") == 0
    assert restore(broker, archive, "--verify")["queues"]["plain"] == 100


def test_no_other_connection_reads_moves_or_adds_to_the_parts(broker):
    put(broker, "plain", range(100))
    with blocked_backup(broker) as backup, Stomp(broker.port("stomp")) as client:
        [queue] = [it for it in client.manage("broker", "getQueueNames") if it.startswith("activemq.management.")]
        for call in [("browse",), ("peekFirstMessageAsJSON",), ("moveMessages", "", "DLQ"), ("sendMessagesToDeadLetterAddress", "")]:
            with pytest.raises(AssertionError, match="carries a backup"):
                client.manage(f"queue.{queue}", *call)
        client.put(queue, "a forged part")
        with pytest.raises(AssertionError, match="carries a backup"):
            client.subscribe(f"{queue}::{queue}")
        backup.stdout.read()
        assert backup.wait(SECONDS) == 0, backup.stderr.read()


def test_files_are_kept_for_one_reader_until_it_vanishes(broker, archive):
    put(broker, "plain", range(100))
    put(broker, "large", range(5))
    with blocked_backup(broker):
        assert "another backup is running" in run(broker, "backup", archive, fails=True)
        purge(broker, "plain")
        purge(broker, "large")
        assert len(files(broker, "*/*.hlm")) == 5 and len(files(broker, "*/*.hjn")) > 10
    wait_for_log(broker, 0, GIVEN_UP, "disconnected")
    wait_until(lambda: not files(broker, "*/*.hlm") and len(files(broker, "*/*.hjn")) < 4, SECONDS, "the deletion of the kept files")
    run(broker, "backup", archive)


@pytest.mark.given("--long")
def test_a_reader_that_takes_nothing_is_given_up(broker):
    put(broker, "large", range(50))
    with blocked_backup(broker) as backup:
        purge(broker, "large")
        wait_until(lambda: not files(broker, "*/*.hlm"), 120, "the deletion of the kept files", pause=0.5)
        assert b"has taken nothing" in backup.communicate(timeout=SECONDS)[1]


def test_a_slow_reader_is_given_up_when_the_disk_fills(hind, stack):
    volume = stack.enter_context(file_system())
    limit = core_settings(min_disk_free=shutil.disk_usage(volume).free // 2)
    broker = stack.enter_context(Broker(hind, [*FLAGS, "--data", str(volume)], configure=changes(CONFIGURE, limit)))
    put(broker, "plain", range(100))
    with blocked_backup(broker) as backup:
        while GIVEN_UP not in broker.log_text():
            purge(broker, "plain")
            put(broker, "plain", range(50))
        assert b"disk is full" in backup.communicate(timeout=SECONDS)[1]
    put(broker, "plain", range(50))


def test_a_failover_ends_the_backup_and_the_next_one_follows_the_active_broker(hind, stack, archive):
    pair = ReplicatedPair(stack, hind, CONFIGURE)
    put(pair.primary, "large", range(50))
    with blocked_backup(pair.primary) as backup:
        pair.fail_over(kill=False)
        assert b"The backup has failed" in backup.communicate(timeout=SECONDS)[1]
    run(pair.primary, "backup", archive, "--url", f"(tcp://127.0.0.1:{pair.primary.port('core')},tcp://127.0.0.1:{pair.backup.port('core')})")
    assert restore(pair.primary, archive, "--verify")["queues"]["large"] == 50


@pytest.fixture(params=["no arbiter", "witness"])
def pair(request, hind, stack, tmp_path):
    """A pair with a compacted journal."""
    pair = WitnessedPair(hind, tmp_path, stack) if request.param == "witness" else ReplicatedPair(stack, hind, CONFIGURE)
    while files(pair.primary, "journal/hind-data-1.hjn"):
        put(pair.primary, "plain", range(50))
        purge(pair.primary, "plain")
    return pair


def start_restored(broker, archive):
    wipe(broker)
    listed = restore(broker, archive)
    wait_for_log(broker, broker.launch(), PASSIVE)
    return listed


def await_primary(pair):
    """Waits until the primary serves and its backup is in sync."""
    wait_for_log(pair.primary, pair.primary.log_start, ACTIVE, IN_SYNC)


@pytest.mark.parametrize("place", ["primary", "backup"])
def test_a_restored_broker_waits_for_its_peer_and_takes_the_newer_data(pair, archive, place):
    put(pair.primary, "large", range(3))
    run(pair.primary, "backup", archive)
    purge(pair.primary, "large")
    put(pair.primary, "large", range(3, 6))
    restored, peer = (pair.primary, pair.backup) if place == "primary" else (pair.backup, pair.primary)
    restored.kill9()
    peer.kill9()
    start_restored(restored, archive)
    wait_for_log(peer, peer.launch(), ACTIVE)
    await_primary(pair)
    assert ACTIVE not in restored.log_text(restored.log_start).partition(IN_SYNC)[0]
    assert held(pair.primary, "large") == [3, 4, 5]


def test_the_messages_of_an_archive_are_merged_into_a_peer_with_older_data(pair, archive):
    put(pair.primary, "large", range(3))
    pair.backup.stop()
    put(pair.primary, "large", range(3, 6))
    run(pair.primary, "backup", archive)
    node = start_restored(pair.primary, archive)["nodeId"]
    wait_for_log(pair.backup, pair.backup.launch(), PASSIVE)
    if isinstance(pair, WitnessedPair):
        # The witness knows that neither is the broker that served last.
        run(pair.primary, "activation", "force", "--node-id", node)
    await_primary(pair)
    assert held(pair.primary, "large") == [0, 1, 2, 3, 4, 5]


def test_a_lost_pair_serves_the_archive_after_a_forced_activation(pair, archive):
    put(pair.primary, "large", range(3))
    run(pair.primary, "backup", archive)
    put(pair.primary, "large", range(3, 6))
    wipe(pair.backup)
    run(pair.primary, "activation", "force", "--node-id", start_restored(pair.primary, archive)["nodeId"])
    pair.backup.start()
    await_primary(pair)
    mark = log_end(pair.backup)
    pair.primary.kill9()
    wait_for_log(pair.backup, mark, ACTIVE)
    assert held(pair.backup, "large") == [0, 1, 2]


@pytest.mark.parametrize("place", ["primary", "backup"])
def test_a_restored_broker_serves_when_its_peer_starts_empty(pair, archive, place):
    put(pair.primary, "large", range(3))
    run(pair.primary, "backup", archive)
    put(pair.primary, "large", range(3, 6))
    restored, peer = (pair.primary, pair.backup) if place == "primary" else (pair.backup, pair.primary)
    wipe(peer)
    start_restored(restored, archive)
    peer.launch()
    wait_for_log(restored, restored.log_start, ACTIVE)
    await_primary(pair)
    assert held(pair.primary, "large") == [0, 1, 2]


def test_the_archive_of_a_pair_waits_for_the_peer_although_an_unpaired_instance_has_restored_it(hind, stack, archive, tmp_path):
    pair = ReplicatedPair(stack, hind, CONFIGURE)
    put(pair.primary, "large", range(3))
    run(pair.primary, "backup", archive)
    put(pair.primary, "large", range(3, 6))
    wipe(pair.primary)
    pair.backup.kill9()
    paths = {"/tmp/instance": str(tmp_path / "instance"), "--data /data": f"--data {pair.primary.instance / 'data'}",
             "/backups/hind-node-0/TIME.hind": str(archive)}
    with closing(Terminal(hind, tmp_path)) as terminal:
        terminal.run(filled(examples("docs/guides/backup.md", "## Kubernetes"), paths))
    wait_for_log(pair.primary, pair.primary.launch(), "HIND5001")
    pair.backup.launch()
    await_primary(pair)
    assert held(pair.primary, "large") == [0, 1, 2, 3, 4, 5]


def test_the_archive_of_a_pair_runs_in_a_single_broker(pair, broker, archive):
    put(pair.primary, "large", range(3))
    run(pair.primary, "backup", archive)
    wipe(broker)
    restore(broker, archive)
    broker.start()
    assert held(broker, "large") == [0, 1, 2]


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_ends_a_waiting_backup_and_leaves_no_file(broker, tmp_path, how):
    put(broker, "large", range(500))
    with subprocess.Popen(words(broker, "backup", tmp_path / "nightly.hind"), preexec_fn=lambda: signal.signal(how, signal.SIG_DFL)) as backup:
        wait_until(lambda: list(tmp_path.glob("*.partial")), SECONDS, "the partial archive", pause=0.001)
        broker.process.send_signal(signal.SIGSTOP)
        try:
            backup.send_signal(how)
            assert backup.wait(SECONDS) == 128 + how
        finally:
            broker.process.send_signal(signal.SIGCONT)
    assert not list(tmp_path.glob("nightly*"))


def test_an_export_of_an_archive_returns_one_queue_to_the_running_broker(hind, broker, archive, tmp_path):
    for queue in ["paged", "large", "debit"]:
        put(broker, queue, range(20))
    with Stomp(broker.port("stomp")) as client:
        client.put("paged", body("paged", 20), {"_AMQ_DUPL_ID": "once"})
        for name in ["audit", "billing"]:
            client.create_subscription(name, "events")
        client.command("SEND", {"destination": "events", "destination-type": "MULTICAST", "persistent": "true"}, "event")
        run(broker, "backup", archive)
        for queue in ["paged", "audit", "debit"]:
            purge(broker, queue)
        client.manage("broker", "destroyQueue", "large")
        (scratch := tmp_path / "scratch").mkdir()
        export = [hind, "data", "exp", "--archive", "-", *[f"--queue={it}" for it in ["paged", "large", "audit"]], "--output", tmp_path / "back.xml"]
        for content, status in [(archive.read_bytes()[:-9], 1), (archive.read_bytes(), 0)]:
            assert subprocess.run(export, input=content, env={"TMPDIR": str(scratch)}, timeout=SECONDS, check=False).returncode == status
            assert not list(scratch.iterdir())
        run(broker, "data", "imp", "--input", tmp_path / "back.xml")
        assert [client.count(it) for it in ["audit", "billing", "debit"]] == [1, 1, 0]
    assert (held(broker, "paged"), held(broker, "large")) == (list(range(21)), list(range(20)))
    assert "billing" in run(broker, "data", "print", "--safe", "--archive", archive)


def test_a_restored_shared_store_fails_over(start_broker, archive):
    primary, backup = shared_store(start_broker, archive.parent / "store")
    put(primary, "large", range(3))
    run(primary, "backup", archive)
    purge(primary, "large")
    assert "Stop the broker first" in run(backup, "restore", archive, "--force", fails=True)
    backup.stop()
    primary.stop()
    restore(primary, archive, "--force")
    primary.start()
    backup.start()
    primary.kill9()
    wait_for_log(backup, backup.log_start, ACTIVE)
    assert held(backup, "large") == [0, 1, 2]


@pytest.mark.parametrize("is_dual", [True, False], ids=["dual", "one-way"])
def test_a_restored_site_knows_that_it_is_behind_and_removes_nothing_at_its_mirror(start_broker, archive, is_dual):
    here, there = free_offsets(2)
    spare = start_broker(create_flags=FLAGS, offset=there, configure=mirror_to(here) if is_dual else None)
    main = start_broker(create_flags=FLAGS, offset=here, configure=mirror_to(there, is_sync=True))
    put(main, "debit", range(3))
    await_agreement(main)
    run(main, "backup", archive)
    put(main, "debit", range(3, 6))
    put(main, "credit", range(2))
    wipe(main)
    restore(main, archive)
    main.start()
    wait_for_log(main, main.log_start, "knows a later state of this broker")
    wait_until(lambda: other_site(main)["outgoing"]["compared"], SECONDS, "the comparison", pause=0.1)
    if is_dual:
        await_agreement(main, spare)
    for site in [spare, main] if is_dual else [spare]:
        assert (held(site, "debit"), held(site, "credit")) == ([0, 1, 2, 3, 4, 5], [0, 1])


def test_the_charts_job_keeps_the_newest_archives_and_fails_if_a_node_does(hind, broker, tmp_path):
    for name in ["hind-node-0/20200101T000000Z.hind", "hind-node-0/20200102T000000Z.hind", "hind-node-1/20200101T000000Z.hind",
                 "hind-node-1/20200102T000000Z.hind"]:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "hind").symlink_to(hind)
    environment = {"PATH": f"{tmp_path}:{os.defpath}", "BACKUP_NAME": "hind", "BACKUP_KEEP": "2", "BACKUP_USER": USER, "BACKUP_PASSWORD": PASSWORD}
    urls = [f"(tcp://127.0.0.1:{port})" for port in [broker.further_port(0), broker.port("core")]]
    job = subprocess.run(["bash", REPOSITORY / "packaging/chart/files/backup.sh", *urls], cwd=tmp_path, env=environment, timeout=120, check=False)
    older, newest = sorted(tmp_path.glob("hind-node-1/*"))
    assert (job.returncode, len(list(tmp_path.glob("hind-node-0/*"))), older.name) == (1, 2, "20200102T000000Z.hind")
    assert "DLQ" in restore(broker, newest, "--verify")["queues"]
