{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
# Records which nodes the claims belong to, for a rollback and for the next installation. Like the claims, it outlives the release.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "hind.name" . }}-nodes
  {{- include "hind.namespaceAndLabels" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  nodes: {{ .Values.nodes | quote }}
  replicated: {{ .Values.replicated | quote }}
  layout: {{ include "hind.layout" . | quote }}
  closePassivePorts: {{ include "hind.closesPassivePorts" . | quote }}
