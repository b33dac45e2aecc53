{{- /* A rolling update cannot apply a change of these values. The ConfigMap records them, so that an upgrade can refuse it. */}}
{{- $permanent := dict "sentinel.replicas" (toString .Values.sentinel.replicas) "clusterDomain" .Values.clusterDomain }}
{{- $_ := set $permanent "tls" (include "holdfast.tls" .) }}
{{- $_ = set $permanent "sentinel.monitor" (toJson .Values.sentinel.monitor) }}
{{- $remedies := dict "sentinel.monitor" "keep the value, and use SENTINEL SET" }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "holdfast.fullname" .) }}
{{- /* Only pods of the first chart mount these files. They must not change while one of those may exist. */}}
{{- $files := include "holdfast.files" . | fromJson }}
{{- range $component, $kind := dict "node" "StatefulSet" "sentinel" "StatefulSet" "proxy" "Deployment" }}
{{- $owner := lookup "apps/v1" $kind $.Release.Namespace (print (include "holdfast.fullname" $) "-" $component) }}
{{- $rolling := ne (dig "status" "updatedReplicas" 0 $owner | int) (dig "status" "replicas" 0 $owner | int) }}
{{- if or $rolling (not (dig "spec" "template" "metadata" "annotations" "holdfast/proxy.toml" "" $owner)) }}
{{- $files = $installed.data | default $files }}
{{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.fullname" . }}
  {{- include "holdfast.metadata" . | nindent 2 }}
  annotations:
    {{- $connection := include "holdfast.connection" . | fromYamlArray }}
    holdfast/cli-proxy: {{ join " " $connection | quote }}
    holdfast/cli-sentinel: "--host={{ include "holdfast.host" (list . "sentinel" 0) }} --port=26379 {{ slice $connection 2 | join " " }}"
    {{- range $key, $value := $permanent }}
    {{- $old := dig "metadata" "annotations" (print "holdfast/" $key) $value $installed }}
    {{- $isStep := and (eq $key "tls") (not (has "on" (list $old $value))) }}
    {{- if and (ne $old $value) (not (and $isStep (has "optional" (list $old $value)))) }}
    {{- $remedy := $isStep | ternary "first upgrade with tls.groupCASecret and tls.optional=true" (get $remedies $key) }}
    {{- fail (printf "%s cannot change from %s to %s in a rolling update: %s" $key $old $value ($remedy | default "install a new release and restore a backup")) }}
    {{- end }}
    holdfast/{{ $key }}: {{ quote $value }}
    {{- end }}
data: {{- toYaml $files | nindent 2 }}
