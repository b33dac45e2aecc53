{{/*
The parts of a pod.
*/}}

{{/*
The fields that all pods have. The volumes come last, so that the caller can add more. One volume holds the files of
/etc/holdfast, where "holdfast status" looks for proxy.toml.
*/}}
{{- define "holdfast.podSpec" -}}
{{- $auth := .Values.auth -}}
{{- $own := get (dict "node" "node" "verify" "node" "restore" "node" "sentinel" "sentinel") .component | default "proxy" | get .Values -}}
{{- $store := include "holdfast.usesStore" . -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- if and $store .Values.backup.serviceAccountName }}
serviceAccountName: {{ quote .Values.backup.serviceAccountName }}
{{- end }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
nodeSelector: {{ toJson $own.nodeSelector }}
tolerations: {{ toJson $own.tolerations }}
volumes:
  - name: config
    projected:
      defaultMode: 288 # 0440
      sources:
        - configMap:
            name: {{ include "holdfast.fullname" . }}
        - secret:
            name: {{ $auth.existingSecret | default (include "holdfast.fullname" .) | quote }}
            items:
              - key: {{ empty $auth.existingSecret | ternary "passwords" $auth.existingSecretKey | quote }}
                path: auth/passwords
        {{- with .Values.tls.existingSecret }}
        - secret:
            name: {{ quote . }}
            items:
              - {key: tls.crt, path: tls/tls.crt}
              - {key: tls.key, path: tls/tls.key}
              - {key: ca.crt, path: tls/ca.crt}
        {{- end }}
        {{- if and $store .Values.backup.caSecret }}
        - secret:
            name: {{ quote .Values.backup.caSecret }}
            items:
              - {key: ca.crt, path: backup-ca/ca.crt}
        {{- end }}
{{- end }}

{{/* The fields that all containers have. The mounts come last, so that the caller can add more. */}}
{{- define "holdfast.container" -}}
{{- $repository := required "set image.repository: build Holdfast's Dockerfile and push the image to your registry" .Values.image.repository -}}
image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- $store := include "holdfast.usesStore" . }}
{{- if and $store .Values.backup.existingSecret }}
envFrom:
  - secretRef: {name: {{ quote .Values.backup.existingSecret }}}
{{- end }}
env:
  - name: POD_NAME
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
  {{- if $store }}
  {{- include "holdfast.storeEnv" . | trim | nindent 2 }}
  {{- end }}
  {{- with (index .Values .component).extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumeMounts:
  - {name: config, mountPath: /etc/holdfast, readOnly: true}
{{- end }}

{{/* A pod's labels have no version, so that a new chart restarts only the pods that it changes. */}}
{{- define "holdfast.podLabels" -}}
{{- $own := (index .Values .component).podLabels | default dict -}}
{{ merge (include "holdfast.selector" . | fromYaml) $own .Values.commonLabels | toYaml }}
{{- end }}

{{/* The arguments with which "holdfast cli" and "holdfast backup restore" connect to the endpoint. */}}
{{- define "holdfast.connection" -}}
- --host={{ include "holdfast.endpoint" . }}
- --port={{ .Values.service.port }}
- --password-file=/etc/holdfast/auth/passwords
{{- if .Values.tls.existingSecret }}
- --tls
- --cacert=/etc/holdfast/tls/ca.crt
- --cert=/etc/holdfast/tls/tls.crt
- --key=/etc/holdfast/tls/tls.key
{{- end }}
{{- end }}

{{/* The pod template of a node, sentinel or proxy. The context also has "ports" and "flags". */}}
{{- define "holdfast.pod" -}}
{{- $own := get .Values .component -}}
metadata:
  labels: {{- include "holdfast.podLabels" . | nindent 4 }}
  annotations:
    checksum/config: {{ print (include (print "holdfast.config." .component) .) (toJson .Values.auth) | sha256sum | quote }}
    {{- with $own.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "holdfast.podSpec" . | nindent 2 }}
    {{- if and $own.persistence (not $own.persistence.enabled) }}
    - {name: data, emptyDir: {}}
    {{- end }}
    {{- with $own.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  terminationGracePeriodSeconds: {{ int $own.terminationGracePeriodSeconds }}
  {{- with $own.priorityClassName }}
  priorityClassName: {{ quote . }}
  {{- end }}
  {{- with $own.affinity }}
  affinity: {{- toYaml . | nindent 4 }}
  {{- end }}
  topologySpreadConstraints:
    {{- range $key, $action := .Values.topologySpread }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      whenUnsatisfiable: {{ $action }}
      nodeTaintsPolicy: Honor
      labelSelector:
        matchLabels: {{- include "holdfast.selector" $ | nindent 10 }}
    {{- end }}
  containers:
    - name: {{ .component }}
      {{- include "holdfast.container" . | nindent 6 }}
        {{- if $own.persistence }}
        - {name: data, mountPath: /data}
        {{- end }}
        {{- with $own.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      args: {{- concat (list .component (printf "/etc/holdfast/%s.toml" .component)) .flags | toYaml | nindent 8 }}
      ports:
        {{- range $name, $port := .ports }}
        - {name: {{ $name }}, containerPort: {{ $port }}}
        {{- end }}
        - {name: admin, containerPort: 9121}
      readinessProbe:
        httpGet: {path: /readyz, port: admin}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 2
      livenessProbe:
        httpGet: {path: /livez, port: admin}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      resources: {{- toYaml $own.resources | nindent 8 }}
{{- end }}
