# SPDX-License-Identifier: Apache-2.0
"""Connections to other sites: mirrors, federation and AMQP bridges."""
