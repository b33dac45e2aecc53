{{- /* A rolling update cannot apply a change of these values. The ConfigMap records them, so that an upgrade can refuse it. */}}
{{- $permanent := dict "sentinel.replicas" (toString .Values.sentinel.replicas) "clusterDomain" .Values.clusterDomain }}
{{- $_ := set $permanent "tls" (empty .Values.tls.existingSecret | ternary "off" "on") }}
{{- $_ = set $permanent "sentinel.monitor" (toJson .Values.sentinel.monitor) }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "holdfast.fullname" .) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.fullname" . }}
  {{- include "holdfast.metadata" . | nindent 2 }}
  annotations:
    {{- range $key, $value := $permanent }}
    {{- $old := dig "metadata" "annotations" (print "holdfast/" $key) $value $installed }}
    {{- if ne $old $value }}
    {{- $remedy := eq $key "sentinel.monitor" | ternary "keep the value, and use SENTINEL SET" "install a new release and restore a backup" }}
    {{- fail (printf "%s cannot change from %s to %s in a rolling update: %s" $key $old $value $remedy) }}
    {{- end }}
    holdfast/{{ $key }}: {{ quote $value }}
    {{- end }}
data:
  {{- range list "node" "sentinel" "proxy" }}
  {{ . }}.toml: |
    {{- include (print "holdfast.config." .) $ | trim | nindent 4 }}
  {{- end }}
