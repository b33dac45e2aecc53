{{- $backup := set (pick $ "Values" "Release" "Chart") "component" "backup" }}
{{- if .Values.backup.schedule -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "holdfast.name" $backup }}
  {{- include "holdfast.metadata" $backup | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int .Values.backup.activeDeadlineSeconds }}
      template:
        metadata: {{- include "holdfast.podMetadata" $backup | nindent 10 }}
        spec:
          restartPolicy: Never
          {{- include "holdfast.podSpec" $backup | nindent 10 }}
            - name: backup
              persistentVolumeClaim:
                claimName: {{ required "backup.schedule needs a volume: set backup.existingClaim" .Values.backup.existingClaim | quote }}
          containers:
            - name: backup
              {{- include "holdfast.container" $backup | nindent 14 }}
                - {name: backup, mountPath: /backup}
              args:
                - cli
                {{- include "holdfast.connection" . | nindent 16 }}
                - {{ print "--rdb=/backup/" .Values.backup.fileName | quote }}
              resources: {{- toYaml .Values.jobs.resources | nindent 16 }}
{{- end }}
