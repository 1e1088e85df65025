# SPDX-License-Identifier: Apache-2.0
"""The program as a process: first start, signals and log files."""
