#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs java/JmsLoad.java, which must be compiled. OPENWIRE_CP is the class path of ActiveMQ Classic's client.

exec java -Xms256m -Xmx512m -XX:+UseSerialGC -cp "$(dirname "$(readlink -f "$0")")/java:${OPENWIRE_CP:?set OPENWIRE_CP}" JmsLoad "$@" 2>/dev/null
