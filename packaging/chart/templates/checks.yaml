{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- /*
Hooks that run files/check.sh where a template cannot decide: before a rollback, which applies a stored manifest; before an upgrade that
was rendered without a cluster; and before an upgrade of unpaired brokers, where no replica meets a bad image or configuration first.
*/ -}}
{{- include "hind.find" . -}}
{{- $name := include "hind.name" . -}}
{{- $rolls := ne (toString .Values.updateStrategy) "OnDelete" -}}
{{- $stopsBroker := not .Found.live -}}
{{- range include "hind.outdatedPods" . | fromJsonArray }}{{ if include "hind.isReady" (get $.Found.Pod .) }}{{ $stopsBroker = true }}{{ end }}{{ end -}}
{{- $testsConfiguration := and $stopsBroker (not .Values.replicated) -}}
{{- $events := list -}}
{{- if ternary .Values.checkHooks .Found.live (kindIs "bool" .Values.checkHooks) -}}
  {{- $events = ternary (list "rollback" "upgrade") (list "rollback") (or $testsConfiguration (not .Found.live)) -}}
{{- end -}}
{{- range $event := $events }}
{{- $withInstance := or $testsConfiguration (eq $event "rollback") }}
{{- $check := printf "%s-%s-check" $name $event }}
{{- $metadata := dict "name" $check "namespace" $.Release.Namespace }}
{{- /* Not the brokers' labels, by which the Services and the disruption budget select. A sidecar would keep the pod from ending. */}}
{{- $_ := set $metadata "labels" (dict "app.kubernetes.io/name" "hind-check" "app.kubernetes.io/instance" $.Release.Name "sidecar.istio.io/inject" "false") }}
{{- $_ := set $metadata "labels" (merge $metadata.labels ($.Values.podLabels | default dict)) }}
{{- $_ := set $metadata "annotations" (dict "helm.sh/hook" (print "pre-" $event) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "linkerd.io/inject" "disabled") }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ toJson $metadata }}
data:
  check.sh: {{ $.Files.Get "files/check.sh" | toJson }}
  {{- if $withInstance }}
  password: placeholder
  {{- include "hind.configuration" $ | nindent 2 }}
  {{- end }}
---
apiVersion: v1
kind: Pod
metadata: {{ merge (dict "annotations" (dict "helm.sh/hook-weight" "1" "helm.sh/hook-output-log-policy" "hook-failed")) $metadata | toJson }}
spec:
  {{- include "hind.podBasics" $ | nindent 2 }}
  {{- /* Argo CD also runs the hook before the first installation, when the account does not exist. */}}
  {{- if $.Found.live }}
  serviceAccountName: {{ $name }}
  {{- end }}
  automountServiceAccountToken: false
  restartPolicy: Never
  activeDeadlineSeconds: 240
  {{- with pick ($.Values.affinity | default dict) "nodeAffinity" }}
  affinity: {{ toJson . }}
  {{- end }}
  containers:
    - name: check
      {{- include "hind.containerBasics" $ | nindent 6 }}
      command: [bash, /etc/hind/config/check.sh, {{ $event }}]
      workingDir: {{ ternary "/var/lib/artemis-instance" "/" $withInstance }}
      resources: {{ $.Values.checkResources | default dict | toJson }}
      env:
        - {name: CHECK_RELEASE, value: {{ quote $.Release.Name }}}
        - {name: CHECK_NODES, value: {{ quote $.Values.nodes }}}
        - {name: CHECK_REPLICATED, value: {{ quote $.Values.replicated }}}
        - {name: CHECK_LAYOUT, value: {{ include "hind.layout" $ | quote }}}
        - {name: CHECK_ALLOW_SCALE_DOWN, value: {{ and (eq $event "upgrade") (eq (toString $.Values.allowScaleDown) "true") | quote }}}
        - {name: CHECK_DOMAIN, value: {{ include "hind.domain" $ | quote }}}
        - {name: CHECK_ROLLED_PAIRS, value: {{ ternary (include "hind.pods" $ | fromJsonArray) list (and $rolls $.Values.replicated) | join " " | quote }}}
        {{- if $withInstance }}
        - {name: ARTEMIS_INSTANCE, value: /var/lib/artemis-instance}
        - {name: POD_NAME, value: {{ $name }}-0}
        {{- with $.Values.extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- end }}
      volumeMounts:
        - {name: config, mountPath: /etc/hind/config, readOnly: true}
        - {name: hind-nodes, mountPath: /etc/hind/nodes, readOnly: true}
        {{- if $withInstance }}{{ include "hind.instanceMounts" $ | nindent 8 }}{{ end }}
  volumes:
    - name: config
      configMap: {name: {{ $check }}}
    - name: hind-nodes
      configMap: {name: {{ $name }}-nodes, optional: true}
    {{- if $withInstance }}
    {{- include "hind.instanceVolumes" $ | nindent 4 }}
    - name: {{ include "hind.dataVolume" $ | toYaml }}
      emptyDir: {}
    {{- if $.Values.auth.existingSecret }}
    {{- include "hind.credentialsVolume" $ | nindent 4 }}
    {{- else }}
    # The passwords of new users are generated after this hook.
    - name: credentials
      configMap:
        name: {{ $check }}
        items:
          {{- range include "hind.secretKeys" $ | fromJsonArray }}
          - {key: password, path: {{ . }}}
          {{- end }}
    {{- end }}
    {{- end }}
{{- end }}
