{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}

{{/* Refuses what the schema cannot: conflicts between values, and upgrades that would strand messages. */}}
{{- define "hind.refusals" -}}
{{- $ports := list 8161 -}}
{{- range $name, $port := .Values.ports }}{{ if $port -}}
  {{- if has (int $port) $ports -}}
    {{- fail (printf "ports.%s: %d is already the port of another acceptor or of the web server" $name (int $port)) -}}
  {{- end -}}
  {{- $ports = append $ports (int $port) -}}
{{- end }}{{ end -}}
{{- range list "app.kubernetes.io/name" "app.kubernetes.io/instance" "hind/role" -}}
  {{- if hasKey ($.Values.podLabels | default dict) . }}{{ fail (printf "podLabels: %s is reserved, because the Services select by it" .) }}{{ end -}}
{{- end -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "hind.name" .) -}}
  {{- $before := .metadata.annotations | default dict -}}
  {{- if ne (get $before "hind/replicated") (toString $.Values.replicated) -}}
    {{- fail "replicated cannot change in an upgrade, because the volumes would belong to other nodes. Install a second release and transfer the messages." -}}
  {{- end -}}
  {{- if and (lt (int $.Values.nodes) (get $before "hind/nodes" | int)) (not $.Values.allowScaleDown) -}}
    {{- fail "Lowering nodes leaves the messages of the removed nodes on their volumes, undelivered. Empty their queues, then set allowScaleDown=true." -}}
  {{- end -}}
{{- end -}}
{{- end -}}
