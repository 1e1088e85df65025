#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints how Artemis reads generated acceptor URIs: record.py ARTEMIS_HOME > artemis.jsonl

Each line is [URI, parameters], with host and port among the parameters, or [URI, null] if Artemis refuses the URI.
"""

import argparse
import json
import random
from pathlib import Path

import jpype

HOSTS = ["h", "0.0.0.0", "a.example.", "[::1]", "[fe80::1%eth0]", "u:p@h", "a_b", "a,b", "", "[::g]", "::1"]
PORTS = [":61616", ":61616", ":61616", ":0", "", ":", ":99999", ":x", ":1/", ":1/p"]
PARAMETERS = ["a=1", "a=2", "a", "b=", "=c", "d=e=f", "g=%41", "i=%2541", "j=k+l", "m=%2B", "n=%26o", "p=%3B", "q=%C3%A9", "r=é",
              "s=ENC(1)", "t=[%41]", "u=v,w", "host=x", "port=7"]
SEPARATORS = [";", ";", "&", ";;", "&;", ";\n  ", " ; "]
SPLINTERS = [*";&?=#%()[],/:@+ \t\n|{^\"", "%2", "%25", "%23", "%FF", "\u00a0", "#tcp://f:2"]


def single(chance: random.Random) -> str:
    scheme = chance.choice(["tcp://"] * 12 + ["vm://", "TCP://", "ssl://", "tcp:", "tcp:/", ""])
    uri = scheme + chance.choice(HOSTS[:5] * 3 + HOSTS) + chance.choice(PORTS)
    return uri + query(chance)


def query(chance: random.Random) -> str:
    parameters = [chance.choice(PARAMETERS) + chance.choice(SEPARATORS) for _ in range(chance.randrange(4))]
    return "?" + "".join(parameters) + chance.choice(["", *PARAMETERS]) if parameters else ""


def generated(chance: random.Random) -> str:
    uri = single(chance)
    if chance.random() < 0.2:
        uri = "(" + ",".join([uri, *(single(chance) for _ in range(chance.randrange(3)))]) + ")" + query(chance)
    for _ in range(chance.choice([0, 0, 1, 1, 2])):
        at = chance.randrange(len(uri) + 1)
        uri = uri[:at] + chance.choice(SPLINTERS) + uri[at + chance.randrange(2):]
    return uri


def answer(uri: str) -> dict[str, str | None] | None:
    parser = jpype.JClass("org.apache.activemq.artemis.core.config.ConfigurationUtils")
    try:
        read = parser.parseAcceptorURI("name", uri).get(0).getCombinedParams()
    except jpype.JException:
        return None
    return {str(name): None if read[name] is None else str(read[name]) for name in sorted(read) if name != "scheme"}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("home", type=Path)
    parser.add_argument("--count", type=int, default=600)
    options = parser.parse_args()
    jars = [str(jar) for jar in (options.home / "lib").glob("*.jar")]
    jpype.startJVM("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", classpath=jars, convertStrings=True)
    chance = random.Random(1)
    for _ in range(options.count):
        uri = generated(chance)
        print(json.dumps([uri, answer(uri)], separators=(",", ":")))


if __name__ == "__main__":
    main()
