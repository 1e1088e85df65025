# SPDX-License-Identifier: Apache-2.0
"""The web server: console, Jolokia, metrics and health probes."""
