# SPDX-License-Identifier: Apache-2.0
"""The JMS clients of Core, OpenWire and AMQP. The scenarios are Java programs in `src`."""
