# SPDX-License-Identifier: Apache-2.0
"""The sweep of cuts: the official JMS clients, whose connection is cut after each packet in turn. See README.md."""
