{{- $verify := set (pick $ "Values" "Release" "Chart") "component" "verify" }}
{{- $schedule := dig "verify" "schedule" "17 4 * * *" .Values.backup }}
{{- $_ := set $verify "args" (list (print "--max-age=" (dig "verify" "maxAge" "26h" .Values.backup))) }}
{{- with dig "verify" "group" "" .Values.backup }}
{{- $_ := set $verify "args" (append $verify.args (print "--group=" .)) }}
{{- end }}
{{- if and .Values.backup.recipients (not .Values.backup.identitySecret) }}
{{- $_ := set $verify "args" (append $verify.args "--quick") }}
{{- end }}
{{- if and .Values.backup.url $schedule -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "holdfast.name" $verify }}
  {{- include "holdfast.metadata" $verify | nindent 2 }}
spec:
  schedule: {{ quote $schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: {{ int .Values.backup.activeDeadlineSeconds }}
      template: {{- include "holdfast.storeJob" $verify | nindent 8 }}
{{- end }}
