# SPDX-License-Identifier: Apache-2.0
HAWTIO_ROLES=amq
