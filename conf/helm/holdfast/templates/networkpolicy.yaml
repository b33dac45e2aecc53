{{- if .Values.networkPolicy.enabled -}}
{{- if and .Values.metrics.podMonitor (not .Values.networkPolicy.monitoring) }}
{{- fail "metrics.podMonitor needs access to port 9121: add Prometheus's pods to networkPolicy.monitoring" }}
{{- end -}}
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
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{port: 9121}]
      from: {{ toJson . }}
    {{- end }}
    {{- with .Values.networkPolicy.sidecars }}
    - ports: [{port: 6379}, {port: 26379}]
      from: {{ toJson . }}
    {{- end }}
    {{- with .Values.networkPolicy.otherSite }}
    - ports: [{port: 6379}]
      from: {{ toJson . }}
    {{- end }}
{{- with .Values.mesh }}
{{- $tunnel := get (dict "linkerd" 4143 "istio-ambient" 15008) . }}
{{- $policy := $.Values.networkPolicy }}
    {{- if eq . "istio-ambient" }}
    # Istio gives the kubelet's probes these source addresses.
    - ports: [{port: 9121}]
      from: [{ipBlock: {cidr: 169.254.7.127/32}}, {ipBlock: {cidr: "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128"}}]
    {{- end }}
    # The tunnel leads to every port of a pod, so this rule admits only named sources, and no clients.
    - ports: [{port: {{ $tunnel }}}]
      from:
        - podSelector:
            matchLabels: {{- include "holdfast.selector" $ | nindent 14 }}
        {{- range list $policy.monitoring $policy.sidecars $policy.otherSite | compact }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "holdfast.fullname" $ }}-mesh-clients
  {{- include "holdfast.metadata" $ | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "holdfast.selector" $ | nindent 6 }}
    matchExpressions: [{key: app.kubernetes.io/component, operator: In, values: [proxy, local]}]
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: {{ $tunnel }}}]
      from: {{ toJson $policy.clients }}
{{- end }}
{{- end }}
