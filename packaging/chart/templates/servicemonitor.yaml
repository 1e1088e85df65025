{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "hind.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge dict (.Values.serviceMonitor.labels | default dict) (include "hind.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  # The headless Service also lists passive brokers.
  selector:
    matchLabels:
      {{- include "hind.selector" . | nindent 6 }}
      app.kubernetes.io/component: headless
  jobLabel: app.kubernetes.io/name
  endpoints:
    - {port: web, path: /metrics, interval: {{ .Values.serviceMonitor.interval | quote }}}
{{- end }}
