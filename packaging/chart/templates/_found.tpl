{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}

{{/*
Looks up the release's objects once, and stores them in `.Found`: StatefulSet, Pod and PersistentVolumeClaim, each by name, and `live`.
`helm template` sees no cluster, so there `live` is false and the rest is empty.
*/}}
{{- define "hind.find" -}}
{{- if not (hasKey . "Found") -}}
  {{- $found := dict -}}
  {{- range $kind, $version := dict "StatefulSet" "apps/v1" "Pod" "v1" "PersistentVolumeClaim" "v1" -}}
    {{- $list := lookup $version $kind $.Release.Namespace "" -}}
    {{- $own := dict -}}
    {{- range $list.items }}{{ if include "hind.isOwn" (dict "root" $ "object" .) }}{{ $_ := set $own .metadata.name . }}{{ end }}{{ end -}}
    {{- $_ := set $found $kind $own -}}
    {{- $_ := set $found "live" (hasKey $list "items") -}}
  {{- end -}}
  {{- $_ := set . "Found" $found -}}
{{- end -}}
{{- end -}}

{{/* Empty unless `object` has the release's labels, or is a claim that the ArkMQ operator has left to it. Takes `root` and `object`. */}}
{{- define "hind.isOwn" -}}
{{- $labels := dig "metadata" "labels" dict .object -}}
{{- if and (eq (get $labels "app.kubernetes.io/name") "hind") (eq (get $labels "app.kubernetes.io/instance") .root.Release.Name) }}true{{ end -}}
{{- with .root.Values.persistence.arkmqResource -}}
  {{- if and (eq $.object.kind "PersistentVolumeClaim") (regexMatch (printf "^%s-%s-ss-[0-9]+$" . .) $.object.metadata.name) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* Empty unless this pod exists, is ready and is not being deleted. */}}
{{- define "hind.isReady" -}}
{{- if and . (not .metadata.deletionTimestamp) -}}
  {{- range dig "status" "conditions" list . }}{{ if and (eq .type "Ready") (eq .status "True") }}true{{ end }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The worker that runs both brokers of a pair, if any. Takes `root` and `pods`. */}}
{{- define "hind.sharedWorker" -}}
{{- $workers := list -}}
{{- range .pods }}{{ $workers = append $workers (dig . "spec" "nodeName" "" $.root.Found.Pod) }}{{ end -}}
{{- if eq (first $workers) (last $workers) }}{{ first $workers }}{{ end -}}
{{- end -}}

{{/* The volumes of the existing pods, as a JSON list. */}}
{{- define "hind.mountedVolumes" -}}
{{- include "hind.find" . -}}
{{- $volumes := list -}}
{{- range .Found.Pod }}{{ $volumes = concat $volumes .spec.volumes }}{{ end -}}
{{- toJson $volumes -}}
{{- end -}}

{{/* The existing pods that the StatefulSet controller will replace, as a JSON list. */}}
{{- define "hind.outdatedPods" -}}
{{- $outdated := list -}}
{{- range include "hind.statefulSets" . | fromJsonArray -}}
  {{- $checksum := include "hind.podChecksum" (dict "root" $ "set" .) -}}
  {{- range .pods -}}
    {{- if and (hasKey $.Found.Pod .) (ne $checksum (dig . "metadata" "annotations" "hind/checksum" "" $.Found.Pod)) -}}
      {{- $outdated = append $outdated . -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- toJson $outdated -}}
{{- end -}}

{{/* The release's claims that none of its pods will mount, as a JSON list. */}}
{{- define "hind.unusedClaims" -}}
{{- include "hind.find" . -}}
{{- $unused := list -}}
{{- $prefix := print (include "hind.dataVolume" .) "-" -}}
{{- range $name, $_ := .Found.PersistentVolumeClaim }}{{ if hasPrefix $prefix $name }}{{ $unused = append $unused $name }}{{ end }}{{ end -}}
{{- range include "hind.pods" . | fromJsonArray }}{{ $unused = without $unused (print $prefix .) }}{{ end -}}
{{- toJson $unused -}}
{{- end -}}

{{/* At an installation, the pods of pairs that have no claim although their peer has one, as a JSON list. */}}
{{- define "hind.podsWithLostClaims" -}}
{{- include "hind.find" . -}}
{{- $lost := list -}}
{{- if not .Found.StatefulSet }}{{ range include "hind.pairs" . | fromJsonArray -}}
  {{- $without := list -}}
  {{- range . }}{{ if not (hasKey $.Found.PersistentVolumeClaim (print "data-" .)) }}{{ $without = append $without . }}{{ end }}{{ end -}}
  {{- if eq (len $without) 1 }}{{ $lost = concat $lost $without }}{{ end -}}
{{- end }}{{ end -}}
{{- toJson $lost -}}
{{- end -}}
