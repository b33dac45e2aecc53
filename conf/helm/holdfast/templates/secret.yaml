{{- $auth := .Values.auth }}
{{- if not $auth.existingSecret }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace (include "holdfast.fullname" .) }}
{{- $old := dig "data" "passwords" "" $installed | b64dec | splitList "\n" | compact }}
{{- $password := coalesce $auth.password (first $old) (randAlphaNum 40) }}
{{- $new := list $password $auth.alternatePassword | compact }}
{{- if and $old .Release.IsUpgrade (not (and (has $password $old) (has (first $old) $new))) }}
{{- fail "old and new pods would reject each other's password. Use three upgrades: set auth.alternatePassword to the new password, swap it with auth.password, then remove it" }}
{{- end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "holdfast.fullname" . }}
  {{- include "holdfast.metadata" . | nindent 2 }}
  {{- if or .Values.node.persistence.enabled .Values.sentinel.persistence.enabled }}
  # The password stays with the volumes, for the applications of the next release of this name.
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
data:
  # Applications read "password". The components read "passwords".
  password: {{ b64enc $password | quote }}
  passwords: {{ join "\n" $new | b64enc | quote }}
{{- else if or $auth.password $auth.alternatePassword }}
{{- fail "auth.existingSecret cannot be combined with auth.password or auth.alternatePassword: remove one of them" }}
{{- end }}
