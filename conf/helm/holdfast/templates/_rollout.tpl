{{/*
With the Parallel policy, the StatefulSet controller begins an update by deleting the last pod, whatever the state of
the others. It has no setting against that: maxUnavailable needs a feature gate, and any rollingUpdate field makes it
re-create deleted pods at the untried revision. So:

 1. An upgrade is refused if it would stop a ready pod while another is down. Without lookup, check.yaml does that.
 2. A pod that is deleted keeps running until the others are ready, for at most half of its grace period.
*/}}

{{/* The release's nodes, sentinels and proxies by name, as JSON. It is empty for tools that run "helm template". */}}
{{- define "holdfast.installedPods" -}}
{{- $pods := dict }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (has (get $labels "app.kubernetes.io/component") (list "node" "sentinel" "proxy")) }}
{{- $pod := dict "mountsConfigMap" (not (hasKey (.metadata.annotations | default dict) "holdfast/proxy.toml")) }}
{{- $deleted := .metadata.deletionTimestamp }}
{{- range (.status).conditions }}
{{- if and (eq .type "Ready") (eq .status "True") (not $deleted) }}{{ $_ := set $pod "ready" true }}{{ end }}
{{- end }}
{{- $_ := set $pods .metadata.name $pod }}
{{- end }}
{{- end }}
{{- toJson $pods }}
{{- end }}

{{/* Rule 1. The context also has "checksum", that of the new pod template. */}}
{{- define "holdfast.refuseSecondLoss" -}}
{{- $name := include "holdfast.name" . }}
{{- $own := get .Values .component }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $resumes := eq (dig "spec" "updateStrategy" "type" "" $set) "OnDelete" | and (ne (dig "status" "updatedReplicas" 0 $set | int) (int $own.replicas)) }}
{{- if and $set (ne (toString $own.updateStrategy) "OnDelete") (or $resumes (ne (dig "metadata" "annotations" "checksum/pods" "" $set) .checksum)) }}
{{- $pods := include "holdfast.installedPods" . | fromJson }}
{{- $count := min $own.replicas $set.spec.replicas | int }}
{{- $down := list }}
{{- range until $count }}
{{- if not (dig (print $name "-" .) "ready" false $pods) }}{{ $down = append $down . }}{{ end }}
{{- end }}
{{- /* The last pod is replaced first anyway, and if all are down there is nothing to protect. */}}
{{- if and $down (lt (first $down) (sub $count 1)) (lt (len $down) $count) }}
{{- fail (printf "%s-%d is not ready, and this upgrade would stop another pod. Wait until it is ready. If the upgrade repairs it, add --set %s.updateStrategy=OnDelete, delete that pod, and when it is ready upgrade with RollingUpdate" $name (first $down) $.component) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
The arguments that wait until a pod may stop. It takes a list of the context, the pod's name (empty: this pod) and the seconds to wait.
At most two other nodes are required, so that scaling does not change the pod template.
*/}}
{{- define "holdfast.awaitSpare" -}}
{{- $c := first . }}
{{- $service := printf "%s.%s" (include "holdfast.name" $c) (include "holdfast.domain" $c) }}
{{- $others := sub (get $c.Values $c.component).replicas 1 -}}
- health
- --spare-among={{ $service }}
- --min-others={{ eq $c.component "node" | ternary (min 2 $others) $others }}
- --timeout={{ last . }}s
- {{ with index . 1 }}{{ . }}.{{ $service }}{{ else }}127.0.0.1{{ end }}:9121
{{- end }}
