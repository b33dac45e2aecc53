{{/* The ports of a Service in front of proxies. */}}
{{- define "holdfast.endpointPorts" -}}
{{- $service := .Values.service -}}
{{- $protocol := eq (toString .Values.mesh) "linkerd" | ternary "linkerd.io/opaque" "" -}}
- name: redis
  port: {{ $service.port }}
  targetPort: {{ eq (include "holdfast.tls" .) "group" | ternary "tls" "redis" }}
  {{- with $protocol }}
  appProtocol: {{ . }}
  {{- end }}
  {{- with $service.nodePort }}
  nodePort: {{ . }}
  {{- end }}
{{- if .Values.tls.groupCASecret }}
- {name: tls, port: {{ $service.tlsPort | default 6381 }}, targetPort: tls{{ with $protocol }}, appProtocol: {{ . }}{{ end }}}
{{- end }}
{{- end }}

{{/*
The proxies' load-balanced: "true", "false", or nothing. The directive's default would take a mesh's clients for local
ones, and the pods on a local proxy's worker for remote ones. A single proxy keeps that default, in case it is scaled.
*/}}
{{- define "holdfast.loadBalanced" -}}
{{- $proxy := .Values.proxy -}}
{{- if or .variant (hasKey ($proxy.config | default dict) "load-balanced") -}}
false
{{- else if kindIs "bool" $proxy.loadBalanced -}}
{{ $proxy.loadBalanced }}
{{- else if eq (toString .Values.service.internalTrafficPolicy) "Local" -}}
false
{{- else if ne (int $proxy.replicas) 1 -}}
true
{{- end -}}
{{- end }}

{{/*
The DaemonSet of proxies and its Service. It takes the Deployment's context, and changes a copy of its values. These
pods belong on the applications' workers, so they inherit nothing of the Deployment's placement.
*/}}
{{- define "holdfast.localProxies" -}}
{{- $own := omit .Values.proxy "loadBalanced" "nodeSelector" "tolerations" "affinity" }}
{{- range $key, $value := .Values.localProxy }}
{{- if $value }}{{ $_ := set $own $key $value }}{{ end }}
{{- end }}
{{- $values := set (omit .Values "topologySpread") "proxy" $own }}
{{- $_ := set $values "service" (pick .Values.service "port" "tlsPort") }}
{{- $local := merge (dict "variant" "local" "Values" $values) (omit . "Values") -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" $local }}
  {{- include "holdfast.metadata" $local | nindent 2 }}
spec:
  internalTrafficPolicy: Local
  {{- with pick .Values.service "ipFamilyPolicy" "ipFamilies" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector: {{- include "holdfast.selector" $local | nindent 4 }}
  ports: {{- include "holdfast.endpointPorts" $local | nindent 4 }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "holdfast.name" $local }}
  {{- include "holdfast.metadata" $local | nindent 2 }}
spec:
  updateStrategy:
    type: {{ $own.updateStrategy | default "RollingUpdate" }}
    {{- if ne (toString $own.updateStrategy) "OnDelete" }}
    # The clients have no other proxy, so the new one must be ready before the old one stops.
    rollingUpdate: {maxSurge: 10%, maxUnavailable: 0}
    {{- end }}
  selector:
    matchLabels: {{- include "holdfast.selector" $local | nindent 6 }}
  template: {{- include "holdfast.pod" $local | nindent 4 }}
{{- end }}
