{{- $test := set (pick $ "Values" "Release" "Chart") "component" "test" }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "holdfast.name" $test }}
  {{- include "holdfast.metadata" $test | nindent 2 }}
  annotations:
    helm.sh/hook: test
    {{- (include "holdfast.podMetadata" $test | fromYaml).annotations | toYaml | nindent 4 }}
spec:
  restartPolicy: Never
  {{- include "holdfast.podSpec" $test | nindent 2 }}
  containers:
    - name: test
      {{- include "holdfast.container" $test | nindent 6 }}
      {{- if eq (include "holdfast.tls" .) "group" }}
      args: [status, --wait=2m, "--proxy={{ include "holdfast.endpoint" . }}:{{ .Values.service.tlsPort | default 6381 }}", --tls, --tls-group-ca=/etc/holdfast/tls/ca.pem]
      {{- else }}
      args: [status, --wait=2m, "--proxy={{ include "holdfast.endpoint" . }}:{{ .Values.service.port }}"]
      {{- end }}
      resources: {{- toYaml .Values.jobs.resources | nindent 8 }}
