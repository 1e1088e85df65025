{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- include "hind.refusals" . -}}
{{- range include "hind.statefulSets" . | fromJsonArray }}
{{- $pod := dict "root" $ "set" . }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  {{- include "hind.namespaceAndLabels" $ | nindent 2 }}
  annotations:
    hind/nodes: {{ $.Values.nodes | quote }}
    hind/replicated: {{ $.Values.replicated | quote }}
spec:
  replicas: {{ len .pods }}
  serviceName: {{ include "hind.name" $ }}-headless
  # After a full stop, the first pod may have to wait for the second. Updates still replace one pod at a time, the last one first.
  podManagementPolicy: Parallel
  {{- if eq (toString $.Values.updateStrategy) "OnDelete" }}
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- else }}
  # The default, written out: OnDelete forbids `rollingUpdate`, and server-side apply removes only fields that it has set.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  {{- end }}
  selector:
    matchLabels: {{ toJson .selector }}
  template:
    metadata:
      labels: {{ merge dict .selector ($.Values.podLabels | default dict) | toJson }}
      annotations:
        hind/checksum: {{ include "hind.podChecksum" $pod | quote }}
        {{- with $.Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "hind.podSpec" $pod | nindent 6 }}
  # These cannot change in an upgrade, so they have no label with a version.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ include "hind.dataVolume" $ | toYaml }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- if kindIs "string" $.Values.persistence.storageClass }}
        storageClassName: {{ quote $.Values.persistence.storageClass }}
        {{- end }}
        resources:
          requests:
            storage: {{ $.Values.persistence.size }}
{{- end }}
