# SPDX-License-Identifier: Apache-2.0
"""Where Hind delivers other headers or properties than Artemis on purpose."""

from differential.part import Difference

HEADER_DIFFERENCES: list[Difference] = []
