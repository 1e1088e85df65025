# SPDX-License-Identifier: Apache-2.0
"""The trace context of messages, and the export of spans."""
