{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- include "hind.refusals" . -}}
{{- $name := include "hind.name" . -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- if and (include "hind.hasPeers" .) (ne .Values.antiAffinity "none") (not $affinity.podAntiAffinity) -}}
  {{- $term := dict "topologyKey" .Values.antiAffinityTopologyKey "labelSelector" (dict "matchLabels" (include "hind.selector" . | fromYaml)) -}}
  {{- $rule := ternary $term (dict "weight" 100 "podAffinityTerm" $term) (eq .Values.antiAffinity "required") -}}
  {{- $_ := set $affinity "podAntiAffinity" (dict (print .Values.antiAffinity "DuringSchedulingIgnoredDuringExecution") (list $rule)) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "hind.metadata" . | nindent 2 }}
  annotations:
    hind/nodes: {{ .Values.nodes | quote }}
    hind/replicated: {{ .Values.replicated | quote }}
spec:
  replicas: {{ include "hind.podCount" . }}
  serviceName: {{ $name }}-headless
  # After a full stop, the first pod may have to wait for the second. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "hind.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge dict (.Values.podLabels | default dict) (include "hind.selector" . | fromYaml) | toYaml | nindent 8 }}
      annotations:
        hind/configuration-checksum: {{ include "hind.configuration" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ .Values.replicated }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- with $affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "topologySpreadConstraints" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      containers:
        - name: hind
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [bash, /etc/hind/config/start.sh]
          workingDir: /var/lib/artemis-instance
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {{ toJson .Values.securityContext }}
          resources: {{ toJson .Values.resources }}
          env:
            - {name: ARTEMIS_INSTANCE, value: /var/lib/artemis-instance}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- if .Values.replicated }}
            - {name: HIND_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            {{- range $port, $number := .Values.ports }}{{ if $number }}
            - {name: {{ $port }}, containerPort: {{ int $number }}}
            {{- end }}{{ end }}
            - {name: web, containerPort: 8161}
          {{- $ready := ternary "/readyz?standby" "/readyz" .Values.replicated }}
          {{- range $probe, $path := dict "startupProbe" "/livez" "livenessProbe" "/livez" "readinessProbe" $ready }}
          {{ $probe }}: {{ merge dict (get $.Values $probe | default dict) (dict "httpGet" (dict "path" $path "port" "web")) | toJson }}
          {{- end }}
          volumeMounts:
            - {name: instance, mountPath: /var/lib/artemis-instance}
            - {name: data, mountPath: /var/lib/artemis-instance/data}
            - {name: config, mountPath: /etc/hind/config, readOnly: true}
            - {name: credentials, mountPath: /etc/hind/credentials, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/hind/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        # In memory, because the instance's etc folder holds passwords.
        - name: instance
          emptyDir: {medium: Memory, sizeLimit: 32Mi}
        - name: config
          configMap: {name: {{ $name }}}
        - name: credentials
          secret:
            secretName: {{ include "hind.secretName" . | quote }}
            items:
              {{- range include "hind.secretKeys" . | fromJsonArray }}
              - {key: {{ . }}, path: {{ . }}}
              {{- end }}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  # These cannot change in an upgrade, so they have no label with a version.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- if kindIs "string" .Values.persistence.storageClass }}
        storageClassName: {{ quote .Values.persistence.storageClass }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
