# SPDX-License-Identifier: Apache-2.0
"""What Artemis reads from a broker.xml, in a JVM inside this process.

The file goes through FileDeploymentManager, as in `artemis run`. Its acceptors, addresses, queues, diverts and matches are then deployed on
an embedded server without sockets or storage, because Artemis settles duplicates and invalid filters only there.
"""

import json
import os
import re
from pathlib import Path
from typing import Any

import jpype  # type: ignore[import-untyped, import-not-found, unused-ignore]

# Group, such as "queue orders" → setting → value.
Values = dict[str, dict[str, str]]

CORE = """name persistence-enabled security-enabled security-invalidation-interval authentication-cache-size authorization-cache-size
populate-validated-user reject-empty-validated-user graceful-shutdown-enabled graceful-shutdown-timeout amqp-use-core-subscription-naming
max-redelivery-records persist-delivery-count-before-delivery id-cache-size persist-id-cache management-address
management-notification-address management-message-rbac management-rbac-prefix uuid-namespace literal-match-markers
message-expiry-scan-period address-queue-scan-period transaction-timeout transaction-timeout-scan-period connection-ttl-override
connection-ttl-check-interval configuration-file-refresh-period critical-analyzer critical-analyzer-timeout critical-analyzer-check-period
critical-analyzer-policy network-check-period network-check-timeout bindings-directory journal-directory large-messages-directory
paging-directory create-bindings-dir create-journal-dir journal-datasync journal-sync-transactional journal-sync-non-transactional
large-message-sync journal-file-size journal-min-files journal-pool-files journal-compact-percentage journal-compact-min-files
max-disk-usage min-disk-free disk-scan-period global-max-messages cluster-user"""
QUEUE = """address routing-type durable user max-consumers purge-on-no-consumers enabled exclusive last-value-key non-destructive
group-rebalance group-buckets group-first-key consumers-before-dispatch delay-before-dispatch ring-size"""
DIVERT = "address forwarding-address filter-string exclusive routing-type"
CLUSTER_CONNECTION = """connector-name client-failure-check-period connection-ttl min-large-message-size call-timeout retry-interval
retry-interval-multiplier max-retry-interval initial-connect-attempts reconnect-attempts duplicate-detection message-load-balancing-type
max-hops confirmation-window-size producer-window-size call-failover-timeout cluster-notification-interval cluster-notification-attempts
allow-direct-connections-only"""
REPLICA = """group-name allow-fail-back max-saved-replicated-journals-size initial-replication-sync-timeout quorum-size vote-retries
vote-retry-wait quorum-vote-wait"""
PERMISSIONS = """send consume createDurableQueue deleteDurableQueue createNonDurableQueue deleteNonDurableQueue manage browse createAddress
deleteAddress view edit"""

# Java properties whose name differs from the XML name by more than case and hyphens.
XML_NAMES = {
    "forward-address": "forwarding-address",
    "connector-name": "connector-ref",
    "client-failure-check-period": "check-period",
    "duplicate-detection": "use-duplicate-detection",
    "message-load-balancing-type": "message-load-balancing",
    "cluster-notification-interval": "notification-interval",
    "cluster-notification-attempts": "notification-attempts",
    "allow-fail-back": "allow-failback",
    "address-full-message-policy": "address-full-policy",
    "page-full-message-policy": "page-full-policy",
    "page-cache-max-size": "page-max-cache-size",
    "redelivery-multiplier": "redelivery-delay-multiplier",
}


class Refused(Exception):
    """Artemis does not start; the argument is the id of its message, or the class of its exception."""


def artemis(name: str) -> Any:
    return jpype.JClass("org.apache.activemq.artemis." + name)


def shown(value: Any) -> str:
    """No value, an empty text and -1 all mean "none"."""
    text = str(value).lower() if isinstance(value, bool | jpype.JClass("java.lang.Boolean")) else "" if value is None else str(value)
    return "" if text == "-1" else text


def properties(bean: Any, names: str) -> dict[str, str]:
    getters = {name.lower(): name for name in dir(bean)}
    found = {}
    for name in names.split():
        bare = name.replace("-", "")
        found[XML_NAMES.get(name, name)] = shown(getattr(bean, getters.get("is" + bare) or getters["get" + bare])())
    return found


def reason(error: Any) -> str:
    while error.getCause():
        error = error.getCause()
    found = re.match(r"cvc-[\w.-]+|AMQ\d+", str(error.getMessage()))
    return found.group() if found else str(error.getClass().getSimpleName())


class Oracle:
    def __init__(self, home: Path, variables: dict[str, str]) -> None:
        options = [
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-Xmx512m",
            "-Dfile.encoding=UTF-8",
            "-Dorg.apache.logging.log4j.level=OFF",
        ]
        options += [f"-D{name}={value}" for name, value in variables.items()]
        jpype.startJVM(*options, classpath=[str(home / "lib" / "*")], convertStrings=True)
        # The XML parser prints each of its errors.
        jpype.JClass("java.lang.System").setErr(jpype.JClass("java.io.PrintStream")(os.devnull))
        self.deployments: dict[str, Values | None] = {}

    def read(self, path: Path) -> Values:
        config = artemis("core.config.impl.FileConfiguration")()
        manager = artemis("core.config.FileDeploymentManager")(path.as_uri())
        manager.addDeployable(config).addDeployable(artemis("core.config.impl.LegacyJMSConfiguration")(config))
        try:
            manager.readConfiguration()
        except jpype.JException as error:
            raise Refused(reason(error)) from None
        if not config.isParsed():
            raise Refused("no core")
        return parsed(config) | self.deployed(config)

    def deployed(self, config: Any) -> Values:
        """Starts a server once for each distinct set of things to deploy."""
        addresses = list(config.getAddressConfigurations())
        queues = [queue.toJSON() for queue in [*config.getQueueConfigs(), *(queue for it in addresses for queue in it.getQueueConfigs())]]
        key = [(it.getName(), str(it.getRoutingTypes())) for it in addresses]
        diverts = [(it.getName(), properties(it, DIVERT)) for it in config.getDivertConfigurations()]
        settings = {match: it.toJSON() if queues else "" for match, it in config.getAddressSettings().items()}
        syntax = (wildcards(config), config.getLiteralMatchMarkers())
        acceptors = sorted(repr((it.getName(), it.getParams().get("port"))) for it in config.getAcceptorConfigurations())
        signature = repr((acceptors, key, queues, diverts, settings, sorted(config.getSecurityRoles()), syntax))
        if signature not in self.deployments:
            self.deployments[signature] = deploy(config)
        found = self.deployments[signature]
        if found is None:
            raise Refused("deployment")
        return found


def wildcards(config: Any) -> dict[str, str]:
    return properties(config.getWildcardConfiguration(), "routing-enabled delimiter any-words single-word")


def parsed(config: Any) -> Values:
    found = {"core": properties(config, CORE), "wildcard-addresses": wildcards(config)}
    unwritten = json.loads(artemis("core.settings.impl.AddressSettings")().toJSON()).items()
    for match, settings in config.getAddressSettings().items():
        items = json.loads(settings.toJSON()).items() - unwritten
        written = {re.sub(r"(?<=[a-z])(?=[A-Z])|(?<=DLA)", "-", key).lower(): value for key, value in items}
        found[f"address-setting {match}"] = {XML_NAMES.get(key, key): shown(value) for key, value in written.items()}
    for match, roles in config.getSecurityRoles().items():
        granted = {
            kind: sorted(it.getName() for it in roles if getattr(it, f"is{kind[0].upper()}{kind[1:]}")()) for kind in PERMISSIONS.split()
        }
        found[f"security-setting {match}"] = {kind: ",".join(filter(None, names)) for kind, names in granted.items() if any(names)}
    for user, limits in config.getResourceLimitSettings().items():
        found[f"resource-limit-setting {user}"] = properties(limits, "max-sessions max-queues")
    for connection in config.getClusterConfigurations():
        found[f"cluster-connection {connection.getName()}"] = properties(connection, CLUSTER_CONNECTION)
    policy = config.getHAPolicyConfiguration()
    kind = str(policy.getType())
    found["ha-policy"] = {"type": kind} | (properties(policy, REPLICA) if kind == "REPLICATION_BACKUP_QUORUM_VOTING" else {})
    return found


def deploy(config: Any) -> Values | None:
    bare = artemis("core.config.impl.ConfigurationImpl")()
    bare.setPersistenceEnabled(False).setSecurityEnabled(False).setJMXManagementEnabled(False).setResolveProtocols(False)
    bare.setCriticalAnalyzer(False).setMaxDiskUsage(-1).setJournalType(artemis("core.server.JournalType").NIO)
    bare.setWildCardConfiguration(config.getWildcardConfiguration())
    for name in [
        "LiteralMatchMarkers",
        "AddressSettings",
        "SecurityRoles",
        "AddressConfigurations",
        "QueueConfigs",
        "DivertConfigurations",
    ]:
        getattr(bare, "set" + name)(getattr(config, "get" + name)())
    for acceptor in config.getAcceptorConfigurations():
        acceptor.getParams().put("autoStart", "false")
        bare.addAcceptorConfiguration(acceptor)
    server = artemis("core.server.impl.ActiveMQServerImpl")(bare)
    try:
        server.start()
        return bindings(server) if server.isActive() else None
    except jpype.JException:
        return None
    finally:
        server.stop()


def bindings(server: Any) -> Values:
    acceptors = server.getRemotingService().getAcceptors().values()
    found: Values = {"acceptors": {"ports": ",".join(sorted(str(it.getConfiguration().get("port")) for it in acceptors))}}
    office = server.getPostOffice()
    for name in office.getAddresses():
        info = office.getAddressInfo(name)
        if info and not info.isInternal() and str(name) != "activemq.notifications":
            found[f"address {name}"] = {"routing-types": ",".join(sorted(str(kind) for kind in info.getRoutingTypes() if kind))}
    for binding in office.getAllBindings().toArray():
        selector = {"filter": shown(binding.getFilter() and binding.getFilter().getFilterString())}
        if binding.getType().name() == "DIVERT":
            divert = binding.getDivert()
            found[f"divert {binding.getUniqueName()}"] = properties(divert, "address forward-address exclusive routing-type") | selector
        elif not binding.getQueue().isInternalQueue():
            queue = properties(binding.getQueue().getQueueConfiguration(), QUEUE)
            queue["last-value"] = shown(isinstance(binding.getQueue(), artemis("core.server.impl.LastValueQueue")))
            # Artemis fills in the default key, where Hind leaves it open.
            queue["last-value-key"] = queue["last-value-key"].replace("_AMQ_LVQ_NAME", "")
            found[f"queue {binding.getUniqueName()}"] = queue | selector
    return found
