{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $name := include "hind.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "hind.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
automountServiceAccountToken: false
{{- if .Values.serviceAccount.reviewTokens }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ printf "%s:%s:token-review" .Release.Namespace $name | quote }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
{{- if .Values.replicated }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "hind.metadata" . | nindent 2 }}
rules:
  # A PUT that creates a deleted Lease again needs `create`. With resourceNames it allows no other Lease.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
    resourceNames:
      {{- range until (int .Values.nodes) }}
      - {{ $name }}-node-{{ . }}
      {{- end }}
  # For the label hind/role.
  - apiGroups: [""]
    resources: [pods]
    verbs: [patch]
    resourceNames:
      {{- range include "hind.pods" . | fromJsonArray }}
      - {{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "hind.metadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
