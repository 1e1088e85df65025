{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- /* `--reuse-values` from an earlier chart has no defaults for these values. */ -}}
{{- $backup := .Values.backup | default dict -}}
{{- if $backup.schedule }}
{{- $name := include "hind.name" . }}
{{- $user := $backup.user | default "admin" }}
{{- if not (get .Values.auth.users $user) }}{{ fail (printf "backup.user is %s, which auth.users lacks. Name an administrator." $user) }}{{ end }}
{{- $tls := ternary "?sslEnabled=true;trustStorePath=/etc/hind/tls/ca.crt" "" (not (empty .Values.tls.secretName)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-backup
  {{- include "hind.namespaceAndLabels" . | nindent 2 }}
data:
  backup.sh: {{ .Files.Get "files/backup.sh" | toJson }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- /* The name of a CronJob has at most 52 characters. */}}
  name: {{ ternary $name (print $name "-backup") (gt (len $name) 45) }}
  {{- include "hind.namespaceAndLabels" . | nindent 2 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A repetition would also back up the other nodes again, and so displace their older archives.
      backoffLimit: {{ ternary 2 0 (eq (int .Values.nodes) 1) }}
      template:
        metadata:
          {{- /* Not the brokers' labels, by which the Services and the disruption budget select. A sidecar would keep the pod from ending. */}}
          labels: {{ merge (dict "app.kubernetes.io/name" "hind-backup" "app.kubernetes.io/instance" .Release.Name "sidecar.istio.io/inject" "false") (.Values.podLabels | default dict) | toJson }}
          annotations: {linkerd.io/inject: disabled}
        spec:
          {{- include "hind.podBasics" . | nindent 10 }}
          serviceAccountName: {{ $name }}
          automountServiceAccountToken: false
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "hind.containerBasics" . | nindent 14 }}
              command: [bash, /etc/hind/config/backup.sh]
              args:
                {{- range include "hind.pods" . | fromJsonArray | chunk (ternary 2 1 .Values.replicated) }}
                {{- $urls := list }}
                {{- range . }}{{ $urls = append $urls (printf "tcp://%s.%s:%d" . (include "hind.domain" $) (int $.Values.ports.core)) }}{{ end }}
                - {{ printf "(%s)%s" (join "," $urls) $tls | quote }}
                {{- end }}
              workingDir: /backups
              resources: {{ $backup.resources | default .Values.resources | toJson }}
              env:
                - {name: BACKUP_NAME, value: {{ quote $name }}}
                - {name: BACKUP_KEEP, value: {{ $backup.keep | default 7 | int | quote }}}
                - {name: BACKUP_USER, value: {{ quote $user }}}
                - name: BACKUP_PASSWORD
                  valueFrom:
                    secretKeyRef: {name: {{ include "hind.secretName" . | quote }}, key: {{ print "password-" $user | quote }}}
              volumeMounts:
                - {name: config, mountPath: /etc/hind/config, readOnly: true}
                - {name: backups, mountPath: /backups}
                {{- if $tls }}
                - {name: tls, mountPath: /etc/hind/tls, readOnly: true}
                {{- end }}
          volumes:
            - name: config
              configMap: {name: {{ $name }}-backup}
            - name: backups
              persistentVolumeClaim:
                claimName: {{ required "backup.schedule needs backup.existingClaim, the claim that holds the archives" $backup.existingClaim | quote }}
            {{- if $tls }}
            - name: tls
              secret:
                secretName: {{ quote .Values.tls.secretName }}
                items: [{key: {{ quote .Values.tls.caKey }}, path: ca.crt}]
            {{- end }}
{{- end }}
