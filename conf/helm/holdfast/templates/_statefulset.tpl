{{/* The StatefulSet of the nodes or sentinels, and the headless Service that gives its pods their names. */}}
{{- define "holdfast.statefulSet" -}}
{{- $own := get .Values .component -}}
{{- $template := include "holdfast.pod" . }}
{{- include "holdfast.refuseSecondLoss" (merge (dict "checksum" (sha256sum $template)) .) -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}
  {{- include "holdfast.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # A pod becomes ready only after the others have reached it.
  publishNotReadyAddresses: true
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    {{- range $name, $port := .ports }}
    - {name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "holdfast.name" . }}
  {{- include "holdfast.metadata" . | nindent 2 }}
  annotations:
    checksum/pods: {{ sha256sum $template | quote }}
spec:
  serviceName: {{ include "holdfast.name" . }}
  replicas: {{ $own.replicas }}
  # The first pod cannot become ready alone. See _rollout.tpl for the order of updates.
  podManagementPolicy: Parallel
  updateStrategy: {type: {{ $own.updateStrategy | default "RollingUpdate" }}}
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  template: {{- $template | nindent 4 }}
  {{- if $own.persistence.enabled }}
  {{- with $own.persistence.retentionPolicy }}
  persistentVolumeClaimRetentionPolicy: {{ toJson . }}
  {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- range $field := list "labels" "annotations" }}
        {{- with get $own.persistence $field }}
        {{ $field }}: {{ toJson . }}
        {{- end }}
        {{- end }}
      spec:
        accessModes: {{ $own.persistence.accessModes | default (list "ReadWriteOnce") | toJson }}
        {{- with $own.persistence.storageClass }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
        {{- with $own.persistence.selector }}
        selector: {{ toJson . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $own.persistence.size }}}
  {{- end }}
{{- end }}
