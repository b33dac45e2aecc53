{{/*
The parts of a pod.
*/}}

{{/* The annotations that hold a pod's configuration files, and its other metadata. */}}
{{- define "holdfast.podMetadata" -}}
{{- $annotations := (index .Values .component).podAnnotations | default dict | deepCopy }}
{{- /* Otherwise Linkerd delays a silent connection for 10 seconds, to see whether it is HTTP. */}}
{{- if and .ports (eq (toString .Values.mesh) "linkerd") }}
{{- $annotations = merge $annotations (dict "config.linkerd.io/opaque-ports" (values .ports | sortAlpha | join ",")) }}
{{- end }}
{{- range $name, $text := include "holdfast.files" . | fromJson }}
{{- $_ := set $annotations (print "holdfast/" $name) $text }}
{{- end -}}
labels: {{- include "holdfast.podLabels" . | nindent 2 }}
annotations: {{- toYaml $annotations | nindent 2 }}
{{- end }}

{{/*
The fields that all pods have. The volumes come last, so that the caller can add more. One volume holds the files of
/etc/holdfast, where "holdfast status" looks for proxy.toml. The check runs before the upgrade has created anything,
so it has no Secrets, and no account of the chart.
*/}}
{{- define "holdfast.podSpec" -}}
{{- $auth := .Values.auth -}}
{{- $own := get (dict "node" "node" "verify" "node" "restore" "node" "sentinel" "sentinel") .component | default "proxy" | get .Values -}}
{{- $store := include "holdfast.usesStore" . -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- $pullSecrets := list -}}
{{- range concat ((.Values.global).imagePullSecrets | default list) (.Values.imagePullSecrets | default list) }}
{{- $pullSecrets = append $pullSecrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end -}}
automountServiceAccountToken: {{ $account.automountServiceAccountToken | default false }}
enableServiceLinks: false
{{- if and $store .Values.backup.serviceAccountName }}
serviceAccountName: {{ quote .Values.backup.serviceAccountName }}
{{- else if $account.create | default false | ternary (ne .component "check") $account.name }}
serviceAccountName: {{ $account.name | default (include "holdfast.fullname" .) | quote }}
{{- end }}
imagePullSecrets: {{ toJson (uniq $pullSecrets) }}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
nodeSelector: {{ toJson $own.nodeSelector }}
tolerations: {{ toJson $own.tolerations }}
volumes:
  - name: config
    projected:
      defaultMode: 288 # 0440
      sources:
        - downwardAPI:
            items:
              {{- range $name, $_ := include "holdfast.files" . | fromJson }}
              - {path: {{ $name }}, fieldRef: {fieldPath: "metadata.annotations['holdfast/{{ $name }}']"}}
              {{- end }}
        {{- if ne .component "check" }}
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
        {{- with .Values.tls.groupCASecret }}
        - secret:
            name: {{ quote . }}
            items:
              - {key: ca.pem, path: tls/ca.pem}
        {{- end }}
        {{- end }}
        {{- with and (eq .component "node") .Values.source }}
        {{- if .existingSecret }}
        - secret:
            name: {{ quote .existingSecret }}
            items:
              - {key: {{ .existingSecretKey | default "password" | quote }}, path: source/passwords}
        {{- end }}
        {{- if .caSecret }}
        - secret:
            name: {{ quote .caSecret }}
            items:
              - {key: {{ .caSecretKey | default "ca.crt" | quote }}, path: source/ca.pem}
        {{- end }}
        {{- end }}
        {{- if and $store (ne .component "node") .Values.backup.identitySecret }}
        - secret:
            name: {{ quote .Values.backup.identitySecret }}
            items:
              - {key: identity, path: backup-identity}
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
{{- $registry := (.Values.global).imageRegistry | default "" | trimSuffix "/" }}
{{- if and $registry (not (hasPrefix (print $registry "/") $repository)) }}
{{- $repository = print $registry "/" (regexReplaceAll `^([^/]*[.:][^/]*|localhost)/` $repository "") }}
{{- end -}}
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
  {{- if has .component (list "node" "sentinel" "proxy") }}
  # Unlike the flag, the variable does not stop an earlier release. It is empty if the pod has no such label.
  - name: HOLDFAST_AVAILABILITY_ZONE
    valueFrom:
      fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
  {{- else }}
  # The network policy admits a new pod only after some time.
  - {name: HOLDFAST_CONNECT_WAIT, value: 2m}
  {{- end }}
  {{- range $i, $name := include "holdfast.users" . | fromYamlArray }}
  {{- $user := get $.Values.auth.users $name }}
  - name: USER_PASSWORD_{{ $i }}
    valueFrom:
      secretKeyRef: {name: {{ quote $user.existingSecret }}, key: {{ $user.existingSecretKey | default $name | quote }}}
  {{- end }}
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

{{/* The arguments with which "holdfast cli" and "holdfast backup restore" connect to the endpoint. The first two name it. */}}
{{- define "holdfast.connection" -}}
- --host={{ include "holdfast.endpoint" . }}
- --port={{ empty .Values.tls.groupCASecret | ternary .Values.service.port (.Values.service.tlsPort | default 6381) }}
- --password-file=/etc/holdfast/auth/passwords
{{- if .Values.tls.existingSecret }}
- --tls
- --cacert=/etc/holdfast/tls/ca.crt
- --cert=/etc/holdfast/tls/tls.crt
- --key=/etc/holdfast/tls/tls.key
{{- else if .Values.tls.groupCASecret }}
- --tls-group-ca=/etc/holdfast/tls/ca.pem
{{- end }}
{{- end }}

{{/* The user's affinity with the rule of onePerWorker, as YAML. Proxies are exempt, because their update adds a pod. */}}
{{- define "holdfast.affinity" -}}
{{- $affinity := (get .Values .component).affinity | default dict | deepCopy }}
{{- if and .Values.onePerWorker (ne .component "proxy") }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $rule := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "holdfast.selector" . | fromYaml)) }}
{{- $_ := set $affinity "podAntiAffinity" (set $anti $required (append (get $anti $required | default list) $rule)) }}
{{- end }}
{{- toYaml $affinity }}
{{- end }}

{{/* The pod template of a node, sentinel or proxy. The context also has "ports". */}}
{{- define "holdfast.pod" -}}
{{- $own := get .Values .component -}}
metadata:
  {{- include "holdfast.podMetadata" . | nindent 2 }}
    checksum/auth: {{ omit .Values.auth "users" | toJson | sha256sum | quote }}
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
  {{- with include "holdfast.affinity" . | fromYaml }}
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
      args: {{- include "holdfast.args" . | nindent 8 }}
      ports:
        {{- range $name, $port := .ports }}
        - {name: {{ $name }}, containerPort: {{ $port }}}
        {{- end }}
        - {name: admin, containerPort: 9121}
      {{- $probes := dict "readinessProbe" (dict "periodSeconds" 2 "timeoutSeconds" 2 "failureThreshold" 2) "livenessProbe" (dict "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 6) }}
      {{- /* Until this probe fails, the Service sends the clients of a proxy that is cut off back to it. */}}
      {{- if and (eq .component "proxy") (eq (include "holdfast.loadBalanced" .) "true") }}
      {{- $_ := set $probes.readinessProbe "periodSeconds" 1 }}
      {{- end }}
      {{- range $name, $path := dict "readinessProbe" "/readyz" "livenessProbe" "/livez" "startupProbe" "/livez" }}
      {{- with mergeOverwrite (get $probes $name | default dict) (get $own $name | default dict) }}
      {{ $name }}: {{- set . "httpGet" (dict "path" $path "port" "admin") | toYaml | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- if ne .component "proxy" }}
      lifecycle:
        preStop:
          exec:
            command:
              - /holdfast
              {{- include "holdfast.awaitSpare" (list . "" (div $own.terminationGracePeriodSeconds 2)) | nindent 14 }}
      {{- end }}
      resources: {{- toYaml $own.resources | nindent 8 }}
    {{- with $own.extraContainers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $own.extraInitContainers }}
  initContainers: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
