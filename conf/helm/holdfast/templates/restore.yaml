{{- /*
A restore is not part of a release, or a later upgrade or rollback could repeat it. So an upgrade refuses the value, and
the Job has no name, without which "kubectl apply" refuses it.
*/}}
{{- if .Values.backup.restore }}
{{- if or .Release.IsUpgrade (not .Values.backup.url) }}
{{- fail "backup.restore needs backup.url, and is only for helm template: see docs/kubernetes.md#restore" }}
{{- end }}
{{- $restore := set (pick $ "Values" "Release" "Chart") "component" "restore" }}
{{- $_ := set $restore "args" (concat (include "holdfast.connection" . | fromYamlArray) .Values.backup.restore) -}}
apiVersion: batch/v1
kind: Job
metadata:
  generateName: {{ include "holdfast.name" $restore }}-
  {{- include "holdfast.metadata" $restore | nindent 2 }}
spec:
  # A second attempt could give "10m ago" another meaning. The log has the command that finishes the first.
  backoffLimit: 0
  template: {{- include "holdfast.storeJob" $restore | nindent 4 }}
{{- end }}
