# SPDX-License-Identifier: Apache-2.0
"""The management operations that need the instance's files, and the built-in plugins."""

import json
import socket
import ssl
import subprocess
import zlib

import pytest
import stomp

from support.broker import acceptor_parameters, changes, core_settings, wait_until
from support.stomp_py import Client, over_stomp

PACKAGE = "org.apache.activemq.artemis.core.server.plugin.impl"
PLUGINS = f"""<broker-plugins>
<broker-plugin class-name="{PACKAGE}.LoggingActiveMQServerPlugin"><property key="LOG_CONNECTION_EVENTS" value="true"/></broker-plugin>
<broker-plugin class-name="{PACKAGE}.NotificationActiveMQServerPlugin"><property key="SEND_ADDRESS_NOTIFICATIONS" value="TRUE"/></broker-plugin>
</broker-plugins>"""


def write_keys(path):
    """Writes a new key and certificate, and returns the certificate."""
    made = subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-",
                           "-subj", "/CN=broker"], check=True, capture_output=True, text=True)
    path.write_text(made.stdout)
    return ssl.PEM_cert_to_DER_cert(made.stdout[made.stdout.index("-----BEGIN CERTIFICATE"):])


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return tmp_path_factory.mktemp("keys") / "keys.pem"


@pytest.fixture(scope="module")
def broker(share_broker, keys):
    """A broker that reloads nothing by itself."""
    write_keys(keys)
    configure = changes(core_settings(configuration_file_refresh_period=-1, message_counter_enabled="true", message_counter_sample_period=50),
                        acceptor_parameters("amqp", sslEnabled="true", keyStorePath=keys),
                        lambda xml: xml.replace("<acceptors>", f"{PLUGINS}<acceptors>", 1))
    return share_broker(configure=configure, anonymous=False)


@pytest.fixture
def ask(broker):
    """Calls an operation, and returns whether it succeeded and its result."""
    with Client(broker.port("stomp")) as client:
        client.subscribe("answers", ack="auto")
        yield lambda operation, *parameters, on="broker": over_stomp(client, on, _AMQ_OperationName=operation, parameters=parameters)


def can_log_in(broker, user, password):
    try:
        Client(broker.port("stomp"), login=user, passcode=password).close()
    except stomp.exception.ConnectFailedException:
        return False
    return True


def status(ask):
    return json.loads(ask("getStatus")[1])


def test_a_user_is_added_reset_and_removed_at_once(broker, ask):
    users = broker.instance / "etc" / "artemis-users.properties"
    assert ask("addUser", "bob", "first", "amq, ops", False) == (True, None)
    assert can_log_in(broker, "bob", "first") and "first" not in users.read_text()
    assert ask("addUser", "bob", "x", "amq", True) == (False, "AMQ229223: User bob already exists")
    assert ask("listUser", "bob") == (True, '[{"username":"bob","roles":["amq","ops"]}]')
    assert ask("resetUser", "bob", "second", None) == (True, None)
    assert can_log_in(broker, "bob", "second") and not can_log_in(broker, "bob", "first")
    assert ask("resetUser", "bob", None, "ops", False) == (True, None)
    assert json.loads(ask("listUser", "")[1]) == [{"username": "a", "roles": ["amq"]}, {"username": "bob", "roles": ["ops"]}]
    roles = status(ask)["server"]["jaas"]["properties"]["artemis-roles.properties"]
    assert roles["Alder32"] == str(zlib.adler32(b"amq=aops=bob"))
    assert ask("removeUser", "bob") == (True, None)
    assert not can_log_in(broker, "bob", "second")
    assert ask("removeUser", "bob") == (False, "AMQ229224: User bob does not exist")


def test_a_name_or_password_cannot_add_a_line_to_the_files(ask):
    assert ask("addUser", "eve\nmallory", "x\nroot = x", "guests", True) == (True, None)
    assert [user["username"] for user in json.loads(ask("listUser", None)[1])] == ["a", "eve\nmallory"]
    assert ask("removeUser", "eve\nmallory") == (True, None)
    assert not ask("addUser", "eve,a", "x", "guests", True)[0]
    assert not ask("addUser", "e" * 5000, "x", "guests", True)[0]


def test_the_login_cache_is_counted_and_cleared(broker, ask):
    assert can_log_in(broker, "a", "a")
    wait_until(lambda: ask("getAuthenticationCacheSize")[1] > 0, what="a cached login", pause=0.05)
    assert ask("clearAuthenticationCache") == (True, None)
    assert ask("getAuthenticationCacheSize") == (True, 0)


def test_a_reload_applies_the_files_and_the_status_has_their_checksums_and_errors(broker, ask):
    properties = broker.instance / "etc" / "broker.properties"
    properties.write_text("addressConfigurations.fresh.routingTypes = ANYCAST\nnoSuchSetting=1\n")
    assert ask("reloadConfigurationFile") == (True, None)
    assert "fresh" in ask("getAddressNames")[1]
    shown = status(ask)["configuration"]["properties"]["broker.properties"]
    assert shown["alder32"] == str(zlib.adler32(b"addressConfigurations.fresh.routingTypes=ANYCASTnoSuchSetting=1"))
    assert shown["fileAlder32"] == str(zlib.adler32(properties.read_bytes()))
    assert [error["value"] for error in shown["errors"]] == ["noSuchSetting"]

    properties.write_text("securityEnabled=perhaps\n")
    succeeded, reason = ask("reloadConfigurationFile")
    assert not succeeded and "broker.properties:1" in reason
    assert status(ask)["configuration"]["properties"]["broker.properties"]["errors"]
    properties.unlink()
    assert ask("reloadConfigurationFile") == (True, None)


def test_the_configuration_is_exported_for_its_owner_alone(broker, ask):
    assert ask("exportConfigAsProperties") == (True, None)
    exported = broker.instance / "tmp" / "broker_config_as_properties.txt"
    assert f"acceptorConfigurations.stomp.params.port={broker.port('stomp')}" in exported.read_text().splitlines()
    assert exported.stat().st_mode & 0o777 == 0o600


def test_an_acceptor_reloads_its_keys_and_keeps_them_if_the_file_is_damaged(broker, ask, keys):
    def certificate():
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with context.wrap_socket(socket.create_connection((broker.host, broker.port("amqp")), 10)) as connection:
            return connection.getpeercert(binary_form=True)

    new = write_keys(keys)
    assert certificate() != new
    assert ask("reload", on="acceptor.amqp") == (True, None)
    assert certificate() == new
    keys.write_text("damaged")
    assert not ask("reload", on="acceptor.amqp")[0]
    assert certificate() == new
    write_keys(keys)
    assert ask("reload", on="acceptor.stomp") == (True, None)


def test_configured_plugins_and_message_counters_work(broker, ask):
    assert ask("getBrokerPluginClassNames")[1] == [f"{PACKAGE}.LoggingActiveMQServerPlugin", f"{PACKAGE}.NotificationActiveMQServerPlugin"]
    with Client(broker.port("stomp")) as client:
        client.subscribe("activemq.notifications", ack="auto", routing="MULTICAST", selector="_AMQ_NotifType = 'ADDRESS_ADDED'")
        client.send("counted", "one")
        assert client.message().headers["_AMQ_Address"] == "counted"
    wait_until(lambda: json.loads(ask("listMessageCounter", on="queue.counted")[1])["count"] == 1, what="a sample")
    wait_until(lambda: f"[{PACKAGE}] AMQ841001: destroyed connection: " in broker.log_text(), what="the plugin's line")
    assert "AMQ841002" not in broker.log_text()
