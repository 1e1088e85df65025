{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}

{{/* Empty unless the scheduler must keep the StatefulSet's pair on two workers. Takes `root` and `set`. */}}
{{- define "hind.separatesPair" -}}
{{- $values := .root.Values -}}
{{- if and $values.replicated (eq (len .set.pods) 2) -}}
  {{- /* A pair that already shares a worker may have no other, or volumes that are bound to it. */ -}}
  {{- $shares := include "hind.sharedWorker" (dict "root" .root "pods" .set.pods) -}}
  {{- if or (eq $values.antiAffinity "pairs") (and (eq $values.antiAffinity "auto") (not $shares)) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* The pods' affinity as JSON. Takes `root` and `set`. */}}
{{- define "hind.affinity" -}}
{{- $values := .root.Values -}}
{{- $affinity := deepCopy ($values.affinity | default dict) -}}
{{- if and (include "hind.hasPeers" .root) (ne $values.antiAffinity "none") (not $affinity.podAntiAffinity) -}}
  {{- $key := $values.antiAffinityTopologyKey -}}
  {{- $all := dict "matchLabels" (include "hind.selector" .root | fromYaml) -}}
  {{- $pair := dict "matchExpressions" (list (dict "key" "statefulset.kubernetes.io/pod-name" "operator" "In" "values" .set.pods)) -}}
  {{- $rules := dict -}}
  {{- if eq $values.antiAffinity "required" -}}
    {{- $_ := set $rules "requiredDuringSchedulingIgnoredDuringExecution" (list (dict "topologyKey" $key "labelSelector" $all)) -}}
  {{- else -}}
    {{- $preferred := list -}}
    {{- range ternary (list $all $pair) (list $all) (and $values.replicated (eq (len .set.pods) 2)) -}}
      {{- $preferred = append $preferred (dict "weight" 100 "podAffinityTerm" (dict "topologyKey" $key "labelSelector" .)) -}}
    {{- end -}}
    {{- $_ := set $rules "preferredDuringSchedulingIgnoredDuringExecution" $preferred -}}
  {{- end -}}
  {{- if include "hind.separatesPair" . -}}
    {{- $_ := set $rules "requiredDuringSchedulingIgnoredDuringExecution" (list (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $pair)) -}}
  {{- end -}}
  {{- $_ := set $affinity "podAntiAffinity" $rules -}}
{{- end -}}
{{- toJson $affinity -}}
{{- end -}}

{{/* The fields of a pod's spec that the brokers and the checks have in common. */}}
{{- define "hind.podBasics" -}}
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "hind.containerBasics" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ toJson .Values.securityContext }}
{{- end -}}

{{/* The mounts from which start.sh writes the instance. */}}
{{- define "hind.instanceMounts" -}}
- {name: instance, mountPath: /var/lib/artemis-instance}
- {name: {{ include "hind.dataVolume" . | toYaml }}, mountPath: /var/lib/artemis-instance/data}
- {name: credentials, mountPath: /etc/hind/credentials, readOnly: true}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/hind/tls, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end -}}

{{/* The volumes of those mounts, except `data` and `credentials`. */}}
{{- define "hind.instanceVolumes" -}}
# In memory, because the instance's etc folder holds passwords.
- name: instance
  emptyDir: {medium: Memory, sizeLimit: 32Mi}
{{- with .Values.tls.secretName }}
- name: tls
  secret: {secretName: {{ quote . }}}
{{- end }}
{{- with .Values.extraVolumes }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end -}}

{{- define "hind.credentialsVolume" -}}
- name: credentials
  secret:
    secretName: {{ include "hind.secretName" . | quote }}
    items:
      {{- range include "hind.secretKeys" . | fromJsonArray }}
      - {key: {{ . }}, path: {{ . }}}
      {{- end }}
{{- end -}}

{{/* The spec of a broker's pod. Takes `root` and `set`. */}}
{{- define "hind.podSpec" -}}
{{- $root := .root -}}
{{- $values := .root.Values -}}
{{ include "hind.podBasics" $root }}
serviceAccountName: {{ include "hind.name" $root }}
automountServiceAccountToken: {{ or $values.replicated $values.serviceAccount.reviewTokens false }}
terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }}
{{- with include "hind.affinity" . | fromJson }}
affinity: {{ toJson . }}
{{- end }}
{{- with $values.topologySpreadConstraints }}
topologySpreadConstraints: {{ toJson . }}
{{- end }}
containers:
  - name: hind
    {{- include "hind.containerBasics" $root | nindent 4 }}
    command: [bash, /etc/hind/config/start.sh]
    workingDir: /var/lib/artemis-instance
    resources: {{ toJson $values.resources }}
    env:
      - {name: ARTEMIS_INSTANCE, value: /var/lib/artemis-instance}
      - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      {{- if $values.replicated }}
      - {name: HIND_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      {{- end }}
      {{- with $values.extraEnv }}{{ toYaml . | nindent 6 }}{{ end }}
    ports:
      {{- range $port, $number := $values.ports }}{{ if $number }}
      - {name: {{ $port }}, containerPort: {{ int $number }}}
      {{- end }}{{ end }}
      - {name: web, containerPort: 8161}
    {{- $ready := ternary "/readyz?standby" "/readyz" $values.replicated }}
    {{- range $probe, $path := dict "startupProbe" "/livez" "livenessProbe" "/livez" "readinessProbe" $ready }}
    {{ $probe }}: {{ merge dict (get $values $probe | default dict) (dict "httpGet" (dict "path" $path "port" "web")) | toJson }}
    {{- end }}
    volumeMounts:
      - {name: config, mountPath: /etc/hind/config, readOnly: true}
      {{- include "hind.instanceMounts" $root | nindent 6 }}
volumes:
  - name: config
    configMap: {name: {{ include "hind.configurationName" $root }}}
  {{- include "hind.credentialsVolume" $root | nindent 2 }}
  {{- include "hind.instanceVolumes" $root | nindent 2 }}
{{- end -}}

{{/* Changes whenever the pod template does. Takes `root` and `set`. */}}
{{- define "hind.podChecksum" -}}
{{- list (include "hind.podSpec" .) .root.Values.podLabels .root.Values.podAnnotations | toJson | sha256sum -}}
{{- end -}}
