# SPDX-License-Identifier: Apache-2.0
"""The known differences from Artemis 2.44."""

from differential.generated.rules import choices, defects, delivery, management, messages, monitoring, names

# A rule that lets the comparison continue takes precedence.
RULES = sorted([*choices.RULES, *messages.RULES, *management.RULES, *monitoring.RULES, *names.RULES, *delivery.RULES,
                *defects.RULES], key=lambda rule: rule.ends)
