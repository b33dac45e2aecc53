{{- if .Values.podDisruptionBudget.enabled }}
{{- range list "node" "sentinel" "proxy" }}
{{- $component := set (pick $ "Values" "Release" "Chart") "component" . }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "holdfast.name" $component }}
  {{- include "holdfast.metadata" $component | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "holdfast.selector" $component | nindent 6 }}
{{- end }}
{{- end }}
