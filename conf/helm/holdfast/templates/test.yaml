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
      args: [status, --wait=2m, "--proxy={{ include "holdfast.endpoint" . }}:{{ eq (include "holdfast.tls" .) "group" | ternary (.Values.service.tlsPort | default 6381) .Values.service.port }}"]
      resources: {{- toYaml .Values.jobs.resources | nindent 8 }}
