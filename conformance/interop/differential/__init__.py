# SPDX-License-Identifier: Apache-2.0
"""The differential suite: the same requests to Hind and to Artemis, whose answers are recorded."""
