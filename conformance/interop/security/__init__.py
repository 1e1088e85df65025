# SPDX-License-Identifier: Apache-2.0
"""Logins, permissions, TLS, and the limits before a login."""
