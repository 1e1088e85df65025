# SPDX-License-Identifier: Apache-2.0
"""Replacing Artemis: its data, its configuration, its command line, and the way back."""
