{{/*
The continuous backup. With --reuse-values from an earlier chart its values are missing, so none may be required here.
*/}}

{{/* Not empty for the components that use the store, if there is one. */}}
{{- define "holdfast.usesStore" -}}
{{- if and .Values.backup.url (has .component (list "node" "verify" "restore")) }}yes{{ end }}
{{- end }}

{{/* The nodes' directives, as YAML. Without a URL there are none, because earlier releases refuse them. */}}
{{- define "holdfast.backupDirectives" -}}
{{- $backup := .Values.backup }}
{{- if $backup.url }}
{{- include "holdfast.checkBackup" . }}
backup-url: {{ quote $backup.url }}
{{- if $backup.useRole }}
backup-credentials: instance
{{- end }}
{{- with $backup.recipients }}
backup-recipients: {{ join " " . | quote }}
{{- end }}
{{- range $value, $directive := dict "interval" "backup-interval" "snapshotInterval" "backup-snapshot-interval" "retention" "backup-retention" }}
{{- with get $backup $value | toString }}
{{ $directive }}: {{ quote . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Refuses the values with which no backup could be made. */}}
{{- define "holdfast.checkBackup" -}}
{{- $backup := .Values.backup }}
{{- if and $backup.useRole $backup.existingSecret }}
{{- fail "backup.useRole cannot be combined with backup.existingSecret: remove one of them" }}
{{- end }}
{{- range $backup.recipients }}
{{- if not (regexMatch "^age1[a-z0-9]{58}$" .) }}{{/* The schema's error would quote a private key. */}}
{{- fail "backup.recipients takes public keys from age-keygen, age1...; a private key belongs in backup.identitySecret" }}
{{- end }}
{{- end }}
{{- if hasPrefix "file://" $backup.url }}
{{- $mounted := false }}
{{- range .Values.node.extraVolumeMounts }}
{{- $mounted = or $mounted (hasPrefix (print "file://" (clean .mountPath) "/") (print $backup.url "/")) }}
{{- end }}
{{- if not $mounted }}
{{- fail "backup.url names a directory: mount a ReadWriteMany volume there, with node.extraVolumes and node.extraVolumeMounts" }}
{{- end }}
{{- else if not (or $backup.existingSecret $backup.useRole .Values.node.extraEnv (get .Values.node.config "backup-credentials")) }}
{{- fail "backup.url needs keys: set backup.existingSecret to a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or backup.useRole" }}
{{- end }}
{{- end }}

{{/*
The pod template of a job that runs "holdfast backup"; the context also has "args". The job loads the whole data set,
so it has a node's memory and placement. It also has a node's volumes and variables, with which that reaches the store.
*/}}
{{- define "holdfast.storeJob" -}}
{{- $node := .Values.node -}}
metadata: {{- include "holdfast.podMetadata" . | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "holdfast.podSpec" . | nindent 2 }}
    - {name: holdfast-tmp, emptyDir: {}}
    {{- with $node.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  containers:
    - name: {{ .component }}
      {{- include "holdfast.container" . | nindent 6 }}
        - {name: holdfast-tmp, mountPath: /scratch}
        {{- with $node.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      args: {{- concat (list "backup" .component .Values.backup.url) .args | toYaml | nindent 8 }}
      resources: {{- toYaml (.Values.backup.resources | default $node.resources) | nindent 8 }}
{{- end }}

{{/* The variables of a container that uses the store. */}}
{{- define "holdfast.storeEnv" -}}
{{- $backup := .Values.backup }}
{{- with $backup.useRole | default false | ternary "instance" (get .Values.node.config "backup-credentials") }}
- {name: HOLDFAST_BACKUP_CREDENTIALS, value: {{ quote . }}}
{{- end }}
{{- if $backup.caSecret }}
- {name: SSL_CERT_DIR, value: /etc/holdfast/backup-ca}
{{- end }}
{{- if ne .component "node" }}
- {name: TMPDIR, value: /scratch}
{{- if $backup.identitySecret }}
- {name: HOLDFAST_BACKUP_IDENTITY, value: /etc/holdfast/backup-identity}
{{- end }}
{{- with .Values.node.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}
{{- end }}
