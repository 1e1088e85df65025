{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- /* The release owns its Leases, so that a later release with new volumes does not wait for brokers that are gone. */ -}}
{{- if .Values.replicated }}
{{- range until (int .Values.nodes) }}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: {{ include "hind.name" $ }}-node-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "hind.selector" $ | nindent 4 }}
{{- end }}
{{- end }}
