{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}

{{/* Refuses what the schema cannot. */}}
{{- define "hind.refusals" -}}
{{- include "hind.find" . -}}
{{- include "hind.refuseConflictingValues" . -}}
{{- include "hind.refuseBadTakeover" . -}}
{{- include "hind.refuseStrandedMessages" . -}}
{{- include "hind.refuseOutage" . -}}
{{- end -}}

{{- define "hind.refuseConflictingValues" -}}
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
{{- if and (eq .Values.antiAffinity "pairs") (eq (include "hind.layout" .) "shared") -}}
  {{- fail "antiAffinity=pairs needs statefulSetPerPair, but these pairs share one StatefulSet. Use antiAffinity=required, with a worker for each pod." -}}
{{- end -}}
{{- end -}}

{{- define "hind.refuseBadTakeover" -}}
{{- range .Found.StatefulSet }}{{ range .spec.volumeClaimTemplates -}}
  {{- if ne .metadata.name (include "hind.dataVolume" $) -}}
    {{- fail "persistence.arkmqResource cannot change in an upgrade, because the brokers would get other claims. Restore its value." -}}
  {{- end -}}
{{- end }}{{ end -}}
{{- with .Values.persistence.arkmqResource -}}
  {{- $name := include "hind.name" $ -}}
  {{- if or $.Values.replicated $.Values.fullnameOverride -}}
    {{- fail "persistence.arkmqResource excludes replicated and fullnameOverride, because each claim belongs to one node and one pod name. Remove them." -}}
  {{- end -}}
  {{- range concat (list (dict "name" "config") (dict "name" "credentials") (dict "name" "hind-nodes")) (include "hind.instanceVolumes" $ | fromYamlArray) -}}
    {{- if eq .name (include "hind.dataVolume" $) -}}
      {{- fail (printf "persistence.arkmqResource: the pods have another volume named %s, so they cannot mount its claims. Install without it and transfer the messages." .name) -}}
    {{- end -}}
  {{- end -}}
  {{- if and $.Found.live (not $.Found.StatefulSet) -}}
    {{- if lookup "apps/v1" "StatefulSet" $.Release.Namespace $name -}}
      {{- fail (printf "The StatefulSet %s still uses the claims. Delete the operator's resource %s first." $name .) -}}
    {{- end -}}
    {{- if not (hasKey $.Found.PersistentVolumeClaim (printf "%s-%s-0" . $name)) -}}
      {{- fail (printf "persistence.arkmqResource: there is no claim %s-%s-0, so the broker would start empty. Check the resource's name and the namespace." . $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "hind.refuseStrandedMessages" -}}
{{- $name := include "hind.name" . -}}
{{- $replicated := toString .Values.replicated -}}
{{- $unused := include "hind.unusedClaims" . | fromJsonArray -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $before := .metadata.annotations | default dict -}}
  {{- if ne (get $before "hind/replicated") $replicated -}}
    {{- fail "replicated cannot change in an upgrade, because the volumes would belong to other nodes. Install a second release and transfer the messages." -}}
  {{- end -}}
  {{- if and (lt (int $.Values.nodes) (get $before "hind/nodes" | int)) (not $.Values.allowScaleDown) -}}
    {{- fail "Lowering nodes leaves the messages of the removed nodes on their volumes, undelivered. Empty their queues, then set allowScaleDown=true." -}}
  {{- end -}}
{{- else -}}
  {{- if gt (len .Found.PersistentVolumeClaim) (len $unused) -}}
    {{- /* Earlier charts left no record. There, half a pair means that the brokers were not paired. */ -}}
    {{- $guess := ternary "false" $replicated (ne (include "hind.podsWithLostClaims" .) "[]") -}}
    {{- $before := dig "data" "replicated" $guess (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-nodes")) -}}
    {{- if ne $before $replicated -}}
      {{- fail (printf "The claims data-%s-* are from a release with replicated=%s, so their messages would belong to other nodes. Install with that value, choose another release name, or delete the claims." $name $before) -}}
    {{- end -}}
  {{- end -}}
  {{- if and $unused (not .Values.allowScaleDown) -}}
    {{- fail (printf "No pod would use the claims %s, so their messages would stay undelivered. Restore the former nodes and fullnameOverride, delete the claims, or set allowScaleDown=true." (join ", " $unused)) -}}
  {{- end -}}
{{- end -}}
{{- if gt (list (include "hind.foundLayout" .) (include "hind.layout" .) | compact | uniq | len) 1 -}}
  {{- fail "statefulSetPerPair cannot change while the second pair has claims, because the pairs would get new, empty ones. Set it to null." -}}
{{- end -}}
{{- end -}}

{{/* The controller replaces the second pod of a pair whatever the state of the first, and then waits until it is ready. */}}
{{- define "hind.refuseOutage" -}}
{{- if ne (toString .Values.updateStrategy) "OnDelete" -}}
  {{- $outdated := include "hind.outdatedPods" . | fromJsonArray -}}
  {{- range include "hind.pairs" . | fromJsonArray -}}
    {{- $isAlone := and (include "hind.isReady" (get $.Found.Pod (last .))) (not (include "hind.isReady" (get $.Found.Pod (first .)))) -}}
    {{- if and $isAlone (has (last .) $outdated) -}}
      {{- /* Earlier charts left `rollingUpdate` to the API server's default. */ -}}
      {{- $option := ternary "" " (Helm 4: and --server-side=false)" (hasKey (get $.Found.Pod (last .)).metadata.annotations "hind/checksum") -}}
      {{- fail (printf "The upgrade would stop %[2]s, the only broker of its pair that can serve. Upgrade when %[1]s is ready. If %[1]s needs the new values, upgrade with updateStrategy=OnDelete%[3]s and delete that pod." (first .) (last .) $option) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}
