# SPDX-License-Identifier: Apache-2.0
"""The intended differences that cannot break a migration. Any other needs a row in docs/reference/differences.md."""

# The words of a `Difference`, and its reason.
HARMLESS: dict[str, str] = {
    "`group-first-key` is set on a large message too": "The size of a message must not hide the start of its group.",
    "The content type reaches every protocol": "A consumer can read it without knowing the protocol of the sender.",
    "A copy without a routing type has no `x-opt-jms-dest`": "Qpid JMS then uses the kind of the consumer's destination.",
    "applies to a large AMQP message": "The size of a message must not change its expiry.",
    "gets no `properties` section": "AMQP forbids inserting one to limit the expiry; `ttl` has the limit.",
    "A Core consumer finds an OpenWire id in `__HDR_MESSAGE_ID`": "Only old versions of Artemis give it another form.",
    "A management reply to an OpenWire client": "The client can match a reply and recognise a failure.",
    "A compressed body is inflated for AMQP, MQTT and STOMP consumers":
        "Only Core clients can inflate. If a consumer forwarded the marker, they would inflate the body a second time.",
    "A stream or list that holds a byte array is delivered": "The message would not arrive.",
    "All `data` sections of an AMQP message": "The rest would be lost.",
    "An `amqp-value` that is a single number": "The value would be lost.",
    "A null text reaches an MQTT consumer as an empty payload": "The message would not arrive.",
    "A STOMP consumer receives a map, stream or object in Core's encoding": "The body would be lost.",
    "Characters above U+FFFF in a map or a property":
        "ActiveMQ Classic's Java client writes them as modified UTF-8 and reads them as UTF-8, so Hind converts them.",
    "An OpenWire blob message is delivered": "Artemis refuses it.",
    "content that compression does not shrink": "It saves the consumer's work.",
    "A failed operation leaves its message": "No message is lost.",
    "also survive a restart, and do not count as killed": "No message is lost.",
    "full under `DROP` still stores": "No message is lost.",
    "applies the `view` and `edit` roles at once": "Artemis only stores them.",
    "`prefetchPageMessages`": "Artemis shows the value of `prefetchPageBytes` under that name.",
    "JSON results have a few more members": "One form serves several operations.",
    "`clearDuplicateIdCache` returns": "It says whether the cache held an id, because an empty cache is not kept.",
    "prints an XID": "The log uses the same form.",
    "Hind serves some mistakes that Artemis refuses": "Their meaning is clear. Artemis refuses them, ignores them or drops the message.",
    "Hind refuses at once where Artemis": "Artemis does not serve the client either: it stays silent, or closes without a return code.",
    "A QoS 2 publication is delivered before its PUBREL": "The specification allows both orders.",
    "A STOMP header without a name": "It is left out. No client can ask for it.",
    "Hind keeps every character": "Artemis drops a bare colon, a last backslash, or the end of a body whose length counts characters.",
}
