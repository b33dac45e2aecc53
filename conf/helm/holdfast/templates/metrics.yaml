{{- $metrics := .Values.metrics }}
{{- $group := include "holdfast.group" . }}
{{- if $metrics.podMonitor -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "holdfast.fullname" . }}
  {{- include "holdfast.metadata" . | nindent 2 }}
    {{- with $metrics.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      interval: {{ $metrics.interval }}
      # The rules and the dashboard expect these job names.
      relabelings:
        - {targetLabel: job, sourceLabels: [__meta_kubernetes_pod_container_name], replacement: holdfast-$1}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        - {targetLabel: release, replacement: {{ quote $group }}}
{{- else if $metrics.rules }}
{{- fail "metrics.rules needs the labels that the PodMonitor adds: set metrics.podMonitor too" }}
{{- end }}
{{- if $metrics.rules }}
{{- /* Add the release to every selector. Otherwise one release's proxies would hide that another has none. */}}
{{- $alerts := .Files.Get "alerts.yml" | fromYaml }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $expr := regexReplaceAll `\b(up|holdfast_\w+)\b` .expr (printf "${1}{release=%q}" $group) }}
{{- $_ := set . "expr" (replace "}{" "," $expr) }}
{{- $_ = set .labels "release" $group }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "holdfast.fullname" . }}
  {{- include "holdfast.metadata" . | nindent 2 }}
    {{- with $metrics.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec: {{- toYaml $alerts | nindent 2 }}
{{- end }}
