{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "holdfast.fullname" . }}
  {{- include "holdfast.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6379}, {port: 6380}, {port: 6381}, {port: 9121}, {port: 16379}, {port: 26379}, {port: 27379}]
      from:
        - podSelector:
            matchLabels: {{- include "holdfast.selector" . | nindent 14 }}
    - ports: [{port: 6380}, {port: 6381}]
      from: {{ toJson .Values.networkPolicy.clients }}
    - ports: [{port: 9121}]
      from: {{ toJson .Values.networkPolicy.monitoring }}
    {{- with .Values.networkPolicy.sidecars }}
    - ports: [{port: 6379}, {port: 26379}]
      from: {{ toJson . }}
    {{- end }}
    {{- with .Values.networkPolicy.otherSite }}
    - ports: [{port: 6379}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
