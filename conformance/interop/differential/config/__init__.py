# SPDX-License-Identifier: Apache-2.0
"""Records how Artemis reads edits of broker.xml, for the differential tests of the configuration crate."""
