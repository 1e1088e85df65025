{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "hind.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "hind.selector" . | nindent 4 }}
    {{- if .Values.replicated }}
    # A replica that is in sync is ready too, so readiness alone would lead clients to it.
    hind/role: active
    {{- end }}
  ports:
    {{- include "hind.servicePorts" . | trim | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "hind.name" . }}-headless
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "hind.labels" . | nindent 4 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  # The brokers of a pair must find each other before either is ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "hind.selector" . | nindent 4 }}
  ports:
    {{- include "hind.servicePorts" . | trim | nindent 4 }}
    - {name: web, port: 8161, targetPort: web}
