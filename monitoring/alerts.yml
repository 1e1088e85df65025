# SPDX-License-Identifier: Apache-2.0
# Prometheus alert rules for Hind. docs/guides/monitoring.md explains the metrics; adjust the thresholds to your load.
groups:
  - name: hind-broker
    rules:
      # A target is a broker if its job's name says so, or if it has answered as one. The last term keeps the alert firing.
      - alert: HindDown
        expr: >-
          up{job=~"(?i)(.*[^a-z])?hind([^a-z].*)?"} == 0
          or up == 0 and on (job, instance) last_over_time(artemis_build_info[1h])
          or up == 0 and on (job, instance) ALERTS{alertname="HindDown"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
      # A pod that does not run is no target, and its successor has another address. The broker's name stays.
      - alert: HindBrokerMissing
        expr: >-
          group by (job, namespace, broker) (
            last_over_time(artemis_build_info[7d]) unless on (job, instance) ALERTS{alertname="HindDown"}
          ) unless on (job, namespace, broker) artemis_build_info
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The broker {{ $labels.broker }} is gone. If it was removed on purpose, silence this alert for seven days."
      - alert: HindNoBroker
        expr: absent(artemis_build_info)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No broker answers scrapes. Check that the brokers run, and that they are among Prometheus's targets."
      # This rule covers all that `hind why` lists. The others are quicker, more severe, or look at a trend.
      - alert: HindFinding
        expr: artemis_findings > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has the finding {{ $labels.cause }}. `hind why` says what to do."
      - alert: HindNotServing
        expr: artemis_fault{cause=~"turn-stuck|journal-stuck|replica-stuck|min-in-sync|no-lease"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} keeps its clients waiting: {{ $labels.cause }}. /healthz says what to do."
      - alert: HindAcceptorDown
        expr: artemis_fault{cause="acceptor-down"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An acceptor of {{ $labels.instance }} takes no clients. /healthz names it."
      - alert: HindDiskFull
        expr: artemis_fault{cause="disk-full"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has reached its limit, so producers are blocked or refused."
      - alert: HindDiskFillingUp
        expr: predict_linear(artemis_disk_free_bytes[1h], 4 * 3600) < artemis_disk_free_min_bytes
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "At this rate the disk of {{ $labels.instance }} reaches its limit within four hours."
      - alert: HindSlowSyncs
        expr: histogram_quantile(0.99, rate(artemis_journal_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The journal of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync. Check its disk."
      - alert: HindDescriptorsLow
        expr: process_open_fds / process_max_fds > 0.75 and on (job, instance) artemis_build_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."

  - name: hind-pair
    rules:
      - alert: HindNoActiveBroker
        expr: sum by (node_id) (artemis_active * on (job, instance) group_left (node_id) artemis_node_info) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No broker of the node {{ $labels.node_id }} is active."
      - alert: HindSplitBrain
        expr: sum by (node_id) (artemis_active * on (job, instance) group_left (node_id) artemis_node_info) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Both brokers of the node {{ $labels.node_id }} are active. Restore the connection between them."
      - alert: HindReplicaNotInSync
        expr: artemis_replica_state{state="in-sync"} == 0 and on (job, instance) artemis_active == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No broker can take over from {{ $labels.instance }}: its replica is missing or still catching up."
      - alert: HindArbiterUnreachable
        expr: artemis_arbiter_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach its arbiter ({{ $labels.kind }}), so the pair cannot fail over."
      - alert: HindArbiterCannotStore
        expr: artemis_fault{cause="arbiter-cannot-store"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A witness or voter of {{ $labels.instance }} cannot store votes. Check its disk before you stop a broker of the pair."

  - name: hind-messages
    rules:
      - alert: HindMessagesDropped
        expr: increase(artemis_dropped_messages_total{reason!="expired"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} discards messages ({{ $labels.reason }}). artemis_address_dropped_messages_total names the address."
      - alert: HindDeadLetters
        expr: increase(artemis_messages_added{queue=~"DLQ(\\..*)?"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Messages arrive in {{ $labels.queue }} on {{ $labels.instance }}."
      - alert: HindQueueStalled
        expr: artemis_oldest_message_age_seconds > 900 and artemis_consumer_count > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.queue }} on {{ $labels.instance }} has consumers, but a message has waited for {{ $value | humanizeDuration }}. `hind why` names the cause."
      - alert: HindBridgeDown
        expr: artemis_bridge_up == 0 and artemis_bridge_waiting_messages > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The bridge {{ $labels.bridge }} on {{ $labels.instance }} does not forward, and messages wait on {{ $labels.queue }}. `hind why` names the cause."
      - alert: HindCertificateExpiring
        expr: 0 < artemis_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days."
      - alert: HindCertificateExpired
        expr: artemis_certificate_expiry_timestamp_seconds <= time()
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} has expired. Clients that verify it cannot connect."
      - alert: HindBrokerConnectionDown
        expr: artemis_broker_connection_up == 0 and artemis_broker_connection_wanted == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The broker connection {{ $labels.connection }} on {{ $labels.instance }} is not connected. `hind why` names the cause."
      - alert: HindMirrorLagging
        expr: artemis_mirror_lag_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The target of the mirror {{ $labels.connection }} on {{ $labels.instance }} is more than a minute behind."
      - alert: HindMirrorDiffers
        expr: artemis_mirror_differences > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The target of the mirror {{ $labels.connection }} on {{ $labels.instance }} has other messages than its source. `hind why` names the cause."
      - alert: HindStreamConsumerFallsBehind
        expr: artemis_stream_consumer_retention_percent >= 80
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The stream consumer {{ $labels.consumer }} of {{ $labels.address }} on {{ $labels.instance }} is near the limits of its history."
      - alert: HindQueueWithoutConsumer
        expr: delta(artemis_message_count{queue!~"(DLQ|ExpiryQueue|EXP)(\\..*)?"}[15m]) > 0 and artemis_consumer_count == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.queue }} on {{ $labels.instance }} grows and has no consumer."
