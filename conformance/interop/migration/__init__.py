# SPDX-License-Identifier: Apache-2.0
"""The parts of migrating.py: a workload on Artemis, a drain through either broker, and their comparison."""
