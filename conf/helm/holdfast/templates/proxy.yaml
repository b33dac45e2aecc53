{{- $proxy := set (pick $ "Values" "Release" "Chart") "component" "proxy" }}
{{- $_ := set $proxy "ports" (dict "redis" 6380) }}
{{- $_ = set $proxy "flags" list -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.fullname" . }}
  {{- include "holdfast.metadata" $proxy | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "holdfast.selector" $proxy | nindent 4 }}
  ports:
    - {name: redis, port: {{ .Values.service.port }}, targetPort: redis}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "holdfast.name" $proxy }}
  {{- include "holdfast.metadata" $proxy | nindent 2 }}
spec:
  replicas: {{ .Values.proxy.replicas }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {{- include "holdfast.selector" $proxy | nindent 6 }}
  template: {{- include "holdfast.pod" $proxy | nindent 4 }}
