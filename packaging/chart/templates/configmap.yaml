{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hind.metadata" . | nindent 2 }}
data:
  {{- include "hind.configuration" . | nindent 2 }}
