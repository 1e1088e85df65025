{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if not .Values.auth.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "hind.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "hind.metadata" . | nindent 2 }}
type: Opaque
data:
  {{- range include "hind.secretKeys" . | fromJsonArray }}
  {{ . }}: {{ get $kept . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
