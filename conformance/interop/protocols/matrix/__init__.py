# SPDX-License-Identifier: Apache-2.0
"""The client matrix: eight unmodified clients each send to each other, and the results are compared with those of Artemis."""
