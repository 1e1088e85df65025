# SPDX-License-Identifier: Apache-2.0
"""AMQP 1.0 with qpid-proton, rhea, go-amqp, fe2o3-amqp and the hand-written client."""
