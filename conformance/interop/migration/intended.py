# SPDX-License-Identifier: Apache-2.0
"""Where a drain through Hind differs on purpose. Hind has each of these without an import too, which `--control` checks."""

from differential.part import Difference

DIFFERENCES: list[Difference] = []
