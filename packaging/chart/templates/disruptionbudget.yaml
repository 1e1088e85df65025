{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if and .Values.disruptionBudget (include "hind.hasPeers" .) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "hind.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "hind.selector" . | nindent 6 }}
{{- end }}
