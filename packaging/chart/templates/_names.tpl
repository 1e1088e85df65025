{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}

{{/* A DNS label of at most 52 characters: a StatefulSet adds 11 to its name in a label of its pods. */}}
{{- define "hind.name" -}}
{{- $name := ternary .Release.Name (printf "%s-hind" .Release.Name) (contains "hind" .Release.Name) -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride -}}
{{- else if .Values.persistence.arkmqResource -}}
{{- .Values.persistence.arkmqResource }}-ss
{{- else if regexMatch "^[a-z][-a-z0-9]{0,51}$" $name -}}
{{- $name -}}
{{- else -}}
{{- printf "hind-%s-%s" (.Release.Name | replace "." "-" | trunc 38) (sha256sum .Release.Name | trunc 8) -}}
{{- end -}}
{{- end -}}

{{/* The data volume. A claim's name is this, a hyphen and the name of its pod. */}}
{{- define "hind.dataVolume" -}}
{{- .Values.persistence.arkmqResource | default "data" -}}
{{- end -}}

{{/* The StatefulSet of a pair after the first, also of at most 52 characters. Takes `root` and `node`. */}}
{{- define "hind.pairName" -}}
{{- $name := include "hind.name" .root -}}
{{- if gt (len $name) 44 }}{{ $name = printf "%s-%s" (trunc 35 $name) (sha256sum $name | trunc 8) }}{{ end -}}
{{- printf "%s-node-%d" $name (int .node) -}}
{{- end -}}

{{/* A ConfigMap changes in every pod that mounts it, so each configuration has its own. */}}
{{- define "hind.configurationName" -}}
{{- include "hind.name" . }}-{{ include "hind.configuration" . | sha256sum | trunc 10 -}}
{{- end -}}

{{/* The domain of the pods' host names. */}}
{{- define "hind.domain" -}}
{{- include "hind.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{- define "hind.secretName" -}}
{{- .Values.auth.existingSecret | default (include "hind.name" .) -}}
{{- end -}}

{{/* The keys of the credentials Secret, as a JSON list. */}}
{{- define "hind.secretKeys" -}}
{{- $keys := list -}}
{{- range $user, $roles := .Values.auth.users }}{{ if $roles }}{{ $keys = append $keys (print "password-" $user) }}{{ end }}{{ end -}}
{{- if not $keys }}{{ fail "auth.users has no user, so no client could log in" }}{{ end -}}
{{- if include "hind.hasPeers" . }}{{ $keys = append $keys "cluster-password" }}{{ end -}}
{{- toJson $keys -}}
{{- end -}}

{{- define "hind.selector" -}}
app.kubernetes.io/name: hind
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "hind.labels" -}}
{{ include "hind.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "hind.metadata" -}}
name: {{ include "hind.name" . }}
{{ include "hind.namespaceAndLabels" . }}
{{- end -}}

{{- define "hind.namespaceAndLabels" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "hind.labels" . | nindent 2 }}
{{- end -}}

{{- define "hind.servicePorts" -}}
{{- range $name, $port := .Values.ports }}{{ if $port }}
- {name: {{ $name }}, port: {{ int $port }}, targetPort: {{ $name }}}
{{- end }}{{ end -}}
{{- end -}}
