# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: hind
description: The message broker Hind, as a single broker, a replicated pair or a cluster
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.25.0-0"
keywords: [messaging, artemis, amqp, mqtt, stomp, jms]
annotations:
  licenses: Apache-2.0
