# SPDX-License-Identifier: Apache-2.0
"""Where Hind delivers another body than Artemis on purpose."""

from differential.part import Difference

BODY_DIFFERENCES: list[Difference] = []
